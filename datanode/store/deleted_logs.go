package store

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/datanode/store/format"
	"github.com/mini-ozone/mini-ozone/datanode/vfs"
)

// errDeleted means that the open log is not the file that the next start would find.
var errDeleted = errors.New("its disk was unmounted, or another program has deleted or replaced its file; " +
	"it can be read only until the next stop")

// isFileGone reports whether another program has deleted or replaced the log file while we have it open.
func (c *container) isFileGone() bool {
	path := c.logPath
	if c.isNewLog() { // a repair or a compaction is still building it
		path = fileName(c.disk, c.name, ".new")
	}
	isAtPath, err := c.file.HasName(path)
	if err != nil {
		return false // we cannot tell; a failing disk is left to the disk checks
	}
	if isAtPath {
		return false
	}

	// The file is gone, but we may have removed it ourselves. Before we do so, we set roleRetiring, or stop the log if
	// it is still being built. Reading the state only now, after the lookup, cannot miss such a concurrent removal.
	state := c.currentState()
	removedByUs := state.role == roleRetiring || state.isStopped()
	return !removedByUs
}

// expectFileToDisappear marks the log as retiring, which means that we are about to remove or replace its file
// ourselves. This keeps isFileGone from raising a false alarm.
//
// Call stopExpecting after the attempt. If the attempt has failed, the log returns to normal service. If the log has
// been stopped by then, the call does nothing.
func (c *container) expectFileToDisappear() (stopExpecting func()) {
	c.transition(eventBeginRetire)
	return func() { c.transition(eventAbortRetire) }
}

// checkFileExists returns errDeleted if another program has deleted or replaced the log file. It skips a log that is
// unhealthy or on a failed disk, because om no longer counts such a log as a copy anyway.
func (c *container) checkFileExists() error {
	countsAsCopy := c.healthy() && c.disk.isolationErr() == nil
	if countsAsCopy && c.isFileGone() {
		return errDeleted
	}
	return nil
}

// syncFile syncs the log, and fails if the next start would not find the synced bytes.
func (c *container) syncFile() error {
	if err := c.file.Sync(); err != nil {
		return err
	}
	if c.isFileGone() {
		c.disk.lostLog.Store(true) // makes Maintain look for other deleted logs on this disk
		return errDeleted
	}
	return nil
}

// checkLength returns an error if the log file is shorter than what we have written to it, as happens when another
// program truncates it. The caller holds appendLock.
func (c *container) checkLength() error {
	c.mu.RLock()
	expectedSize := c.end
	isUnhealthy := c.state.isUnhealthy()
	c.mu.RUnlock()

	size, err := c.file.Size()
	if err != nil {
		return nil // callers take any error for damage to the log, and a failed stat is no proof of that
	}
	if isUnhealthy {
		return nil // the log is already known to need a repair
	}
	// expectedSize includes the padding after the last record, which is not written.
	if format.AlignUp(size) < expectedSize {
		return fmt.Errorf("%w: the file has %d of its %d bytes", format.ErrInvalid, size, expectedSize)
	}
	return nil
}

// nameCheckInterval is the longest time for which a deleted log counts as a copy.
const nameCheckInterval = 30 * time.Second

// findsLostLog reports whether another program has deleted a log file on this disk. It checks at most once in each
// nameCheckInterval, and returns false in between. Only Maintain calls it, so it needs no lock.
//
// The check does not wake a sleeping disk, because the kernel keeps the names of open files in memory.
func (d *disk) findsLostLog(all []*container, now time.Time) bool {
	if now.Sub(d.namesSeen).Abs() < nameCheckInterval {
		return false
	}
	d.namesSeen = now
	return slices.ContainsFunc(all, func(c *container) bool { return c.disk == d && c.checkFileExists() != nil })
}

// markLostLogs looks for log files on the disk d that another program has deleted, replaced or truncated, and marks
// their containers as damaged. Such a container takes no new blocks, and a repair will rescue its blocks through the
// file handle that is still open.
func (s *Set) markLostLogs(ctx context.Context, d *disk) error {
	// The files of an unmounted disk seem to be gone, but are not lost. That case is left to the disk check.
	if err := d.checkMounted(); err != nil {
		d.requestCheck()
		return err
	}

	// If the whole directory was deleted, recreate it for the repairs. The containers must be marked even if this
	// fails, so the error is returned last.
	var mkdirErr error
	if _, err := d.FS.List(d.containersDir()); err != nil {
		mkdirErr = vfs.MkdirSynced(d.FS, d.containersDir())
	}

	for _, c := range s.containers() {
		if c.disk != d {
			continue
		}
		if err := c.lockAppend(ctx); err != nil {
			return err
		}
		if damage := cmp.Or(c.checkFileExists(), c.checkLength()); damage != nil {
			c.markDamaged(damage)
		}
		c.unlockAppend()
	}
	return mkdirErr
}
