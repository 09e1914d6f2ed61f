package store

import (
	"context"
	"slices"

	"github.com/mini-ozone/mini-ozone/datanode/store/format"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// punchBlock erases the bytes of a deleted block, and frees its whole pages. If that fails, they stay
// until the container is compacted.
func (c *container) punchBlock(r row) {
	m, err := c.readManifest(c.file, r)
	if err != nil {
		return
	}
	c.punchPieces(m.Pieces)
}

// punchPieces frees the disk space of ranges of the log, and has Maintain measure the file again.
func (c *container) punchPieces(pieces []format.Piece) {
	c.sizeStale.Store(true)
	for _, p := range pieces {
		if err := c.file.PunchHole(p.Off, int64(p.Length)); err != nil {
			c.opt.Log.Warn().Err(err).Uint64("container", c.id).
				Msg("punching a hole failed, the space is freed by the next compaction")
			return
		}
	}
}

// deadRange is a range of the log that no reader needs. It can be punched once the checkpoint
// covers the log up to minCheckpoint: the next start reads everything after the checkpoint, and would
// mistake a hole for a torn write.
type deadRange struct {
	row           row            // a block that was replaced; or
	pieces        []format.Piece // of a block that was never committed, or truncated
	minCheckpoint int64
}

// dropPending forgets a block that has not reached the index yet, because the block was deleted or its writer has gone
// silent. block may be nil. The caller holds c.mu.
func (c *container) dropPending(block *pending) {
	if block == nil {
		return
	}
	delete(c.pending, block.blockID)
	c.freeBufferedChunks(block, len(block.run)) // the chunks that are still buffered in memory

	// A block stays pending until its commit record is synced. If that record exists, the caller frees the disk space
	// as for any other deleted block.
	if block.commit != nil {
		return
	}
	// The chunks in the log are freed by punching holes, but only once a checkpoint covers them. A restart replays
	// everything after the checkpoint, and would mistake a hole there for a torn write.
	if len(block.pieces) > 0 {
		c.dead = append(c.dead, deadRange{pieces: block.pieces, minCheckpoint: c.end})
	}
}

// punchDead frees disk space by punching holes into those unused ranges of the log for which that is safe by now.
func (c *container) punchDead() {
	for _, dead := range c.takePunchableRanges() {
		if dead.pieces != nil { // bytes that were never committed, and so have no index row
			c.punchPieces(dead.pieces)
		} else {
			c.punchBlock(dead.row)
		}
	}
}

// takePunchableRanges removes from c.dead the ranges that the checkpoint covers, and returns them. The other ranges
// have to wait: crash recovery scans everything written since the checkpoint, and would mistake a hole there for a torn
// write.
func (c *container) takePunchableRanges() []deadRange {
	c.mu.Lock()
	defer c.mu.Unlock()
	isCovered := func(dead deadRange) bool { return dead.minCheckpoint <= c.checkpointed }

	var covered []deadRange
	for _, dead := range c.dead {
		if isCovered(dead) {
			covered = append(covered, dead)
		}
	}
	c.dead = slices.DeleteFunc(c.dead, isCovered)
	return covered
}

// punchReplaced frees the disk space of bad blocks after a repair has appended good copies to the same log. It does
// nothing for an open container, whose space is freed when it closes.
func (c *container) punchReplaced(ctx context.Context) error {
	if err := c.lockAppend(ctx); err != nil {
		return err
	}
	defer c.unlockAppend()

	c.mu.RLock()
	state := c.state
	hasDeadRanges := len(c.dead) > 0
	c.mu.RUnlock()
	if !state.isClosed() || !hasDeadRanges {
		return nil
	}
	if state.isStopped() { // the log was removed or replaced, or the datanode is shutting down
		return nil
	}

	// Write a checkpoint first. Crash recovery scans everything written since the last checkpoint, and would mistake a
	// hole there for a torn write.
	if err := c.checkpoint(ctx, dnpb.ContainerState_CLOSED); err != nil {
		return err
	}
	c.punchDead()
	return nil
}
