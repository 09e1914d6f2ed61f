package stripe

import (
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Piece computes one piece of a block from the block's bytes.
type Piece struct {
	Scheme ompb.Scheme
	Number int
	Length uint64   // of the block
	Sums   []uint32 // of its units
	// ReadAt fills dst with whole units of the block.
	ReadAt func(dst []byte, off uint64) error

	off   uint64 // in the block, of the next stripe
	rest  []byte // of the piece: computed, but not returned yet
	data  []byte
	cells [][]byte
}

// Next returns the next n bytes of the piece, which must have as many. They are valid until the next call.
func (p *Piece) Next(n int) ([]byte, error) {
	for len(p.rest) < n {
		more, err := p.nextCell()
		if err != nil {
			return nil, err
		}
		if len(p.rest) == 0 && len(more) == n { // saves a copy
			return more, nil
		}
		p.rest = append(p.rest, more...)
	}
	next := p.rest[:n]
	p.rest = p.rest[n:]
	return next, nil
}

// nextCell advances by one stripe of the block, and returns this piece's share of that stripe: a cell of data or
// parity. When no stripe is left, it returns the trailer, the checksums with which every piece ends.
func (p *Piece) nextCell() ([]byte, error) {
	stripeStart := p.off
	stripeLength := min(Size(p.Scheme), p.Length-stripeStart)
	if stripeLength == 0 {
		return Trailer(p.Sums, p.Length), nil
	}
	p.off += stripeLength
	if p.data == nil { // no later stripe is larger than the first, so the buffer fits them all
		p.data = make([]byte, stripeLength)
	}

	isFullStripe := stripeLength == Size(p.Scheme)
	isDataPiece := p.Number < p.Scheme.Data
	if isFullStripe && isDataPiece { // the cell is a plain range of the block, and needs no encoding
		cell := p.data[:Cell]
		err := p.ReadAt(cell, stripeStart+uint64(p.Number)*Cell)
		return cell, err
	}
	return p.encodeCell(stripeStart, stripeLength)
}

// encodeCell returns what shard p.Number stores of one stripe. A stripe is a range of the block that is erasure-coded
// as a whole, which yields one cell of data or parity for each shard.
func (p *Piece) encodeCell(stripeStart, stripeLength uint64) ([]byte, error) {
	if err := p.ReadAt(p.data[:stripeLength], stripeStart); err != nil {
		return nil, err
	}

	// Allocate the buffers on the first call. They also fit all later stripes, which are never longer.
	cellLength := CellsLength(p.Scheme, stripeLength)
	for len(p.cells) < p.Scheme.Shards() {
		p.cells = append(p.cells, make([]byte, cellLength))
	}

	// Cut computes the cells of all shards, although only one is needed here.
	err := Cut(p.Scheme, [][]byte{p.data}, int(stripeLength), nil /* nothing to append to the cells */, p.cells)
	return p.cells[p.Number][:cellLength], err
}
