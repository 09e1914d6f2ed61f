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

// readStripes implements fetcher.round for an encoded container.
func (f *fetcher) readStripes(ctx context.Context, p piece) (response, error) {
	if f.stripes == nil {
		f.stripes = f.c.stripesOf(p.block, p.replicas)
	}
	from, room := p.from/usualUnit*usualUnit, p.payloadRoom()
	ch := f.c.chunks.get(room)
	if err := f.stripes.ReadAt(ctx, ch.mem[:room], from); err != nil {
		ch.release()
		return response{}, err
	}
	ch.data = ch.mem[p.from-from : p.to-from]
	return response{chunk: ch}, nil
}

// ReadAt fills dst with whole units of the block from offset off on.
func (r *StripeReader) ReadAt(ctx context.Context, dst []byte, off uint64) error {
	matches := func() bool { return crc32c.Sum(dst) == r.block.GetCrc32C() }
	if uint64(len(dst)) < r.block.GetBlockLength() {
		sums, err := r.Sums(ctx)
		if err != nil {
			return err
		}
		matches = func() bool {
			got := crc32c.Units(nil, dst, stripe.Unit)
			return slices.Equal(got, sums[off/stripe.Unit:][:len(got)])
		}
	}
	if err := r.readCells(ctx, r.holders, dst, off); err != nil || matches() {
		return err
	}
	for i, h := range r.holders { // a piece matches its own checksums, but is wrong: find it
		if r.readCells(ctx, slices.Delete(slices.Clone(r.holders), i, i+1), dst, off) == nil && matches() {
			if r.failed != nil {
				r.failed(h, ozerr.New(ozerr.ChecksumMismatch, "the piece is not that of the block"))
			}
			return nil
		}
	}
	if ctx.Err() != nil {
		return ozerr.Ended(ctx, "reading")
	}
	return ozerr.New(ozerr.ChecksumMismatch, "the pieces of block %d/%d do not match its checksum",
		r.block.GetId().GetContainer(), r.block.GetId().GetLocal())
}

// readCells fills dst by reading, in parallel, all cells that overlap the range.
func (r *StripeReader) readCells(ctx context.Context, holders []Holder, dst []byte, off uint64) error {
	g, ctx := errgroup.WithContext(ctx)
	for len(dst) > 0 {
		shard, at, n := stripe.Locate(r.scheme, r.block.GetBlockLength(), off)
		part := dst[:min(n, uint64(len(dst)))]
		dst, off = dst[len(part):], off+uint64(len(part))
		g.Go(func() error { return r.readCell(ctx, holders, shard, at, part) })
	}
	return g.Wait()
}

// readCell fills dst from a piece, from offset at on. If too many pieces are damaged in that range, each of its units
// may still have enough good ones.
func (r *StripeReader) readCell(ctx context.Context, holders []Holder, shard int, at uint64, dst []byte) error {
	err := r.c.readOrDecode(ctx, r.rangeOf(holders, shard, at, len(dst)), dst)
	if err == nil || hope(err) > 0 || int(at%usualUnit)+len(dst) <= usualUnit {
		return err
	}
	for len(dst) > 0 {
		n := min(len(dst), int(usualUnit-at%usualUnit))
		if err := r.c.readOrDecode(ctx, r.rangeOf(holders, shard, at, n), dst[:n]); err != nil {
			return err
		}
		dst, at = dst[n:], at+uint64(n)
	}
	return nil
}

// rangeOf returns n bytes of a piece from offset at on.
func (r *StripeReader) rangeOf(holders []Holder, shard int, at uint64, n int) shardRange {
	length := stripe.PieceLength(r.scheme, r.block.GetBlockLength())
	p := piece{block: &commonpb.Block{BlockLength: length}, from: at, to: at + uint64(n)}
	return shardRange{
		Scheme: r.scheme, Holders: holders, Want: shard, Room: p.payloadRoom(), Failed: r.failed,
		Read: func(ctx context.Context, h Holder, buf []byte) ([]byte, error) {
			return r.readPiece(ctx, h, length, at, n, buf)
		},
	}
}

// readPiece reads n bytes of a holder's piece. It fails unless the piece has the expected length and
// the bytes match the holder's checksums.
func (r *StripeReader) readPiece(ctx context.Context, h Holder, length, at uint64, n int, buf []byte) ([]byte, error) {
	resp, payload, err := r.ask(ctx, h, at, n, buf)
	if err != nil {
		return nil, err
	}
	start := resp.GetPayloadOffset()
	if resp.GetBlockLength() != length || start > at || start+uint64(len(payload)) < at+uint64(n) ||
		!slices.Equal(crc32c.Units(nil, payload, usualUnit), resp.GetChecksums()) {
		return nil, ozerr.New(ozerr.ChecksumMismatch, "the piece has another length, or differs from its checksums")
	}
	return payload[at-start:][:n], nil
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
	length, crc := r.block.GetBlockLength(), r.block.GetCrc32C()
	if length <= stripe.Unit {
		return []uint32{crc}, nil
	}
	if r.sums != nil {
		return r.sums, nil
	}
	trailer := make([]byte, stripe.TrailerLength(length))
	in := r.rangeOf(r.holders, anyShard, stripe.CellsLength(r.scheme, length), len(trailer))
	read := in.Read
	in.Read = func(ctx context.Context, h Holder, buf []byte) ([]byte, error) {
		b, err := read(ctx, h, buf)
		if _, ok := stripe.ParseTrailer(b, length, crc); err == nil && !ok {
			err = ozerr.New(ozerr.ChecksumMismatch, "the checksums in the piece are not those of the block")
		}
		return b, err
	}
	if err := r.c.readOrDecode(ctx, in, trailer); err != nil {
		return nil, err
	}
	r.sums, _ = stripe.ParseTrailer(trailer, length, crc)
	return r.sums, nil
}

// Describe finds the length and the checksum of a block that om does not know, and sets them in the block. A writer
// that has ended a block early may have left a longer piece on one datanode, so Scheme.Data pieces must agree.
func (r *StripeReader) Describe(ctx context.Context) error {
	votes := map[string]int{}
	var failure error = ozerr.New(ozerr.BlockNotFound, "fewer than %d pieces agree", r.scheme.Data)
	for _, h := range r.holders {
		var footer []byte
		err := r.c.newCall(h.Node, reading, stripe.Footer).run(ctx, func(ctx context.Context) error {
			resp, _, err := r.ask(ctx, h, 0, 0, nil)
			if length := max(resp.GetBlockLength(), stripe.Footer); err == nil {
				footer, err = r.readFooter(ctx, h, length)
			}
			return err
		})
		if err != nil {
			if hope(err) > hope(failure) {
				failure = err
			}
			continue
		}
		if votes[string(footer)]++; votes[string(footer)] == r.scheme.Data {
			r.block.BlockLength, r.block.Crc32C = stripe.ParseFooter(footer)
			return nil
		}
	}
	return failure
}

// readFooter returns the footer of a piece of this length. It fails if the block length in the footer
// is inconsistent with the length of the piece.
func (r *StripeReader) readFooter(ctx context.Context, h Holder, length uint64) ([]byte, error) {
	footer, err := r.readPiece(ctx, h, length, length-stripe.Footer, stripe.Footer, nil)
	if err != nil {
		return nil, err
	}
	block, _ := stripe.ParseFooter(footer)
	if block > length*uint64(r.scheme.Data) || stripe.PieceLength(r.scheme, block) != length {
		return nil, ozerr.New(ozerr.ChecksumMismatch, "a piece of %d bytes is not of a block of %d", length, block)
	}
	return footer, nil
}
