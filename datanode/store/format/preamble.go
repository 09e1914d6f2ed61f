package format

import (
	"encoding/binary"
	"fmt"

	"github.com/mini-ozone/mini-ozone/internal/crc32c"
)

// Preamble is the beginning of all binary files of a store, little-endian:
//
//	 0  magic    8
//	 8  version  4
//	12  crc      4  CRC32C of the following bytes, to the end of the file or of its header
type Preamble struct {
	Of      string // what begins with it, for errors
	Magic   string
	Version uint32
}

// Put writes the preamble to the beginning of b, whose other bytes are complete, and returns b.
func (p Preamble) Put(b []byte) []byte {
	copy(b, p.Magic)
	binary.LittleEndian.PutUint32(b[8:], p.Version)
	binary.LittleEndian.PutUint32(b[12:], crc32c.Sum(b[16:]))
	return b
}

// Check returns an error that wraps ErrInvalid unless b is a result of Put.
func (p Preamble) Check(b []byte) error { return p.CheckSum(b, crc32c.Sum(b[min(16, len(b)):])) }

// CheckSum is Check for a file that begins with b, and whose bytes after the preamble have the checksum sum.
// A preamble has 8 bytes of magic, 4 of version and 4 of checksum.
func (p Preamble) CheckSum(b []byte, sum uint32) error {
	le := binary.LittleEndian
	switch {
	case len(b) < 16 || string(b[:8]) != p.Magic:
		return fmt.Errorf("%w: not %s", ErrInvalid, p.Of)
	case le.Uint32(b[12:]) != sum:
		return fmt.Errorf("%w: checksum of %s", ErrInvalid, p.Of)
	case le.Uint32(b[8:]) != p.Version:
		return fmt.Errorf("%w: %s has version %d, this program supports %d",
			ErrInvalid, p.Of, le.Uint32(b[8:]), p.Version)
	}
	return nil
}
