// Package stripe specifies how a block is cut into pieces, one for each shard of its container.
//
// With k data and m parity shards, a stripe is k cells of 1 MiB of the block, and m parity cells that are computed
// from them. The last stripe of a block is cut into k equal cells, however short it is, and filled up with zeros.
// So no more than k bytes are wasted. Piece i consists of cell i of every stripe, and then the trailer:
//
//	sums    4 bytes for each 256 KiB of the block: their CRC32C
//	length  8 bytes: of the block
//	crc     4 bytes: CRC32C of the block
//
// Numbers are little-endian. The trailer is the same in all pieces. Its sums combine to the checksum that om stores,
// so any range of the block can be verified, also one that was decoded.
//
// The code is the default of github.com/klauspost/reedsolomon: systematic Reed-Solomon over GF(2^8), from a
// Vandermonde matrix. Stored data depend on all this, so it must never change.
package stripe

import (
	"encoding/binary"
	"io"
	"net"
	"slices"

	"github.com/klauspost/reedsolomon"

	"github.com/mini-ozone/mini-ozone/internal/crc32c"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Sizes in bytes.
const (
	Cell   = 1 << 20
	Unit   = 256 << 10 // of the block, for each checksum in the trailer
	Footer = 12        // the end of the trailer, after the sums
)

// Size returns how many bytes of a block a full stripe has.
func Size(s ompb.Scheme) uint64 { return uint64(s.Data) * Cell }

// CellsLength returns how many bytes the cells of n bytes of a block take in each piece.
func CellsLength(s ompb.Scheme, n uint64) uint64 { return (n + uint64(s.Data) - 1) / uint64(s.Data) }

// TrailerLength returns the length of the trailer of a block.
func TrailerLength(block uint64) uint64 { return (block+Unit-1)/Unit*4 + Footer }

// PieceLength returns the length of each piece of a block.
func PieceLength(s ompb.Scheme, block uint64) uint64 {
	return CellsLength(s, block) + TrailerLength(block)
}

// Locate returns the data shard with the byte at offset off of a block, its offset in the piece, and how many bytes
// of the block its cell has from there on.
func Locate(s ompb.Scheme, block, off uint64) (shard int, at, n uint64) {
	stripesBefore := off / Size(s)
	inStripe := off % Size(s)
	stripeLength := min(Size(s), block-stripesBefore*Size(s)) // the last stripe may be short
	cellLength := CellsLength(s, stripeLength)
	inCell := inStripe % cellLength
	return int(inStripe / cellLength), stripesBefore*Cell + inCell, min(cellLength-inCell, block-off)
}

// Trailer returns the trailer of a block with these checksums of its units.
func Trailer(sums []uint32, block uint64) []byte {
	le := binary.LittleEndian
	b := make([]byte, 0, TrailerLength(block))
	for _, sum := range sums {
		b = le.AppendUint32(b, sum)
	}
	return le.AppendUint32(le.AppendUint64(b, block), crc32c.Whole(sums, Unit, int64(block)))
}

// ParseFooter returns the length and the checksum of a block from the last Footer bytes of a piece.
func ParseFooter(b []byte) (block uint64, crc uint32) {
	return binary.LittleEndian.Uint64(b), binary.LittleEndian.Uint32(b[8:])
}

// ParseTrailer returns the checksums of the units, and whether they are those of a block with this length and crc.
func ParseTrailer(b []byte, block uint64, crc uint32) (sums []uint32, ok bool) {
	if uint64(len(b)) != TrailerLength(block) {
		return nil, false
	}
	for ; len(b) > Footer; b = b[4:] {
		sums = append(sums, binary.LittleEndian.Uint32(b))
	}
	return sums, crc32c.Whole(sums, Unit, int64(block)) == crc
}

// Cut fills out with what each shard gets of a stripe of n bytes: its cell, and then the trailer, which is empty unless
// the stripe ends the block. The bytes are the first n of parts. Each element of out must be able to hold both.
func Cut(s ompb.Scheme, parts [][]byte, n int, trailer []byte, out [][]byte) error {
	size := int(CellsLength(s, uint64(n)))
	cells := make([][]byte, s.Shards())
	for i := range out {
		cells[i] = out[i][:size]
		copy(out[i][size:], trailer)
	}
	if size == 0 {
		return nil
	}
	joined := net.Buffers(slices.Clone(parts)) // a clone, because reading consumes the list
	data := io.LimitReader(&joined, int64(n))
	for _, cell := range cells[:s.Data] {
		filled, _ := io.ReadFull(data, cell) // the only error is the end of the data
		clear(cell[filled:])
	}
	return Encode(s, cells)
}

// Encode computes the parity cells of a stripe from its data cells. All cells have the same length.
func Encode(s ompb.Scheme, cells [][]byte) error {
	code, err := newCode(s)
	if err != nil {
		return err
	}
	return code.Encode(cells)
}

// Decode fills dst with a range of the data shard want. ranges has the same range of at least Data other shards, by
// their numbers, and nil for the rest.
func Decode(s ompb.Scheme, ranges [][]byte, want int, dst []byte) error {
	code, err := newCode(s)
	if err != nil {
		return err
	}
	required := make([]bool, s.Shards())
	required[want] = true
	ranges[want] = dst[:0] // the library takes an empty shard for a missing one, and decodes into its capacity
	return code.ReconstructSome(ranges, required)
}

func newCode(s ompb.Scheme) (reedsolomon.Encoder, error) {
	return reedsolomon.New(s.Data, s.Parity, reedsolomon.WithMaxGoroutines(1), reedsolomon.WithInversionCache(false))
}
