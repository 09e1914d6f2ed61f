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
	if c.isUnread() {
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
	return c.indexHasBadSector.Load()
}

// rereadRows reads the durable part of the log and the checkpoint again, and returns their merged rows.
func (c *container) rereadRows() ([]row, error) {
	c.mu.RLock()
	durable := c.durable
	c.mu.RUnlock()
	logged, err := c.loggedRows(durable)
	if err != nil {
		return nil, err
	}
	var checkpointed []row
	cp, err := c.readCheckpoint(func(page []byte) { checkpointed = parseRows(checkpointed, page) })
	if err != nil || cp.Salt != c.salt { // the checkpoint is unreadable, or belongs to an earlier log
		return logged, nil
	}
	// The first argument of merge wins. The log is newer, so it overrides the checkpoint. But the checkpoint's
	// deletions override both, because the log may have lost their records.
	deleted := slices.DeleteFunc(slices.Clone(checkpointed), row.exists)
	return merge(deleted, merge(logged, checkpointed)), nil
}

// addUnknownRows adds rows to the index. It skips ids that the index knows already, so a deleted block stays deleted.
func (c *container) addUnknownRows(ctx context.Context, rows []row) error {
	if err := c.lockAppend(ctx); err != nil {
		return err
	}
	defer c.unlockAppend()
	for _, r := range rows {
		_, known, err := c.rowOf(r.local, fromDisk)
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
