package store

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/mini-ozone/mini-ozone/datanode/store/format"
)

// runBytes is how much of a block is written in one piece while other blocks are written to the same log. A hard disk
// reads that much in five times the time of a seek.
const runBytes = 8 << 20

// A run is the chunks of a block that wait in memory. No promise is broken by this, because bytes without a commit do
// not survive a restart anyway.
//
// Invariant: pending.run follows pending.pieces, and is empty before a commit or a truncation is looked at. Its bytes
// count as used space of the disk, so that they find space. Only the holder of appendLock uses it.

// joinsRun reports whether a chunk of the block p should wait in memory. The waiting chunks of a block (its run) are
// later appended together. Otherwise concurrent blocks would alternate in the log, and their readers would have to
// seek.
func (c *container) joinsRun(p *pending, in *incoming) bool {
	runLength := len(in.data)
	// A commit must reach the disk now, and the memory for the runs of a disk is limited.
	if in.commit || c.disk.inRuns.Load()+int64(runLength) > c.disk.runMemory {
		return false
	}
	for _, r := range p.run {
		runLength += len(r.payload)
	}
	c.mu.RLock()
	defer c.mu.RUnlock()
	// Without another unfinished block, the chunks follow each other in the log anyway.
	for _, other := range c.pending {
		if other != p && other.commit == nil {
			// The window is what the disk syncs in about a second. A longer run would block a slow disk.
			return int64(runLength) < min(runBytes, c.disk.window.Load())
		}
	}
	return false
}

// copyForRun returns a copy of r for a run.
func (d *disk) copyForRun(r record) *record {
	held, ok := d.spareRecords.Get().(*record)
	if !ok || cap(held.payload) >= 2*len(r.payload) { // the whole capacity counts as used
		held = new(record)
	}
	*held = record{r.Record, append(held.payload[:0], r.payload...)}
	d.inRuns.Add(int64(cap(held.payload)))
	return held
}

// writeRun appends the chunks of a block that wait in memory (its run) to the log, and frees them one by one.
func (c *container) writeRun(p *pending) error {
	for len(p.run) > 0 {
		r := p.run[0]
		offs, _, err := c.append(*r)
		if err != nil {
			return err
		}
		p.pieces = append(p.pieces, format.Piece{Off: r.PayloadAt(offs[0]), Length: r.PayloadLen})
		c.freeRun(p, 1)
	}
	return nil
}

// freeRun removes the first n chunks from the run of a block.
func (c *container) freeRun(p *pending, n int) {
	for _, r := range p.run[:n] {
		c.disk.inRuns.Add(-int64(cap(r.payload)))
		c.disk.spareRecords.Put(r)
	}
	p.run = slices.Delete(p.run, 0, n)
}

// rangesOf returns the ranges of the log that hold the bytes [from, from+runBytes) of the block with these pieces.
// Pieces that are less than a unit apart in the log are joined, so chunks that were appended together give one range.
func rangesOf(pieces []format.Piece, from int64) (ranges []format.Piece) {
	end := int64(0) // of the piece, in the block
	for _, p := range pieces {
		start := end
		end += int64(p.Length)
		if end <= from || start >= from+runBytes {
			continue
		}
		if n := len(ranges); n > 0 {
			last := &ranges[n-1]
			gap := p.Off - (last.Off + int64(last.Length))
			if p.Off > last.Off && gap < format.Unit {
				last.Length = uint32(p.Off-last.Off) + p.Length
				continue
			}
		}
		ranges = append(ranges, p)
	}
	return ranges
}

// longTurn is the time after which a copy lets the next one begin, because its source is slow or has clients.
const longTurn = 100 * time.Millisecond

// takeTurn waits until no other large block is being copied to the disk. A copy takes a turn for each runBytes, so that
// neither this disk nor its source has to seek within them.
func (d *disk) takeTurn(ctx context.Context) (end func()) {
	// No turn is taken if runs are switched off, or if ctx has ended.
	if d.runMemory == 0 || d.copyTurn.LockContext(ctx) != nil {
		return func() {}
	}
	unlock := sync.OnceFunc(d.copyTurn.Unlock)
	late := time.AfterFunc(longTurn, unlock) // a copy with a slow source must not hold up the others
	return func() {
		late.Stop()
		unlock()
	}
}
