// The rows of om, decoded from their description in om/table/doc.go and not by the code that writes them.

package check

import (
	"bytes"
	"encoding/binary"
	"errors"
	"iter"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Rows are om's tables at one index. Keys begin with the byte of their table, and values with the format byte.
type Rows interface {
	// StoredRows returns the rows with a prefix, in order, from a row key on. They are valid for one iteration.
	StoredRows(prefix, from []byte) iter.Seq2[[]byte, []byte]
	// StoredRow returns nil if the row does not exist.
	StoredRow(key []byte) []byte
	// Err returns the first error of a read. After it, rows seem to be missing.
	Err() error
}

// The first byte of the row keys of each table that the check understands.
const (
	volumeTable      = 'v'
	bucketTable      = 'b'
	s3NameTable      = 's'
	currentTable     = 'k'
	versionTable     = 'w'
	markerTable      = 'z'
	versionIDTable   = 'n'
	bodyTable        = 'y'
	freedLayoutTable = 'F'
	uploadTable      = 'u'
	completedTable   = 'U'
	completedAtTable = 'T'
	partTable        = 'p'
	blockTable       = 'B'
	referenceTable   = 'O'
	deletedTable     = 'D'
	containerTable   = 'C'
	retiredTable     = 'd'
	missingTable     = 'l'
	nodeTable        = 'N'
	idTable          = 'I'
	documentTable    = 'g'
	usageTable       = 'q'
	pastTable        = 'h'
	removalTable     = 'H'
	snapshotTable    = 'c'
	settingTable     = 'G'
	historyTable     = 'Y'
	appliedTable     = 'M'
)

// The first byte of a reference.
const (
	versionReference = 'V'
	pastReference    = 'H'
	partReference    = 'P'
)

// Sizes in bytes.
const (
	idSize       = 8
	blockIDSize  = 16
	orderSize    = 16
	positionSize = 12
	uploadIDSize = 24
)

const rowFormat = 1

var errMalformed = errors.New("the row is too short or too long")

func number(b []byte) uint64 { return binary.BigEndian.Uint64(b) }

func numberBytes(n uint64) []byte { return binary.BigEndian.AppendUint64(nil, n) }

// rowKey returns a row key, or a reference, that consists of these parts.
func rowKey(table byte, parts ...[]byte) []byte {
	key := append(make([]byte, 0, 96), table)
	for _, part := range parts {
		key = append(key, part...)
	}
	return key
}

// escape returns a name as row keys contain it: each zero byte becomes 00 FF, and 00 01 ends the name.
func escape(name []byte) []byte {
	return append(bytes.ReplaceAll(name, []byte{0}, []byte{0, 0xFF}), 0, 1)
}

// splitName splits a row key, without the byte of its table, that has a bucket, an escaped name and a suffix.
func splitName(key []byte, suffixSize int) (bucket uint64, name, suffix []byte, err error) {
	end := len(key) - suffixSize
	if end < idSize+2 {
		return 0, nil, nil, errMalformed
	}
	return number(key), bytes.ReplaceAll(key[idSize:end-2], []byte{0, 0xFF}, []byte{0}), key[end:], nil
}

// inverted returns an order as the row keys of versions contain it, and the other way round.
func inverted(order []byte) []byte {
	return slices.Concat(numberBytes(^number(order)), numberBytes(^number(order[8:])))
}

func orderOf(v *ompb.KeyInfo) []byte {
	return binary.BigEndian.AppendUint64(numberBytes(uint64(v.OrderNs)), v.Serial)
}

// withoutFormatByte returns the content of a stored value, which may be empty if the row is damaged.
func withoutFormatByte(value []byte) []byte { return value[min(1, len(value)):] }

// storedValue returns a row without its format byte, nil if it does not exist.
func storedValue(rows Rows, key []byte) []byte {
	if value := rows.StoredRow(key); len(value) > 0 {
		return value[1:]
	}
	return nil
}

// load decodes a row into m, and reports whether the row exists and is valid.
func load(rows Rows, key []byte, m proto.Message) bool {
	value := storedValue(rows, key)
	return value != nil && proto.Unmarshal(value, m) == nil
}

// nextID returns the lowest id of a kind that was never given out.
func nextID(rows Rows, kind string) uint64 {
	if value := storedValue(rows, rowKey(idTable, []byte(kind))); len(value) == idSize {
		return number(value)
	}
	return 1
}

// maxBodyRows is far more than the largest object has.
const maxBodyRows = 1 << 20

// decodeVersion decodes the stored value of an object version. A large version keeps its list of blocks in separate
// rows, called its body. decodeVersion does not read these rows, but returns their keys.
//
// The value has this format, in which head and tail each encode some fields of the same KeyInfo:
//
//	size of head (uvarint) | head | location of the body | tail
func decodeVersion(value []byte) (version *ompb.KeyInfo, bodyKeys [][]byte, err error) {
	headSize, headStart := binary.Uvarint(value)
	if headStart <= 0 || headSize > uint64(len(value)-headStart) {
		return nil, nil, errMalformed
	}
	headEnd := headStart + int(headSize)
	head := value[headStart:headEnd]

	bodyKeys, tail, err := cutBodyLocation(value[headEnd:])
	if err != nil {
		return nil, nil, err
	}

	version = &ompb.KeyInfo{}
	headErr := mergeInto(version, head)
	tailErr := mergeInto(version, tail)
	return version, bodyKeys, errors.Join(headErr, tailErr)
}

// cutBodyLocation decodes which rows of bodyTable hold a version's list of blocks. It returns the keys of these rows,
// and the input that follows.
//
// The input begins with the number of rows as a uvarint. Unless that is zero, a raft log position follows. The key of
// each row is this position, followed by the row's index.
func cutBodyLocation(input []byte) (keys [][]byte, rest []byte, err error) {
	rowCount, varintSize := binary.Uvarint(input)
	if varintSize <= 0 || rowCount > maxBodyRows {
		return nil, nil, errMalformed
	}
	rest = input[varintSize:]
	if rowCount == 0 {
		return nil, rest, nil
	}

	if len(rest) < positionSize {
		return nil, nil, errMalformed
	}
	position := rest[:positionSize]
	for i := range uint32(rowCount) {
		keys = append(keys, binary.BigEndian.AppendUint32(rowKey(bodyTable, position), i))
	}
	return keys, rest[positionSize:], nil
}

func mergeInto(v *ompb.KeyInfo, encoded []byte) error {
	return proto.UnmarshalOptions{Merge: true}.Unmarshal(encoded, v)
}

type blockID struct{ container, local uint64 }

func blockIDAt(key []byte) blockID { return blockID{number(key), number(key[8:])} }

func (id blockID) bytes() []byte {
	b := binary.BigEndian.AppendUint64(make([]byte, 0, blockIDSize), id.container)
	return binary.BigEndian.AppendUint64(b, id.local)
}

// block is the row of a block.
type block struct {
	blockID
	references uint32
	length     uint64
	crc        uint32
}

// decodeBlock decodes the row of a block. The key is the block's id, and the value has 16 bytes:
//
//	reference count (4) | length (8) | CRC (4)
func decodeBlock(key, value []byte) (block, error) {
	if len(key) != blockIDSize || len(value) != 16 {
		return block{}, errMalformed
	}
	be := binary.BigEndian
	return block{
		blockID:    blockIDAt(key),
		references: be.Uint32(value),
		length:     be.Uint64(value[4:]),
		crc:        be.Uint32(value[12:]),
	}, nil
}
