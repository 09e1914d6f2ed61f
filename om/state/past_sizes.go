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

// ProtectedBytes returns the total size of the past (soft-deleted) versions that must not be evicted when a bucket's
// history exceeds its space budget. It reads the whole history.
//
// firstRecent is the raft index of the bucket's first deletion or overwrite in the last day. The versions that the
// bucket held just before then are its "originals". They are protected, so that the last day can still be undone.
func ProtectedBytes(tx *table.Txn, bucket uint64, history *ompb.BucketHistory, firstRecent uint64) (total uint64) {
	for past := range removals(tx, bucket, nil /* from */, present /* up to */, math.MaxInt /* limit */) {
		version := table.Past.Head(tx, past.row())
		isInSnapshot := past.pinned(history)
		replacedByAdminUndo := past.Unlisted // delete markers have this flag too, but they have no size
		isOriginal := version.GetWrittenIndex() < firstRecent && firstRecent <= past.removed.index
		hasRecentAppends := version.GetGeneration() >= firstRecent // an append sets Generation to its raft index

		switch {
		case isInSnapshot, replacedByAdminUndo: // protected whatever their age
			total += version.GetSize()
		case isOriginal && hasRecentAppends:
			// Only the content from before the appends is protected. Finding its size takes the list of parts.
			withParts := cmp.Or(table.Past.Get(tx, past.row()), &ompb.KeyInfo{})
			total += withoutAppends(withParts, firstRecent-1).Size
		case isOriginal:
			total += version.GetSize()
		}
	}
	return total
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
