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

// nextCell returns the cell of the next stripe, and after the last one the trailer.
func (p *Piece) nextCell() ([]byte, error) {
	off := p.off
	n := min(Size(p.Scheme), p.Length-p.off)
	p.off += n
	if n == 0 {
		return Trailer(p.Sums, p.Length), nil
	}
	if p.data == nil { // the first stripe is the largest
		p.data = make([]byte, n)
	}
	// A data cell of a full stripe is just a range of the block. Any other cell is computed from the whole stripe.
	if n == Size(p.Scheme) && p.Number < p.Scheme.Data {
		cell := p.data[:Cell]
		err := p.ReadAt(cell, off+uint64(p.Number)*Cell)
		return cell, err
	}
	if err := p.ReadAt(p.data[:n], off); err != nil {
		return nil, err
	}
	size := CellsLength(p.Scheme, n)
	for len(p.cells) < p.Scheme.Shards() {
		p.cells = append(p.cells, make([]byte, size))
	}
	err := Cut(p.Scheme, [][]byte{p.data}, int(n), nil, p.cells) // fills the cells of all shards
	return p.cells[p.Number][:size], err
}
