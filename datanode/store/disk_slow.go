package store

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/system/diskprogress"
)

// callWithLimit runs call with a time limit, unless limitMs is 0.
//
// When the time is up, the error tells the client whether the log's disk is slow or hangs. A disk that has completed
// any operation meanwhile is only slow: the client gets ozerr.InProgress, and repeats its request. Otherwise the
// client gets the timeout.
func (s *Set) callWithLimit(ctx context.Context, id LogID, limitMs uint32, call func(context.Context) error) error {
	if limitMs == 0 {
		return call(ctx)
	}
	start := time.Now()
	limitedCtx, cancel := context.WithTimeout(ctx, time.Duration(limitMs)*time.Millisecond)
	defer cancel()
	err := call(limitedCtx)
	reachedLimit := errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil
	if reachedLimit && s.workedSince(id, start) {
		return ozerr.New(ozerr.InProgress, "the disk of %v is still working on earlier requests", id)
	}
	return err
}

// workedSince reports whether the disk of a container has completed an operation since t.
// If the container has no replica here, any disk counts.
func (s *Set) workedSince(id LogID, t time.Time) bool {
	if c, err := s.find(id); err == nil {
		return c.disk.workedSince(t)
	}
	return slices.ContainsFunc(s.disks, func(d *disk) bool { return d.workedSince(t) })
}

// workedSince reports whether the disk has completed an operation, or a part of one, since t.
func (d *disk) workedSince(t time.Time) bool {
	d.opsMu.Lock()
	last := d.lastProgress
	d.opsMu.Unlock()
	return last.After(t) || d.deviceProgress().After(t)
}

// deviceProgress returns when the watcher of the disk last saw progress.
func (d *disk) deviceProgress() time.Time {
	d.mu.Lock()
	device := d.usage.Device
	d.mu.Unlock()
	return d.Watch.Last(device)
}

// silence returns for how long an operation has been running while the disk has made no progress. Reads do not count
// as progress here, because they may come from the page cache.
func (d *disk) silence(now time.Time) time.Duration {
	age := d.oldestOp(now)
	if age == 0 {
		return 0
	}
	return diskprogress.Silence(age, now.Sub(d.deviceProgress()))
}

// noteFlush records the end of an operation that has written out data.
func (d *disk) noteFlush(began time.Time) {
	if time.Since(began) >= deviceTime {
		d.Watch.NoteFlush()
	}
}
