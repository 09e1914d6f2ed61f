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

// rebuildIndex returns the rows of a checkpoint from the log, because a page has failed with cause. Maintain then
// writes the checkpoint again.
func (c *container) rebuildIndex(x *storedIndex, cause error) (rows []row, err error) {
	x.fileMu.Lock()
	defer x.fileMu.Unlock()
	switch rebuilt := x.rebuilt.Load(); {
	case x.superseded:
		return nil, errSuperseded
	case rebuilt != nil: // another lookup has rebuilt the rows already
		return *rebuilt, nil
	case c.isStopped(): // the file may be that of a new log by now
		return nil, c.closedError()
	case lacksDescriptors(cause): // too many open files, so the checkpoint may be intact
		return nil, ozerr.Wrap(ozerr.Unavailable, cause, "reading the index of container %d", c.id)
	case x.rebuildErr != nil && time.Since(x.rebuildEnd) < rebuildPause: // a rebuild has only just failed
		return nil, x.rebuildErr
	}
	x.hasFailed.Store(true)
	c.opt.Log.Warn().Err(cause).Uint64("container", c.id).Msg("checkpoint is unusable, reading the whole log")
	// A whole index takes much memory, so a disk rebuilds one at a time, and keeps only the latest few.
	c.disk.rebuilds.mu.Lock()
	defer c.disk.rebuilds.mu.Unlock()
	if rows, err = c.rebuildRows(x); err == nil {
		c.disk.rebuilds.keep(x, rows)
	}
	x.rebuildErr = err
	x.rebuildEnd = time.Now()
	return rows, err
}

// rebuildRows reads the part of the log that a checkpoint covers, and returns the rows that the checkpoint should have.
func (c *container) rebuildRows(x *storedIndex) ([]row, error) {
	logged, err := c.loggedRows(x.covered)
	if c.isStopped() {
		return nil, c.closedError()
	} else if err != nil {
		return nil, ozerr.Wrap(ozerr.DiskFailed, err, "rebuilding the index of container %d", c.id)
	}
	all := make([]row, 0, x.rows)
	for n := range x.pages {
		rows, err := c.bestRows(x, n, between(logged, x.pages[n].first, x.lastOf(n)))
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

// bestRows returns the rows of page n of the checkpoint x, from the first intact source:
//  1. logged, the rows that a scan of the log has found for this page
//  2. the cached page
//  3. the page in the checkpoint file
//
// If none is intact, it makes the container unhealthy, and returns logged all the same.
func (c *container) bestRows(x *storedIndex, n int, logged []row) ([]row, error) {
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
