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

// stripesOf returns a reader that reports bad pieces to om.
func (c *Client) stripesOf(block *commonpb.Block, where *ompb.Replicas) *StripeReader {
	r := c.ReadStripes(block, ompb.SchemeOf(where.GetEncoding()), nil)
	for i, n := range where.GetNodes()[:min(len(where.GetNodes()), r.scheme.Shards())] {
		r.holders = append(r.holders, Holder{n, i})
	}
	r.failed = func(h Holder, err error) { c.blameRead(block.GetId(), h.Node, err) }
	return r
}

// readStripes implements fetcher.tryReplicas for an encoded container.
func (f *fetcher) readStripes(ctx context.Context, p piece) (response, error) {
	if f.stripes == nil {
		f.stripes = f.c.stripesOf(p.block, p.replicas)
	}
	from := p.from / usualUnit * usualUnit // only whole units can be verified
	ch, err := f.stripes.read(ctx, blockRange{off: from, n: p.payloadSize()})
	if err != nil {
		return response{}, err
	}
	ch.narrow(int(p.from-from), int(p.to-p.from))
	return response{chunk: ch}, nil
}

// ReadAt fills dst with whole units of the block from offset off on.
func (r *StripeReader) ReadAt(ctx context.Context, dst []byte, off uint64) error {
	if len(dst) == 0 { // an empty block has no cell that stripe.Locate could find
		return nil
	}
	ch, err := r.read(ctx, blockRange{off: off, n: len(dst), scratch: dst})
	if err != nil {
		return err
	}
	copy(dst, ch.data)
	ch.release()
	return nil
}

// blockRange is n bytes of a block from offset off on. They are whole units, of which the block's last may be short.
type blockRange struct {
	off     uint64
	n       int
	scratch []byte // n bytes in which several cells can be joined; nil: the memory comes from the pool
}

// read returns a verified range. The caller must release the chunk.
func (r *StripeReader) read(ctx context.Context, want blockRange) (*chunk, error) {
	matches, err := r.verifier(ctx, want)
	if err != nil {
		return nil, err
	}
	ch, err := r.readCells(ctx, r.holders, want)
	if err != nil || matches(ch) {
		return ch, err
	}
	ch.release()
	// Some piece matches its own checksums, but is wrong. Leave out each holder in turn to find it.
	for i, h := range r.holders {
		ch, err := r.readCells(ctx, slices.Delete(slices.Clone(r.holders), i, i+1), want)
		if err != nil {
			continue
		}
		if matches(ch) {
			if r.failed != nil {
				r.failed(h, ozerr.New(ozerr.ChecksumMismatch, "the piece is not that of the block"))
			}
			return ch, nil
		}
		ch.release()
	}
	if ctx.Err() != nil {
		return nil, ozerr.Ended(ctx, "reading")
	}
	return nil, ozerr.New(ozerr.ChecksumMismatch, "the pieces of block %d/%d do not match its checksum",
		r.block.GetId().GetContainer(), r.block.GetId().GetLocal())
}

// verifier returns a function that reports whether a chunk has the right bytes for a range.
func (r *StripeReader) verifier(ctx context.Context, want blockRange) (func(*chunk) bool, error) {
	if uint64(want.n) >= r.block.GetBlockLength() { // om's checksum is enough, which saves reading a trailer
		return func(ch *chunk) bool {
			return crc32c.Whole(ch.unitSums(), stripe.Unit, int64(want.n)) == r.block.GetCrc32C()
		}, nil
	}
	sums, err := r.Sums(ctx)
	return func(ch *chunk) bool {
		got := ch.unitSums()
		return slices.Equal(got, sums[want.off/stripe.Unit:][:len(got)])
	}, err
}

