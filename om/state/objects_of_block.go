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
	Block      *commonpb.BlockID
	Bucket     *ompb.BucketInfo
	Key        *ompb.KeyInfo // with all its blocks
	Row        []byte        // identifies the pair, see Of
	PastOrPart bool          // Key is a past version or a part of an upload, and Bucket may be a deleted one
	Part       uint32        // the number of that part, or 0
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

// Of calls visit for each version, past (soft-deleted) version or part of an upload that refers to a block, until visit
// returns false. The block is given by its container and its local id, where 0 stands for all blocks of the container.
// To continue an earlier call, pass its last Reference.Row as after.
func (r *References) Of(container, localID uint64, after []byte, visit func(Reference) bool) {
	prefix := table.U64(container)
	if wantsOneBlock := localID != 0; wantsOneBlock {
		prefix = table.BlockKey(container, localID)
	}
	for row := range table.References.Scan(r.c.tx, prefix, after) {
		if bytes.Equal(row, after) {
			continue // the earlier call has visited this row
		}
		found := r.resolveRow(bytes.Clone(row))
		if found.Key == nil { // the version or part does not exist
			continue
		}
		if !visit(found) {
			return
		}
	}
}

// resolveRow decodes a row key of table.References, and looks up the version or part that it names. Key is nil in the
// result if there is no such version or part. The row key has the form
//
//	container id (8 bytes) | local id (8 bytes) | reference, whose first byte is its kind
func (r *References) resolveRow(row []byte) Reference {
	ref := reference(row[blockIDSize:])
	kind := ref[0]
	found := Reference{
		Row:        row,
		Block:      &commonpb.BlockID{Container: binary.BigEndian.Uint64(row), Local: binary.BigEndian.Uint64(row[8:])},
		PastOrPart: kind == pastReferenceKind || kind == partReferenceKind,
	}
	if kind == partReferenceKind {
		found.Bucket, found.Key, found.Part = r.part(ref)
	} else {
		found.Bucket, found.Key = r.version(ref)
	}
	return found
}

// version returns the bucket and the version that a block reference names. Either is nil if it does not exist. The
// reference has one of two forms:
//
//	live version:                kind (1 byte) | bucket id | object key | sort order among the key's versions
//	past (soft-deleted) version: kind (1 byte) | bucket id | position in the raft log at which it was removed
func (r *References) version(ref reference) (*ompb.BucketInfo, *ompb.KeyInfo) {
	kind := ref[0]
	afterKind := ref[1:]
	bucket := r.buckets[binary.BigEndian.Uint64(afterKind)]
	if bucket == nil {
		return nil, nil
	}

	if kind == pastReferenceKind {
		// Reading table.Past takes the object key, which this form lacks. table.Removals maps the bucket id and the
		// position to that key.
		objectKey := table.Removals.Get(r.c.tx, afterKind).GetKey()
		past := pastVersion{bucket: bucket.Id, key: objectKey, removed: decodeTrailingPosition(ref)}
		return bucket, table.Past.Get(r.c.tx, past.row())
	}

	orderStart := len(ref) - orderSize
	objectKey := string(ref[referenceHead:orderStart])
	return bucket, r.c.findByOrder(bucket, objectKey, decodeOrder(ref[orderStart:]))
}

// part looks up the part of an unfinished upload that a block reference names. So that callers can treat parts and
// versions alike, the part is returned as a KeyInfo with the upload's object key and the part's size and blocks. All
// results are zero if the part, its upload or its bucket does not exist.
func (r *References) part(ref reference) (bucket *ompb.BucketInfo, content *ompb.KeyInfo, partNumber uint32) {
	partRow := ref[1:] // after the byte for the kind of reference
	uploadID := partRow[:table.UploadIDSize]
	uploadRow := r.uploadRowOf(uploadID)
	part := table.Parts.Get(r.c.tx, partRow)
	if uploadRow == nil || part == nil {
		return nil, nil, 0
	}

	// The row key of an upload consists of the bucket id, the object key and the upload id.
	bucket = r.buckets[binary.BigEndian.Uint64(uploadRow)]
	if bucket == nil {
		return nil, nil, 0
	}
	objectKey, _ := splitUploadRow(uploadRow)
	return bucket, &ompb.KeyInfo{Key: objectKey, Size: part.Size, Blocks: part.Blocks}, part.Number
}

// uploadRowOf returns the row key of an open upload in table.Uploads, or nil. The table cannot be searched by upload
// id, which comes last in its row keys, so the first call scans it and builds an index.
func (r *References) uploadRowOf(uploadID []byte) []byte {
	if r.uploads == nil {
		r.uploads = map[string][]byte{}
		for row := range table.Uploads.Scan(r.c.tx, nil, nil) {
			id := row[len(row)-table.UploadIDSize:]
			r.uploads[string(id)] = bytes.Clone(row)
		}
	}
	return r.uploads[string(uploadID)]
}

// BucketsOf returns the sorted ids of the buckets whose versions, also past ones, refer to blocks of a container,
// and the number of rows that it has read. Parts of uploads do not count.
func BucketsOf(tx *table.Txn, container uint64) (buckets []uint64, rows int) {
	for row := range table.References.Scan(tx, table.U64(container), nil) {
		rows++

		// The row key is a block id followed by a reference. The reference begins with one byte for its kind. Except
		// for a part, the bucket id comes next.
		ref := reference(row[blockIDSize:])
		if kind := ref[0]; kind != partReferenceKind {
			bucketID := binary.BigEndian.Uint64(ref[1:])
			if i, found := slices.BinarySearch(buckets, bucketID); !found {
				buckets = slices.Insert(buckets, i, bucketID)
			}
		}
	}
	return buckets, rows
}
