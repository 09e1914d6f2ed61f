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

// isOtherFormat reports whether a file header that we cannot parse is nevertheless undamaged, for example because a
// newer program wrote it. It checks the magic and the checksum, but accepts whatever version the header states.
func isOtherFormat(header []byte) bool {
	const versionPosition = 8
	firstCopy := header[:fileHeaderLen]
	expected := logPreamble
	expected.Version = binary.LittleEndian.Uint32(firstCopy[versionPosition:])
	return expected.Check(firstCopy) == nil
}

// NewLog returns the content of a log without blocks: the file header, followed by a record with a backup copy of the
// header. That record describes no block, so its block fields are free to hold the copy. See ReadHeaderCopy.
func (h FileHeader) NewLog() []byte {
	mark := Record{Type: Mark, Durable: FileHeaderSize, BlockOffset: h.Salt, BlockLength: h.Born, BlockCRC: h.State}
	return mark.Append(h.Encode(), h.Salt, FileHeaderSize)
}

// ReadHeaderCopy reads the backup copy of a log's file header, for when the header itself is lost. The copy is stored
// in the log's first record. It lacks the container and the shard, which the file's name provides. The error wraps
// ErrInvalid if the log has no valid copy. With any error, the returned header is meaningless.
func ReadHeaderCopy(f io.ReaderAt) (FileHeader, error) {
	const firstRecordAt = FileHeaderSize
	encoded := make([]byte, RecordHeaderSize)
	// If the file is too short, the rest of encoded stays zero, and ParseRecord decides whether the record is valid.
	if _, err := f.ReadAt(encoded, firstRecordAt); err != nil && err != io.EOF {
		return FileHeader{}, err
	}

	// Verifying a record takes the log's salt, which is itself part of the copy. So we peek at the raw bytes first.
	const saltPosition = 24
	salt := binary.LittleEndian.Uint64(encoded[saltPosition:])
	record, err := ParseRecord(encoded, salt, firstRecordAt)

	// Records have no fields for a file header, so NewLog stores the values in block fields that this record leaves
	// unused.
	creationTime := record.BlockLength
	containerState := record.BlockCRC
	return FileHeader{Salt: salt, Born: creationTime, State: containerState}, err
}

// RecoverSalt works out a salt for a log whose header is lost, from the checksum of the log's first record. The result
// may differ from the original salt, but validates exactly the same records. The error wraps ErrInvalid if the first
// record is lost too.
func RecoverSalt(f io.ReaderAt) (uint64, error) {
	// Only the first record will do. At any other offset, the bytes of an object could imitate a record.
	const firstRecordAt = FileHeaderSize
	header := make([]byte, RecordHeaderSize)
	if _, err := f.ReadAt(header, firstRecordAt); err != nil && err != io.EOF {
		return 0, err
	}

	salt := uint64(solveForSalt(header, firstRecordAt))
	_, err := ReadRecord(f, salt, firstRecordAt) // confirms that this really is a record
	return salt, err
}

// solveForSalt returns a salt with which the record header at the given offset has a valid checksum. Salts have 64
// bits, but the checksum has only 32, so there is always a solution that fits into 32 bits.
func solveForSalt(header []byte, offset int64) uint32 {
	const (
		// A header consists of the magic, the checksum, and the fields.
		magicSize    = 4
		checksumSize = 4
		fieldsSize   = RecordHeaderSize - magicSize - checksumSize

		saltBits   = 64
		offsetBits = 64
		inputBits  = saltBits + offsetBits + 8*fieldsSize
	)
	// The XOR of two CRCs depends only on the XOR of their inputs. Here the inputs are (salt, offset, fields) and (0,
	// offset, fields), so the result is the raw CRC of the salt followed by zeros.
	storedChecksum := binary.LittleEndian.Uint32(header[magicSize:])
	checksumWithZeroSalt := headerCRC(header, 0, offset)
	scrambledSalt := storedChecksum ^ checksumWithZeroSalt
	// That CRC is what a register holding the salt becomes after one shift step for each input bit. Every step is
	// reversible, so running the steps backwards yields the salt.
	return undoCRCSteps(scrambledSalt, inputBits)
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