// readCells reads, in parallel, all cells that overlap a range. A download asks for one cell at a time, and gets the
// chunk into which that cell was received, without a copy.
func (r *StripeReader) readCells(ctx context.Context, holders []Holder, want blockRange) (*chunk, error) {
	shard, at, inCell := stripe.Locate(r.scheme, r.block.GetBlockLength(), want.off)
	// The chunk of an unaligned range would be larger than the memory that the download has reserved.
	isAligned := at%usualUnit == 0 && want.n%usualUnit == 0
	if isAligned && uint64(want.n) <= inCell {
		return r.readCell(ctx, holders, shard, at, want.n)
	}
	joined := &chunk{mem: want.scratch}
	if want.scratch == nil {
		joined = r.c.chunks.get(want.n)
	}
	joined.data = joined.mem
	g, ctx := errgroup.WithContext(ctx)
	for done := 0; done < want.n; {
		shard, at, inCell := stripe.Locate(r.scheme, r.block.GetBlockLength(), want.off+uint64(done))
		part := joined.data[done:min(done+int(inCell), want.n)]
		done += len(part)
		g.Go(func() error {
			cell, err := r.readCell(ctx, holders, shard, at, len(part))
			if err == nil {
				copy(part, cell.data)
				cell.release()
			}
			return err
		})
	}
	if err := g.Wait(); err != nil {
		joined.release()
		return nil, err
	}
	return joined, nil
}

// readCell returns n bytes of a shard's piece, from offset at on. It reads or decodes them in one go. If too many
// pieces are damaged for that, it tries again one checksum unit at a time, because the pieces may be damaged in
// different units.
func (r *StripeReader) readCell(ctx context.Context, holders []Holder, shard int, at uint64, n int) (*chunk, error) {
	cell, err := r.c.readOrDecode(ctx, r.rangeOf(holders, shard, at, n))
	isDamaged := err != nil && retryChance(err) == 0
	hasSeveralUnits := int(at%usualUnit)+n > usualUnit
	if !isDamaged || !hasSeveralUnits {
		return cell, err
	}
	cell = r.c.chunks.get(n)
	cell.data = cell.mem[:0]
	for len(cell.data) < n {
		length := min(n-len(cell.data), int(usualUnit-at%usualUnit))
		unit, err := r.c.readOrDecode(ctx, r.rangeOf(holders, shard, at, length))
		if err != nil {
			cell.release()
			return nil, err
		}
		cell.data = append(cell.data, unit.data...)
		unit.release()
		at += uint64(length)
	}
	return cell, nil
}

// rangeOf describes, for readOrDecode, how to read n bytes of a shard's piece from offset at on. It reads nothing.
func (r *StripeReader) rangeOf(holders []Holder, shard int, at uint64, n int) shardRange {
	length := stripe.PieceLength(r.scheme, r.block.GetBlockLength())
	// p only serves to compute the size of the response, which is rounded to whole checksum units.
	p := piece{block: &commonpb.Block{BlockLength: length}, from: at, to: at + uint64(n)}
	return shardRange{
		Scheme: r.scheme, Holders: holders, Want: shard, BufferSize: p.payloadSize(), Length: n, Failed: r.failed,
		Read: func(ctx context.Context, h Holder, into *chunk) error {
			return r.readPiece(ctx, h, length, at, n, into)
		},
	}
}

// readPiece reads n bytes of a holder's piece. It fails unless the piece has the expected length and
// the bytes match the holder's checksums.
func (r *StripeReader) readPiece(ctx context.Context, h Holder, length, at uint64, n int, into *chunk) error {
	resp, payload, err := r.ask(ctx, h, at, n, slices.Clip(into.mem))
	if err != nil {
		return err
	}
	into.data = payload
	into.sums = nil
	start := resp.GetPayloadOffset()
	coversRange := start <= at && at+uint64(n) <= start+uint64(len(payload))
	isIntact := resp.GetBlockLength() == length && slices.Equal(into.unitSums(), resp.GetChecksums())
	if !coversRange || !isIntact {
		return ozerr.New(ozerr.ChecksumMismatch, "the piece has another length, or differs from its checksums")
	}
	into.narrow(int(at-start), n)
	return nil
}

