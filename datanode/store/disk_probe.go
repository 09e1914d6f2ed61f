package store

import (
	"context"
	"path"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

// ProbeDisks returns an error if a disk that the reports count on is no longer there, and then requests a check. With
// write, it also writes a file to each disk, which wakes those that sleep, and looks for logs that were deleted or
// truncated. A Set that is about to stop fails too.
func (s *Set) ProbeDisks(ctx context.Context, write bool) error {
	if s.draining.Load() {
		return errDraining
	}
	return s.eachDisk(func(d *disk) error {
		if d.usable() != nil {
			return nil
		}
		return d.do(ctx, func() error {
			if err := d.probe(ctx, write, s.opt.Check.Size); err != nil || !write {
				return err
			}
			return s.markDeleted(ctx, d)
		})
	})
}

// TestSpeed writes, syncs, reads and removes a file of so many bytes on each disk in use.
func (s *Set) TestSpeed(ctx context.Context, bytes int) error {
	return s.eachDisk(func(d *disk) error {
		if d.usable() != nil {
			return nil
		}
		return d.do(ctx, func() error { return d.testSpeed(ctx, bytes) })
	})
}

// speedFile differs from checkFile, so that probes do not wait for the test of a slow disk.
const speedFile = "disk-speed.tmp"

func (d *disk) testSpeed(ctx context.Context, bytes int) error {
	if d.speedTurn.LockContext(ctx) != nil {
		return ozerr.Ended(ctx, "waiting for another test of the disk")
	}
	defer d.speedTurn.Unlock()
	err := d.check(speedFile, bytes)
	if isFull(err) {
		_ = d.raw.Remove(path.Join(d.Dir, speedFile)) // it may not exist
		return nil
	}
	return ozerr.Wrap(ozerr.DiskFailed, err, "disk %s", d.Dir)
}

func (d *disk) probe(ctx context.Context, write bool, size int) error {
	if d.checkTurn.LockContext(ctx) != nil {
		return ozerr.Ended(ctx, "waiting for a check of the disk")
	}
	defer d.checkTurn.Unlock()
	err := d.checkMark()
	if err == nil && write {
		err = d.check(checkFile, size)
	}
	if err == nil || isFull(err) { // a full disk is healthy
		return nil
	}
	d.requestCheck()
	return ozerr.Wrap(ozerr.DiskFailed, err, "disk %s", d.Dir)
}
