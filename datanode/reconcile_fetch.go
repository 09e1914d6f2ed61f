// This file fetches blocks from other datanodes for a reconciliation.

package datanode

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync/atomic"

	"github.com/mini-ozone/mini-ozone/datanode/store"
	"github.com/mini-ozone/mini-ozone/datanode/store/format"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/client/stripe"
	"github.com/mini-ozone/mini-ozone/internal/crc32c"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// errLocalStore marks a failure of this datanode. Trying another source would not help.
var errLocalStore = errors.New("storing the block failed")

// blockSource reads one block from other datanodes. All that it returns is verified.
type blockSource interface {
	// Sums returns the checksums of the units of the block.
	Sums(ctx context.Context) ([]uint32, error)
	// ReadAt fills dst with whole units. Sums must have been called before.
	ReadAt(ctx context.Context, dst []byte, off uint64) error
}

// putter is storeBlock or storeRemains.
type putter func(context.Context, blockSource, *store.Block) error

// fetch reads a block from the sources, and stores it with put. It tries the replicas first, and then the erasure-coded
// shards. withOwnCopy makes this datanode's damaged copy one of the sources.
func (r *reconcile) fetch(ctx context.Context, block wantedBlock, withOwnCopy bool, put putter) error {
	// withBlockID(nil) is nil. Unavailable is only the default for an error without a code of its own.
	withBlockID := func(err error) error { return ozerr.Wrap(ozerr.Unavailable, err, "block %d", block.Local) }
	var failure error
	replicas, holdersByScheme := r.sources(withOwnCopy)
	if len(replicas) > 0 {
		src := r.readReplicas(block, replicas)
		// src fills in the block's length and checksum if they are unknown. The pointer lets put see those values.
		err := put(ctx, src, &src.block.Block)
		if err == nil || !otherSourceMayHelp(ctx, err) {
			return withBlockID(err)
		}
		failure = withBlockID(err)
	}
	// Shards can be combined only if they have the same erasure-coding scheme, so each scheme is a separate attempt.
	for scheme, holders := range holdersByScheme {
		err := r.fetchFromShards(ctx, block, scheme, holders, put)
		if err == nil || !otherSourceMayHelp(ctx, err) {
			return withBlockID(err)
		}
		// A transient failure is never overwritten. The block must not count as lost while a retry may succeed.
		if failure == nil || isLost(failure) {
			failure = withBlockID(err)
		}
	}
	if failure == nil {
		return ozerr.New(ozerr.BlockNotFound, "no source for block %d", block.Local)
	}
	return failure
}

// otherSourceMayHelp reports whether a fetch that has failed with err is worth repeating with another source.
func otherSourceMayHelp(ctx context.Context, err error) bool {
	return ctx.Err() == nil && !errors.Is(err, errLocalStore)
}

// fetchFromShards reads a block from the holders of its shards in one scheme, and passes it to put.
func (r *reconcile) fetchFromShards(ctx context.Context, w wantedBlock, s ompb.Scheme, holders []client.Holder,
	put putter) error {
	b := &commonpb.Block{Id: &commonpb.BlockID{Container: r.order.GetContainer(), Local: w.Local},
		BlockLength: w.Length, Crc32C: w.CRC, Token: r.order.GetToken()}
	src := r.reader.ReadStripes(b, s, holders)
	src.Background = true
	// om may not know the length and checksum of a freed or unlisted block. Describe reads them from the shards into b.
	if !w.hasCRC || w.Length == 0 {
		if err := src.Describe(ctx); err != nil {
			return err
		}
	}
	return put(ctx, src, &store.Block{Local: w.Local, Length: b.BlockLength, CRC: b.Crc32C})
}

