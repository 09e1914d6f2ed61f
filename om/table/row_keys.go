package table

import (
	"bytes"
	"encoding/binary"
)

// UploadIDSize is the size of an upload id in bytes: initiated_ns u64, then 16 bytes of entropy. So
// the ids of an object are ordered by initiation.
const UploadIDSize = 24

// U64 returns a row key that consists of one integer.
func U64(n uint64) []byte { return binary.BigEndian.AppendUint64(nil, n) }

// BucketKey returns the row key of a bucket. The names must not contain 0x00.
func BucketKey(volume, bucket string) []byte {
	return append(append([]byte(volume), 0), bucket...)
}

// ObjectKey returns the row key of the current version of an object.
func ObjectKey(bucket uint64, key string) []byte {
	b := make([]byte, 0, 8+len(key))
	return append(binary.BigEndian.AppendUint64(b, bucket), key...)
}

// NamePrefix returns the prefix of the version rows, past versions and uploads of all objects whose names begin
// with prefix. It is also the row key at which those of prefix itself and of all later names begin.
func NamePrefix(bucket uint64, prefix string) []byte { return appendEscapedPrefix(U64(bucket), prefix) }

// VersionsKey returns the prefix of the version rows of an object.
func VersionsKey(bucket uint64, key string) []byte {
	b := make([]byte, 0, 8+len(key)+2+orderSize)
	return AppendEscaped(binary.BigEndian.AppendUint64(b, bucket), key)
}

// VersionKey returns the row key of the version with this KeyInfo.OrderNs, which must not be negative, and
// KeyInfo.Serial. The newest version is the first in byte order.
func VersionKey(bucket uint64, key string, orderNs int64, serial uint64) []byte {
	b := binary.BigEndian.AppendUint64(VersionsKey(bucket, key), ^uint64(orderNs))
	return binary.BigEndian.AppendUint64(b, ^serial)
}

// PastKey returns the row key of a past version that was removed at (index, ordinal).
func PastKey(bucket uint64, key string, index uint64, ordinal uint32) []byte {
	return appendPosition(VersionsKey(bucket, key), index, ordinal)
}

// RemovalKey returns the row key of the removal at (index, ordinal). The reference rows of the past version contain it
// after 'H'.
func RemovalKey(bucket, index uint64, ordinal uint32) []byte {
	return appendPosition(binary.BigEndian.AppendUint64(make([]byte, 0, 8+positionSize), bucket), index, ordinal)
}

// VersionIDKey returns the row key of a version id in VersionIDs.
func VersionIDKey(bucket uint64, key, id string) []byte {
	return append(VersionsKey(bucket, key), id...)
}

// Sizes in bytes.
const (
	positionSize = 12 // a raft index and an ordinal
	orderSize    = 16 // the order of a version and its serial
)

func appendPosition(b []byte, index uint64, ordinal uint32) []byte {
	return binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint64(b, index), ordinal)
}

func objectName(row []byte) string { return string(row[8:]) }

func versionName(row []byte) string { return Unescape(row[8 : len(row)-orderSize]) }

func pastName(row []byte) string { return Unescape(row[8 : len(row)-positionSize]) }

// UploadKey returns the row key of an upload. With an empty upload, it is the prefix of the uploads
// of an object.
func UploadKey(bucket uint64, key string, upload []byte) []byte {
	b := make([]byte, 0, 8+len(key)+2+len(upload))
	return append(AppendEscaped(binary.BigEndian.AppendUint64(b, bucket), key), upload...)
}

// PartKey returns the row key of a part. Its reference rows contain it after 'P'.
func PartKey(upload []byte, number uint32) []byte {
	b := make([]byte, 0, len(upload)+4)
	return binary.BigEndian.AppendUint32(append(b, upload...), number)
}

// BlockKey returns the row key of a block, which is also the prefix of its reference rows.
func BlockKey(container, local uint64) []byte {
	b := make([]byte, 0, 16)
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(b, container), local)
}

// DocumentKey returns the row key of a bucket document.
func DocumentKey(bucket uint64, kind string) []byte { return ObjectKey(bucket, kind) }

// EventsKey returns the prefix of the events of a target.
func EventsKey(target string) []byte {
	b := make([]byte, 0, len(target)+2+12)
	return AppendEscaped(b, target)
}

// EventKey returns the row key of an event.
func EventKey(target string, index uint64, ordinal uint32) []byte {
	return appendPosition(EventsKey(target), index, ordinal)
}

// PositionKey returns the row key (index, ordinal), which deleted blocks have.
func PositionKey(index uint64, ordinal uint32) []byte {
	return appendPosition(make([]byte, 0, positionSize), index, ordinal)
}

// ResultKey returns the row key of a stored response.
func ResultKey(client string, sequence uint64) []byte {
	return binary.BigEndian.AppendUint64(AppendEscaped(nil, client), sequence)
}

// AppendEscaped appends esc(s) to b, see the package comment.
func AppendEscaped(b []byte, s string) []byte {
	b = appendEscapedPrefix(b, s)
	return append(b, 0, 1)
}

// appendEscapedPrefix appends name to a row key, with each 0x00 escaped as 0x00 0xFF. Unlike AppendEscaped, it does not
// add the terminator 0x00 0x01. So the result is a prefix of the row keys of all names that begin with name.
func appendEscapedPrefix(key []byte, name string) []byte {
	for i := range len(name) {
		key = append(key, name[i])
		if name[i] == 0 {
			key = append(key, 0xFF)
		}
	}
	return key
}

// Unescape returns s for esc(s).
func Unescape(b []byte) string {
	return string(bytes.ReplaceAll(b[:len(b)-2], []byte{0, 0xFF}, []byte{0}))
}

// After returns the smallest row key above all with this prefix, nil if there is none.
func After(prefix []byte) []byte {
	for n := len(prefix); n > 0; n-- {
		if prefix[n-1] != 0xFF {
			b := append([]byte(nil), prefix[:n]...)
			b[n-1]++
			return b
		}
	}
	return nil
}
