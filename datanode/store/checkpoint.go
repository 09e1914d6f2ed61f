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

// checkpoint syncs the whole log, and saves the index and the given state in the checkpoint file. Lookups then read the
// index rows from that file instead of keeping them in memory. The caller holds appendLock.
func (c *container) checkpoint(ctx context.Context, state dnpb.ContainerState) error {
	if err := c.syncAll(ctx); err != nil {
		return err
	}
	c.mu.RLock()
	header := checkpoint{Container: c.id, Salt: c.salt, covered: c.durable, state: state}
	previous := c.index.stored
	rowCount := c.index.length()
	c.mu.RUnlock()

	content := make([]byte, checkpointHeaderSize, checkpointHeaderSize+rowSize*rowCount) // the header is filled in last
	const fromFirstBlock = 0
	for r, err := range c.allRows(fromFirstBlock) {
		if err != nil {
			return err
		}
		content = appendRows(content, r)
	}

	if previous == nil { // this is the first checkpoint, so no lookup can be reading the file
		return c.writeCheckpoint(header, content)
	}
	// allRows reads from the previous checkpoint. If that file is unreadable, allRows sets hasFailed and rebuilds the
	// rows from the log. If the log is damaged too, rows may be missing, and a new checkpoint would hide that.
	if previous.hasFailed.Load() && !c.healthy() {
		return ozerr.New(ozerr.DiskFailed, "container %d has become unhealthy", c.id)
	}
	return c.replaceCheckpoint(previous, header, content) // like writeCheckpoint, but safe for concurrent lookups
}

// replaceCheckpoint writes a new checkpoint file over the previous one.
//
// A concurrent lookup may still rely on the previous checkpoint, and find that the file no longer matches. Such a
// lookup waits for previous.fileMu, sees that the checkpoint was superseded, and starts over with the new one.
func (c *container) replaceCheckpoint(previous *storedIndex, cp checkpoint, content []byte) error {
	previous.fileMu.Lock()
	defer previous.fileMu.Unlock()
	if err := c.writeCheckpoint(cp, content); err != nil {
		return err
	}
	previous.superseded = true

	// Free the rows and pages of the previous checkpoint that are cached in memory.
	previous.rebuilt.Store(nil)
	c.pages.forget(previous)
	return nil
}

// writeCheckpoint writes the checkpoint file, and switches lookups over to it. content consists of space for the
// header, which seal fills in from cp, followed by the encoded index rows.
func (c *container) writeCheckpoint(cp checkpoint, content []byte) error {
	if err := vfs.WriteFile(c.disk.FS, fileName(c.disk, c.name, ".idx"), cp.seal(content)); err != nil {
		return ozerr.Wrap(ozerr.DiskFailed, err, "checkpoint of container %d", c.id)
	}
	c.useCheckpoint(cp, content)
	c.checkpointHasBadSector.Store(false) // any bad sector was in the file that has just been replaced
	return nil
}

// useCheckpoint switches lookups over to a checkpoint that has just been written, and drops the index rows from memory.
// content holds the bytes of the checkpoint file.
func (c *container) useCheckpoint(cp checkpoint, content []byte) {
	encodedRows := content[checkpointHeaderSize:]
	stored := &storedIndex{covered: cp.covered}
	for page := range slices.Chunk(encodedRows, pageBytes) {
		stored.add(page) // keeps only a summary, by which a lookup finds the page in the file
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	c.checkpointed = cp.covered
	// A container with a few large blocks has just one page. Caching it now saves their readers a seek.
	if len(stored.pages) == 1 {
		c.pages.Add(pageKey{stored, 0}, parseRows(nil, encodedRows))
	}

	// The rows of quarantined blocks stay in memory. They are needed to update the container's totals, which has to
	// work without disk access.
	var quarantinedRows []row
	for _, r := range c.index.rows {
		if _, ok := c.index.quarantined[r.blockID]; ok {
			quarantinedRows = append(quarantinedRows, r)
		}
	}
	c.index.rows = quarantinedRows
	c.index.stored = stored
}

// canCheckpoint reports whether the container is healthy and has no unfinished blocks, which a checkpoint cannot hold.
// c.mu is held.
func (c *container) canCheckpoint() bool {
	isIdle := c.state.isOpen() && len(c.pending) == 0
	hasNoWriters := isIdle || c.state.isClosed()
	return hasNoWriters && c.state.isWritable()
}

// checkpointIfDue writes a new checkpoint if the container needs one and now is a good time. It is a part of the
// periodic maintenance, and ctx ends with the current round. The caller holds appendLock.
func (c *container) checkpointIfDue(ctx context.Context, now time.Time) error {
	c.mu.RLock()
	state := c.state
	isDue := c.needsNewCheckpoint() && c.canCheckpoint()
	c.mu.RUnlock()
	if !isDue {
		return nil
	}
	if c.disk.isolationErr() != nil { // the disk has failed, and takes no more writes
		return nil
	}

	const retryAfter = time.Minute
	if now.Sub(c.checkpointFailed) < retryAfter {
		return nil
	}
	// All containers of a disk share the time of one round. This checkpoint can wait for a later round, and must not
	// crowd out the maintenance of open containers.
	if !isEarlyInRound(ctx) {
		return nil
	}

	err := c.checkpoint(ctx, state.toProto())
	if err != nil {
		c.checkpointFailed = now
	}
	return err
}

// isEarlyInRound reports whether a round of maintenance, which ends with ctx, is still in its first quarter.
func isEarlyInRound(ctx context.Context) bool {
	roundEnd, hasDeadline := ctx.Deadline()
	return !hasDeadline || time.Until(roundEnd) >= maintainTimeout*3/4
}

// needsNewCheckpoint reports whether a read of the checkpoint file has failed, or a closed container holds many changed
// index rows in memory, which a new checkpoint would free. c.mu is held.
func (c *container) needsNewCheckpoint() bool {
	if current := c.index.stored; current != nil && current.hasFailed.Load() {
		return true
	}
	return c.state.isClosed() && c.index.hasManyChanges()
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
	header, err := scanCheckpoint(f, size, visit)
	if err != nil {
		return header, c.annotateIfBadSector(f, err) // adds sectors.ErrBad if a bad sector was the cause
	}
	return header, nil
}

// annotateIfBadSector adds sectors.ErrBad to the error of a read of the checkpoint f, if a bad sector was the cause.
func (c *container) annotateIfBadSector(f vfs.File, err error) error {
	if err == nil {
		return nil
	}
	if z, ok := f.(zeroingFile); ok && z.FoundBadSector() {
		c.checkpointHasBadSector.Store(true)
		return errors.Join(err, sectors.ErrBad)
	}
	return err
}

// loadCheckpoint reads the container's checkpoint, which is the saved block index for the first cp.covered bytes of its
// log. It fails if the checkpoint was written for another log.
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
	err = c.checkpoint(ctx, state.toProto())
	return err == nil, err
}

// evictCheckpoint makes the next read of the checkpoint come from the disk. It is a hint.
func (c *container) evictCheckpoint() {
	if f, err := c.disk.FS.Open(fileName(c.disk, c.name, ".idx")); err == nil {
		_ = errors.Join(f.DropCache(0, maxIndexFile), f.Close())
	}
}