// sources returns the nodes from which the repair can fetch a block, in two groups: those that hold a whole replica,
// and those that hold an erasure-coded shard, keyed by coding scheme. withOwnCopy includes this datanode itself.
func (r *reconcile) sources(withOwnCopy bool) (replicas []*commonpb.Node, shards map[ompb.Scheme][]client.Holder) {
	r.mu.Lock()
	defer r.mu.Unlock()

	var slowReplicas []*commonpb.Node
	shards = map[ompb.Scheme][]client.Holder{}
	add := func(node *commonpb.Node, shard dnpb.Shard) {
		switch {
		case shard != 0: // 0 stands for a whole replica
			scheme := ompb.SchemeOfShard(shard)
			shards[scheme] = append(shards[scheme], client.Holder{Node: node, Number: shard.Number()})
		case r.slow[node.GetId()]:
			slowReplicas = append(slowReplicas, node)
		default:
			replicas = append(replicas, node)
		}
	}
	for i, node := range r.order.GetSources() {
		add(node, r.sourceShard(i))
	}
	if withOwnCopy {
		add(&commonpb.Node{Id: ownNode}, r.shard)
	}

	// Replicas that have failed to answer before go last, so that they do not delay every block.
	return append(replicas, slowReplicas...), shards
}

// sourceShard returns the shard that source i holds, or 0 for a replica.
func (r *reconcile) sourceShard(i int) dnpb.Shard {
	if shards := r.order.GetSourceShards(); i < len(shards) {
		return dnpb.Shard(shards[i])
	}
	return 0
}

func (r *reconcile) setSlow(node string, slow bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.slow[node] = slow
}

// storeBlock reads a block from src and stores it in the replica or shard under repair.
//
// block points to src's own description of the block. Its length and checksum may be unknown until src.Sums has fetched
// them.
func (r *reconcile) storeBlock(ctx context.Context, src blockSource, block *store.Block) error {
	sums, err := src.Sums(ctx) // must come before any use of block
	if err != nil {
		return err
	}

	// A copy that fails halfway leaves its first chunks behind as wasted space. So if the block may be beyond repair,
	// make sure that all of it is readable before writing any of it.
	hasSeveralChunks := block.Length > fetchChunkSize
	if r.expectsDamage() && hasSeveralChunks {
		if err := r.dryRun(ctx, src, block.Length, sums); err != nil {
			return err
		}
	}
	return r.transferBlock(ctx, src, *block, sums)
}

// transferBlock streams a block from src to the disk. If this datanode is to blame for a failure, the error wraps
// errLocalStore, which tells the caller not to try other sources.
func (r *reconcile) transferBlock(ctx context.Context, src blockSource, block store.Block, sums []uint32) error {
	// writeChunks returns read errors and write errors alike, so watch the reads to tell them apart. The flag is atomic
	// because the store reads on another goroutine, which can outlive a timeout.
	var sourceFailed atomic.Bool
	readSource := func(dst []byte, off uint64) error {
		err := src.ReadAt(ctx, dst, off)
		sourceFailed.Store(err != nil)
		return err
	}
	nextChunk := r.newChunkReader(ctx, block.Length, sums, readSource)

	length := r.storedLength(block.Length)
	err := r.writeChunks(ctx, block, length, nextChunk)
	switch {
	case err == nil:
		r.fetched(int(length)) // for the metrics
		return nil
	case sourceFailed.Load(), errors.Is(err, ozerr.ChecksumMismatch): // the source is to blame
		return err
	default:
		return errors.Join(errLocalStore, err)
	}
}

// writeChunks stores the length bytes that successive calls of nextChunk return. For a replica, these bytes are the
// block itself. For an erasure-coded shard, they are the shard's piece of the block.
func (r *reconcile) writeChunks(ctx context.Context, block store.Block, length uint64, nextChunk chunkReader) error {
	if r.shard != 0 {
		return r.repair.PutPiece(ctx, block.Local, length, nextChunk)
	}
	// Put reads in order, so its offset can be ignored.
	return r.repair.Put(ctx, block, func(_ uint64, n int) ([]byte, error) { return nextChunk(n) })
}

