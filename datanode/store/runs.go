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

// shouldBuffer reports whether a write's chunk should be buffered in memory instead of being appended to the log now.
//
// When several blocks are written at once, their chunks would alternate in the log, and readers would have to seek. So
// we collect consecutive chunks of each block, called a run, and append them together.
func (c *container) shouldBuffer(block *pending, in *incoming) bool {
	if in.commit {
		return false // a commit must reach the disk now
	}
	chunkSize := int64(len(in.data))
	if c.disk.inRuns.Load()+chunkSize > c.disk.runMemory {
		return false // the memory for runs is used up
	}
	if !c.isWritingOtherBlock(block) {
		return false // the chunks will be adjacent in the log anyway
	}

	runSize := chunkSize
	for _, buffered := range block.run {
		runSize += int64(len(buffered.payload))
	}
	// The window is how many bytes the disk syncs in about a second. A longer run would tie up a slow disk.
	return runSize < min(runBytes, c.disk.syncWindow.Load())
}

// isWritingOtherBlock reports whether the container has an uncommitted block besides the given one.
func (c *container) isWritingOtherBlock(block *pending) bool {
	c.mu.RLock()
	defer c.mu.RUnlock()
	for _, other := range c.pending {
		if other != block && other.commit == nil {
			return true
		}
	}
	return false
}

// copyForRun copies a record and its payload, so that the record can stay buffered after its request has returned. (A
// run is the buffered records of one block.) The memory counts against the disk's budget for runs until
// freeBufferedChunks.
func (d *disk) copyForRun(original record) *record {
	// Reuse a record from the pool, unless its buffer is far too large. The budget is charged for the capacity of the
	// buffer, so a small payload in a large buffer would waste it.
	clone, ok := d.spareRecords.Get().(*record)
	if !ok || cap(clone.payload) >= 2*len(original.payload) {
		clone = new(record)
	}

	clone.Record = original.Record
	clone.payload = append(clone.payload[:0], original.payload...)
	d.inRuns.Add(int64(cap(clone.payload)))
	return clone
}

// flushBufferedChunks appends a block's chunks that wait in memory (its run) to the log, and frees them one by one.
func (c *container) flushBufferedChunks(p *pending) error {
	for len(p.run) > 0 {
		r := p.run[0]
		offs, _, err := c.append(*r)
		if err != nil {
			return err
		}
		p.pieces = append(p.pieces, format.Piece{Off: r.PayloadAt(offs[0]), Length: r.PayloadLen})
		c.freeBufferedChunks(p, 1)
	}
	return nil
}

// freeBufferedChunks removes the first n chunks from the run of a block.
func (c *container) freeBufferedChunks(p *pending, n int) {
	for _, r := range p.run[:n] {
		c.disk.inRuns.Add(-int64(cap(r.payload)))
		c.disk.spareRecords.Put(r)
	}
	p.run = slices.Delete(p.run, 0, n)
}

// rangesToPrefetch returns the ranges of the log file to read ahead for the section of a block that begins at byte
// sectionStart. pieces are the file ranges that make up the block, in the block's order. Every piece that overlaps the
// section is included in full.
func rangesToPrefetch(pieces []format.Piece, sectionStart int64) (ranges []format.Piece) {
	sectionEnd := sectionStart + runBytes // the fixed size of a prefetch
	startInBlock := int64(0)
	for _, piece := range pieces {
		endInBlock := startInBlock + int64(piece.Length)
		overlapsSection := startInBlock < sectionEnd && endInBlock > sectionStart
		if overlapsSection {
			ranges = appendOrExtend(ranges, piece)
		}
		startInBlock = endInBlock
	}
	return ranges
}

// appendOrExtend adds next to a list of file ranges, none of which it overlaps. If next follows the last range after
// only a small gap, such as a record header, the last range is extended to cover both.
func appendOrExtend(ranges []format.Piece, next format.Piece) []format.Piece {
	const gapLimit = format.Unit
	if len(ranges) > 0 {
		last := &ranges[len(ranges)-1]
		gap := next.Off - (last.Off + int64(last.Length))
		followsLast := next.Off > last.Off // a range earlier in the file has a negative gap, however far away it is
		if followsLast && gap < gapLimit {
			last.Length = uint32(next.Off-last.Off) + next.Length
			return ranges
		}
	}
	return append(ranges, next)
}

// longTurn is the time after which a copy lets the next one begin, because its source is slow or has clients.
const longTurn = 100 * time.Millisecond

// takeTurn waits until it is the caller's turn to copy a part of a large block to this disk. The turn lasts until the
// caller calls endTurn, but no longer than longTurn.
//
// Without turns, concurrent copies would interleave their chunks, and both the source and this disk would keep seeking.
func (d *disk) takeTurn(ctx context.Context) (endTurn func()) {
	if d.runMemory == 0 { // this setting turns off all efforts to keep the chunks of a block together
		return func() {}
	}
	if d.copyTurn.LockContext(ctx) != nil { // ctx has ended, which the caller will notice by itself
		return func() {}
	}

	unlock := sync.OnceFunc(d.copyTurn.Unlock)
	timeout := time.AfterFunc(longTurn, unlock) // a copy with a slow source must not hold up the others
	return func() {
		timeout.Stop()
		unlock()
	}
}
