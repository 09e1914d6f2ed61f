package store

import (
	"context"
	"errors"
	"time"

	"github.com/mini-ozone/mini-ozone/datanode/store/format"
	"github.com/mini-ozone/mini-ozone/internal/crc32c"
	"github.com/mini-ozone/mini-ozone/internal/failpoint"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/tracing"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// Write stores a chunk of a block, commits the block, or does both. It implements client.Blocks.
func (s *Set) Write(ctx context.Context, req *dnpb.WriteRequest, data []byte) error {
	s.writes.Add(1) // before admit, so that Drain waits for every request that it has not refused
	defer s.writes.Add(-1)
	// A probe stores nothing. It only asks whether a write would be admitted.
	if err := s.admit(req); err != nil || req.GetProbe() {
		return err
	}
	defer s.noteDrainProgress() // shows a graceful shutdown (Drain) that writers are still finishing their blocks
	in, err := parseWrite(req, data)
	if err != nil {
		return err
	}
	// The client wants an answer within ProgressMs, to tell a slow disk from a hanging one. If the disk is only slow,
	// callWithLimit answers ozerr.InProgress at that time, and the client repeats the request.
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
	blockID         uint64
	offset          uint64
	data            []byte
	crc             uint32
	sums            []uint32 // of data's units
	commit          bool
	truncate        bool
	blockLength     uint64 // set with commit
	blockCRC        uint32
	isBuffered      bool // see shouldBuffer
	replacesDamaged bool // the bytes replace damaged ones of the same log
}

// parseWrite checks everything in a request that does not depend on the container.
func parseWrite(req *dnpb.WriteRequest, data []byte) (*incoming, error) {
	in := &incoming{
		blockID: req.GetBlock().GetLocal(), offset: req.GetOffset(), data: data, crc: req.GetCrc32C(),
		commit: req.GetCommit() || req.GetTruncate(), truncate: req.GetTruncate(),
		blockLength: req.GetBlockLength(), blockCRC: req.GetBlockCrc32C(),
	}
	switch {
	case req.GetBlock().GetContainer() == 0 || in.blockID == 0:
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

	status, err := c.statusForWrite(ctx, in.blockID)
	if err != nil {
		return 0, err
	}
	block := status.unfinished
	hasBegun := block != nil
	switch {
	case status.isInIndex: // committed or deleted; only a repetition of the same commit succeeds
		return 0, in.compareCommitted(status.indexRow)
	case hasBegun && block.commit != nil: // a repeated commit waits for the sync of the first one
		return block.commit.end, in.compareCommitted(block.commit.row)
	case !status.container.isWritable(): // the log has failed, or is out of service
		return 0, status.writeErr
	case !status.container.acceptsChunk(hasBegun): // a closing container accepts only blocks that have begun
		return 0, ozerr.New(ozerr.ContainerClosed, "container %d is %s", c.id, status.container.toProto())
	}
	if !hasBegun {
		block = &pending{blockID: in.blockID}
	}

	// The chunk may be held back in memory, so that it reaches the log together with the block's next chunks.
	in.isBuffered = c.shouldBuffer(block, in)
	updated, changed, err := c.appendBlock(ctx, block, in)
	if err != nil || !changed { // a retry of the previous chunk succeeds without changing anything
		return 0, err
	}
	c.setPending(updated, c.opt.Now())

	if updated.commit == nil {
		return 0, nil
	}
	return updated.commit.end, nil
}

// writeStatus is a snapshot of everything that decides whether a block may be written.
type writeStatus struct {
	isInIndex  bool     // the block is committed or deleted
	indexRow   row      // valid if isInIndex
	unfinished *pending // nil unless the block is being written
	container  containerState
	writeErr   error // why the container is not writable
}

// statusForWrite returns the current state of a block and of its container. The caller holds appendLock.
func (c *container) statusForWrite(ctx context.Context, blockID uint64) (status writeStatus, err error) {
	c.mu.RLock()
	status = writeStatus{unfinished: c.pending[blockID], container: c.state, writeErr: c.writeErr}
	status.indexRow, status.isInIndex = c.index.get(blockID)
	isWholeIndexInMemory := c.index.stored == nil
	c.mu.RUnlock()
	if isWholeIndexInMemory {
		return status, nil
	}

	// Part of the index is on disk, where index.get does not look. The block may be in that part, for example if a
	// client repeats its commit after the container has closed.
	status.indexRow, status.isInIndex, err = c.awaitRow(ctx, blockID)
	return status, err
}

// compareCommitted decides the result of a write to a block that is already committed, and has the index row r. Only a
// retry of the same commit succeeds, because a committed block cannot change.
func (in *incoming) compareCommitted(r row) error {
	hasSameContent := in.blockLength == uint64(r.length) && in.blockCRC == r.crc
	switch {
	case r.deleted():
		return ozerr.New(ozerr.BlockNotFound, "block %d was deleted", in.blockID)
	case in.commit && hasSameContent:
		return nil
	}
	return ozerr.New(ozerr.BlockConflict, "block %d is already committed with %d bytes, crc %08x", in.blockID, r.length,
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

	// An erasure-coded block ends with a trailer. If a writer has to end the block at an earlier stripe, the trailer
	// belongs where we have already stored data. Cut that data off, and the request becomes an ordinary append. Such a
	// request always commits, and commitBlock arranges for the space of cutOff to be freed.
	var cutOff []format.Piece
	if in.replacesEndOf(block) {
		block, cutOff = block.cutAt(in.offset)
	}

	hasNewData, err := block.checkNext(in)
	if err != nil {
		return nil, false, err
	}
	updated = new(*block) // work on a copy, so that block stays valid if the write fails
	if hasNewData {
		updated.addChunk(in)
	}

	switch {
	case in.commit:
		err = c.commitBlock(updated, in, hasNewData, cutOff)
	case hasNewData:
		err = c.storeChunk(updated, in)
	default: // a repetition of the previous chunk
		return block, false, nil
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
	if err := c.waitForSyncWindow(ctx); err != nil {
		return err
	}

	// Chunks must reach the log in order. If this chunk goes straight to the log, first flush the block's earlier
	// chunks that are still buffered in memory.
	if !in.isBuffered {
		if err := c.flushBufferedChunks(block); err != nil {
			return err
		}
	}

	recordSize := int64(len(in.data)) + format.RecordHeaderSize
	priority := c.spacePriorityOf(block, in) // decides how much of a nearly full disk the write may use
	err := c.disk.takeSpace(recordSize, priority)
	if len(in.data) == 0 && errors.Is(err, ozerr.DiskFull) {
		return nil // the request only commits bytes that are stored already, which even a full disk allows
	}
	return err
}

// storeChunk stores the chunk of a request that does not commit its block. The caller holds appendLock.
func (c *container) storeChunk(block *pending, in *incoming) error {
	chunk := in.dataRecord()
	if in.isBuffered {
		// block.run collects chunks in memory. They are later appended together, so that they are adjacent on the disk.
		block.run = append(block.run, c.disk.copyForRun(chunk))
		return nil
	}

	// Note where the chunk will land, before the append moves the end of the log. If the append fails, the caller
	// discards this copy of block.
	block.pieces = append(block.pieces, c.nextPayloadRange(chunk))
	_, _, err := c.appendWithFailpoints(chunk)
	return err
}

// commitBlock verifies a commit request, appends its records to the log, and sets block.commit. hasNewData says that
// the request also brings the last chunk of the block. overwritten lists the log ranges of any earlier chunks that this
// chunk replaces. The caller holds appendLock.
func (c *container) commitBlock(block *pending, in *incoming, hasNewData bool, overwritten []format.Piece) error {
	manifest, err := c.checkCommit(block, in)
	if err != nil {
		return err
	}

	bringsFirstChunk := hasNewData && in.offset == 0 // a resent chunk does not count as new data
	bringsWholeBlock := bringsFirstChunk && in.blockLength == uint64(len(in.data))
	var records []record
	if bringsWholeBlock {
		// There are no earlier chunks to list or to overwrite, so one record serves as both the data and the commit.
		records = append(records, record{format.NewWhole(in.blockID, len(in.data), in.crc, in.sums), in.data})
	} else {
		if hasNewData {
			lastChunk := in.dataRecord()
			records = append(records, lastChunk)
			block.pieces = append(block.pieces, c.nextPayloadRange(lastChunk))
		}
		// The commit record lists the ranges of the log that make up the block. block.excess gets the ranges to free
		// later: any bytes sent beyond the committed length, and the overwritten chunks.
		manifest.Pieces, block.excess = splitPieces(block.pieces, in.blockLength)
		block.excess = append(block.excess, overwritten...)
		records = append(records, record{Record: format.NewCommit(in.blockID, manifest)})
	}

	offsets, end, err := c.appendWithFailpoints(records...)
	if err != nil {
		return err
	}
	commitOffset := offsets[len(offsets)-1]
	indexRow := newRow(in.blockID, commitOffset, bringsWholeBlock, in.blockLength, in.blockCRC)
	block.commit = &commit{end: end, row: indexRow}
	return nil
}

// dataRecord returns the log record for the request's chunk. The record shares its payload with the request.
func (in *incoming) dataRecord() record {
	return record{format.NewData(in.blockID, in.offset, len(in.data), in.crc, in.sums), in.data}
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
	c.pending[block.blockID] = block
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
