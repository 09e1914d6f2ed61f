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

// maintainDisk maintains the containers of one disk.
func (s *Set) maintainDisk(ctx context.Context, d *disk, all []*container, now time.Time) error {
	var errs []error
	// If a sync or the periodic lookup has found that another program has deleted one log, all logs are examined.
	if d.lostLog.Swap(false) || d.findsLostLog(all, now) {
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

// maintain drops idle blocks, continues with closing, and marks the end of a log without
// new writes as durable. It reports whether the container has closed.
func (c *container) maintain(ctx context.Context, now time.Time) (closed bool, err error) {
	if err := c.lockAppend(ctx); err != nil {
		return false, err
	}
	defer c.unlockAppend()
	state := c.currentState()
	unfinished := c.dropIdle(now)
	switch {
	case !state.isWritable():
		return false, nil
	case state.isClosing() && unfinished == 0:
		err = c.finishClose(ctx)
		return err == nil, err
	}
	// Each step acts only if it is due: a new checkpoint, a record of the durable length, and holes for unused bytes.
	err = errors.Join(c.saveChangedRows(ctx, now), c.appendMark())
	c.punchDead()
	if c.sizeStale.Swap(false) {
		c.measureSize()
	}
	return false, err
}

// dropIdle drops uncommitted blocks that were not written to for Options.Idle, or
// ClosingIdle, and returns how many are left. The caller holds appendLock.
func (c *container) dropIdle(now time.Time) (left int) {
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
