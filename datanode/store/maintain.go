package store

import (
	"context"
	"errors"
	"time"
)

// maintainTimeout bounds a run of Maintain.
const maintainTimeout = 30 * time.Second

// Maintain drops idle blocks, finishes closing containers, marks idle logs as durable, and
// deletes blocks whose quarantine has expired. Call it about once a second. A hanging disk
// delays the others once, by at most maintainTimeout.
func (s *Set) Maintain(ctx context.Context, now time.Time) error {
	ctx, cancel := context.WithTimeout(ctx, maintainTimeout)
	defer cancel()
	all := s.containers()
	return s.eachDisk(func(d *disk) error {
		if d.hangErr() != nil || !d.maintaining.CompareAndSwap(false, true) {
			return nil // it hangs, or its last round is still running
		}
		return d.do(ctx, func() error {
			defer d.maintaining.Store(false)
			return s.maintainDisk(ctx, d, all, now)
		})
	})
}

// maintainDisk does the periodic housekeeping of one disk. It detects deleted log files, lets each container do its own
// upkeep, removes containers that have closed empty, and deletes blocks whose quarantine has expired. all holds the
// containers of all disks.
func (s *Set) maintainDisk(ctx context.Context, d *disk, all []*container, now time.Time) error {
	var errs []error
	// Another program may delete log files while we have them open. Once one log is known to be gone, check them all.
	syncFoundLostLog := d.lostLog.Swap(false)
	if syncFoundLostLog || d.findsLostLog(all, now) {
		errs = append(errs, s.markLostLogs(ctx, d))
	}
	for _, c := range all {
		if c.disk != d {
			continue
		}
		hasJustClosed, err := c.maintain(ctx, now)
		if err == nil && hasJustClosed {
			err = s.removeIfEmpty(ctx, c)
		}
		expireErr := s.expireQuarantine(ctx, c, now)
		errs = append(errs, err, expireErr)
	}
	return errors.Join(errs...)
}

// maintain does the periodic housekeeping of one container. It reports whether this call has closed the container.
func (c *container) maintain(ctx context.Context, now time.Time) (closed bool, err error) {
	if err := c.lockAppend(ctx); err != nil {
		return false, err
	}
	defer c.unlockAppend()
	state := c.currentState()

	// Give up on uncommitted blocks whose writers have gone silent.
	stillBeingWritten := c.dropIdleAndCountRest(now)
	if !state.isWritable() {
		return false, nil
	}

	// A closing container is only waiting for its last writers.
	if state.isClosing() && stillBeingWritten == 0 {
		err = c.finishClose(ctx)
		return err == nil, err
	}

	// The remaining steps are independent, and each does nothing unless it is due.
	checkpointErr := c.checkpointIfDue(ctx, now)
	markErr := c.appendMark() // records how much of the log is synced, for crash recovery
	c.punchDead()             // frees the disk space of bytes that nobody needs
	if c.sizeStale.Swap(false) {
		c.measureSize()
	}
	return false, errors.Join(checkpointErr, markErr)
}

// dropIdleAndCountRest drops uncommitted blocks that were not written to for Options.Idle, or
// ClosingIdle, and returns how many are left. The caller holds appendLock.
func (c *container) dropIdleAndCountRest(now time.Time) (left int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	cutoff := now.Add(-c.opt.Idle)
	if c.state.isClosing() {
		cutoff = now.Add(-c.opt.ClosingIdle)
	}
	for _, p := range c.pending {
		if p.commit != nil {
			continue // the next sync makes it visible
		}
		if p.touched.Before(cutoff) {
			c.dropPending(p)
		} else {
			left++
		}
	}
	return left
}
