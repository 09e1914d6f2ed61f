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

// putter is put or putRemains.
type putter func(context.Context, blockSource, *store.Block) error

// fetch reads a block from the sources, and stores it with put. It tries the replicas first, and then the shards.
// withOwnCopy makes this datanode's damaged copy one of the sources.
func (r *reconcile) fetch(ctx context.Context, w wantedBlock, withOwnCopy bool, put putter) error {
	// Wrap passes nil on, and keeps the code of an error that has one.
	withBlockID := func(err error) error { return ozerr.Wrap(ozerr.Unavailable, err, "block %d", w.Local) }
	var failure error
	replicas, shards := r.sources(withOwnCopy)
	if len(replicas) > 0 {
		src := r.readReplicas(w, replicas)
		err := put(ctx, src, &src.w.Block)
		if err == nil || !otherSourceMayHelp(ctx, err) {
			return withBlockID(err)
		}
		failure = withBlockID(err)
	}
	for scheme, holders := range shards {
		err := r.fetchPieces(ctx, w, scheme, holders, put)
		if err == nil || !otherSourceMayHelp(ctx, err) {
			return withBlockID(err)
		}
		// A transient failure is never overwritten. The block must not count as lost while a retry may succeed.
		if failure == nil || isLost(failure) {
			failure = withBlockID(err)
		}
	}
	if failure == nil {
		return ozerr.New(ozerr.BlockNotFound, "no source for block %d", w.Local)
	}
	return failure
}

// otherSourceMayHelp reports whether a fetch that has failed with err is worth repeating with another source.
func otherSourceMayHelp(ctx context.Context, err error) bool {
	return ctx.Err() == nil && !errors.Is(err, errLocalStore)
}

