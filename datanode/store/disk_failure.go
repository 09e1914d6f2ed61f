package store

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"path"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/mini-ozone/mini-ozone/datanode/vfs"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

// Check defines when a disk that fails or hangs is isolated.
type Check struct {
	// Timeout isolates a disk that has work and makes no progress for this long.
	Timeout time.Duration `conf:"hdds.datanode.disk.check.timeout"`
	// A disk is isolated when more than Tolerated of its last Tests checks failed.
	Tests     int `conf:"hdds.datanode.disk.check.io.test.count"`
	Tolerated int `conf:"hdds.datanode.disk.check.io.failures.tolerated"`
}

// checkFile is the file that a check writes in the disk's directory.
const checkFile = "disk-check.tmp"

// checkSize is how many bytes a check writes.
const checkSize = 100

// CheckDisks runs a health check on all disks in parallel. It returns when every disk has passed, has failed, or is
// known to hang. again asks for another check soon, because a disk has failed but has not been taken out of use yet.
func (s *Set) CheckDisks(ctx context.Context) (again bool) {
	var anyNeedsRecheck atomic.Bool
	_ = s.eachDisk(func(d *disk) error {
		if needsRecheck := s.checkDisk(ctx, d); needsRecheck {
			anyNeedsRecheck.Store(true)
		}
		return nil
	})
	return anyNeedsRecheck.Load()
}

// checkDisk tests a disk by writing a file and reading it back, and records the result. needsRecheck means that the
// disk has failed the test, but not yet often enough to be taken out of use.
func (s *Set) checkDisk(ctx context.Context, d *disk) (needsRecheck bool) {
	if d.isolationErr() != nil {
		return false // already out of use
	}
	if !d.checking.CompareAndSwap(false, true) {
		return false // the previous check is still running
	}

	start := time.Now()
	err := d.do(ctx, func() error {
		defer d.checking.Store(false)
		d.checkFileMu.Lock()
		defer d.checkFileMu.Unlock()
		return d.check(checkFile, checkSize)
	})
	if ctx.Err() != nil {
		return false // an interrupted check says nothing about the disk
	}
	s.opt.OnCheck(d.Dir, time.Since(start), err)
	return d.recordCheck(err, s.opt.Check)
}

// IsolateHanging isolates disks that have been silent for too long. It does not block;
// call it often.
func (s *Set) IsolateHanging(now time.Time) {
	for _, d := range s.disks {
		if age := d.silence(now); age > s.opt.Check.Timeout && d.hangErr() == nil {
			why := ozerr.New(ozerr.DiskFailed, "it has not answered for %v", age.Round(time.Millisecond))
			d.isolate(why, diskHangs)
		}
	}
}

// CheckRequests returns a channel that receives a value when the disks should be checked soon.
func (s *Set) CheckRequests() <-chan struct{} { return s.checkSoon }

// NoteError requests a check if err, from a use of a disk that the Set has not seen, means that it may have failed.
func (s *Set) NoteError(err error) {
	_ = s.disks[0].noteReadError(err) // the request is for all disks
}

// IsolateAll takes all disks out of use for writes, because the caller has seen them fail. They can still be read.
func (s *Set) IsolateAll(why error) {
	for _, d := range s.disks {
		d.isolate(why, diskResponds)
	}
}

// FailedDisks counts the isolated disks and all disks.
func (s *Set) FailedDisks() (failed, total int) {
	for _, d := range s.disks {
		if d.isolationErr() != nil {
			failed++
		}
	}
	return failed, len(s.disks)
}

// recordCheck records the result of a health check, and takes the disk out of use if too many recent checks have
// failed. needsRecheck means that this check has failed, but the disk stays in use for now.
func (d *disk) recordCheck(checkErr error, policy Check) (needsRecheck bool) {
	failed := checkErr != nil && !isFull(checkErr) // a full disk is healthy
	failures, total := d.addToCheckHistory(failed, policy.Tests)
	if !failed {
		return false
	}
	if failures <= policy.Tolerated {
		return true
	}

	// The disk returns errors rather than hanging, so readers may still try it.
	d.isolate(fmt.Errorf("%d of its last %d checks failed: %w", failures, total, checkErr), diskResponds)
	return false
}

