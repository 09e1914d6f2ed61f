package store

import (
	"context"
	"errors"
	"slices"

	"github.com/mini-ozone/mini-ozone/datanode/store/format"
	"github.com/mini-ozone/mini-ozone/internal/crc32c"
	"github.com/mini-ozone/mini-ozone/internal/failpoint"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/tracing"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// Write implements client.Blocks.
func (s *Set) Write(ctx context.Context, req *dnpb.WriteRequest, data []byte) error {
	s.writes.Add(1) // before admit, so that Drain waits for every request that it has not refused
	defer s.writes.Add(-1)
	// A probe stores nothing. It only asks whether a write would be admitted.
	if err := s.admit(req); err != nil || req.GetProbe() {
		return err
	}
	defer s.noteDrainProgress()
	in, err := parseWrite(req, data)
	if err != nil {
		return err
	}
	return s.callWithLimit(ctx, logFor(req), req.GetProgressMs(), func(ctx context.Context) error {
		return s.write(ctx, req, in)
	})
}

// write passes a request to its container, which the first write creates. It begins again if a repair or a compaction
// replaces the log meanwhile.
func (s *Set) write(ctx context.Context, req *dnpb.WriteRequest, in *incoming) error {
	for {
		c, err := s.findResponding(logFor(req))
		if errors.Is(err, ozerr.ContainerNotFound) {
			c, err = s.create(ctx, logFor(req))
		}
		if err == nil {
			err = c.write(ctx, in)
		}
		if !errors.Is(err, errReplaced) {
			return err
		}
	}
}

// errReplaced is returned by a container that a new log has replaced. The caller then uses
// the new one.
var errReplaced = ozerr.New(ozerr.Unavailable, "the container was rewritten")

// incoming is a write request with a verified payload.
type incoming struct {
	local      uint64
	offset     uint64
	data       []byte
	crc        uint32
	sums       []uint32 // of data's units
	commit     bool
	truncate   bool
	length     uint64 // of the block, with commit
	blockCRC   uint32
	waitsInRun bool // see joinsRun
	heals      bool // the bytes replace damaged ones of the same log
}

// parseWrite checks everything in a request that does not depend on the container.
func parseWrite(req *dnpb.WriteRequest, data []byte) (*incoming, error) {
	in := &incoming{
		local: req.GetBlock().GetLocal(), offset: req.GetOffset(), data: data, crc: req.GetCrc32C(),
		commit: req.GetCommit() || req.GetTruncate(), truncate: req.GetTruncate(),
		length: req.GetBlockLength(), blockCRC: req.GetBlockCrc32C(),
	}
	switch {
	case req.GetBlock().GetContainer() == 0 || in.local == 0:
		return nil, ozerr.New(ozerr.InvalidArgument, "block %v: ids start at 1", req.GetBlock())
	case !logFor(req).Shard.Valid():
		return nil, ozerr.New(ozerr.InvalidArgument, "there is no %v", logFor(req).Shard)
	case len(data) > format.MaxPayload:
		return nil, ozerr.New(ozerr.InvalidArgument, "chunk of %d bytes, at most %d", len(data), format.MaxPayload)
	case in.offset > format.MaxBlock || in.offset+uint64(len(data)) > format.MaxBlock:
		return nil, ozerr.New(ozerr.InvalidArgument, "block of over %d bytes", format.MaxBlock)
	case len(data) == 0 && !in.commit:
		return nil, ozerr.New(ozerr.InvalidArgument, "write without payload and without commit")
	}
	in.sums = unitSums(data)
	if got := crc32c.Whole(in.sums, format.Unit, int64(len(data))); got != in.crc {
		return nil, ozerr.New(ozerr.ChecksumMismatch, "chunk of block %v sums to %08x, not %08x",
			req.GetBlock(), got, in.crc)
	}
	return in, nil
}

func unitSums(data []byte) []uint32 { return crc32c.Units(nil, data, format.Unit) }

// write carries out a request. With commit it returns when the block is durable.
func (c *container) write(ctx context.Context, in *incoming) error {
	c.noteClient() // background work on this disk will pause
	writeCtx, span := tracing.Start(ctx, "disk write")
	syncEnd, err := c.appendChunk(writeCtx, in)
	span.End(err)
	if err != nil {
		return err
	}
	if syncEnd > 0 { // a commit, whose record ends at this offset
		ctx, span := tracing.Start(ctx, "disk sync")
		err := c.syncTo(ctx, syncEnd)
		span.End(err)
		return err
	}
	c.startWriteback(ctx)
	return nil
}

// appendChunk checks the request against the state of the block and appends its bytes. It
// returns up to where the caller must sync the log; 0 if there is nothing to wait for.
func (c *container) appendChunk(ctx context.Context, in *incoming) (syncEnd int64, err error) {
	if err := c.lockAppend(ctx); err != nil {
		return 0, err
	}
	defer c.unlockAppend()
	c.mu.RLock()
	old, known := c.index.get(in.local)
	p := c.pending[in.local]
	state := c.state
	writeErr := c.writeErr
	hasCheckpoint := c.index.stored != nil
	c.mu.RUnlock()
	// The block's row may be only in the checkpoint, as when a commit is repeated after the container has closed.
	if hasCheckpoint {
		if old, known, err = c.awaitRow(ctx, in.local); err != nil {
			return 0, err
		}
	}

	switch {
	case known: // committed or deleted; only a repetition of the same commit succeeds
		return 0, in.compareCommitted(old)
	case p != nil && p.commit != nil: // a repeated commit waits for the sync of the first one
		return p.commit.end, in.compareCommitted(p.commit.row)
	case !state.isWritable():
		return 0, writeErr
	case !state.acceptsChunk(p != nil): // a closing container takes only blocks that have begun
		return 0, ozerr.New(ozerr.ContainerClosed, "container %d is %s", c.id, state.reported())
	}
	if p == nil {
		p = &pending{local: in.local}
	}
	in.waitsInRun = c.joinsRun(p, in)
	next, changed, err := c.appendBlock(ctx, p, in)
	if err != nil || !changed {
		return 0, err
	}
	next.touched = new(c.opt.Now())
	return c.setPending(next), nil
}

// compareCommitted answers a request for a block that is already committed as r: a repeated
// commit succeeds.
func (in *incoming) compareCommitted(r row) error {
	hasSameContent := in.length == uint64(r.length) && in.blockCRC == r.crc
	switch {
	case r.deleted():
		return ozerr.New(ozerr.BlockNotFound, "block %d was deleted", in.local)
	case in.commit && hasSameContent:
		return nil
	}
	return ozerr.New(ozerr.BlockConflict, "block %d is already committed with %d bytes, crc %08x", in.local, r.length,
		r.crc)
}

// appendBlock adds the request's chunk to the unfinished block p, and commits the block if asked. It first waits if the
// log has too many unsynced bytes. It returns the new state of the block; changed is false for a repeated chunk without
// a commit. The caller holds appendLock.
func (c *container) appendBlock(ctx context.Context, p *pending, in *incoming) (_ *pending, changed bool, err error) {
	if err := c.waitForWindow(ctx); err != nil {
		return nil, false, err
	}
	// If this chunk goes to the log now, the earlier chunks that wait in memory (the run) must go first.
	if !in.waitsInRun {
		if err := c.writeRun(p); err != nil {
			return nil, false, err
		}
	}
	err = c.disk.takeSpace(int64(len(in.data))+format.RecordHeaderSize, c.workOf(p, in))
	commitsOnFullDisk := len(in.data) == 0 && errors.Is(err, ozerr.DiskFull) // a begun block can still be committed
	if err != nil && !commitsOnFullDisk {
		return nil, false, err
	}
	// A truncation may bring new bytes for the end of the block. p then goes back to where these begin.
	p, replaced := p.rewound(in)
	addsNoBytes, err := p.checkNext(in)
	if err != nil {
		return nil, false, err
	}
	next := p.withChunk(in, addsNoBytes)
	var manifest format.Manifest
	if in.commit {
		if manifest, err = c.checkCommit(next, in); err != nil {
			return nil, false, err
		}
	}
	isFirstChunk := p.length == 0 && !addsNoBytes
	commitsOwnBytes := in.commit && in.length == uint64(len(in.data))
	whole := isFirstChunk && commitsOwnBytes // one record then holds the bytes and the commit
	var recs []record
	switch {
	case whole:
		recs = append(recs, record{format.NewWhole(in.local, len(in.data), in.crc, in.sums), in.data})
	case !addsNoBytes:
		r := record{format.NewData(in.local, in.offset, len(in.data), in.crc, in.sums), in.data}
		if in.waitsInRun {
			next.run = append(next.run, c.disk.copyForRun(r))
			return next, true, nil
		}
		recs = append(recs, r)
		next.pieces = append(next.pieces, format.Piece{Off: c.nextPayloadOffset(r), Length: uint32(len(in.data))})
	}
	if in.commit && !whole {
		// The commit record lists the block's ranges in the log. What a truncation has cut off is punched later.
		manifest.Pieces, next.excess = splitPieces(next.pieces, in.length)
		next.excess = append(next.excess, replaced...)
		recs = append(recs, record{Record: format.NewCommit(in.local, manifest)})
	}
	if len(recs) == 0 {
		return p, false, nil
	}
	failpoint.Hit("dn/before-write")
	offs, end, err := c.append(recs...)
	if err != nil {
		return nil, false, err
	}
	failpoint.Hit("dn/after-write")
	if in.commit {
		next.commit = &commit{end: end, row: newRow(in.local, offs[len(offs)-1], whole, in.length, in.blockCRC)}
	}
	return next, true, nil
}

// nextPayloadOffset returns the offset of the payload of the next record.
func (c *container) nextPayloadOffset(r record) int64 {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return r.PayloadAt(c.end)
}

// setPending publishes the new state of a block to the sync loop. It returns up to where
// the caller must sync the log.
func (c *container) setPending(p *pending) (syncEnd int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.pending[p.local] = p
	c.writerHeard = *p.touched // a planned stop waits for writers that were heard recently
	c.markForReport()
	if p.commit == nil {
		return 0
	}
	c.committing = append(c.committing, p.commit)
	if len(p.excess) > 0 { // bytes that a truncation has cut off, to be punched later
		c.dead = append(c.dead, deadRange{pieces: p.excess, until: p.commit.end})
		p.excess = nil
	}
	return p.commit.end
}

// rewound handles a truncation whose payload replaces the end of the block. It returns p cut back to the offset of that
// payload, and the ranges of the log that were cut off. For any other request it returns p itself. The writer of a
// shard sends such a truncation when it has to end a block at an earlier stripe.
func (p *pending) rewound(in *incoming) (*pending, []format.Piece) {
	if !in.truncate || len(in.data) == 0 {
		return p, nil
	}
	beginsInside := in.offset > 0 && in.offset < p.length
	beginsAtWrittenUnit := beginsInside && in.offset%format.Unit == 0
	endsBlock := in.offset+uint64(len(in.data)) == in.length
	if !beginsAtWrittenUnit || !endsBlock {
		return p, nil
	}
	kept, replaced := splitPieces(p.pieces, in.offset)
	sums := slices.Clone(p.sums[:in.offset/format.Unit])
	return &pending{local: p.local, length: in.offset, sums: sums, pieces: kept}, replaced
}

// checkNext returns an error unless the request continues the unfinished block p. addsNoBytes is true for a commit
// without a payload, and for a repetition of the last chunk.
func (p *pending) checkNext(in *incoming) (addsNoBytes bool, err error) {
	mayEndBlock := in.truncate || in.offset == p.length
	isAtLastChunk := p.length > 0 && in.offset == p.lastOff
	equalsLastChunk := uint32(len(in.data)) == p.lastLen && in.crc == p.lastCRC
	switch {
	case len(in.data) == 0 && mayEndBlock:
		if p.length == 0 && in.length > 0 {
			return false, ozerr.New(ozerr.BlockNotFound, "no bytes of block %d were written", in.local)
		}
		return true, nil // no bytes to add
	case isAtLastChunk && equalsLastChunk:
		return true, nil
	case in.offset == p.length && p.length%format.Unit == 0: // the next chunk; only the last may end inside a unit
		return false, nil
	case in.offset == p.length:
		return false, ozerr.New(ozerr.InvalidRequest, "block %d: the length of the chunk before offset %d is not a "+
			"multiple of %d", in.local, in.offset, format.Unit)
	case p.length == 0:
		return false, ozerr.New(ozerr.BlockNotFound, "block %d: write at offset %d, but no earlier bytes are stored",
			in.local, in.offset)
	case in.offset > p.length:
		return false, ozerr.New(ozerr.InvalidRequest, "block %d has %d bytes, got a write at offset %d",
			in.local, p.length, in.offset)
	}
	return false, ozerr.New(ozerr.BlockConflict, "block %d has different bytes at offset %d", in.local, in.offset)
}

// withChunk returns a copy of p whose length and checksums include the request's chunk, unless that is a repeat. The
// caller adds the chunk's location in the log. p itself must not change, because the append may fail.
func (p *pending) withChunk(in *incoming, addsNoBytes bool) *pending {
	next := *p
	if !addsNoBytes {
		// p and the copy can share memory: p never reads beyond its own length.
		next.sums = append(next.sums, in.sums...)
		next.length += uint64(len(in.data))
		next.lastOff = in.offset
		next.lastLen = uint32(len(in.data))
		next.lastCRC = in.crc
	}
	return &next
}

// checkCommit checks a commit against the bytes of p and returns the block's manifest,
// without pieces.
func (c *container) checkCommit(p *pending, in *incoming) (format.Manifest, error) {
	m := format.Manifest{Length: in.length, CRC: in.blockCRC, Sums: p.sums}
	if in.length != p.length {
		if !in.truncate || in.length > p.length {
			return m, ozerr.New(ozerr.BlockConflict, "block %d has %d bytes, not %d", in.local, p.length, in.length)
		}
		var err error
		if m.Sums, err = c.truncateSums(p, in); err != nil {
			return m, err
		}
	}
	if got := crc32c.Whole(m.Sums, format.Unit, int64(m.Length)); got != in.blockCRC {
		return m, ozerr.New(ozerr.ChecksumMismatch, "block %d sums to %08x, not %08x", in.local, got, in.blockCRC)
	}
	return m, nil
}

// truncateSums returns the unit checksums of the first in.length bytes of p. If that ends
// inside a unit, the unit is read back, verified, and summed again.
func (c *container) truncateSums(p *pending, in *incoming) ([]uint32, error) {
	wholeUnits := in.length / format.Unit
	sums := slices.Clone(p.sums[:wholeUnits])
	rest := in.length % format.Unit
	if rest == 0 {
		return sums, nil
	}
	unitStart := wholeUnits * format.Unit
	unit := make([]byte, min(format.Unit, p.length-unitStart))
	// p already counts the chunk of this request, if there is one, although that chunk is not in the log yet.
	chunkStart := p.length - uint64(len(in.data))
	bringsLastChunk := len(in.data) > 0 && p.lastOff == chunkStart
	if bringsLastChunk && unitStart >= chunkStart {
		copy(unit, in.data[unitStart-chunkStart:]) // from this request, not in the log yet
	} else if err := readPieces(c.file, p.pieces, unitStart, unit); err != nil {
		err = c.readError(err)
		c.markDamaged(err)
		return nil, err
	}
	if crc32c.Sum(unit) != p.sums[wholeUnits] {
		err := ozerr.New(ozerr.ChecksumMismatch, "container %d: uncommitted block %d is damaged", c.id, p.local)
		c.markDamaged(err)
		return nil, err
	}
	return append(sums, crc32c.Sum(unit[:rest])), nil
}

// splitPieces returns the pieces of the first length bytes, and those of the rest.
func splitPieces(pieces []format.Piece, length uint64) (first, rest []format.Piece) {
	for _, p := range pieces {
		n := uint32(min(uint64(p.Length), length))
		length -= uint64(n)
		if n > 0 {
			first = append(first, format.Piece{Off: p.Off, Length: n})
		}
		if n < p.Length {
			rest = append(rest, format.Piece{Off: p.Off + int64(n), Length: p.Length - n})
		}
	}
	return first, rest
}