// fetchPieces reads a block from the holders of its shards in one scheme, and passes it to put.
func (r *reconcile) fetchPieces(ctx context.Context, w wantedBlock, s ompb.Scheme, holders []client.Holder,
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

// sources returns the sources with replicas, and those with shards by their scheme. Replicas that failed to answer
// are last, so that not every block waits for them. withOwn adds the log that is being repaired.
func (r *reconcile) sources(withOwn bool) (replicas []*commonpb.Node, shards map[ompb.Scheme][]client.Holder) {
	r.mu.Lock()
	defer r.mu.Unlock()
	var slow []*commonpb.Node
	shards = map[ompb.Scheme][]client.Holder{}
	add := func(n *commonpb.Node, shard dnpb.Shard) {
		switch {
		case shard != 0:
			scheme := ompb.SchemeOfShard(shard)
			shards[scheme] = append(shards[scheme], client.Holder{Node: n, Number: shard.Number()})
		case r.slow[n.GetId()]:
			slow = append(slow, n)
		default:
			replicas = append(replicas, n)
		}
	}
	for i, n := range r.order.GetSources() {
		add(n, r.sourceShard(i))
	}
	if withOwn {
		add(&commonpb.Node{Id: ownNode}, r.shard)
	}
	return append(replicas, slow...), shards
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

// put stores a block, or the shard's piece of it. src.Sums fills in any fields of b that are still unknown.
func (r *reconcile) put(ctx context.Context, src blockSource, b *store.Block) error {
	sums, err := src.Sums(ctx)
	if err != nil {
		return err
	}
	// An order that names blocks or verifies them is about damage, which may be beyond repair. A block of several
	// chunks is then read once without being stored, so that futile attempts do not grow the log.
	repairsDamage := len(r.order.GetLocals()) > 0 || r.verifiesInPlace()
	if repairsDamage && b.Length > fetchStep {
		if err := r.dryRun(ctx, src, b.Length, sums); err != nil {
			return err
		}
	}
	var sourceFailed atomic.Bool
	length, next := r.bytesToStore(ctx, b.Length, sums, func(dst []byte, off uint64) error {
		err := src.ReadAt(ctx, dst, off)
		sourceFailed.Store(err != nil)
		return err
	})
	if r.shard == 0 {
		err = r.repair.Put(ctx, *b, func(_ uint64, n int) ([]byte, error) { return next(n) })
	} else {
		err = r.repair.PutPiece(ctx, b.Local, length, next)
	}
	// Any other error is this datanode's own, and errLocalStore tells the caller not to try further sources.
	isFaultOfSource := sourceFailed.Load() || errors.Is(err, ozerr.ChecksumMismatch)
	if err != nil && !isFaultOfSource {
		return errors.Join(errLocalStore, err)
	}
	if err == nil {
		r.fetched(int(length))
	}
	return err
}

func (r *reconcile) verifiesInPlace() bool { return r.order.GetVerify() && !r.repair.WritesNewLog() }

// dryRun reads all that put needs, and stores nothing. A block that is beyond repair is reported again and again, and
// each attempt would otherwise append its beginning to the log.
func (r *reconcile) dryRun(ctx context.Context, src blockSource, blockLength uint64, sums []uint32) error {
	length, next := r.bytesToStore(ctx, blockLength, sums, func(dst []byte, off uint64) error {
		return src.ReadAt(ctx, dst, off)
	})
	for off := uint64(0); off < length; off += fetchStep {
		if _, err := next(int(min(fetchStep, length-off))); err != nil {
			return err
		}
	}
	return nil
}

// bytesToStore prepares the bytes that this log must store for a block. A replica (shard 0) stores the block itself.
// A shard stores a piece that is computed from the block. read supplies the block. The results are the number of bytes
// to store, and a function that returns the next n of them.
func (r *reconcile) bytesToStore(ctx context.Context, length uint64, sums []uint32,
	read func(dst []byte, off uint64) error) (uint64, func(n int) ([]byte, error)) {
	if r.shard == 0 {
		buf := make([]byte, min(fetchStep, length))
		off := uint64(0)
		return length, func(n int) ([]byte, error) {
			throttleErr := r.throttle(ctx, n)
			readErr := read(buf[:n], off)
			off += uint64(n)
			return buf[:n], cmp.Or(throttleErr, readErr)
		}
	}
	scheme := ompb.SchemeOfShard(r.shard)
	piece := stripe.Piece{Scheme: scheme, Number: r.shard.Number(), Length: length, Sums: sums, ReadAt: read}
	return stripe.PieceLength(scheme, length), func(n int) ([]byte, error) {
		if err := r.throttle(ctx, n); err != nil {
			return nil, err
		}
		return piece.Next(n)
	}
}

// sourceReader reads a block from one replica. It verifies each unit against its checksum, the
// list of these checksums against the block's checksum, and the latter against om's.
type sourceReader struct {
	r     *reconcile
	node  *commonpb.Node
	w     wantedBlock
	sums  []uint32 // of the whole block
	first []byte   // its first bytes, which came with the checksums
}

// Sums implements blockSource. It fills in the length and the checksum of s.w, if om has not listed them.
func (s *sourceReader) Sums(ctx context.Context) ([]uint32, error) {
	// The checksums come with the first chunk, which is kept in s.first for ReadAt.
	resp, data, err := s.ask(ctx, 0, make([]byte, min(fetchStep, s.w.Length)))
	if err != nil {
		return nil, err
	}
	s.w.Length = cmp.Or(s.w.Length, resp.GetBlockLength())
	units := int((s.w.Length + format.Unit - 1) / format.Unit)
	hasAllSums := resp.GetUnit() == format.Unit && len(resp.GetChecksums()) == units
	if resp.GetBlockLength() != s.w.Length || !hasAllSums {
		return nil, s.mismatch("has %d bytes in %d units, not %d in %d", resp.GetBlockLength(),
			len(resp.GetChecksums()), s.w.Length, units)
	}
	crc := crc32c.Whole(resp.GetChecksums(), format.Unit, int64(s.w.Length))
	if s.w.hasCRC && crc != s.w.CRC {
		return nil, s.mismatch("sums to %08x, not %08x", crc, s.w.CRC)
	}
	s.sums = slices.Clone(resp.GetChecksums())
	s.first = data
	s.w.CRC = crc
	return s.sums, nil
}

// ReadAt fills dst with the block's bytes from off on, and verifies each unit. Sums must have been called before.
func (s *sourceReader) ReadAt(ctx context.Context, dst []byte, off uint64) (err error) {
	for part := range slices.Chunk(dst, fetchStep) {
		data := s.first // came with the checksums, and saves a call for the beginning of the block
		if off > 0 || len(data) != len(part) {
			if _, data, err = s.ask(ctx, off, part); err != nil {
				return err
			}
		}
		copy(part, data)
		for i, got := range crc32c.Units(nil, part, format.Unit) {
			if at := int(off/format.Unit) + i; got != s.sums[at] {
				return s.mismatch("unit %d sums to %08x, not %08x", at, got, s.sums[at])
			}
		}
		off += uint64(len(part))
	}
	return nil
}

// ask reads len(buf) bytes of the block at off from the source, without verifying them. Until s.sums is known, it also
// asks for the checksums of the whole block.
func (s *sourceReader) ask(ctx context.Context, off uint64, buf []byte) (*dnpb.ReadResponse, []byte, error) {
	resp, data, err := s.r.reader.ReadBlock(ctx, s.node, &dnpb.ReadRequest{
		Block:  &commonpb.BlockID{Container: s.r.order.GetContainer(), Local: s.w.Local},
		Offset: off, Length: uint64(len(buf)), WantChecksums: s.sums == nil, Token: s.r.order.GetToken(),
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
		"block %d at datanode %s", s.w.Local, s.node.GetId())
}
