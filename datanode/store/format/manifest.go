package format

import (
	"encoding/binary"
	"fmt"

	"github.com/mini-ozone/mini-ozone/internal/crc32c"
)

// Piece is a range of the log with bytes of a block.
type Piece struct {
	Off    int64
	Length uint32
}

// Manifest contains the location and the checksums of a committed block.
type Manifest struct {
	Length uint64
	CRC    uint32
	Sums   []uint32 // one for each unit
	Pieces []Piece  // in the order of the block
}

// NewData returns the record of a chunk with the unit checksums sums.
func NewData(local, blockOffset uint64, length int, crc uint32, sums []uint32) Record {
	return Record{
		Type: Data, Local: local, BlockOffset: blockOffset,
		PayloadLen: uint32(length), PayloadCRC: crc, Table: AppendSums(nil, sums...),
	}
}

// NewWhole returns the record of a block that consists of one chunk.
func NewWhole(local uint64, length int, crc uint32, sums []uint32) Record {
	r := NewData(local, 0, length, crc, sums)
	r.Type = Whole
	r.BlockLength = uint64(length)
	r.BlockCRC = crc
	return r
}

// NewCommit returns the record that completes a block.
func NewCommit(local uint64, m Manifest) Record {
	t := AppendSums(make([]byte, 0, sumSize*len(m.Sums)+pieceSize*len(m.Pieces)), m.Sums...)
	for _, p := range m.Pieces {
		t = binary.LittleEndian.AppendUint64(t, uint64(p.Off))
		t = binary.LittleEndian.AppendUint32(t, p.Length)
	}
	return Record{Type: Commit, Local: local, BlockLength: m.Length, BlockCRC: m.CRC, Table: t}
}

// MaxDelete is the largest number of ids in one delete record.
const MaxDelete = 64 << 10

// NewDelete returns a record that deletes at most MaxDelete blocks.
func NewDelete(locals []uint64) Record {
	t := make([]byte, 0, idSize*len(locals))
	for _, l := range locals {
		t = binary.LittleEndian.AppendUint64(t, l)
	}
	return Record{Type: Delete, Table: t}
}

// Deleted returns the ids in a delete record.
func (r *Record) Deleted() []uint64 {
	ids := make([]uint64, len(r.Table)/idSize)
	for i := range ids {
		ids[i] = binary.LittleEndian.Uint64(r.Table[idSize*i:])
	}
	return ids
}

// Manifest returns the manifest of the block that r completes: the block's checksums, and its pieces, which are the
// ranges of the log that hold its bytes. off is the offset of r in the log. It fails if the pieces and the checksums do
// not add up to the length and the CRC of the whole block.
func (r *Record) Manifest(off int64) (Manifest, error) {
	// The record's table begins with one checksum for every Unit bytes of the block.
	m := Manifest{Length: r.BlockLength, CRC: r.BlockCRC, Sums: ParseSums(r.Table[:sumSize*units(r.BlockLength)])}
	switch r.Type {
	case Whole: // the record's own payload is the entire block
		if r.PayloadLen > 0 {
			m.Pieces = []Piece{{Off: r.PayloadAt(off), Length: r.PayloadLen}}
		}
	case Commit: // the bytes are in earlier records, and the rest of the table says where
		m.Pieces = readPieces(r.Table[sumSize*len(m.Sums):])
	default:
		return m, fmt.Errorf("%w: record of type %d completes no block", ErrInvalid, r.Type)
	}
	var piecesLength uint64
	for _, p := range m.Pieces {
		piecesLength += uint64(p.Length)
		if p.Off < FileHeaderSize {
			return m, fmt.Errorf("%w: piece at %d", ErrInvalid, p.Off)
		}
	}
	if piecesLength != m.Length || crc32c.Whole(m.Sums, Unit, int64(m.Length)) != m.CRC {
		return m, fmt.Errorf("%w: the pieces of block %d do not match its length or checksum", ErrInvalid, r.Local)
	}
	return m, nil
}

// AppendSums appends checksums to b, in the form in which they are stored.
func AppendSums(b []byte, sums ...uint32) []byte {
	for _, s := range sums {
		b = binary.LittleEndian.AppendUint32(b, s)
	}
	return b
}

// ParseSums is the inverse of AppendSums.
func ParseSums(b []byte) []uint32 {
	sums := make([]uint32, len(b)/sumSize)
	for i := range sums {
		sums[i] = binary.LittleEndian.Uint32(b[sumSize*i:])
	}
	return sums
}

func readPieces(t []byte) []Piece {
	pieces := make([]Piece, len(t)/pieceSize)
	for i := range pieces {
		p := t[i*pieceSize:]
		pieces[i] = Piece{Off: int64(binary.LittleEndian.Uint64(p)), Length: binary.LittleEndian.Uint32(p[8:])}
	}
	return pieces
}
