package store

import (
	"errors"
	"fmt"
	"io"

	"github.com/mini-ozone/mini-ozone/datanode/store/format"
	"github.com/mini-ozone/mini-ozone/internal/crc32c"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

// rebuildIndex gets the rows of a checkpoint from the log, because a page has failed with cause. The rows stay in
// memory until Maintain has written the checkpoint again.
func (c *container) rebuildIndex(x *storedIndex, cause error) error {
	x.fileMu.Lock()
	defer x.fileMu.Unlock()
	switch {
	case x.superseded:
		return errSuperseded
	case x.rebuilt.Load() != nil:
		return nil
	case c.isStopped(): // the file may be that of a new log by now
		return c.closedError()
	}
	c.opt.Log.Warn().Err(cause).Uint64("container", c.id).Msg("checkpoint is unusable, reading the whole log")
	logged, err := c.loggedRows(x.covered)
	if c.isStopped() {
		return c.closedError()
	} else if err != nil {
		return ozerr.Wrap(ozerr.DiskFailed, err, "rebuilding the index of container %d", c.id)
	}
	all := make([]row, 0, x.rows)
	for n := range x.pages {
		rows, err := c.bestRows(x, n, between(logged, x.pages[n].first, x.lastOf(n)))
		if err != nil {
			return err
		}
		all = append(all, rows...)
	}
	x.rebuilt.Store(&all)
	return nil
}

// loggedRows returns the rows that follow from the records before the offset end.
func (c *container) loggedRows(end int64) ([]row, error) {
	var b builder
	_, err := format.Scan(c.file, c.salt, format.FileHeaderSize, func(f format.Found) error {
		if f.Off >= end {
			return nil
		}
		return b.add(f)
	})
	return b.build().rows, err
}

// bestRows returns the rows that the log has for a page, unless the log is damaged there and the page is not. If both
// are damaged, the container becomes unhealthy, as it would at a start.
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
	case errors.Is(err, format.ErrInvalid), errors.Is(err, io.ErrUnexpectedEOF), notExist(err):
		c.markDamaged(fmt.Errorf("both the log and page %d of its checkpoint are damaged: %w", n, err))
		return logged, nil
	}
	return nil, ozerr.Wrap(ozerr.DiskFailed, err, "reading the index of container %d", c.id) // it may work later
}
