package usage

import (
	"encoding/binary"

	"github.com/mini-ozone/mini-ozone/internal/s3rules/bucketname"
	"github.com/mini-ozone/mini-ozone/om/state"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// BucketSizes returns what each bucket keeps, in no order, and leaves out the empty ones. It reads all buckets, and the
// parts of all unfinished uploads. ownBytes takes the shared bytes out of the size of a bucket's history.
func BucketSizes(tx *table.Txn, ownBytes func(bucket, total uint64) uint64) (sizes []*ompb.BucketSpace) {
	uploads := map[uint64]uint64{}
	// The row key of an upload begins with the bucket id, and ends with the upload id.
	for key := range table.Uploads.Scan(tx, nil, nil) {
		for _, part := range table.Parts.Scan(tx, key[len(key)-table.UploadIDSize:], nil) {
			uploads[binary.BigEndian.Uint64(key)] += part.Size
		}
	}
	for id, b := range state.AllBuckets(tx) {
		history := table.Histories.Get(tx, table.U64(id))
		// The usage includes the parts of unfinished uploads, which are reported separately.
		used := state.BucketUsage(tx, b).Bytes
		if used+history.GetBytes() > 0 {
			sizes = append(sizes, &ompb.BucketSpace{
				Path:    "/" + bucketname.PathVolume(b.Volume, b.S3) + "/" + b.S3Name(),
				Objects: used - min(used, uploads[id]), History: ownBytes(id, history.GetBytes()),
				Uploads: uploads[id], Deleted: history.GetDeleted() != nil,
			})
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
