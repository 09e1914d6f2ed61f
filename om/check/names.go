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

// holder returns the name of what a reference stands for, as far as the rows still have it.
func (n bucketNames) holder(rows Rows, reference []byte) string {
	size := len(reference) - 1 // without the first byte, which says what kind of reference it is
	switch {
	case size >= idSize+orderSize && reference[0] == versionReference:
		end := len(reference) - orderSize
		bucket := reference[1 : 1+idSize]
		key := reference[1+idSize : end]
		order := reference[end:]
		return n.version(rows, bucket, key, order)
	case size == idSize+positionSize && reference[0] == pastReference:
		var removal ompb.Removal
		load(rows, rowKey(removalTable, reference[1:]), &removal)
		return n.pastVersion(number(reference[1:]), []byte(removal.Key))
	case size > uploadIDSize && reference[0] == partReference:
		// The reference has only the id of the upload, so all uploads are searched for its name.
		for key := range rows.StoredRows([]byte{uploadTable}, nil) {
			bucket, name, id, err := splitName(key[1:], uploadIDSize)
			if err == nil && bytes.HasPrefix(reference[1:], id) {
				return n.part(bucket, name)
			}
		}
		return fmt.Sprintf("(a part of the unknown upload %x)", reference[1:1+uploadIDSize])
	}
	return fmt.Sprintf("(invalid reference %q)", reference)
}

// version returns the name of an object's version for a finding. order identifies the version among those of its key.
// The version id is looked up in the current row and in the noncurrent one, and is left out if neither matches.
func (n bucketNames) version(rows Rows, bucket, key, order []byte) string {
	for _, row := range [][]byte{
		rowKey(currentTable, bucket, key), rowKey(versionTable, bucket, escape(key), inverted(order)),
	} {
		if v, _, err := decodeVersion(storedValue(rows, row)); err == nil && bytes.Equal(orderOf(v), order) {
			return n.object(number(bucket), key, v.VersionId)
		}
	}
	return n.object(number(bucket), key, "")
}
