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
	old := c.index.stored
	rows := c.index.length()
	c.mu.RUnlock()
	file := make([]byte, indexHeader, indexHeader+rowSize*rows)
	for r, err := range c.allRows(0) {
		if err != nil {
			return err
		}
		file = appendRows(file, r)
	}
	if old != nil {
		if old.hasFailed.Load() && !c.healthy() { // rows may be missing, and a new file would hide that
			return ozerr.New(ozerr.DiskFailed, "container %d has become unhealthy", c.id)
		}
		old.fileMu.Lock()
		defer old.fileMu.Unlock()
	}
	if err := vfs.WriteFile(c.disk.FS, fileName(c.disk, c.name, ".idx"), cp.seal(file)); err != nil {
		return ozerr.Wrap(ozerr.DiskFailed, err, "checkpoint of container %d", c.id)
	}
	c.useCheckpoint(cp, file)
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
	if len(stored.pages) == 1 { // the reads of a few large blocks need no further seek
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
	if !isDue || c.disk.usable() != nil {
		return nil
	}
	if now.Sub(c.checkpointFailed) < retryAfter {
		return nil
	}
	// Checkpoints begin only in the first quarter of a round of Maintain.
	if end, ok := ctx.Deadline(); ok && time.Until(end) < maintainTimeout*3/4 {
		return nil // the rest of this round belongs to the open containers
	}
	err := c.checkpoint(ctx, state.reported())
	if err != nil {
		c.checkpointFailed = now
	}
	return err
}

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
	x := index{pieces: c.name.Shard != 0, stored: &storedIndex{}}
	var rows []row
	cp, err := c.readCheckpoint(func(page []byte) {
		rows = parseRows(rows[:0], page)
		x.countAll(rows)
		x.stored.add(page)
	})
	// A crash after a repair or a compaction can leave the checkpoint of the previous log.
	isOfThisLog := cp.Container == c.id && cp.Salt == c.salt
	if err == nil && !isOfThisLog {
		err = fmt.Errorf("%w: checkpoint of another log", format.ErrInvalid)
	}
	x.stored.covered = cp.covered
	return cp, x, err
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
	c.evictCheckpoint()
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
