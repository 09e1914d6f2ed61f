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
// covers the log up to until: the next start reads everything after the checkpoint, and would
// mistake a hole for a torn write.
type deadRange struct {
	row    row            // a block that was replaced; or
	pieces []format.Piece // of a block that was never committed, or truncated
	until  int64
}

// dropPending forgets a block that was being written; p may be nil. It frees the chunks in memory, and lists those in
// the log as dead, to be punched later. If the block has a commit record already, its bytes are left to the caller.
// c.mu is held.
func (c *container) dropPending(p *pending) {
	if p == nil {
		return
	}
	delete(c.pending, p.local)
	c.freeRun(p, len(p.run))
	if p.commit == nil && len(p.pieces) > 0 {
		c.dead = append(c.dead, deadRange{pieces: p.pieces, until: c.end})
	}
}

// punchDead frees the space of the dead ranges that the checkpoint covers. The others must wait, because a start scans
// the log behind the checkpoint, and would take a hole there for an interrupted write.
func (c *container) punchDead() {
	c.mu.Lock()
	var covered []deadRange
	// One pass moves the covered ranges out of c.dead. They are punched without the lock.
	c.dead = slices.DeleteFunc(c.dead, func(d deadRange) bool {
		if d.until > c.checkpointed {
			return false
		}
		covered = append(covered, d)
		return true
	})
	c.mu.Unlock()
	for _, d := range covered {
		if d.pieces != nil { // bytes that were never committed, and so have no row
			c.punchPieces(d.pieces)
		} else {
			c.punchBlock(d.row)
		}
	}
}

// punchReplaced frees the space of the blocks that a repair in place has replaced, if the
// container is closed. In an open one this happens when it closes.
func (c *container) punchReplaced(ctx context.Context) error {
	if err := c.lockAppend(ctx); err != nil {
		return err
	}
	defer c.unlockAppend()
	c.mu.RLock()
	mayPunch := c.state.isClosed() && c.state.isWritable()
	hasWork := mayPunch && len(c.dead) > 0
	c.mu.RUnlock()
	if !hasWork {
		return nil
	}
	// Holes are allowed only in what a checkpoint covers. The next start would take any other for an interrupted write.
	if err := c.checkpoint(ctx, dnpb.ContainerState_CLOSED); err != nil {
		return err
	}
	c.punchDead()
	return nil
}