func (r *StripeReader) ask(ctx context.Context, h Holder, at uint64, n int,
	buf []byte) (*dnpb.ReadResponse, []byte, error) {
	return r.c.nodes.Node(h.Node).Read(ctx, &dnpb.ReadRequest{
		Block: r.block.GetId(), Shard: uint32(r.scheme.Shard(h.Number)), Offset: at, Length: uint64(n),
		Token: r.block.GetToken(), ProgressMs: r.c.progressMs(), Background: r.Background,
	}, buf)
}

// Sums returns the verified checksums of the block's units. It reads them once, from any piece.
func (r *StripeReader) Sums(ctx context.Context) ([]uint32, error) {
	length := r.block.GetBlockLength()
	crc := r.block.GetCrc32C()
	if length <= stripe.Unit {
		return []uint32{crc}, nil
	}
	if r.sums != nil {
		return r.sums, nil
	}
	// The checksums are in the trailer, which follows the cells, and is the same in all pieces.
	in := r.rangeOf(r.holders, anyShard, stripe.CellsLength(r.scheme, length), int(stripe.TrailerLength(length)))
	// The trailer is verified as part of each read, so that readOrDecode tries another piece if it is wrong.
	read := in.Read
	in.Read = func(ctx context.Context, h Holder, into *chunk) error {
		if err := read(ctx, h, into); err != nil {
			return err
		}
		if _, ok := stripe.ParseTrailer(into.data, length, crc); !ok {
			return ozerr.New(ozerr.ChecksumMismatch, "the checksums in the piece are not those of the block")
		}
		return nil
	}
	trailer, err := r.c.readOrDecode(ctx, in)
	if err != nil {
		return nil, err
	}
	defer trailer.release()
	r.sums, _ = stripe.ParseTrailer(trailer.data, length, crc)
	return r.sums, nil
}

// Describe fills in the length and the checksum of r's block, for a block that om does not know. It takes them from
// the footers of the pieces. Scheme.Data footers must agree, because one datanode may have a longer piece if the writer
// has ended the block early.
func (r *StripeReader) Describe(ctx context.Context) error {
	votes := map[string]int{}
	var failure error = ozerr.New(ozerr.BlockNotFound, "fewer than %d pieces agree", r.scheme.Data)
	for _, h := range r.holders {
		var footer []byte
		err := r.c.newCall(h.Node, reading, stripe.Footer).run(ctx, func(ctx context.Context) error {
			resp, _, err := r.ask(ctx, h, 0, 0, nil) // an empty read tells the length of the piece
			if err != nil {
				return err
			}
			pieceLength := max(resp.GetBlockLength(), stripe.Footer) // the footer's offset must not underflow
			footer, err = r.readFooter(ctx, h, pieceLength)
			return err
		})
		if err != nil {
			if retryChance(err) > retryChance(failure) {
				failure = err
			}
			continue
		}
		votes[string(footer)]++
		if votes[string(footer)] == r.scheme.Data {
			r.block.BlockLength, r.block.Crc32C = stripe.ParseFooter(footer)
			return nil
		}
	}
	return failure
}

// readFooter returns the footer of a piece of this length. It fails if the block length in the footer
// is inconsistent with the length of the piece.
func (r *StripeReader) readFooter(ctx context.Context, h Holder, length uint64) ([]byte, error) {
	received := new(chunk)
	if err := r.readPiece(ctx, h, length, length-stripe.Footer, stripe.Footer, received); err != nil {
		return nil, err
	}
	footer := received.data
	block, _ := stripe.ParseFooter(footer)
	// The first test rejects a huge length, with which PieceLength could overflow.
	if block > length*uint64(r.scheme.Data) || stripe.PieceLength(r.scheme, block) != length {
		return nil, ozerr.New(ozerr.ChecksumMismatch, "a piece of %d bytes is not of a block of %d", length, block)
	}
	return footer, nil
}
