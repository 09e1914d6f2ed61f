package store

import (
	"context"
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

// recoverRows reads a damaged log and its checkpoint again if they have had bad sectors, and adds the blocks that the
// index lacks. A weak sector may be readable by now, and a new log gets only the blocks of the index.
func (c *container) recoverRows(ctx context.Context) error {
	log, ok := c.file.(zeroingFile)
	logHadBadSector := ok && log.FoundBadSector()
	hadBadSector := logHadBadSector || c.indexHasBadSector.Load()
	if !hadBadSector || c.healthy() {
		return nil
	}
	// A log that the start could not read has no index to add to, and an isolated disk is not read again.
	if c.isUnread() || c.disk.isolationErr() != nil {
		return nil
	}
	return c.disk.do(ctx, func() error {
		rows, err := c.rereadRows()
		if err != nil {
			return ozerr.Wrap(ozerr.DiskFailed, err, "reading container %d again", c.id)
		}
		return c.addUnknownRows(ctx, slices.DeleteFunc(rows, row.deleted))
	})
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
