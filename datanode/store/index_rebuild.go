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

// add caches the rows that were rebuilt for a damaged checkpoint. To bound the memory, at most keptRebuilds checkpoints
// have their rows cached, and the oldest is evicted first. The caller holds r.mu.
func (r *rebuilds) add(checkpoint *storedIndex, rows []row) {
	if len(r.kept) == keptRebuilds {
		oldest := r.kept[0]
		oldest.rebuilt.Store(nil)
		r.kept = slices.Delete(r.kept, 0, 1)
	}
	checkpoint.rebuilt.Store(&rows)
	r.kept = append(r.kept, checkpoint)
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
		c.disk.rebuilds.add(stored, rows)
	}
	stored.rebuildErr = err
	stored.rebuildEnd = time.Now()
	return rows, err
}

// rebuildRows reconstructs all index rows of a checkpoint file in which at least one page is unreadable. It gets them
// by scanning the part of the log that the checkpoint covers.
func (c *container) rebuildRows(checkpoint *storedIndex) ([]row, error) {
	fromLog, err := c.loggedRows(checkpoint.covered)
	if c.isStopped() { // the log may have been closed during the scan, which is no failure of the disk
		return nil, c.closedError()
	}
	if err != nil {
		return nil, ozerr.Wrap(ozerr.DiskFailed, err, "rebuilding the index of container %d", c.id)
	}

	// The log may have damage of its own, while other pages of the checkpoint may be fine. So we go page by page, and
	// let recoverPage choose whichever version matches the page's checksum, which is still in memory.
	all := make([]row, 0, checkpoint.rows)
	for pageNumber := range checkpoint.pages {
		pageFromLog := checkpoint.rowsOnPage(fromLog, pageNumber)
		rows, err := c.recoverPage(checkpoint, pageNumber, pageFromLog)
		if err != nil {
			return nil, err
		}
		all = append(all, rows...)
	}
	return all, nil
}

// loggedRows scans the log from its beginning up to endOffset, and builds index rows from the records that it finds.
func (c *container) loggedRows(endOffset int64) ([]row, error) {
	var indexBuilder builder
	stopScan := errors.New("the rest of the log is not needed")
	_, err := format.Scan(c.file, c.salt, format.FileHeaderSize, func(record format.Found) error {
		if record.Off >= endOffset {
			return stopScan
		}
		return indexBuilder.add(record)
	})
	if err == stopScan {
		err = nil
	}
	return indexBuilder.build().rows, err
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
