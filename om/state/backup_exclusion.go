package state

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"iter"
	"maps"
	"slices"

	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Excluded has the buckets whose objects a backup leaves out, by id.
//
// Invariant: the backup and its restore find these buckets from the same names and the same state. So a restore removes
// every reference to a block that the backup has left out.
type Excluded map[uint64]*ompb.BucketInfo

// NameInBackup returns the shortest name by which a bucket can be excluded.
func NameInBackup(b *ompb.BucketInfo) string {
	if b.S3 {
		return b.S3Name()
	}
	return "/" + b.Volume + "/" + b.Name
}

// ExcludedBuckets looks up the buckets that a backup has been told to leave out. Each name is either a bucket's name in
// S3 or a path /volume/bucket. Deleted buckets match too.
func ExcludedBuckets(tx *table.Txn, names []string) Excluded {
	if len(names) == 0 {
		return nil
	}
	excluded := Excluded{}
	for id, bucket := range AllBuckets(tx) {
		// A fork is a clone of a bucket. Until all its keys are copied, it needs blocks to which only its source
		// refers, so both buckets stay in the backup.
		if isNamedIn(names, bucket) && !takesPartInUnfinishedFork(tx, bucket) {
			excluded[id] = bucket
		}
	}
	return excluded
}

// takesPartInUnfinishedFork reports whether a bucket is a fork (a clone) whose keys are still being copied, or is the
// source of such a fork.
func takesPartInUnfinishedFork(tx *table.Txn, bucket *ompb.BucketInfo) bool {
	if bucket.Fork != nil { // the field is cleared when the copy is complete
		return true
	}
	reader := &call{tx: tx}
	return copyingForks(reader.history(bucket)) > 0
}

func isNamedIn(names []string, b *ompb.BucketInfo) bool {
	if b.S3 && slices.Contains(names, "/s3v/"+b.S3Name()) {
		return true
	}
	return slices.Contains(names, NameInBackup(b)) || slices.Contains(names, "/"+b.Volume+"/"+b.Name)
}

// Hash identifies the set of buckets. It is "" for none.
func (e Excluded) Hash() string {
	if len(e) == 0 {
		return ""
	}
	return fmt.Sprintf("%x", sha256.Sum256(fmt.Append(nil, slices.Sorted(maps.Keys(e)))))
}

// OtherBlocksSince yields the blocks that a backup has to copy, each with its container id. These are the blocks that
// have come into use since a raft index, unless only excluded buckets refer to them.
func (e Excluded) OtherBlocksSince(tx *table.Txn, index uint64) iter.Seq2[uint64, *ompb.ContainerBlock] {
	if len(e) == 0 {
		return BlocksSince(tx, index)
	}
	return func(yield func(uint64, *ompb.ContainerBlock) bool) {
		isFromExcludedBucket := e.referenceFilter(tx)
		references := table.References.Iter(tx, nil)
		defer references.Close()

		for container, block := range BlocksSince(tx, index) {
			if isUsedOnlyBy(tx, references, blockID{container, block.Local}, isFromExcludedBucket) {
				// The block is not skipped for good. If its object is later copied to another bucket, its reference
				// count changes, and BlocksSince yields it again for the next backup.
				continue
			}
			if !yield(container, block) {
				return
			}
		}
	}
}

// referenceFilter returns a function that reports whether a reference to a block comes from an excluded bucket.
func (e Excluded) referenceFilter(tx *table.Txn) func(reference) bool {
	// The reference of a part names only its upload, so first collect the uploads of the excluded buckets.
	excludedUploads := map[string]bool{}
	for bucket := range e {
		for row := range table.Uploads.Scan(tx, table.U64(bucket), nil) {
			_, id := splitUploadRow(row)
			excludedUploads[string(id)] = true
		}
	}
	return func(r reference) bool {
		if kind := r[0]; kind == partReferenceKind {
			uploadID := r[1 : 1+table.UploadIDSize]
			return excludedUploads[string(uploadID)]
		}
		bucketID := binary.BigEndian.Uint64(r[1:])
		return e[bucketID] != nil
	}
}
