package format

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"syscall"
)

// ErrHeaderLost means that the first sector of a log is unreadable or damaged. It wraps ErrInvalid.
var ErrHeaderLost = fmt.Errorf("%w: the file header is lost", ErrInvalid)

// ReadFileHeader reads the header of a log. After ErrHeaderLost, RecoverSalt makes the records readable.
func ReadFileHeader(f io.ReaderAt) (FileHeader, error) {
	b := make([]byte, FileHeaderSize)
	n, err := f.ReadAt(b, 0)
	if errors.Is(err, syscall.EIO) { // not wrapped, because one bad sector is no failure of the disk
		return FileHeader{}, fmt.Errorf("%w: %v", ErrHeaderLost, err)
	}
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
	first, preamble := b[:fileHeaderLen], logPreamble
	preamble.Version = binary.LittleEndian.Uint32(first[8:])
	return preamble.Check(first) == nil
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
	const inputBits = 8 * (16 + RecordHeaderSize - 8) // see headerCRC
	salt := binary.LittleEndian.Uint32(b[4:]) ^ headerCRC(b, 0, FileHeaderSize)
	for range inputBits {
		if salt>>31 == 1 {
			salt = (salt^crc32.Castagnoli)<<1 | 1
		} else {
			salt <<= 1
		}
	}
	_, err := ReadRecord(f, uint64(salt), FileHeaderSize)
	return uint64(salt), err
}
