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
func TrailerLength(blockLength uint64) uint64 { return (blockLength+Unit-1)/Unit*4 + Footer }

// PieceLength returns the length of each piece of a block.
func PieceLength(scheme ompb.Scheme, blockLength uint64) uint64 {
	return CellsLength(scheme, blockLength) + TrailerLength(blockLength)
}

// Locate finds where the byte at offset off of an erasure-coded block is stored. It returns the data shard, the offset
// within that shard's piece of the block, and how many consecutive bytes of the block can be read from there.
//
// A block is dealt out to the data shards in cells of 1 MiB, and one round of cells is a stripe. With 3 data shards,
// offset 4.25 MiB of a large block is in the second cell of the second stripe: shard 1, at 1.25 MiB, for 0.75 MiB.
func Locate(scheme ompb.Scheme, blockLength, off uint64) (shard int, offsetInPiece, contiguous uint64) {
	fullStripe := Size(scheme)
	stripesBefore := off / fullStripe
	offsetInStripe := off % fullStripe

	// The last stripe may be short, and its cells are then shorter too.
	stripeLength := min(fullStripe, blockLength-stripesBefore*fullStripe)
	cellLength := CellsLength(scheme, stripeLength)
	offsetInCell := offsetInStripe % cellLength

	shard = int(offsetInStripe / cellLength)
	offsetInPiece = stripesBefore*Cell + offsetInCell // each earlier stripe has added one full cell to the piece
	contiguous = min(cellLength-offsetInCell, blockLength-off)
	return shard, offsetInPiece, contiguous
}

// Trailer encodes the trailer that every shard stores at the end of a block: sums, then the length of the block, then
// the checksum of the whole block. sums holds one checksum for every Unit bytes of the block.
func Trailer(sums []uint32, blockLength uint64) []byte {
	blockCRC := crc32c.Whole(sums, Unit, int64(blockLength))

	trailer := make([]byte, 0, TrailerLength(blockLength))
	for _, sum := range sums {
		trailer = binary.LittleEndian.AppendUint32(trailer, sum)
	}
	trailer = binary.LittleEndian.AppendUint64(trailer, blockLength)
	trailer = binary.LittleEndian.AppendUint32(trailer, blockCRC)
	return trailer
}

// ParseFooter returns the length and the checksum of a block from the last Footer bytes of a piece.
func ParseFooter(b []byte) (blockLength uint64, crc uint32) {
	return binary.LittleEndian.Uint64(b), binary.LittleEndian.Uint32(b[8:])
}

// ParseTrailer decodes the checksums in the trailer of a block, one for every Unit bytes of the block. ok reports
// whether they match the length and the overall checksum that the caller expects of the block.
func ParseTrailer(trailer []byte, blockLength uint64, blockCRC uint32) (sums []uint32, ok bool) {
	if uint64(len(trailer)) != TrailerLength(blockLength) {
		return nil, false
	}
	// Skip the footer. It only repeats the length and the checksum of the block, which the caller already knows.
	encodedSums := trailer[:len(trailer)-Footer]
	const sumSize = 4
	for i := 0; i < len(encodedSums); i += sumSize {
		sums = append(sums, binary.LittleEndian.Uint32(encodedSums[i:]))
	}
	return sums, crc32c.Whole(sums, Unit, int64(blockLength)) == blockCRC
}

// Cut erasure-codes one stripe. It reads stripeLength bytes from the concatenated input buffers, splits them into data
// cells of equal length, and computes the parity cells.
//
// out[i] receives the cell of shard i followed by trailer, and must be long enough for both. trailer is empty except
// for the last stripe of a block.
func Cut(scheme ompb.Scheme, input [][]byte, stripeLength int, trailer []byte, out [][]byte) error {
	cellLength := int(CellsLength(scheme, uint64(stripeLength)))
	cells := make([][]byte, scheme.Shards())
	for i := range out {
		cells[i] = out[i][:cellLength]
		copy(out[i][cellLength:], trailer)
	}
	if cellLength == 0 { // there is only a trailer
		return nil
	}

	joined := net.Buffers(slices.Clone(input)) // a clone, because reading consumes the list
	data := io.LimitReader(&joined, int64(stripeLength))
	for _, cell := range cells[:scheme.Data] {
		filled, _ := io.ReadFull(data, cell) // fails only at the end of the data, where the cell is padded with zeros
		clear(cell[filled:])
	}
	return Encode(scheme, cells)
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
