package format

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
)

// ErrHeaderLost means that the first sector of a log is damaged. It wraps ErrInvalid.
var ErrHeaderLost = fmt.Errorf("%w: the file header is lost", ErrInvalid)

// ReadFileHeader reads the header of a log. A damaged header gives ErrHeaderLost, after which the caller can try
// ReadHeaderCopy and RecoverSalt. An intact header of another format version is not lost, and keeps its own error.
func ReadFileHeader(f io.ReaderAt) (FileHeader, error) {
	b := make([]byte, FileHeaderSize)
	n, err := f.ReadAt(b, 0)
	if err != nil && err != io.EOF {
		return FileHeader{}, err
	}
	h, err := ParseFileHeader(b[:n])
	if err != nil && !isOtherFormat(b) {
		return FileHeader{}, ErrHeaderLost
	}
	return h, err
}

// isOtherFormat reports whether an invalid header was written as it is, for example by a newer program.
func isOtherFormat(b []byte) bool {
	first := b[:fileHeaderLen]
	preamble := logPreamble
	preamble.Version = binary.LittleEndian.Uint32(first[8:])
	return preamble.Check(first) == nil
}

// NewLog returns the content of a log without blocks: the file header, and the mark with its copy.
func (h FileHeader) NewLog() []byte {
	mark := Record{Type: Mark, Durable: FileHeaderSize, BlockOffset: h.Salt, BlockLength: h.Born, BlockCRC: h.State}
	return mark.Append(h.Encode(), h.Salt, FileHeaderSize)
}

// ReadHeaderCopy reads the backup copy of a log's file header, for when the header itself is lost. The copy lacks the
// container and the shard, which the file's name provides. The error wraps ErrInvalid if the log has no valid copy.
//
// The copy is stored in the first record of the log. That record describes no block, so NewLog reuses its block fields:
// BlockOffset holds the salt, BlockLength holds Born, and BlockCRC holds State.
func ReadHeaderCopy(f io.ReaderAt) (FileHeader, error) {
	const firstRecordAt = FileHeaderSize
	encoded := make([]byte, RecordHeaderSize)
	if _, err := f.ReadAt(encoded, firstRecordAt); err != nil && err != io.EOF {
		return FileHeader{}, err
	}

	// ParseRecord needs the salt to verify the record, so we have to take that field from the raw bytes.
	const blockOffsetField = 24 // where BlockOffset is in an encoded record
	salt := binary.LittleEndian.Uint64(encoded[blockOffsetField:])
	record, err := ParseRecord(encoded, salt, firstRecordAt)
	return FileHeader{Salt: salt, Born: record.BlockLength, State: record.BlockCRC}, err
}

// RecoverSalt works out a salt for a log whose header is lost, from the checksum of the log's first record. The error
// wraps ErrInvalid if there is no such record.
//
// The original salt has 64 bits, but it only feeds a 32-bit CRC, so many salts are equivalent: they validate exactly
// the same records. RecoverSalt returns the equivalent salt whose upper 32 bits are zero.
func RecoverSalt(f io.ReaderAt) (uint64, error) {
	// Only the first record will do. At any other offset, the bytes of an object could imitate a record.
	const firstRecordAt = FileHeaderSize
	header := make([]byte, RecordHeaderSize)
	if _, err := f.ReadAt(header, firstRecordAt); err != nil && err != io.EOF {
		return 0, err
	}

	// A CRC is linear, so XORing the checksums with and without the salt cancels out everything but the salt's effect.
	const crcField = 4 // where the checksum is in a record header
	withSalt := binary.LittleEndian.Uint32(header[crcField:])
	withZeroSalt := headerCRC(header, 0, firstRecordAt)
	effectOfSalt := withSalt ^ withZeroSalt

	// The salt comes first in the CRC's input, so it has been through one CRC step for each bit of that input. Undoing
	// these steps gives the salt back.
	const (
		prefixBytes = 8 + 8                // the salt and the record's offset
		headerBytes = RecordHeaderSize - 8 // all but the magic and the checksum
	)
	salt := uint64(undoCRCSteps(effectOfSalt, 8*(prefixBytes+headerBytes)))

	_, err := ReadRecord(f, salt, firstRecordAt) // confirms that this really is a record
	return salt, err
}

// undoCRCSteps runs the bitwise CRC32C algorithm backwards, and returns the value that its register had the given
// number of steps earlier.
//
// A forward step shifts the register right by one bit. If the bit that falls out is 1, it then XORs the register with
// the polynomial. The shift clears the top bit and the polynomial sets it, so the top bit tells us which bit fell out.
func undoCRCSteps(register uint32, steps int) uint32 {
	for range steps {
		droppedBit := register >> 31
		if droppedBit == 1 {
			register ^= crc32.Castagnoli
		}
		register = register<<1 | droppedBit
	}
	return register
}
