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

// ReadHeaderCopy reads the copy of the header in the second sector. The copy lacks the container and the shard, which
// are in the file's name. The error wraps ErrInvalid if the log has no copy.
func ReadHeaderCopy(f io.ReaderAt) (FileHeader, error) {
	b := make([]byte, RecordHeaderSize)
	if _, err := f.ReadAt(b, FileHeaderSize); err != nil && err != io.EOF {
		return FileHeader{}, err
	}
	salt := binary.LittleEndian.Uint64(b[24:])
	mark, err := ParseRecord(b, salt, FileHeaderSize)
	return FileHeader{Salt: salt, Born: mark.BlockLength, State: mark.BlockCRC}, err
}

// RecoverSalt computes a salt from the checksum of the first record. The result may differ from the original salt, but
// gives every record the same checksum. The error wraps ErrInvalid if there is no such record.
//
// Only the first record is used, because at any other offset the bytes of an object could imitate a record.
func RecoverSalt(f io.ReaderAt) (uint64, error) {
	b := make([]byte, RecordHeaderSize)
	if _, err := f.ReadAt(b, FileHeaderSize); err != nil && err != io.EOF {
		return 0, err
	}
	// A CRC is linear. The checksums with a salt of 32 bits and with a salt of zero differ by that salt, shifted
	// through the CRC's register once for each bit of the input. The loop undoes these shifts.
	// The input is 16 bytes of salt and offset, and the header without its 8 bytes of magic and checksum.
	const inputBits = 8 * (16 + RecordHeaderSize - 8)
	salt := binary.LittleEndian.Uint32(b[4:]) ^ headerCRC(b, 0, FileHeaderSize)
	for range inputBits {
		// A step of the CRC shifts right, and adds the polynomial if a 1 falls out. Only that sets the top bit.
		if salt>>31 == 1 {
			salt = (salt^crc32.Castagnoli)<<1 | 1
		} else {
			salt <<= 1
		}
	}
	_, err := ReadRecord(f, uint64(salt), FileHeaderSize)
	return uint64(salt), err
}
