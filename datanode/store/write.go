package store

import (
	"context"
	"errors"
	"slices"
	"time"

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
	local       uint64
	offset      uint64
	data        []byte
	crc         uint32
	sums        []uint32 // of data's units
	commit      bool
	truncate    bool
	blockLength uint64 // set with commit
	blockCRC    uint32
	waitsInRun  bool // see joinsRun
	heals       bool // the bytes replace damaged ones of the same log
}

// parseWrite checks everything in a request that does not depend on the container.
func parseWrite(req *dnpb.WriteRequest, data []byte) (*incoming, error) {
	in := &incoming{
		local: req.GetBlock().GetLocal(), offset: req.GetOffset(), data: data, crc: req.GetCrc32C(),
		commit: req.GetCommit() || req.GetTruncate(), truncate: req.GetTruncate(),
		blockLength: req.GetBlockLength(), blockCRC: req.GetBlockCrc32C(),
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

// appendChunk applies a client's write request to its block, if the states of the block and the container allow that.
// For a commit, syncEnd is the offset up to which the caller must sync the log before it acknowledges the request.
// syncEnd is 0 if there is nothing to wait for.
func (c *container) appendChunk(ctx context.Context, in *incoming) (syncEnd int64, err error) {
	if err := c.lockAppend(ctx); err != nil {
		return 0, err
	}
	defer c.unlockAppend()

	c.mu.RLock()
	indexRow, isInIndex := c.index.get(in.local)
	block := c.pending[in.local]
	state := c.state
	writeErr := c.writeErr
	hasCheckpoint := c.index.stored != nil
	c.mu.RUnlock()

	// index.get sees only the rows in memory. If there is a checkpoint file, we need the slower lookup that covers the
	// file too. This matters when a client repeats its commit after the container has closed.
	if hasCheckpoint {
		if indexRow, isInIndex, err = c.awaitRow(ctx, in.local); err != nil {
			return 0, err
		}
	}

	hasBegun := block != nil
	switch {
	case isInIndex: // committed or deleted; only a repetition of the same commit succeeds
		return 0, in.compareCommitted(indexRow)
	case hasBegun && block.commit != nil: // a repeated commit waits for the sync of the first one
		return block.commit.end, in.compareCommitted(block.commit.row)
	case !state.isWritable():
		return 0, writeErr
	case !state.acceptsChunk(hasBegun):
		return 0, ozerr.New(ozerr.ContainerClosed, "container %d is %s", c.id, state.reported())
	}
	if !hasBegun {
		block = &pending{local: in.local}
	}

	// Decide whether to buffer the chunk in memory, so that it reaches the log together with the block's next chunks.
	in.waitsInRun = c.joinsRun(block, in)
	updated, changed, err := c.appendBlock(ctx, block, in)
	if err != nil || !changed {
		return 0, err
	}
	c.setPending(updated, c.opt.Now())

	if updated.commit == nil {
		return 0, nil
	}
	return updated.commit.end, nil
}

// compareCommitted answers a request for a block that is already committed as r: a repeated
// commit succeeds.
func (in *incoming) compareCommitted(r row) error {
	hasSameContent := in.blockLength == uint64(r.length) && in.blockCRC == r.crc
	switch {
	case r.deleted():
		return ozerr.New(ozerr.BlockNotFound, "block %d was deleted", in.local)
	case in.commit && hasSameContent:
		return nil
	}
	return ozerr.New(ozerr.BlockConflict, "block %d is already committed with %d bytes, crc %08x", in.local, r.length,
		r.crc)
}

// appendBlock applies a write request to an unfinished block. The request brings a chunk of data, commits the block, or
// does both. appendBlock returns the new state of the block. changed is false if the request only repeats the previous
// chunk. The caller holds appendLock.
func (c *container) appendBlock(ctx context.Context, block *pending,
	in *incoming) (updated *pending, changed bool, err error) {
	if err := c.prepareAppend(ctx, block, in); err != nil {
		return nil, false, err
	}

	// A commit may overwrite the end of the block. Cutting that end off first turns it into an ordinary append.
	block, overwritten := block.rewound(in)
	addsNoBytes, err := block.checkNext(in)
	if err != nil {
		return nil, false, err
	}
	updated = block.withChunk(in, addsNoBytes)

	switch {
	case in.commit:
		err = c.commitBlock(updated, in, addsNoBytes, overwritten)
	case addsNoBytes:
		return block, false, nil
	default:
		err = c.storeChunk(updated, in)
	}
	if err != nil {
		return nil, false, err
	}
	return updated, true, nil
}

// prepareAppend gets the log ready for a write request to the given block, and reserves disk space for the request.
// The caller holds appendLock.
func (c *container) prepareAppend(ctx context.Context, block *pending, in *incoming) error {
	// Hold the writer back while the log has too many unsynced bytes.
	if err := c.waitForWindow(ctx); err != nil {
		return err
	}

	// Earlier chunks of the block (its run) may still be buffered in memory. Unless this chunk is buffered as well,
	// they have to reach the log first.
	if !in.waitsInRun {
		if err := c.writeRun(block); err != nil {
			return err
		}
	}

	err := c.disk.takeSpace(int64(len(in.data))+format.RecordHeaderSize, c.workOf(block, in))
	if len(in.data) == 0 && errors.Is(err, ozerr.DiskFull) {
		return nil // the request only commits bytes that are stored already, which even a full disk allows
	}
	return err
}

// storeChunk stores the chunk of a request that does not commit its block. The caller holds appendLock.
func (c *container) storeChunk(block *pending, in *incoming) error {
	chunk := in.dataRecord()
	if in.waitsInRun {
		// Buffer the chunk in memory. writeRun will append it together with the block's next chunks.
		block.run = append(block.run, c.disk.copyForRun(chunk))
		return nil
	}

	block.pieces = append(block.pieces, c.nextPayloadRange(chunk))
	_, _, err := c.appendWithFailpoints(chunk)
	return err
}

// commitBlock verifies a commit request, appends its records to the log, and sets block.commit. Unless addsNoBytes is
// true, the request also brings the last chunk of the block. overwritten lists the log ranges of any earlier bytes that
// this chunk replaces. The caller holds appendLock.
func (c *container) commitBlock(block *pending, in *incoming, addsNoBytes bool, overwritten []format.Piece) error {
	manifest, err := c.checkCommit(block, in)
	if err != nil {
		return err
	}

	bringsFirstChunk := !addsNoBytes && in.offset == 0
	bringsWholeBlock := bringsFirstChunk && in.blockLength == uint64(len(in.data))
	var records []record
	if bringsWholeBlock {
		// A single record serves as both the data and the commit.
		records = append(records, record{format.NewWhole(in.local, len(in.data), in.crc, in.sums), in.data})
	} else {
		if !addsNoBytes {
			lastChunk := in.dataRecord()
			records = append(records, lastChunk)
			block.pieces = append(block.pieces, c.nextPayloadRange(lastChunk))
		}
		// The commit record lists the ranges of the log that make up the block. A writer may commit fewer bytes than it
		// has sent. The unused ranges go to block.excess, so that their disk space is freed later.
		manifest.Pieces, block.excess = splitPieces(block.pieces, in.blockLength)
		block.excess = append(block.excess, overwritten...)
		records = append(records, record{Record: format.NewCommit(in.local, manifest)})
	}

	offsets, end, err := c.appendWithFailpoints(records...)
	if err != nil {
		return err
	}
	commitOffset := offsets[len(offsets)-1]
	block.commit = &commit{end: end, row: newRow(in.local, commitOffset, bringsWholeBlock, in.blockLength, in.blockCRC)}
	return nil
}

// dataRecord returns the log record for the request's chunk. The record shares its payload with the request.
func (in *incoming) dataRecord() record {
	return record{format.NewData(in.local, in.offset, len(in.data), in.crc, in.sums), in.data}
}

// appendWithFailpoints is like append, but lets tests crash the datanode just before or just after the write.
func (c *container) appendWithFailpoints(records ...record) (offsets []int64, end int64, err error) {
	failpoint.Hit("dn/before-write")
	offsets, end, err = c.append(records...)
	if err != nil {
		return nil, 0, err
	}
	failpoint.Hit("dn/after-write")
	return offsets, end, nil
}

// nextPayloadRange returns the range of the log that the payload of r will occupy if r is the next record appended.
func (c *container) nextPayloadRange(r record) format.Piece {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return format.Piece{Off: r.PayloadAt(c.end), Length: uint32(len(r.payload))}
}

// setPending stores the new state of a block after a write. If the write has committed the block, it queues the commit,
// so that the next sync makes the block visible.
func (c *container) setPending(block *pending, now time.Time) {
	block.touched = new(now) // keeps the block from being dropped as abandoned

	c.mu.Lock()
	defer c.mu.Unlock()
	c.pending[block.local] = block
	c.writerHeard = now // a graceful shutdown waits for writers that were active recently
	c.markForReport()
	if block.commit == nil {
		return
	}

	c.committing = append(c.committing, block.commit)
	// The writer may have committed fewer bytes than it sent. The disk space of the excess is freed later, once a
	// checkpoint covers the commit.
	if len(block.excess) > 0 {
		c.dead = append(c.dead, deadRange{pieces: block.excess, minCheckpoint: block.commit.end})
		block.excess = nil
	}
}

// rewound prepares for a request that overwrites the end of the unfinished block p. It returns a copy of p that is cut
// back to the offset of the request, and the log ranges that were cut off. For any other request it returns p and nil.
//
// The writer of an erasure-coded block sometimes has to end the block at an earlier stripe. The block still needs its
// trailer, so the writer sends one request that both truncates the block and brings its new last bytes.
func (p *pending) rewound(in *incoming) (*pending, []format.Piece) {
	if !in.truncate || len(in.data) == 0 {
		return p, nil
	}

	startsInsideBlock := in.offset > 0 && in.offset < p.length
	reachesNewEnd := in.offset+uint64(len(in.data)) == in.blockLength
	overwritesEnd := startsInsideBlock && reachesNewEnd
	isAligned := in.offset%format.Unit == 0 // each checksum covers one unit, so we can only cut between units
	if !overwritesEnd || !isAligned {
		return p, nil // checkNext will accept or reject the request as an ordinary chunk
	}

	kept, cutOff := splitPieces(p.pieces, in.offset)
	keptSums := slices.Clone(p.sums[:in.offset/format.Unit])
	return &pending{local: p.local, length: in.offset, sums: keptSums, pieces: kept}, cutOff
}

// checkNext returns an error unless the request is a valid next step for the unfinished block p. addsNoBytes is true if
// the request is valid, but has no new data to store.
func (p *pending) checkNext(in *incoming) (addsNoBytes bool, err error) {
	// A request without data commits the block, either at its current end or truncated to a shorter length.
	hasValidEnd := in.offset == p.length || in.truncate
	if len(in.data) == 0 && hasValidEnd {
		if p.length == 0 && in.blockLength > 0 {
			return false, ozerr.New(ozerr.BlockNotFound, "no bytes of block %d were written", in.local)
		}
		return true, nil
	}

	// A client that retries sends its last chunk again.
	isAtLastChunk := p.length > 0 && in.offset == p.lastOff
	equalsLastChunk := uint32(len(in.data)) == p.lastLen && in.crc == p.lastCRC
	if isAtLastChunk && equalsLastChunk {
		return true, nil
	}

	return false, p.checkChunkOffset(in)
}

// checkChunkOffset returns an error unless the request's chunk can be appended directly to the bytes that p has so far.
func (p *pending) checkChunkOffset(in *incoming) error {
	switch {
	case in.offset < p.length:
		return ozerr.New(ozerr.BlockConflict, "block %d has different bytes at offset %d", in.local, in.offset)
	case in.offset > 0 && p.length == 0:
		return ozerr.New(ozerr.BlockNotFound, "block %d: write at offset %d, but no earlier bytes are stored",
			in.local, in.offset)
	case in.offset > p.length:
		return ozerr.New(ozerr.InvalidRequest, "block %d has %d bytes, got a write at offset %d",
			in.local, p.length, in.offset)
	case in.offset%format.Unit != 0: // each checksum covers one unit, and must not span two chunks
		return ozerr.New(ozerr.InvalidRequest, "block %d: the length of the chunk before offset %d is not a "+
			"multiple of %d", in.local, in.offset, format.Unit)
	}
	return nil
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
	m := format.Manifest{Length: in.blockLength, CRC: in.blockCRC, Sums: p.sums}
	if in.blockLength != p.length {
		if !in.truncate || in.blockLength > p.length {
			return m, ozerr.New(ozerr.BlockConflict, "block %d has %d bytes, not %d",
				in.local, p.length, in.blockLength)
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

// truncateSums returns the checksums that an unfinished block has once it is truncated to in.blockLength bytes. A block
// has one checksum for each unit of format.Unit bytes.
func (c *container) truncateSums(block *pending, in *incoming) ([]uint32, error) {
	wholeUnits := in.blockLength / format.Unit
	bytesInLastUnit := in.blockLength % format.Unit
	sums := slices.Clone(block.sums[:wholeUnits])
	if bytesInLastUnit == 0 {
		return sums, nil
	}

	// The cut goes through a unit, which therefore needs a new checksum. Verify the unit against its old checksum
	// first, or the new one could make damaged bytes look valid.
	lastUnit, err := c.readPendingUnit(block, in, wholeUnits*format.Unit)
	if err != nil {
		c.markDamaged(err)
		return nil, err
	}
	if crc32c.Sum(lastUnit) != block.sums[wholeUnits] {
		err := ozerr.New(ozerr.ChecksumMismatch, "container %d: uncommitted block %d is damaged", c.id, block.local)
		c.markDamaged(err)
		return nil, err
	}
	return append(sums, crc32c.Sum(lastUnit[:bytesInLastUnit])), nil
}

// readPendingUnit returns the checksum unit that begins at byte unitStart of an unfinished block.
//
// block already includes the chunk of the current request, although that chunk may not be in the log yet. Chunks begin
// at unit boundaries, so the unit comes either entirely from the request or entirely from the log.
func (c *container) readPendingUnit(block *pending, in *incoming, unitStart uint64) ([]byte, error) {
	unit := make([]byte, min(format.Unit, block.length-unitStart))

	lastChunkStart := block.lastOff
	requestHasLastChunk := len(in.data) > 0 && lastChunkStart+uint64(len(in.data)) == block.length
	if requestHasLastChunk && unitStart >= lastChunkStart {
		copy(unit, in.data[unitStart-lastChunkStart:])
		return unit, nil
	}

	if err := readPieces(c.file, block.pieces, unitStart, unit); err != nil {
		return nil, c.readError(err)
	}
	return unit, nil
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
