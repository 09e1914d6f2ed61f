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
func (p Preamble) Check(b []byte) error { return p.CheckWithCRC(b, crc32c.Sum(b[min(16, len(b)):])) }

// CheckWithCRC verifies the preamble of a file without needing the whole file in memory. head is the beginning of the
// file. contentCRC is the CRC32C that the caller has computed over the bytes after the preamble. Any error wraps
// ErrInvalid.
func (p Preamble) CheckWithCRC(head []byte, contentCRC uint32) error {
	const preambleSize = 16
	if len(head) < preambleSize || string(head[:8]) != p.Magic {
		return fmt.Errorf("%w: not %s", ErrInvalid, p.Of)
	}

	version := binary.LittleEndian.Uint32(head[8:12])
	storedCRC := binary.LittleEndian.Uint32(head[12:16])
	if storedCRC != contentCRC {
		return fmt.Errorf("%w: checksum of %s", ErrInvalid, p.Of)
	}
	if version != p.Version {
		return fmt.Errorf("%w: %s has version %d, this program supports %d", ErrInvalid, p.Of, version, p.Version)
	}
	return nil
}
