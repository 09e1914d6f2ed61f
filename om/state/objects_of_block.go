package state

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Sizes within the row key of a reference, in bytes. om/table/doc.go has the format.
const (
	blockIDSize   = 8 + 8 // the container and the local id, which the reference follows
	referenceHead = 1 + 8 // the kind and the bucket id, with which the reference of a version or past version begins
)

// References finds the objects to which blocks belong.
type References struct {
	c       *call
	buckets map[uint64]*ompb.BucketInfo
	uploads map[string][]byte // the row keys of open uploads by id; nil until a part is met
}

// Reference is a block and a version of an object that refers to it.
type Reference struct {
	Block  *commonpb.BlockID
	Bucket *ompb.BucketInfo
	Key    *ompb.KeyInfo // with all its blocks
	Row    []byte        // identifies the pair, see Of
	Past   bool          // Key is a past version or a part of an upload, and Bucket may be a deleted one
	Part   uint32        // the number of that part, or 0
}

// NewReferences returns a References that reads from tx. It is valid only until the transaction ends.
func NewReferences(tx *table.Txn) *References {
	return &References{c: &call{tx: tx}, buckets: AllBuckets(tx)}
}

// AllBuckets returns the buckets by id, including deleted ones whose past versions still refer to blocks.
func AllBuckets(tx *table.Txn) map[uint64]*ompb.BucketInfo {
	buckets := map[uint64]*ompb.BucketInfo{}
	for _, b := range table.Buckets.Scan(tx, nil, nil) {
		buckets[b.Id] = b
	}
	for _, h := range table.Histories.Scan(tx, nil, nil) {
		if h.Deleted != nil {
			buckets[h.Deleted.Id] = h.Deleted
		}
	}
	return buckets
}

// Of calls f for each version, past version or part that refers to a block, until f returns false. local 0 stands for
// all blocks of the container. To continue an earlier call, pass its last Reference.Row as after.
func (r *References) Of(container, local uint64, after []byte, f func(Reference) bool) {
	prefix := table.U64(container)
	if local != 0 {
		prefix = table.BlockKey(container, local)
	}
	for row := range table.References.Scan(r.c.tx, prefix, after) {
		if bytes.Equal(row, after) {
			continue
		}
		// The row key is the block id, followed by the reference, whose first byte is its kind.
		kind := row[blockIDSize]
		found := Reference{
			Row:   bytes.Clone(row),
			Past:  kind == pastReferenceKind || kind == partReferenceKind,
			Block: &commonpb.BlockID{Container: binary.BigEndian.Uint64(row), Local: binary.BigEndian.Uint64(row[8:])},
		}
		name := found.Row[blockIDSize:]
		if kind == partReferenceKind {
			found.Bucket, found.Key, found.Part = r.part(name[1:])
		} else {
			found.Bucket, found.Key = r.version(name)
		}
		if found.Key != nil && !f(found) {
			return
		}
	}
}

// version returns the version or past version that a reference names, and its bucket. Either is nil if it does not
// exist. A reference begins with one byte for its kind, and the bucket id.
func (r *References) version(name reference) (*ompb.BucketInfo, *ompb.KeyInfo) {
	b := r.buckets[binary.BigEndian.Uint64(name[1:])]
	if b == nil {
		return nil, nil
	}
	if name[0] == pastReferenceKind {
		// After its kind, the reference is the row key of the removal.
		key := table.Removals.Get(r.c.tx, name[1:]).GetKey()
		return b, table.Past.Get(r.c.tx, pastVersion{b.Id, key, lastPosition(name)}.row())
	}
	// The reference of a live version continues with its key, and ends with its order.
	end := len(name) - orderSize
	return b, r.c.findByOrder(b, string(name[referenceHead:end]), decodeOrder(name[end:]))
}

// part describes a part of an upload like a version, and returns its number.
func (r *References) part(row []byte) (*ompb.BucketInfo, *ompb.KeyInfo, uint32) {
	if r.uploads == nil { // a part's row has only the upload id, which comes last in the row key of the upload
		r.uploads = map[string][]byte{}
		for key := range table.Uploads.Scan(r.c.tx, nil, nil) {
			r.uploads[string(key[len(key)-table.UploadIDSize:])] = bytes.Clone(key)
		}
	}
	uploadRow := r.uploads[string(row[:table.UploadIDSize])]
	part := table.Parts.Get(r.c.tx, row)
	if uploadRow == nil || part == nil {
		return nil, nil, 0
	}
	bucket := r.buckets[binary.BigEndian.Uint64(uploadRow)]
	if bucket == nil {
		return nil, nil, 0
	}
	key, _ := splitUploadRow(uploadRow)
	return bucket, &ompb.KeyInfo{Key: key, Size: part.Size, Blocks: part.Blocks}, part.Number
}

// BucketsOf returns the sorted ids of the buckets whose versions, also past ones, refer to blocks of a container,
// and the number of rows that it has read. Parts of uploads do not count.
func BucketsOf(tx *table.Txn, container uint64) (buckets []uint64, rows int) {
	for row := range table.References.Scan(tx, table.U64(container), nil) {
		rows++
		if name := reference(row[blockIDSize:]); name[0] != partReferenceKind {
			id := binary.BigEndian.Uint64(name[1:])
			if i, found := slices.BinarySearch(buckets, id); !found {
				buckets = slices.Insert(buckets, i, id)
			}
		}
	}
	return buckets, rows
}