// addToCheckHistory appends the outcome of a health check to the disk's history, which keeps the latest maxLength
// outcomes. It returns how many checks in the history have failed, and how many there are in total.
func (d *disk) addToCheckHistory(failed bool, maxLength int) (failures, total int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.checkFailed = append(d.checkFailed, failed)
	if excess := len(d.checkFailed) - maxLength; excess > 0 {
		d.checkFailed = d.checkFailed[excess:]
	}

	for _, hasFailed := range d.checkFailed {
		if hasFailed {
			failures++
		}
	}
	return failures, len(d.checkFailed)
}

// check tests the disk: it writes, syncs, reads back and removes a file.
//
// It uses unmonitoredFS, because on the normal file system a single error would take the disk out of service. A check
// that hangs must still be noticed, so startOp registers it with the watchdog (IsolateHanging).
func (d *disk) check(file string, size int) error {
	defer d.startOp()()
	if err := d.checkMounted(); err != nil {
		return err
	}
	name := path.Join(d.Dir, file)
	data := make([]byte, size)
	rand.Read(data) // never fails
	if err := vfs.WriteFile(d.unmonitoredFS, name, data); err != nil {
		return err
	}
	got, err := vfs.ReadFile(d.unmonitoredFS, name, int64(size))
	if err == nil && !bytes.Equal(got, data) {
		err = errors.New("read other bytes than were written")
	}
	return errors.Join(err, d.unmonitoredFS.Remove(name))
}

// checkMounted returns an error if the file Disk.Mark cannot be opened. The data directory always has that file, unless
// its disk is not mounted.
func (d *disk) checkMounted() error {
	if d.Mark == "" {
		return nil
	}
	f, err := d.FS.Open(path.Join(d.Dir, d.Mark))
	if err != nil {
		return fmt.Errorf("a file of the data directory is missing, perhaps its disk is not mounted: %w", err)
	}
	return f.Close()
}

// noteWriteError isolates the disk if err means that it failed.
func (d *disk) noteWriteError(err error) error {
	if err != nil {
		d.fail(err)
	}
	return err
}

// noteReadError requests a check if err means that the disk may have failed.
func (d *disk) noteReadError(err error) error {
	if err != nil && isDiskError(err) {
		d.requestCheck()
	}
	return err
}

func (d *disk) requestCheck() {
	select {
	case d.checkSoon <- struct{}{}:
	default:
	}
}

// isDiskError reports whether err means that the disk failed, and not only a file or a
// sector.
func isDiskError(err error) bool {
	return errors.Is(err, syscall.EIO) || errors.Is(err, syscall.EROFS) || errors.Is(err, syscall.ENODEV)
}

// fail isolates the disk if err means that it failed.
func (d *disk) fail(err error) {
	if isDiskError(err) {
		d.isolate(err, diskResponds)
	}
}

// Values of the parameter hanging of isolate.
const (
	diskHangs    = true
	diskResponds = false
)

// isolate marks the disk as failed until the next start. Only the first failure is recorded and reported.
//
// A failed disk takes no writes, but may still serve reads. If it is hanging, reads stop too, and closing d.hung wakes
// all callers that are waiting for the disk.
func (d *disk) isolate(err error, hanging bool) {
	d.mu.Lock()
	first := d.failed == nil
	if first {
		d.failed = err
	}
	if hanging && !d.hanging {
		d.hanging = true
		close(d.hung)
	}
	d.mu.Unlock()
	if first {
		d.onFail(err)
	}
}

// isolationErr returns why the disk is isolated, or nil if it is in use.
func (d *disk) isolationErr() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.failure()
}

func (d *disk) failure() error {
	if d.failed == nil {
		return nil
	}
	return ozerr.Wrap(ozerr.DiskFailed, d.failed, "disk %s has failed", d.Dir)
}

// hangErr returns an error if the disk is known to hang. It returns nil for a disk that has failed in any other way,
// because such a disk can still be read.
func (d *disk) hangErr() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.hanging {
		return d.failure()
	}
	return nil
}
