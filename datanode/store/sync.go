package store

import (
	"context"
	"runtime"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/failpoint"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

// writebackStep is how many new bytes start a writeback.
const writebackStep = 2 << 20

// syncAfter is how many bytes that are not durable start a background sync. A writeback only moves bytes into the
// disk's cache, and the commit of a large block would have to flush all of them.
const syncAfter = firstWindow / 2

// The window is how many bytes of a log may be written but not durable; writers wait for
// more. The window adapts to the disk so that a sync, and so the end of a large upload, takes
// at most about a second. All logs of a disk have the same window, because their syncs wait for each other.
const (
	minWindow   = 1 << 20
	firstWindow = 8 << 20 // it grows soon on a fast disk
	maxWindow   = 128 << 20
	longSync    = time.Second
)

// syncStep is how many bytes are written out at a time before a sync. A sync shows no
// progress until it ends, so a long one on a slow disk would look like a disk that hangs.
// The step is larger on fast disks, where each one costs time, but small enough for a disk
// that becomes slow.
func syncStep(window int64) int64 { return min(max(window/4, 4<<20), 8<<20) }

// nextWindow adapts the window, the limit on a log's unsynced bytes, to the speed of the disk. The goal is that no sync
// takes more than longSync. syncedBytes and took describe the latest sync.
func nextWindow(window, syncedBytes int64, took time.Duration) int64 {
	if took > longSync {
		// Aim well below the limit. A sync that took four times the target shrinks the window to a quarter.
		const target = longSync / 2
		timesTooSlow := int64(took / target)
		return max(window/timesTooSlow, minWindow)
	}

	// A quick sync shows that the disk is fast only if there was much to write.
	wasQuick := took < longSync/4
	wasLarge := syncedBytes >= window/2
	if wasQuick && wasLarge {
		return min(2*window, maxWindow)
	}
	return window
}

// syncTo waits until the log is durable up to the offset off, and the blocks committed up to there are visible to
// readers. The syncs run in a background loop, and concurrent callers share them. If ctx ends first, the bytes may or
// may not become durable.
func (c *container) syncTo(ctx context.Context, off int64) error {
	for {
		c.mu.Lock()
		if c.durable >= off {
			// The sync loop has usually published the caller's block already. But a writer first appends its commit,
			// and only then queues it for publishing. A sync that ends between these two steps misses the block.
			c.publish()
			c.mu.Unlock()
			return nil
		}
		if !c.state.isWritable() {
			err := c.writeErr
			c.mu.Unlock()
			return err
		}
		c.requestSync(off)
		syncDone := c.syncDone
		c.mu.Unlock()

		select {
		case <-syncDone: // check again, because this sync may have begun before our bytes were written
		case <-c.disk.hung:
			return c.disk.hangErr()
		case <-ctx.Done():
			return ozerr.Wrap(ozerr.Timeout, ctx.Err(), "waiting for the disk of container %d", c.id)
		}
	}
}

// syncAll makes the whole log durable, and appends a mark that says so. The caller holds appendLock.
func (c *container) syncAll(ctx context.Context) error {
	if err := c.syncTo(ctx, c.logEnd()); err != nil {
		return err
	}
	if err := c.appendMark(); err != nil {
		return err
	}
	return c.syncTo(ctx, c.logEnd())
}

// requestSync asks the background sync loop to make the log durable up to the offset off. It starts the loop if
// necessary, unless the container has been stopped. The caller holds c.mu.
func (c *container) requestSync(off int64) {
	c.syncTarget = max(c.syncTarget, off)
	if !c.syncing && !c.state.isStopped() {
		c.syncing = true
		c.loops.Add(1)
		go c.syncLoop()
	}
}

// syncLoop syncs the log again and again, until all requested bytes are durable or the log becomes unwritable.
func (c *container) syncLoop() {
	defer c.loops.Done()
	for {
		runtime.Gosched() // let writers that are about to append do so now, and share this sync

		c.mu.Lock()
		allRequestsServed := c.durable >= c.syncTarget
		if allRequestsServed || !c.state.isWritable() {
			c.syncing = false
			c.wakeSyncWaiters()
			c.mu.Unlock()
			return
		}
		firstUnsynced := c.durable
		stepSize := syncStep(c.disk.syncWindow.Load())
		c.mu.Unlock()

		c.syncAndNotify(firstUnsynced, stepSize)
	}
}

// syncAndNotify syncs the log once, flushing stepSize bytes at a time from the offset firstUnsynced on. It records the
// outcome, and wakes the writers that are waiting for it.
func (c *container) syncAndNotify(firstUnsynced, stepSize int64) {
	start := time.Now()
	syncedEnd, err := c.sync(firstUnsynced, stepSize)
	took := time.Since(start)
	if err != nil {
		// Never retry a sync: the kernel may have dropped the dirty pages, and would report success the second time.
		// fail makes the log unwritable, and stores the error for the writers.
		_ = c.fail(err)
	}
	failpoint.Hit("dn/after-sync")

	c.mu.Lock()
	if err == nil {
		c.recordSync(firstUnsynced, syncedEnd, took)
	}
	c.wakeSyncWaiters()
	// Older large writes leave the page cache once they are durable, so that the next ones can reuse the memory.
	evicted := c.cached.evict(c.durable)
	c.mu.Unlock()
	c.dropCached(evicted) // makes system calls, so it runs outside the lock
}

// recordSync notes that the range [from, to) of the log has become durable, and makes the blocks that were committed in
// it visible to readers. The caller holds c.mu.
func (c *container) recordSync(from, to int64, took time.Duration) {
	c.durable = to

	// The window, which limits the unsynced bytes, shrinks after a slow sync and grows after a quick one.
	window := nextWindow(c.disk.syncWindow.Load(), to-from, took)
	c.disk.syncWindow.Store(window)

	commits := c.publish()
	c.opt.OnSync(took, commits)
}

// wakeSyncWaiters makes the callers of syncTo look again. c.mu is held.
func (c *container) wakeSyncWaiters() {
	close(c.syncDone)
	c.syncDone = make(chan struct{})
}

// sync makes the log durable, and returns the offset up to which it has done so. from is where the unsynced bytes
// begin.
//
// A large fsync shows no progress until it ends, so a slow disk would seem to hang. We therefore flush the bytes in
// steps of stepSize, and call fsync only when at most one step is left.
func (c *container) sync(from, stepSize int64) (durableEnd int64, err error) {
	for off := from; ; off += stepSize {
		end := c.logEnd() // grows while writers keep appending
		if end-off <= stepSize {
			return end, c.syncFile()
		}

		// Start the next step in the background, to keep the disk busy. Any error will show up in the fsync.
		_ = c.file.Writeback(off+stepSize, stepSize)
		// Flush the current step, and wait for it.
		if err := c.file.WriteOut(off, stepSize); err != nil {
			return 0, err
		}
	}
}

// publish takes the commits that have become durable off the queue c.committing, and makes their blocks visible to
// readers. It returns the number of these commits. The caller holds c.mu.
func (c *container) publish() (count int) {
	for i, queued := range c.committing {
		if queued.end > c.durable {
			break // the queue is in log order, so the rest is not durable either
		}
		c.committing[i] = nil // for the garbage collector
		c.addToIndex(queued)
		count++
	}

	c.committing = c.committing[count:]
	if len(c.committing) == 0 {
		c.committing = nil // frees the array, which can be large after a repair or a compaction
	}
	if count > 0 {
		c.markForReport()
	}
	return count
}

// addToIndex enters the block of a durable commit in the index, where readers find it. The caller holds c.mu.
func (c *container) addToIndex(synced *commit) {
	if synced.repair {
		// A repair may have written this block to replace a damaged copy. The disk space of the damaged copy is freed
		// later, once a checkpoint covers the new commit.
		if damaged, replaced := c.index.replace(synced.row); replaced {
			c.dead = append(c.dead, deadRange{row: damaged, minCheckpoint: synced.end})
		}
		return
	}

	block := c.pending[synced.row.blockID]
	if block == nil || block.commit != synced {
		return // the block was deleted while its commit was waiting for the sync
	}
	delete(c.pending, synced.row.blockID)
	c.index.put(synced.row)
}

// waitForSyncWindow waits if the log has as many unsynced bytes as the disk's window allows. That keeps syncs short.
// The caller holds appendLock, so writers on a slow disk proceed in order.
func (c *container) waitForSyncWindow(ctx context.Context) error {
	c.mu.RLock()
	end := c.end
	durable := c.durable
	window := c.disk.syncWindow.Load()
	c.mu.RUnlock()
	if end-durable < window {
		return nil
	}
	return c.syncTo(ctx, end-window/2) // until half of the window is free
}

// startWriteback starts moving newly appended bytes to the disk in the background, so that the final commit of a large
// block has little left to sync.
func (c *container) startWriteback(ctx context.Context) {
	c.mu.Lock()
	c.requestEarlySyncIfDue()

	// Between syncs, have the kernel write out the dirty pages in batches of at least writebackStep bytes.
	offset := c.writebackEnd
	length := c.end - offset
	if length < writebackStep {
		c.mu.Unlock()
		return
	}
	c.writebackEnd = c.end
	c.mu.Unlock()

	// Any error will show up again in the next sync. disk.do keeps us from blocking on a disk that hangs.
	_ = c.disk.do(ctx, func() error { return c.file.Writeback(offset, length) })
}

// requestEarlySyncIfDue starts a background sync if many unsynced bytes have piled up. The caller holds c.mu.
func (c *container) requestEarlySyncIfDue() {
	unsynced := c.end - c.durable
	// The next commit would have to wait until all these bytes are flushed.
	wouldDelayCommit := unsynced >= syncAfter
	// Writers block once the unsynced bytes fill the window. On a slow disk, the window can be smaller than syncAfter.
	isWindowHalfFull := unsynced >= c.disk.syncWindow.Load()/2
	if wouldDelayCommit || isWindowHalfFull {
		c.requestSync(c.end)
	}
}
