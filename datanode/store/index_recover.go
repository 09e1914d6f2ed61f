package store

import (
	"context"
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

// recoverRows tries to find blocks that are missing from the index of a damaged container because of bad sectors.
//
// A repair copies only the blocks that the index lists, and would leave the others behind. But a sector that failed
// earlier may be readable by now. So recoverRows reads the log and the checkpoint again, and adds what it finds.
func (c *container) recoverRows(ctx context.Context) error {
	if !c.hasSeenBadSector() || c.healthy() {
		return nil
	}
	if c.failedToLoad() {
		return nil // the log could not be loaded at startup, so there is no index to add to
	}
	if c.disk.isolationErr() != nil {
		return nil // the whole disk has failed, not just a sector
	}

	return c.disk.do(ctx, func() error {
		rows, err := c.rereadRows()
		if err != nil {
			return ozerr.Wrap(ozerr.DiskFailed, err, "reading container %d again", c.id)
		}
		live := slices.DeleteFunc(rows, row.deleted)
		return c.addUnknownRows(ctx, live)
	})
}

// hasSeenBadSector reports whether a read of the log or of its checkpoint has hit a bad sector.
func (c *container) hasSeenBadSector() bool {
	// zeroingFile is the wrapper that returns zeros for bad sectors, and remembers having done so.
	if log, ok := c.file.(zeroingFile); ok && log.FoundBadSector() {
		return true
	}
	return c.checkpointHasBadSector.Load()
}

// rereadRows reads the index rows afresh from both of their sources on disk, the log and the checkpoint file, and
// combines them. Each source may have rows that the other has lost.
func (c *container) rereadRows() ([]row, error) {
	c.mu.RLock()
	durableEnd := c.durable
	c.mu.RUnlock()
	fromLog, err := c.loggedRows(durableEnd)
	if err != nil {
		return nil, err
	}

	var fromCheckpoint []row
	header, err := c.readCheckpoint(func(page []byte) { fromCheckpoint = parseRows(fromCheckpoint, page) })
	if err != nil || header.Salt != c.salt { // the checkpoint is unreadable, or belongs to an earlier log
		return fromLog, nil
	}

	// Where both have a row for a block, merge prefers its first argument. The log is the more recent source.
	combined := merge(fromLog, fromCheckpoint)
	// But a deleted block must stay deleted, even if the log has lost the record of the deletion.
	deletions := onlyDeletions(fromCheckpoint)
	return merge(deletions, combined), nil
}

// onlyDeletions returns a new slice with those rows that mark a block as deleted.
func onlyDeletions(rows []row) (deletions []row) {
	for _, r := range rows {
		if r.deleted() {
			deletions = append(deletions, r)
		}
	}
	return deletions
}

// addUnknownRows adds rows to the index. It skips ids that the index knows already, so a deleted block stays deleted.
func (c *container) addUnknownRows(ctx context.Context, rows []row) error {
	if err := c.lockAppend(ctx); err != nil {
		return err
	}
	defer c.unlockAppend()
	for _, r := range rows {
		_, known, err := c.rowOf(r.blockID, fromDisk)
		if err != nil {
			return err
		}
		if !known {
			c.mu.Lock()
			c.index.replace(r)
			c.mu.Unlock()
		}
	}
	return nil
}
