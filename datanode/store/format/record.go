package format

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/mini-ozone/mini-ozone/internal/crc32c"
)

// Sizes of the format, in bytes.
const (
	FileHeaderSize   = 4096
	RecordHeaderSize = 64
	NewLogSize       = FileHeaderSize + RecordHeaderSize // see NewLog
	Unit             = 256 << 10                         // bytes of a block with one checksum
	MaxPayload       = 4 << 20
	MaxTable         = 1 << 20
	MaxBlock         = 1 << 31 // keeps a commit's table below MaxTable

	align         = 8
	headerCopy    = 2048
	fileHeaderLen = 64
	recordMagic   = 0x527a4f6d // "mOzR"
	pieceSize     = 12
	sumSize       = 4
	idSize        = 8
)

var logPreamble = Preamble{Of: "the header of a log", Magic: "mOzCont\n", Version: 1}

// ErrInvalid means that bytes violate the format or do not match their checksum.
var ErrInvalid = errors.New("invalid container log")

// Type is the type of a record.
type Type uint8

// The types of records: see the package comment.
const (
	Data Type = iota + 1
	Whole
	Commit
	Delete
	Mark
)

// FileHeader identifies a log.
type FileHeader struct {
	Container uint64
	Shard     uint32 // dnpb.Shard; 0 for a replica
	Salt      uint64
	State     uint32 // CLOSED for a log of a repair or compaction; else 0
	Born      uint64 // Unix ms of the repair or compaction; else 0
}

// Encode returns the first FileHeaderSize bytes of the log.
func (h FileHeader) Encode() []byte {
	b := make([]byte, FileHeaderSize)
	le := binary.LittleEndian
	le.PutUint64(b[16:], h.Container)
	le.PutUint64(b[24:], h.Salt)
	le.PutUint32(b[32:], Unit)
	le.PutUint32(b[36:], h.State)
	le.PutUint64(b[40:], h.Born)
	le.PutUint32(b[48:], h.Shard)
	// Put completes the first 16 bytes with the magic, the version and the checksum.
	header := logPreamble.Put(b[:fileHeaderLen])
	copy(b[headerCopy:], header) // in case one copy is damaged
	return b
}

// ParseFileHeader parses the first FileHeaderSize bytes of a log.
// They hold two copies of the header, and one valid copy is enough.
func ParseFileHeader(b []byte) (FileHeader, error) {
	if len(b) < FileHeaderSize {
		return FileHeader{}, fmt.Errorf("%w: file header is %d bytes", ErrInvalid, len(b))
	}
	h, err := parseHeaderCopy(b[:fileHeaderLen])
	if err != nil {
		h, err = parseHeaderCopy(b[headerCopy : headerCopy+fileHeaderLen])
	}
	return h, err
}

// DamagedHeaderCopy checks the two copies of the file header in b. If exactly one is damaged, it returns the bytes of
// the good copy and the offset of the damaged copy. If both are valid, or neither is, good is nil.
func DamagedHeaderCopy(b []byte) (good []byte, damaged int64) {
	first := b[:fileHeaderLen]
	second := b[headerCopy : headerCopy+fileHeaderLen]
	_, errFirst := parseHeaderCopy(first)
	_, errSecond := parseHeaderCopy(second)
	switch {
	case errFirst == nil && errSecond != nil:
		return first, headerCopy
	case errFirst != nil && errSecond == nil:
		return second, 0
	}
	return nil, 0
}

// parseHeaderCopy verifies and decodes one of the two copies of a log's header. The package comment lists the offsets.
func parseHeaderCopy(b []byte) (FileHeader, error) {
	le := binary.LittleEndian
	if err := logPreamble.Check(b); err != nil {
		return FileHeader{}, err
	}
	if le.Uint32(b[32:]) != Unit {
		return FileHeader{}, fmt.Errorf("%w: unit of %d bytes", ErrInvalid, le.Uint32(b[32:]))
	}
	return FileHeader{
		Container: le.Uint64(b[16:]),
		Salt:      le.Uint64(b[24:]),
		State:     le.Uint32(b[36:]),
		Born:      le.Uint64(b[40:]),
		Shard:     le.Uint32(b[48:]),
	}, nil
}

// Record is a record's header and table.
type Record struct {
	Type        Type
	Local       uint64
	BlockOffset uint64
	PayloadLen  uint32
	PayloadCRC  uint32
	Durable     uint64
	BlockLength uint64
	BlockCRC    uint32
	Table       []byte
}

// PayloadAt returns the offset of the payload of a record at off.
func (r *Record) PayloadAt(off int64) int64 {
	return off + RecordHeaderSize + int64(len(r.Table))
}

// End returns the offset of the record after one at off.
func (r *Record) End(off int64) int64 {
	return AlignUp(r.PayloadAt(off) + int64(r.PayloadLen))
}

// AlignUp returns the first offset from n on at which a record can begin.
func AlignUp(n int64) int64 { return (n + align - 1) &^ (align - 1) }

