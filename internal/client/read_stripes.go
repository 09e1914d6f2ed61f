// Reading a block from its pieces, see package stripe.

package client

import (
	"context"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/mini-ozone/mini-ozone/internal/client/stripe"
	"github.com/mini-ozone/mini-ozone/internal/crc32c"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// StripeReader reads one block of an encoded container. It is not safe for concurrent use.
//
// Invariant: every byte that it returns was verified against the checksum of the block. The checksums that
// datanodes send only serve to leave out a damaged piece.
type StripeReader struct {
	// Background gives the reads a lower priority than those of clients. Set it before the first read.
	Background bool

	c       *Client
	block   *commonpb.Block
	scheme  Scheme
	holders []Holder
	failed  func(Holder, error)
	sums    []uint32 // verified
}

// ReadStripes returns a reader of a block, for datanodes that rebuild or convert shards. If the block's length is
// 0, call Describe first.
func (c *Client) ReadStripes(block *commonpb.Block, scheme Scheme, holders []Holder) *StripeReader {
	return &StripeReader{c: c, block: block, scheme: scheme, holders: holders}
}

// stripesOf returns a reader for an erasure-coded block that is stored on the given datanodes. The reader reports
// damaged shards to om.
func (c *Client) stripesOf(block *commonpb.Block, location *ompb.Replicas) *StripeReader {
	scheme := ompb.SchemeOf(location.GetEncoding())

	var holders []Holder
	for shard, node := range location.GetNodes() { // om lists the datanodes in the order of their shards
		if shard >= scheme.Shards() {
			break // the reader uses shard numbers as indexes, so they must stay within the scheme
		}
		holders = append(holders, Holder{Node: node, Number: shard})
	}

	reader := c.ReadStripes(block, scheme, holders)
	reader.failed = func(holder Holder, err error) { c.blameRead(block.GetId(), holder.Node, err) }
	return reader
}

// readStripes reads and verifies a range of an erasure-coded block.
func (f *fetcher) readStripes(ctx context.Context, wanted piece) (response, error) {
	if f.stripes == nil { // the reader is kept for further ranges of the same block
		f.stripes = f.c.stripesOf(wanted.block, wanted.replicas)
	}

	// Only whole checksum units can be verified. So widen the range to unit boundaries, and trim the result.
	excessAtStart := wanted.from % checksumUnit
	widenedLength := wanted.widenedSize()
	result, err := f.stripes.read(ctx, blockRange{off: wanted.from - excessAtStart, n: widenedLength})
	if err != nil {
		return response{}, err
	}
	result.narrow(int(excessAtStart), int(wanted.to-wanted.from))
	return response{chunk: result}, nil
}

// ReadAt fills dst with the verified bytes of the block that start at off. Each checksum covers stripe.Unit bytes, so
// the range must start at a multiple of that size, and end at such a multiple or at the end of the block.
func (r *StripeReader) ReadAt(ctx context.Context, dst []byte, off uint64) error {
	if len(dst) == 0 { // r.read cannot handle an empty block
		return nil
	}
	result, err := r.read(ctx, blockRange{off: off, n: len(dst), scratch: dst})
	if err != nil {
		return err
	}
	// r.read uses dst only if it has to assemble the range. Otherwise the bytes are still in a receive buffer.
	copy(dst, result.data)
	result.release()
	return nil
}

// blockRange is n bytes of a block from offset off on. They are whole units, of which the block's last may be short.
type blockRange struct {
	off     uint64
	n       int
	scratch []byte // n bytes in which several cells can be joined; nil: the memory comes from the pool
}

// read returns a range of an erasure-coded block, verified against the block's checksums. The caller must release the
// chunk.
func (r *StripeReader) read(ctx context.Context, want blockRange) (*chunk, error) {
	isCorrect, err := r.verifier(ctx, want)
	if err != nil {
		return nil, err
	}
	data, err := r.readCells(ctx, r.holders, want)
	if err != nil || isCorrect(data) {
		return data, err
	}
	data.release()
	// Each shard has passed its own checksums, yet the result is wrong. To find the datanode with the wrong bytes,
	// repeat the read without each one in turn, and let the parity make up for it.
	for i, suspect := range r.holders {
		data, err := r.readCells(ctx, slices.Delete(slices.Clone(r.holders), i, i+1), want)
		if err != nil {
			continue
		}
		if isCorrect(data) {
			if r.failed != nil {
				r.failed(suspect, ozerr.New(ozerr.ChecksumMismatch, "the piece is not that of the block"))
			}
			return data, nil
		}
		data.release()
	}
	if ctx.Err() != nil {
		return nil, ozerr.Ended(ctx, "reading")
	}
	return nil, ozerr.New(ozerr.ChecksumMismatch, "the pieces of block %d/%d do not match its checksum",
		r.block.GetId().GetContainer(), r.block.GetId().GetLocal())
}

// verifier returns a function that checks the bytes read for a range against the checksums of the block. The block has
// a checksum for every stripe.Unit bytes, and the range must be aligned to these units.
func (r *StripeReader) verifier(ctx context.Context, want blockRange) (func(*chunk) bool, error) {
	if isWholeBlock := uint64(want.n) >= r.block.GetBlockLength(); isWholeBlock {
		// The overall checksum is already known, which saves fetching the checksums of the units from a datanode.
		return func(received *chunk) bool {
			return crc32c.Whole(received.unitSums(), stripe.Unit, int64(want.n)) == r.block.GetCrc32C()
		}, nil
	}

	blockSums, err := r.Sums(ctx)
	if err != nil {
		return nil, err
	}
	firstUnit := int(want.off / stripe.Unit)
	return func(received *chunk) bool {
		actual := received.unitSums()
		expected := blockSums[firstUnit : firstUnit+len(actual)]
		return slices.Equal(actual, expected)
	}, nil
}

// readCells reads a range of the block from the given datanodes. An erasure-coded block is dealt out to its shards in
// slices called cells, so the range may span several cells on different datanodes. The caller must release the chunk.
func (r *StripeReader) readCells(ctx context.Context, holders []Holder, want blockRange) (*chunk, error) {
	shard, shardOffset, leftInCell := stripe.Locate(r.scheme, r.block.GetBlockLength(), want.off)
	isInOneCell := uint64(want.n) <= leftInCell
	isAligned := shardOffset%checksumUnit == 0 && want.n%checksumUnit == 0
	if isInOneCell && isAligned {
		// Fast path: return the receive buffer itself, without a copy. For an unaligned range, that buffer would be
		// larger than the want.n bytes that the caller has budgeted, because datanodes send whole checksum units.
		return r.readCell(ctx, holders, shard, shardOffset, want.n)
	}

	// Assemble the range in a buffer of exactly want.n bytes: the caller's if there is one, or else a pooled buffer.
	joined := &chunk{mem: want.scratch}
	if want.scratch == nil {
		joined = r.c.chunks.get(want.n)
	}
	joined.data = joined.mem
	if err := r.copyCells(ctx, holders, joined.data, want.off); err != nil {
		joined.release()
		return nil, err
	}
	return joined, nil
}

// copyCells fills dst with the bytes of the block that start at blockOffset. It makes one read for each cell (a run of
// consecutive bytes on one shard) that the range touches, all in parallel.
func (r *StripeReader) copyCells(ctx context.Context, holders []Holder, dst []byte, blockOffset uint64) error {
	reads, ctx := errgroup.WithContext(ctx)
	for len(dst) > 0 {
		shard, shardOffset, leftInCell := stripe.Locate(r.scheme, r.block.GetBlockLength(), blockOffset)
		part := dst[:min(int(leftInCell), len(dst))]
		reads.Go(func() error {
			cell, err := r.readCell(ctx, holders, shard, shardOffset, len(part))
			if err != nil {
				return err
			}
			copy(part, cell.data)
			cell.release()
			return nil
		})
		dst = dst[len(part):]
		blockOffset += uint64(len(part))
	}
	return reads.Wait()
}

// readCell returns length bytes of one shard of the block, starting at offset within the shard. If necessary, the bytes
// are reconstructed from other shards. The caller must release the chunk.
func (r *StripeReader) readCell(ctx context.Context, holders []Holder, shard int, offset uint64,
	length int) (*chunk, error) {
	cell, err := r.c.readOrDecode(ctx, r.newShardRange(holders, shard, offset, length))

	spansSeveralUnits := int(offset%checksumUnit)+length > checksumUnit
	if isMissingOrCorrupt(err) && spansSeveralUnits {
		// Too few shards are intact over the whole range. But they may be damaged in different checksum units, so
		// that each unit on its own can still be reconstructed.
		return r.readUnitByUnit(ctx, holders, shard, offset, length)
	}
	return cell, err
}

// readUnitByUnit returns length bytes of one shard, starting at offset within the shard. It reads or reconstructs each
// checksum unit separately, so that each unit can come from a different set of shards. The caller must release the
// chunk.
func (r *StripeReader) readUnitByUnit(ctx context.Context, holders []Holder, shard int, offset uint64,
	length int) (*chunk, error) {
	result := r.c.chunks.get(length)
	result.data = result.mem[:0]
	for len(result.data) < length {
		leftInUnit := int(checksumUnit - offset%checksumUnit)
		readLength := min(length-len(result.data), leftInUnit)
		unit, err := r.c.readOrDecode(ctx, r.newShardRange(holders, shard, offset, readLength))
		if err != nil {
			result.release()
			return nil, err
		}
		result.data = append(result.data, unit.data...)
		unit.release()
		offset += uint64(readLength)
	}
	return result, nil
}

// newShardRange builds the request with which readOrDecode reads length bytes of one shard of the block, starting at
// offset within the shard.
func (r *StripeReader) newShardRange(holders []Holder, shard int, offset uint64, length int) shardRange {
	shardLength := stripe.PieceLength(r.scheme, r.block.GetBlockLength()) // what each datanode stores of the block
	return shardRange{
		Scheme:     r.scheme,
		Holders:    holders,
		Want:       shard,
		Length:     length,
		BufferSize: responseSize(offset, offset+uint64(length), shardLength),
		Failed:     r.failed,
		Read: func(ctx context.Context, holder Holder, into *chunk) error {
			return r.readPiece(ctx, holder, shardLength, offset, length, into)
		},
	}
}

// readPiece reads length bytes at offset from a piece, which is the part of the block that one datanode stores. It
// leaves the bytes in into.data. The error is ozerr.ChecksumMismatch if the whole piece is not pieceLength bytes long,
// or if the response is incomplete or damaged.
func (r *StripeReader) readPiece(ctx context.Context, holder Holder, pieceLength, offset uint64, length int,
	into *chunk) error {
	buffer := slices.Clip(into.mem) // otherwise the read could spill into the spare capacity beyond into.mem
	resp, payload, err := r.sendRead(ctx, holder, offset, length, buffer)
	if err != nil {
		return err
	}
	into.setData(payload)

	// A datanode sends whole checksum units, so the payload may extend beyond the requested range on both sides.
	payloadStart := resp.GetPayloadOffset()
	payloadEnd := payloadStart + uint64(len(payload))
	coversRange := payloadStart <= offset && offset+uint64(length) <= payloadEnd
	storedLength := resp.GetBlockLength() // to a datanode, its piece is the block
	isIntact := storedLength == pieceLength && slices.Equal(into.unitSums(), resp.GetChecksums())
	if !coversRange || !isIntact {
		return ozerr.New(ozerr.ChecksumMismatch, "the piece has another length, or differs from its checksums")
	}

	into.narrow(int(offset-payloadStart), length)
	return nil
}

func (r *StripeReader) sendRead(ctx context.Context, h Holder, at uint64, n int,
	buf []byte) (*dnpb.ReadResponse, []byte, error) {
	return r.c.nodes.Node(h.Node).Read(ctx, &dnpb.ReadRequest{
		Block: r.block.GetId(), Shard: uint32(r.scheme.Shard(h.Number)), Offset: at, Length: uint64(n),
		Token: r.block.GetToken(), ProgressMs: r.c.progressMs(), Background: r.Background,
	}, buf)
}

// Sums returns a checksum for every stripe.Unit bytes of the block. The list is verified against the checksum of the
// whole block. It is read from a datanode on first use, and then cached.
func (r *StripeReader) Sums(ctx context.Context) ([]uint32, error) {
	blockLength := r.block.GetBlockLength()
	blockCRC := r.block.GetCrc32C()
	if blockLength <= stripe.Unit {
		return []uint32{blockCRC}, nil
	}
	if r.sums != nil {
		return r.sums, nil
	}

	trailer, err := r.readTrailer(ctx, blockLength, blockCRC)
	if err != nil {
		return nil, err
	}
	defer trailer.release()
	r.sums, _ = stripe.ParseTrailer(trailer.data, blockLength, blockCRC) // readTrailer has checked that it is valid
	return r.sums, nil
}

// readTrailer returns the block's trailer, which lists its checksums. Every shard ends with a copy of the trailer, so
// the first copy that matches blockLength and blockCRC will do. The caller must release the chunk.
func (r *StripeReader) readTrailer(ctx context.Context, blockLength uint64, blockCRC uint32) (*chunk, error) {
	trailerOffset := stripe.CellsLength(r.scheme, blockLength)
	request := r.newShardRange(r.holders, anyShard, trailerOffset, int(stripe.TrailerLength(blockLength)))

	// Make a wrong trailer count as a failed read, so that readOrDecode moves on to another datanode.
	readUnchecked := request.Read
	request.Read = func(ctx context.Context, holder Holder, into *chunk) error {
		if err := readUnchecked(ctx, holder, into); err != nil {
			return err
		}
		if _, ok := stripe.ParseTrailer(into.data, blockLength, blockCRC); !ok {
			return ozerr.New(ozerr.ChecksumMismatch, "the checksums in the piece are not those of the block")
		}
		return nil
	}
	return r.c.readOrDecode(ctx, request)
}

// Describe fills in the length and the checksum of r's block, for a block that om does not know. Each datanode stores
// both values in a footer, at the end of its piece of the block.
//
// A single footer cannot be trusted: if the writer ended the block early, a datanode may have kept a longer piece.
// Describe therefore requires as many identical footers as it takes pieces to decode the block.
func (r *StripeReader) Describe(ctx context.Context) error {
	votesNeeded := r.scheme.Data
	votes := map[string]int{}
	var failure error = ozerr.New(ozerr.BlockNotFound, "fewer than %d pieces agree", votesNeeded)
	for _, holder := range r.holders {
		footer, err := r.fetchFooter(ctx, holder)
		if err != nil {
			// Prefer an error that may be temporary, so that the caller does not give up on a block that still exists.
			if retryChance(err) > retryChance(failure) {
				failure = err
			}
			continue
		}

		votes[string(footer)]++
		if votes[string(footer)] == votesNeeded {
			r.block.BlockLength, r.block.Crc32C = stripe.ParseFooter(footer)
			return nil
		}
	}
	return failure
}

// fetchFooter asks a datanode how long its piece of the block is, and then reads the footer at the end of that piece.
func (r *StripeReader) fetchFooter(ctx context.Context, holder Holder) ([]byte, error) {
	const footerSize = stripe.Footer
	var footer []byte
	err := r.c.newCall(holder.Node, reading, footerSize).run(ctx, func(ctx context.Context) error {
		resp, _, err := r.sendRead(ctx, holder, 0, 0, nil) // even an empty read tells the length of the piece
		if err != nil {
			return err
		}
		pieceLength := max(resp.GetBlockLength(), footerSize) // the footer's offset must not underflow
		footer, err = r.readFooter(ctx, holder, pieceLength)
		return err
	})
	if err != nil {
		return nil, err
	}
	return footer, nil
}

// readFooter reads the footer at the end of a piece, which is the part of an erasure-coded block that one datanode
// stores. The footer records the length and the checksum of the whole block. readFooter fails if a block of that length
// would not have pieces of pieceLength bytes.
func (r *StripeReader) readFooter(ctx context.Context, holder Holder, pieceLength uint64) ([]byte, error) {
	footerOffset := pieceLength - stripe.Footer
	received := new(chunk)
	if err := r.readPiece(ctx, holder, pieceLength, footerOffset, stripe.Footer, received); err != nil {
		return nil, err
	}
	footer := received.data

	blockLength, _ := stripe.ParseFooter(footer)                 // only the length can be checked here
	isTooLong := blockLength > pieceLength*uint64(r.scheme.Data) // tested first, because PieceLength could overflow
	if isTooLong || stripe.PieceLength(r.scheme, blockLength) != pieceLength {
		return nil, ozerr.New(ozerr.ChecksumMismatch, "a piece of %d bytes is not of a block of %d",
			pieceLength, blockLength)
	}
	return footer, nil
}
