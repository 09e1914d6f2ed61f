package usage

import (
	"encoding/binary"

	"github.com/mini-ozone/mini-ozone/internal/s3rules/bucketname"
	"github.com/mini-ozone/mini-ozone/om/state"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// BucketSizes returns the space that each non-empty bucket takes for its objects, its history and its unfinished
// uploads, in no particular order. It reads all buckets, and the parts of all unfinished uploads.
//
// A version in the history takes no extra space if another object uses the same blocks, as after a rename.
// unsharedBytes corrects for this: given the total size of a bucket's history, it returns the space really taken.
func BucketSizes(tx *table.Txn, unsharedBytes func(bucketID, total uint64) uint64) (sizes []*ompb.BucketSpace) {
	uploadBytes := uploadBytesByBucket(tx)
	for id, bucket := range state.AllBuckets(tx) {
		history := table.Histories.Get(tx, table.U64(id))
		objectsAndUploads := state.BucketUsage(tx, bucket).Bytes
		if objectsAndUploads+history.GetBytes() == 0 {
			continue
		}

		sizes = append(sizes, &ompb.BucketSpace{
			Path:    "/" + bucketname.PathVolume(bucket.Volume, bucket.S3) + "/" + bucket.S3Name(),
			Objects: objectsAndUploads - min(objectsAndUploads, uploadBytes[id]), // never below zero
			History: unsharedBytes(id, history.GetBytes()),
			Uploads: uploadBytes[id],
			Deleted: history.GetDeleted() != nil,
		})
	}
	return sizes
}

// uploadBytesByBucket returns the total size of the parts of unfinished multipart uploads, by bucket id.
func uploadBytesByBucket(tx *table.Txn) map[uint64]uint64 {
	sizes := map[uint64]uint64{}
	for rowKey := range table.Uploads.Scan(tx, nil, nil) {
		// The row key of an upload begins with the bucket id, and ends with the upload id.
		bucketID := binary.BigEndian.Uint64(rowKey)
		uploadID := rowKey[len(rowKey)-table.UploadIDSize:]
		for _, part := range table.Parts.Scan(tx, uploadID, nil) {
			sizes[bucketID] += part.Size
		}
	}
	return sizes
}

// AnyVersioned reports whether a bucket with objects has or has had versioning.
func AnyVersioned(tx *table.Txn) bool {
	for _, b := range table.Buckets.Scan(tx, nil, nil) {
		if b.Versioning != "" && state.BucketUsage(tx, b).Bytes > 0 {
			return true
		}
	}
	return false
}
