package check

import (
	"bytes"
	"fmt"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// bucketNames has the path of each bucket, by its id.
type bucketNames map[uint64]string

func (n bucketNames) bucket(id uint64) string {
	if path, ok := n[id]; ok {
		return path
	}
	return fmt.Sprintf("/(unknown bucket %d)", id)
}

func (n bucketNames) object(bucket uint64, key []byte, versionID string) string {
	if versionID != "" {
		return fmt.Sprintf("%s/%s (version %s)", n.bucket(bucket), key, versionID)
	}
	return fmt.Sprintf("%s/%s", n.bucket(bucket), key)
}

func (n bucketNames) pastVersion(bucket uint64, key []byte) string {
	return n.object(bucket, key, "") + " (soft-deleted object)"
}

func (n bucketNames) part(bucket uint64, key []byte) string {
	return n.object(bucket, key, "") + " (unfinished upload)"
}

// nameOfReference returns a readable name for the user of a block: an object version, a soft-deleted version, or a part
// of an upload. reference is the encoded form in which the reference table identifies that user.
func (n bucketNames) nameOfReference(rows Rows, reference []byte) string {
	if len(reference) == 0 {
		return invalidReferenceName(reference)
	}
	kind := reference[0]
	fields := reference[1:]

	switch {
	case kind == versionReference && len(fields) >= idSize+orderSize:
		// bucket id | object key | order of the version among those of its key
		keyEnd := len(fields) - orderSize
		return n.version(rows, fields[:idSize], fields[idSize:keyEnd], fields[keyEnd:])
	case kind == pastReference && len(fields) == idSize+positionSize:
		// bucket id | log position of the removal. Only the record of the removal has the object key.
		var removal ompb.Removal
		load(rows, rowKey(removalTable, fields), &removal) // if the record is missing, the key stays empty
		return n.pastVersion(number(fields[:idSize]), []byte(removal.Key))
	case kind == partReference && len(fields) > uploadIDSize:
		// upload id | part number
		return n.partOfUpload(rows, fields[:uploadIDSize])
	}
	return invalidReferenceName(reference)
}

func invalidReferenceName(reference []byte) string {
	return fmt.Sprintf("(invalid reference %q)", reference)
}

// partOfUpload returns a readable name for a part of the multipart upload with the given id. Uploads are sorted by
// bucket and object key, so finding an id takes a scan.
func (n bucketNames) partOfUpload(rows Rows, uploadID []byte) string {
	for row := range rows.StoredRows([]byte{uploadTable}, nil) {
		bucket, objectKey, id, err := splitName(row[1:], uploadIDSize) // the first byte names the table
		if err == nil && bytes.Equal(id, uploadID) {
			return n.part(bucket, objectKey)
		}
	}
	return fmt.Sprintf("(a part of the unknown upload %x)", uploadID)
}

// version returns a readable name for an object version, with its version id if the version can still be found. order
// is the encoded timestamp and serial number that distinguish the version from others of the same key.
func (n bucketNames) version(rows Rows, bucket, key, order []byte) string {
	// The version is in one of two tables. An object has only one current version, so the key alone identifies it.
	currentRow := rowKey(currentTable, bucket, key)
	// For noncurrent versions, the key is escaped to mark its end, and the order is inverted to sort the newest first.
	noncurrentRow := rowKey(versionTable, bucket, escape(key), inverted(order))

	for _, row := range [][]byte{currentRow, noncurrentRow} {
		version, _, err := decodeVersion(storedValue(rows, row)) // also fails if the row does not exist
		if err == nil && bytes.Equal(orderOf(version), order) {
			return n.object(number(bucket), key, version.VersionId)
		}
	}
	return n.object(number(bucket), key, "" /* versionID */)
}
