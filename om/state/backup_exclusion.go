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

// ExcludedBuckets returns the buckets that a backup leaves out: those, also deleted ones, whose name in S3 or whose
// /volume/bucket is among the names.
func ExcludedBuckets(tx *table.Txn, names []string) Excluded {
	if len(names) == 0 {
		return nil
	}
	excluded := Excluded{}
	c := &call{tx: tx}
	for id, b := range AllBuckets(tx) {
		if !isNamedIn(names, b) {
			continue
		}
		// An unfinished fork needs blocks to which only its source refers. So both stay in the backup until the fork is
		// copied.
		if b.Fork == nil && copyingForks(c.history(b)) == 0 {
			excluded[id] = b
		}
	}
	return excluded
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

// OtherBlocksSince is BlocksSince without the blocks that only the excluded buckets need. A copy into another bucket
// changes the row of a block, so the block is listed then.
func (e Excluded) OtherBlocksSince(tx *table.Txn, index uint64) iter.Seq2[uint64, *ompb.ContainerBlock] {
	if len(e) == 0 {
		return BlocksSince(tx, index)
	}
	return func(yield func(uint64, *ompb.ContainerBlock) bool) {
		owns := e.referenceFilter(tx)
		references := table.References.Iter(tx, nil)
		defer references.Close()
		for container, b := range BlocksSince(tx, index) {
			if !isUsedOnlyBy(tx, references, blockID{container, b.Local}, owns) && !yield(container, b) {
				return
			}
		}
	}
}

// referenceFilter returns a function that reports whether a reference belongs to an excluded bucket.
func (e Excluded) referenceFilter(tx *table.Txn) func(reference) bool {
	uploads := map[string]bool{}
	for bucket := range e {
		for row := range table.Uploads.Scan(tx, table.U64(bucket), nil) {
			_, id := splitUploadRow(row)
			uploads[string(id)] = true
		}
	}
	return func(r reference) bool {
		// After the byte with its kind, the reference of a part has the upload id, and any other has the bucket id.
		if r[0] == partReferenceKind {
			return uploads[string(r[1:1+table.UploadIDSize])]
		}
		return e[binary.BigEndian.Uint64(r[1:])] != nil
	}
}
