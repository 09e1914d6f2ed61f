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

// nextWindow returns the new window after a sync of n bytes that took this long.
func nextWindow(window, n int64, took time.Duration) int64 {
	switch {
	case took > longSync: // aim at half of longSync: after a sync of 2 s, the window shrinks to a quarter
		return max(window/int64(2*took/longSync), minWindow)
	case took < longSync/4 && n >= window/2: // a quick sync of few bytes says nothing about the disk
		return min(2*window, maxWindow)
	}
	return window
}

// syncTo returns when the log is durable up to off, and the blocks that are committed there can be read. One sync runs
// at a time, for all callers whose records were written before it began. If ctx ends first, the outcome is unknown.
func (c *container) syncTo(ctx context.Context, off int64) error {
	for {
		c.mu.Lock()
		if c.durable >= off {
			// The sync loop makes committed blocks visible. But it has missed the caller's block if the sync ended
			// between the append of the commit and its entry in c.committing.
			c.publish()
			c.mu.Unlock()
			return nil
		}
		if !c.state.isWritable() {
			defer c.mu.Unlock()
			return c.writeErr
		}
		c.requestSync(off)
		round := c.syncDone
		c.mu.Unlock()
		select {
		case <-round:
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

// sync makes the log durable from offset from, including what is appended meanwhile, and returns up to where. All but
// the last step bytes are first written out one step at a time. A single long sync would show no progress, so a slow
// disk would seem to hang.
func (c *container) sync(from, step int64) (target int64, err error) {
	for ; ; from += step {
		target = c.logEnd()
		if target-from <= step {
			return target, c.syncFile()
		}
		_ = c.file.Writeback(from+step, step) // starts the next step already, to keep the disk busy
		if err := c.file.WriteOut(from, step); err != nil {
			return 0, err
		}
	}
}

// publish makes the blocks visible whose commit is durable, and returns how many. c.mu is
// held.
func (c *container) publish() (n int) {
	for n < len(c.committing) && c.committing[n].end <= c.durable {
		cm := c.committing[n]
		c.committing[n] = nil
		if cm.repair { // a copy, which may replace a bad block whose bytes are then dead
			if old, replaced := c.index.replace(cm.row); replaced {
				c.dead = append(c.dead, deadRange{row: old, until: cm.end})
			}
		} else if p := c.pending[cm.row.local]; p != nil && p.commit == cm { // otherwise it was deleted meanwhile
			delete(c.pending, cm.row.local)
			c.index.put(cm.row)
		}
		n++
	}
	c.committing = c.committing[n:]
	if len(c.committing) == 0 {
		c.committing = nil // frees the array, which can have a slot for each block of a new log
	}
	if n > 0 {
		c.markForReport()
	}
	return n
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