// expectsDamage reports whether this repair is about damaged blocks, as opposed to a replica that is merely missing.
func (r *reconcile) expectsDamage() bool {
	namesBadBlocks := len(r.order.GetLocals()) > 0
	verifiesInPlace := r.order.GetVerify() && !r.repair.WritesNewLog()
	return namesBadBlocks || verifiesInPlace
}

// dryRun checks that a block can be copied from src. It does all the reads of a real copy, but discards the bytes.
//
// A real copy appends each chunk to the replica's file as it arrives. A block that is beyond repair is retried again
// and again, so without this check its readable first chunks would pile up in the file.
func (r *reconcile) dryRun(ctx context.Context, src blockSource, blockLength uint64, sums []uint32) error {
	readSource := func(dst []byte, off uint64) error { return src.ReadAt(ctx, dst, off) }
	nextChunk := r.newChunkReader(ctx, blockLength, sums, readSource)
	length := r.storedLength(blockLength)
	for off := uint64(0); off < length; off += fetchChunkSize {
		chunkSize := int(min(fetchChunkSize, length-off))
		if _, err := nextChunk(chunkSize); err != nil {
			return err
		}
	}
	return nil
}

// storedLength returns how many bytes the replica or shard under repair stores for a block.
func (r *reconcile) storedLength(blockLength uint64) uint64 {
	if isReplica := r.shard == 0; isReplica {
		return blockLength
	}
	return stripe.PieceLength(ompb.SchemeOfShard(r.shard), blockLength)
}

// A chunkReader returns the next n bytes of a stream, at most fetchChunkSize. They are valid until the next call.
type chunkReader func(n int) ([]byte, error)

// newChunkReader returns a throttled stream of the bytes that the repair must store for a block. A replica stores the
// block itself. An erasure-coded shard stores a piece that is computed from the block.
func (r *reconcile) newChunkReader(ctx context.Context, blockLength uint64, sums []uint32,
	readBlockAt func(dst []byte, off uint64) error) chunkReader {
	if isReplica := r.shard == 0; isReplica {
		return r.newReplicaChunkReader(ctx, blockLength, readBlockAt)
	}

	piece := stripe.Piece{
		Scheme: ompb.SchemeOfShard(r.shard), Number: r.shard.Number(),
		Length: blockLength, Sums: sums, ReadAt: readBlockAt,
	}
	return func(n int) ([]byte, error) {
		if err := r.throttle(ctx, n); err != nil {
			return nil, err
		}
		return piece.Next(n)
	}
}

// newReplicaChunkReader returns a throttled stream of a block's bytes. All chunks share one buffer.
func (r *reconcile) newReplicaChunkReader(ctx context.Context, blockLength uint64,
	readBlockAt func(dst []byte, off uint64) error) chunkReader {
	buf := make([]byte, min(fetchChunkSize, blockLength))
	off := uint64(0)
	return func(n int) ([]byte, error) {
		chunk := buf[:n]
		err := cmp.Or(r.throttle(ctx, n), readBlockAt(chunk, off))
		off += uint64(n)
		return chunk, err
	}
}

// sourceReader reads a block from one replica. It verifies each unit against its checksum, the
// list of these checksums against the block's checksum, and the latter against om's.
type sourceReader struct {
	reconcile  *reconcile
	node       *commonpb.Node
	block      wantedBlock
	sums       []uint32 // of the whole block
	firstChunk []byte   // its first bytes, which came with the checksums
}

