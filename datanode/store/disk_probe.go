package store

import (
	"context"
	"path"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

// ProbeDisks confirms that the disks which we report to om as healthy are still usable. It fails if one is not, or if
// the datanode is about to stop.
//
// Without write, it only checks that each disk is mounted. With write, it also writes a test file, which wakes a
// sleeping disk, and marks the logs that another program has deleted or truncated as damaged.
func (s *Set) ProbeDisks(ctx context.Context, write bool) error {
	if s.draining.Load() {
		return errDraining
	}
	return s.eachDisk(func(d *disk) error {
		if d.isolationErr() != nil {
			return nil // this disk is already reported as failed
		}
		return d.do(ctx, func() error {
			if err := d.probe(ctx, write); err != nil {
				return err
			}
			if !write {
				return nil
			}
			return s.markLostLogs(ctx, d)
		})
	})
}

// TestSpeed writes, syncs, reads and removes a file of so many bytes on each disk in use.
func (s *Set) TestSpeed(ctx context.Context, bytes int) error {
	return s.eachDisk(func(d *disk) error {
		if d.isolationErr() != nil {
			return nil
		}
		return d.do(ctx, func() error { return d.testSpeed(ctx, bytes) })
	})
}

// speedFile differs from checkFile, so that probes do not wait for the test of a slow disk.
const speedFile = "disk-speed.tmp"

// testSpeed writes, syncs, reads and removes a file of so many bytes. The caller measures the time. A full disk is no
// error.
func (d *disk) testSpeed(ctx context.Context, bytes int) error {
	if d.speedFileMu.LockContext(ctx) != nil {
		return ozerr.Ended(ctx, "waiting for another test of the disk")
	}
	defer d.speedFileMu.Unlock()
	err := d.check(speedFile, bytes)
	if isFull(err) {
		_ = d.unmonitoredFS.Remove(path.Join(d.Dir, speedFile)) // it may not exist
		return nil
	}
	return ozerr.Wrap(ozerr.DiskFailed, err, "disk %s", d.Dir)
}

// probe checks that the disk is mounted and, if write is set, that it can store a small file. A failed probe
// does not take the disk out of use. It only triggers the regular health check, which makes that decision.
func (d *disk) probe(ctx context.Context, write bool) error {
	if d.checkFileMu.LockContext(ctx) != nil {
		return ozerr.Ended(ctx, "waiting for a check of the disk")
	}
	defer d.checkFileMu.Unlock()
	err := d.checkMounted()
	if err == nil && write {
		err = d.check(checkFile, checkSize)
	}
	if err == nil || isFull(err) { // a full disk is healthy
		return nil
	}
	d.requestCheck()
	return ozerr.Wrap(ozerr.DiskFailed, err, "disk %s", d.Dir)
}
