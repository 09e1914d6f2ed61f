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

// requestSync starts the sync loop if it is not running. c.mu is held.
func (c *container) requestSync(off int64) {
	c.syncTarget = max(c.syncTarget, off)
	if !c.syncing && !c.state.isStopped() {
		c.syncing = true
		c.loops.Add(1)
		go c.syncLoop()
	}
}

// syncLoop syncs until no caller waits. A failed sync is not repeated: the kernel may have
// dropped the pages, and would report success the second time.
func (c *container) syncLoop() {
	defer c.loops.Done()
	for {
		runtime.Gosched() // writers that are about to append share the sync
		c.mu.Lock()
		if !c.state.isWritable() || c.syncTarget <= c.durable {
			c.syncing = false
			c.wakeSyncWaiters()
			c.mu.Unlock()
			return
		}
		from := c.durable
		step := syncStep(c.disk.window.Load())
		c.mu.Unlock()

		start := time.Now()
		target, err := c.sync(from, step)
		took := time.Since(start)
		if err != nil {
			_ = c.fail(err)
		}
		failpoint.Hit("dn/after-sync")

		c.mu.Lock()
		if err == nil {
			c.durable = target
			// The window, which limits the unsynced bytes, shrinks after a slow sync and grows after a quick one.
			c.disk.window.Store(nextWindow(c.disk.window.Load(), target-from, took))
			commits := c.publish()
			c.opt.OnSync(took, commits)
		}
		c.wakeSyncWaiters()
		// Older large writes leave the page cache once they are durable, so that the next ones can reuse the memory.
		old := c.cached.evict(c.durable)
		c.mu.Unlock()
		c.dropCached(old)
	}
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

	block := c.pending[synced.row.local]
	if block == nil || block.commit != synced {
		return // the block was deleted while its commit was waiting for the sync
	}
	delete(c.pending, synced.row.local)
	c.index.put(synced.row)
}

// waitForWindow waits if the log has as many unsynced bytes as the disk's window allows. That keeps each sync short.
// The caller holds appendLock, so writers on a slow disk proceed in order.
func (c *container) waitForWindow(ctx context.Context) error {
	c.mu.RLock()
	end := c.end
	durable := c.durable
	window := c.disk.window.Load()
	c.mu.RUnlock()
	if end-durable < window {
		return nil
	}
	return c.syncTo(ctx, end-window/2) // until half of the window is free
}

// startWriteback starts to write out new bytes, so that the final commit of a large block
// has little left to sync.
func (c *container) startWriteback(ctx context.Context) {
	c.mu.Lock()
	from := c.writebackEnd
	end := c.end
	hasEnoughBytes := end-from >= writebackStep
	if hasEnoughBytes {
		c.writebackEnd = end
	}
	// A writeback only reaches the disk's cache. So a background sync starts too, well before the unsynced bytes reach
	// the limit (the window) at which writers must wait.
	if end-c.durable >= min(syncAfter, c.disk.window.Load()/2) {
		c.requestSync(end)
	}
	c.mu.Unlock()
	if hasEnoughBytes {
		// A hint, whose errors the sync reports. It can block if the disk hangs.
		_ = c.disk.do(ctx, func() error { return c.file.Writeback(from, end-from) })
	}
}