// Sums implements blockSource. It fetches the block's checksums, one per format.Unit bytes, and checks them against the
// length and the CRC in s.block. If either of those is still unknown, it takes the replica's value.
func (s *sourceReader) Sums(ctx context.Context) ([]uint32, error) {
	// Any read can return the checksums, so we read the first chunk and keep it for ReadAt. If the block's length is
	// unknown (0), the read is empty and returns only the checksums.
	resp, firstChunk, err := s.readUnverified(ctx, 0, make([]byte, min(fetchChunkSize, s.block.Length)))
	if err != nil {
		return nil, err
	}
	if s.block.Length == 0 {
		s.block.Length = resp.GetBlockLength()
	}

	sums := resp.GetChecksums()
	units := int((s.block.Length + format.Unit - 1) / format.Unit)
	hasAllSums := resp.GetUnit() == format.Unit && len(sums) == units
	if resp.GetBlockLength() != s.block.Length || !hasAllSums {
		return nil, s.mismatch("has %d bytes in %d units, not %d in %d", resp.GetBlockLength(), len(sums),
			s.block.Length, units)
	}
	crc := crc32c.Whole(sums, format.Unit, int64(s.block.Length))
	if s.block.hasCRC && crc != s.block.CRC {
		return nil, s.mismatch("sums to %08x, not %08x", crc, s.block.CRC)
	}

	s.sums = slices.Clone(sums)
	s.firstChunk = firstChunk
	s.block.CRC = crc
	return s.sums, nil
}

// ReadAt fills dst with the block's bytes from off on, and verifies them. Sums must have been called before.
func (s *sourceReader) ReadAt(ctx context.Context, dst []byte, off uint64) error {
	for chunk := range slices.Chunk(dst, fetchChunkSize) {
		if err := s.fillChunk(ctx, chunk, off); err != nil {
			return err
		}
		if err := s.verifyChunk(chunk, off); err != nil {
			return err
		}
		off += uint64(len(chunk))
	}
	return nil
}

// fillChunk fills chunk with the block's bytes from off on, without verifying them.
func (s *sourceReader) fillChunk(ctx context.Context, chunk []byte, off uint64) error {
	// The block's first chunk has already arrived, along with the checksums.
	if off == 0 && len(chunk) == len(s.firstChunk) {
		copy(chunk, s.firstChunk)
		return nil
	}

	_, data, err := s.readUnverified(ctx, off, chunk)
	if err != nil {
		return err
	}
	copy(chunk, data) // the read is free to use a buffer of its own instead of chunk
	return nil
}

// verifyChunk checks the chunk at offset off against the block's checksums, each of which covers format.Unit bytes.
func (s *sourceReader) verifyChunk(chunk []byte, off uint64) error {
	firstUnit := int(off / format.Unit)
	for i, got := range crc32c.Units(nil, chunk, format.Unit) {
		unit := firstUnit + i
		if want := s.sums[unit]; got != want {
			return s.mismatch("unit %d sums to %08x, not %08x", unit, got, want)
		}
	}
	return nil
}

// readUnverified reads len(buf) bytes of the block at off from the source, without verifying them. Until s.sums is
// known, it also asks for the checksums of the whole block.
func (s *sourceReader) readUnverified(ctx context.Context, off uint64, buf []byte) (*dnpb.ReadResponse, []byte, error) {
	resp, data, err := s.reconcile.reader.ReadBlock(ctx, s.node, &dnpb.ReadRequest{
		Block:  &commonpb.BlockID{Container: s.reconcile.order.GetContainer(), Local: s.block.Local},
		Offset: off, Length: uint64(len(buf)), WantChecksums: s.sums == nil, Token: s.reconcile.order.GetToken(),
		Node: s.node.GetId(), Background: true,
	}, buf[:len(buf):len(buf)])
	isRequestedRange := resp.GetPayloadOffset() == off && len(data) == len(buf)
	if err == nil && !isRequestedRange {
		err = s.mismatch("sent %d bytes from %d, not %d from %d", len(data), resp.GetPayloadOffset(), len(buf), off)
	}
	return resp, data, err
}

func (s *sourceReader) mismatch(format string, args ...any) error {
	return ozerr.Wrap(ozerr.ChecksumMismatch, ozerr.New(ozerr.ChecksumMismatch, format, args...),
		"block %d at datanode %s", s.block.Local, s.node.GetId())
}
