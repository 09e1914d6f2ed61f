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

	// The file is gone, but we may have removed it ourselves. We always set roleRetiring before we do so. Reading the
	// state only now, after the lookup, therefore cannot miss a concurrent removal.
	state := c.currentState()
	removedByUs := state.role == roleRetiring || state.isStopped()
	return !removedByUs
}

// checkFileExists returns errDeleted if a log that counts as healthy has lost its name.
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

// checkLength returns an error if a healthy log has lost its end. The caller holds appendLock.
func (c *container) checkLength() error {
	c.mu.RLock()
	end := c.end
	isUnhealthy := c.state.isUnhealthy()
	c.mu.RUnlock()
	size, err := c.file.Size()
	isShort := err == nil && format.AlignUp(size) < end // the padding after the last record is not written
	if isShort && !isUnhealthy {
		return fmt.Errorf("%w: the file has %d of its %d bytes", format.ErrInvalid, size, end)
	}
	return nil
}

// nameCheckInterval is the longest time for which a deleted log counts as a copy.
const nameCheckInterval = 30 * time.Second

// findsLostLog looks up the logs of a disk, if that is due. The kernel keeps the names of open files in memory, so a
// sleeping disk stays asleep. Only Maintain calls this method.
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