// Append appends the header and the table to dst, encoded for offset off of the log with this
// salt. The payload must follow them.
func (r *Record) Append(dst []byte, salt uint64, off int64) []byte {
	at := len(dst)
	dst = append(dst, make([]byte, RecordHeaderSize)...)
	dst = append(dst, r.Table...)
	b := dst[at:]
	le := binary.LittleEndian
	// The package comment lists the offsets. The header's checksum is last, because it covers the other fields.
	le.PutUint32(b, recordMagic)
	b[8] = byte(r.Type)
	le.PutUint32(b[12:], uint32(len(r.Table)))
	le.PutUint64(b[16:], r.Local)
	le.PutUint64(b[24:], r.BlockOffset)
	le.PutUint32(b[32:], r.PayloadLen)
	le.PutUint32(b[36:], r.PayloadCRC)
	le.PutUint64(b[40:], r.Durable)
	le.PutUint64(b[48:], r.BlockLength)
	le.PutUint32(b[56:], r.BlockCRC)
	le.PutUint32(b[60:], crc32c.Sum(r.Table))
	le.PutUint32(b[4:], headerCRC(b, salt, off))
	return dst
}

func headerCRC(b []byte, salt uint64, off int64) uint32 {
	var saltAndOffset [16]byte
	binary.LittleEndian.PutUint64(saltAndOffset[:], salt)
	binary.LittleEndian.PutUint64(saltAndOffset[8:], uint64(off))
	return crc32c.Update(crc32c.Sum(saltAndOffset[:]), b[8:RecordHeaderSize])
}

// tableLen verifies the record header at the start of b, and returns the length of the record's table: the
// variable-length metadata that follows the header. salt is the log's checksum seed, and off is the record's offset.
//
// The header has a checksum of its own, so a false header is rejected without reading the table that it claims to have.
// That keeps a search for records fast even in user data that imitates records.
func tableLen(b []byte, salt uint64, off int64) (int, error) {
	const (
		checksumPosition = 4
		tableLenPosition = 12
	)
	le := binary.LittleEndian
	if len(b) < RecordHeaderSize || le.Uint32(b) != recordMagic {
		return 0, fmt.Errorf("%w: no record header", ErrInvalid)
	}
	if storedCRC := le.Uint32(b[checksumPosition:]); storedCRC != headerCRC(b, salt, off) {
		return 0, fmt.Errorf("%w: checksum of the record at %d", ErrInvalid, off)
	}
	length := le.Uint32(b[tableLenPosition:])
	if length > MaxTable {
		return 0, fmt.Errorf("%w: table of %d bytes", ErrInvalid, length)
	}
	return int(length), nil
}

// ParseRecord verifies and decodes the record at the start of b: a fixed-size header, followed by variable-length
// metadata called the table. The returned Table is a slice of b.
//
// The header's checksum also covers salt, a random value of each log, and off, the record's offset in the log.
func ParseRecord(b []byte, salt uint64, off int64) (Record, error) {
	tableSize, err := tableLen(b, salt, off)
	if err != nil {
		return Record{}, err
	}
	if len(b) < RecordHeaderSize+tableSize {
		return Record{}, fmt.Errorf("%w: table cut short", ErrInvalid)
	}
	b = b[:RecordHeaderSize+tableSize]
	le := binary.LittleEndian
	const tableChecksumPosition = 60
	if le.Uint32(b[tableChecksumPosition:]) != crc32c.Sum(b[RecordHeaderSize:]) {
		return Record{}, fmt.Errorf("%w: checksum of the table at %d", ErrInvalid, off)
	}
	// doc.go specifies the positions of the header's fields.
	r := Record{
		Type:        Type(b[8]),
		Local:       le.Uint64(b[16:]),
		BlockOffset: le.Uint64(b[24:]),
		PayloadLen:  le.Uint32(b[32:]),
		PayloadCRC:  le.Uint32(b[36:]),
		Durable:     le.Uint64(b[40:]),
		BlockLength: le.Uint64(b[48:]),
		BlockCRC:    le.Uint32(b[56:]),
		Table:       b[RecordHeaderSize:],
	}
	return r, r.check()
}

// check returns an error if fields contradict each other, as in a record of a faulty or newer program.
func (r *Record) check() error {
	valid := false
	switch r.Type {
	case Data:
		valid = r.isValidChunk()
	case Whole:
		coversBlock := r.BlockOffset == 0 && r.BlockLength == uint64(r.PayloadLen)
		isWholeBlock := coversBlock && r.BlockCRC == r.PayloadCRC
		valid = r.isValidChunk() && isWholeBlock
	case Commit:
		pieceBytes := len(r.Table) - sumSize*units(r.BlockLength) // the pieces follow the checksums
		hasWholePieces := pieceBytes >= 0 && pieceBytes%pieceSize == 0
		describesBlock := hasWholePieces && r.BlockLength <= MaxBlock
		valid = describesBlock && r.PayloadLen == 0
	case Delete:
		valid = len(r.Table)%idSize == 0 && r.PayloadLen == 0
	case Mark:
		valid = len(r.Table) == 0 && r.PayloadLen == 0
	}
	if !valid {
		return fmt.Errorf("%w: record of type %d with inconsistent fields", ErrInvalid, r.Type)
	}
	return nil
}

// isValidChunk reports whether the payload is within its limit, and the table has a checksum for each of its units.
func (r *Record) isValidChunk() bool {
	return r.PayloadLen <= MaxPayload && len(r.Table) == sumSize*units(uint64(r.PayloadLen))
}

// units returns how many units n bytes have. For an invalid n the result is larger than any table.
func units(n uint64) int {
	return int(min((n+Unit-1)/Unit, 1<<40))
}
