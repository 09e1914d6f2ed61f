// This file measures the space that a bucket's history uses, and finds the quota that applies.

package state

import (
	"cmp"
	"math"

	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// maxMeasured is the number of past versions that a request examines for the sizes of snapshots.
const maxMeasured = 1_000_000

// measureSnapshots sets the ExclusiveBytes of all snapshots of a bucket.
func (c *call) measureSnapshots(b *ompb.BucketInfo, all []*ompb.SnapshotInfo) {
	for rm := range removals(c.tx, b.Id, nil, present, maxMeasured) {
		if showing := rm.shownBy(all); len(showing) == 1 {
			showing[0].ExclusiveBytes += table.Past.Head(c.tx, rm.row()).GetSize()
		}
	}
}

// ProtectedBytes adds up the past versions that no budget may evict. There are three kinds: the versions in a snapshot,
// those replaced by an administrator's undo, and the originals. It reads all of the bucket's past versions.
func ProtectedBytes(tx *table.Txn, bucket uint64, h *ompb.BucketHistory, index uint64) (bytes uint64) {
	for rm := range removals(tx, bucket, nil, present, math.MaxInt) {
		v := table.Past.Head(tx, rm.row())
		// An original is a version that the bucket held just before the index.
		original := v.GetWrittenIndex() < index && index <= rm.removed.index
		// The removals of an administrator's undo are unlisted.
		alwaysProtected := rm.pinned(h) || rm.Unlisted
		// Each append raises the generation to its raft index.
		unchangedOriginal := original && v.GetGeneration() < index
		if alwaysProtected || unchangedOriginal {
			bytes += v.GetSize()
		} else if original { // what was appended from the index on is not protected
			withParts := cmp.Or(table.Past.Get(tx, rm.row()), &ompb.KeyInfo{})
			beforeIndex := withoutAppends(withParts, index-1)
			bytes += beforeIndex.Size
		}
	}
	return bytes
}

// BucketOf returns the bucket, possibly deleted, to which a history belongs. The caller must not modify the result.
func BucketOf(tx *table.Txn, h *ompb.BucketHistory) *ompb.BucketInfo {
	b, _ := (&call{tx: tx}).sharedBucket(&ompb.BucketRef{Volume: h.Volume, Bucket: h.Bucket}, "")
	if h.Deleted != nil || b == nil {
		return cmp.Or(h.Deleted, &ompb.BucketInfo{Volume: h.Volume, Name: h.Bucket})
	}
	return b
}

// SpaceQuota returns the smallest byte quota of a bucket, its volume and its owner, or math.MaxUint64 if none is set.
func SpaceQuota(tx *table.Txn, b *ompb.BucketInfo) uint64 {
	quota := uint64(math.MaxUint64)
	for _, scope := range scopes(b) {
		quota = min(quota, cmp.Or(table.Usage.Get(tx, scope.row).GetQuotaBytes(), quota))
	}
	return quota
}
