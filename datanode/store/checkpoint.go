package store

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/datanode/store/format"
	"github.com/mini-ozone/mini-ozone/datanode/vfs"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/system/sectors"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// checkpoint makes the whole log durable and writes the index file. The rows then leave the memory. The
// caller holds appendLock.
func (c *container) checkpoint(ctx context.Context, state dnpb.ContainerState) error {
	if err := c.syncAll(ctx); err != nil {
		return err
	}
	c.mu.RLock()
	cp := checkpoint{FileHeader: format.FileHeader{Container: c.id, Salt: c.salt}, covered: c.durable, state: state}
	old := c.index.stored // the previous checkpoint, or nil
	rowCount := c.index.length()
	c.mu.RUnlock()
	content := make([]byte, indexHeader, indexHeader+rowSize*rowCount)
	for r, err := range c.allRows(0) {
		if err != nil {
			return err
		}
		content = appendRows(content, r)
	}
	if old != nil {
		// If both the previous checkpoint and the log are damaged, rows may be missing. A new file would hide that.
		if old.hasFailed.Load() && !c.healthy() {
			return ozerr.New(ozerr.DiskFailed, "container %d has become unhealthy", c.id)
		}
		old.fileMu.Lock() // a lookup that finds the file changed waits here, until superseded is set
		defer old.fileMu.Unlock()
	}
	if err := vfs.WriteFile(c.disk.FS, fileName(c.disk, c.name, ".idx"), cp.seal(content)); err != nil {
		return ozerr.Wrap(ozerr.DiskFailed, err, "checkpoint of container %d", c.id)
	}
	c.useCheckpoint(cp, content)
	c.indexHasBadSector.Store(false)
	if old != nil {
		old.superseded = true // lookups that still use the old pages begin again
		old.rebuilt.Store(nil)
		c.pages.forget(old)
	}
	return nil
}

// useCheckpoint makes lookups use the checkpoint that was just written with the content file, and drops its rows
// from memory.
func (c *container) useCheckpoint(cp checkpoint, file []byte) {
	stored := &storedIndex{covered: cp.covered}
	for page := range slices.Chunk(file[indexHeader:], pageBytes) {
		stored.add(page)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.checkpointed = cp.covered
	// An index of one page, as for a few large blocks, is cached at once. That saves their reads a seek.
	if len(stored.pages) == 1 {
		c.pages.Add(pageKey{stored, 0}, parseRows(nil, file[indexHeader:]))
	}
	// Rows of blocks in quarantine stay, because the index needs them for its totals and never reads the disk.
	var inQuarantine []row
	for _, r := range c.index.rows {
		if _, ok := c.index.quarantined[r.local]; ok {
			inQuarantine = append(inQuarantine, r)
		}
	}
	c.index.rows = inQuarantine
	c.index.stored = stored
}

// canCheckpoint reports whether the container is healthy and has no unfinished blocks, which a checkpoint cannot hold.
// c.mu is held.
func (c *container) canCheckpoint() bool {
	isIdle := c.state.isOpen() && len(c.pending) == 0
	hasNoWriters := isIdle || c.state.isClosed()
	return hasNoWriters && c.state.isWritable()
}

// saveChangedRows writes the checkpoint again if the file has failed, or if a closed container has many rows in memory.
// The caller holds appendLock.
func (c *container) saveChangedRows(ctx context.Context, now time.Time) error {
	const retryAfter = time.Minute
	c.mu.RLock()
	x := &c.index
	state := c.state
	hasFailed := x.stored != nil && x.stored.hasFailed.Load()
	wastesMemory := state.isClosed() && x.hasManyChanges()
	isWanted := hasFailed || wastesMemory
	isDue := isWanted && c.canCheckpoint()
	c.mu.RUnlock()
	if !isDue || c.disk.isolationErr() != nil {
		return nil
	}
	if now.Sub(c.checkpointFailed) < retryAfter {
		return nil
	}
	// ctx ends with this round of Maintain. No checkpoint begins after the first quarter of the round.
	if end, ok := ctx.Deadline(); ok && time.Until(end) < maintainTimeout*3/4 {
		return nil // the rest of this round belongs to the open containers
	}
	err := c.checkpoint(ctx, state.reported())
	if err != nil {
		c.checkpointFailed = now
	}
	return err
}

// readCheckpoint reads and verifies the checkpoint file, passes each page of rows to visit, and returns the header.
func (c *container) readCheckpoint(visit pageVisitor) (checkpoint, error) {
	f, err := c.disk.FS.Open(fileName(c.disk, c.name, ".idx"))
	if err != nil {
		return checkpoint{}, err
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil {
		return checkpoint{}, err
	}
	cp, err := scanCheckpoint(f, size, visit)
	return cp, c.noteBadSector(f, err)
}

// noteBadSector adds sectors.ErrBad to the error of a read of the checkpoint f, if a bad sector was the cause.
func (c *container) noteBadSector(f vfs.File, err error) error {
	if err == nil {
		return nil
	}
	if z, ok := f.(zeroingFile); ok && z.FoundBadSector() {
		c.indexHasBadSector.Store(true)
		return errors.Join(err, sectors.ErrBad)
	}
	return err
}

// loadCheckpoint returns the checkpoint and its index, if the checkpoint belongs to this log.
func (c *container) loadCheckpoint() (checkpoint, index, error) {
	x := index{isShard: c.name.Shard != 0, stored: &storedIndex{}}
	var rows []row
	cp, err := c.readCheckpoint(func(page []byte) {
		rows = parseRows(rows[:0], page)
		// The rows stay on the disk. Memory keeps only the totals, and the first id and the checksum of each page.
		x.countAll(rows)
		x.stored.add(page)
	})
	if err != nil {
		return cp, x, err
	}
	// A crash after a repair or a compaction can leave the checkpoint of the previous log.
	if cp.Container != c.id || cp.Salt != c.salt {
		return cp, x, fmt.Errorf("%w: checkpoint of another log", format.ErrInvalid)
	}
	x.stored.covered = cp.covered
	return cp, x, nil
}

// repairCheckpoint writes the checkpoint again if it is damaged, or if a closed container lacks it.
// It reports whether it has done that.
func (c *container) repairCheckpoint(ctx context.Context) (repaired bool, err error) {
	if err := c.lockAppend(ctx); err != nil {
		return false, err
	}
	defer c.unlockAppend()
	c.mu.RLock()
	state := c.state
	mayWrite := c.canCheckpoint()
	c.mu.RUnlock()
	if !mayWrite {
		return false, nil
	}
	c.evictCheckpoint() // the page cache would hide damage on the disk
	_, _, err = c.loadCheckpoint()
	isDamaged := errors.Is(err, format.ErrInvalid)
	isMissing := state.isClosed() && notExist(err)
	if !isDamaged && !isMissing {
		return false, nil // readable, or the disk fails, which other checks will find
	}
	c.opt.Log.Warn().Err(err).Uint64("container", c.id).Msg("replacing a damaged checkpoint")
	err = c.checkpoint(ctx, state.reported())
	return err == nil, err
}

// evictCheckpoint makes the next read of the checkpoint come from the disk. It is a hint.
func (c *container) evictCheckpoint() {
	if f, err := c.disk.FS.Open(fileName(c.disk, c.name, ".idx")); err == nil {
		_ = errors.Join(f.DropCache(0, maxIndexFile), f.Close())
	}
}
