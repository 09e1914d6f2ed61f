package store

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"syscall"
	"time"

	"github.com/mini-ozone/mini-ozone/datanode/store/format"
	"github.com/mini-ozone/mini-ozone/internal/crc32c"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
)

const (
	// keptRebuilds is how many rebuilt indexes of a disk may be in memory, if their checkpoints cannot be written.
	keptRebuilds = 4
	// rebuildPause is how long the lookups in a container share the error of a failed rebuild.
	rebuildPause = time.Second
)

// rebuilds limits the memory for the rebuilt indexes of a disk.
type rebuilds struct {
	mu   ticks.Mutex // held during a rebuild; taken after storedIndex.fileMu
	kept []*storedIndex
}

// keep gives an index its rows, and takes those of the oldest index away. r.mu is held.
func (r *rebuilds) keep(x *storedIndex, rows []row) {
	if len(r.kept) == keptRebuilds {
		r.kept[0].rebuilt.Store(nil)
		r.kept = slices.Delete(r.kept, 0, 1)
	}
	x.rebuilt.Store(&rows)
	r.kept = append(r.kept, x)
}

// rebuildIndex is the fallback for a lookup that could not read the checkpoint file. It reconstructs all index rows of
// the checkpoint from the log, and keeps them in memory for later lookups. readErr is the error of the failed read.
func (c *container) rebuildIndex(stored *storedIndex, readErr error) ([]row, error) {
	stored.fileMu.Lock()
	defer stored.fileMu.Unlock()

	// Reading the whole log is expensive, so first rule out the cases in which that is needless or futile.
	switch rebuilt := stored.rebuilt.Load(); {
	case stored.superseded: // a newer checkpoint has replaced the file
		return nil, errSuperseded
	case rebuilt != nil: // another lookup has done the work already
		return *rebuilt, nil
	case c.isStopped(): // the file may belong to the successor of this log by now
		return nil, c.closedError()
	case lacksDescriptors(readErr): // too many open files, so the checkpoint may be intact
		return nil, ozerr.Wrap(ozerr.Unavailable, readErr, "reading the index of container %d", c.id)
	case stored.rebuildErr != nil && time.Since(stored.rebuildEnd) < rebuildPause: // a rebuild has only just failed
		return nil, stored.rebuildErr
	}

	stored.hasFailed.Store(true) // tells Maintain to write a new checkpoint
	c.opt.Log.Warn().Err(readErr).Uint64("container", c.id).Msg("checkpoint is unusable, reading the whole log")

	// A whole index takes much memory, so a disk rebuilds one at a time, and keeps only the latest few.
	c.disk.rebuilds.mu.Lock()
	defer c.disk.rebuilds.mu.Unlock()
	rows, err := c.rebuildRows(stored)
	if err == nil {
		c.disk.rebuilds.keep(stored, rows)
	}
	stored.rebuildErr = err
	stored.rebuildEnd = time.Now()
	return rows, err
}

// rebuildRows reconstructs the index rows of a damaged checkpoint by scanning the part of the log that it covers.
func (c *container) rebuildRows(stored *storedIndex) ([]row, error) {
	fromLog, err := c.loggedRows(stored.covered)
	if c.isStopped() { // the log may have been closed during the scan, which is no failure of the disk
		return nil, c.closedError()
	}
	if err != nil {
		return nil, ozerr.Wrap(ozerr.DiskFailed, err, "rebuilding the index of container %d", c.id)
	}

	// The log may be damaged too. We still know the checksum of each page of the checkpoint, so recoverPage can verify
	// the rows from the log, and fall back on the checkpoint's own page where they are wrong.
	all := make([]row, 0, stored.rows)
	for n := range stored.pages {
		rows, err := c.recoverPage(stored, n, stored.rowsOnPage(fromLog, n))
		if err != nil {
			return nil, err
		}
		all = append(all, rows...)
	}
	return all, nil
}

// loggedRows returns the rows that follow from the records before the offset end.
func (c *container) loggedRows(end int64) ([]row, error) {
	var b builder
	reachedEnd := errors.New("the rest of the log is not needed")
	_, err := format.Scan(c.file, c.salt, format.FileHeaderSize, func(f format.Found) error {
		if f.Off >= end {
			return reachedEnd
		}
		return b.add(f)
	})
	if err == reachedEnd {
		err = nil
	}
	return b.build().rows, err
}

// recoverPage returns the rows of page n of the checkpoint x, from the first intact source:
//  1. logged, the rows that a scan of the log has found for this page
//  2. the cached page
//  3. the page in the checkpoint file
//
// If none is intact, it makes the container unhealthy, and returns logged all the same.
func (c *container) recoverPage(x *storedIndex, n int, logged []row) ([]row, error) {
	if crc32c.Sum(appendRows(nil, logged...)) == x.pages[n].crc {
		return logged, nil
	}
	if rows, ok := c.pages.Get(pageKey{x, n}); ok {
		return rows, nil
	}
	rows, err := c.readPage(x, n)
	switch {
	case err == nil:
		return rows, nil
	case c.isStopped():
		return nil, c.closedError()
	case errors.Is(err, format.ErrInvalid), errors.Is(err, io.ErrUnexpectedEOF), notExist(err):
		c.markDamaged(fmt.Errorf("both the log and page %d of its checkpoint are damaged: %w", n, err))
		return logged, nil
	}
	return nil, ozerr.Wrap(ozerr.DiskFailed, err, "reading the index of container %d", c.id) // it may work later
}

// lacksDescriptors reports whether too many files are open, which says nothing about the file that was to be opened.
func lacksDescriptors(err error) bool {
	return errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE)
}
