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

// measureSnapshots sets ExclusiveBytes in each of a bucket's snapshots: the size of the past versions that no other
// snapshot contains. It examines at most maxMeasured versions.
func (c *call) measureSnapshots(bucket *ompb.BucketInfo, snapshots []*ompb.SnapshotInfo) {
	for past := range removals(c.tx, bucket.Id, nil /* from */, present /* up to */, maxMeasured) {
		if containing := past.shownBy(snapshots); len(containing) == 1 {
			containing[0].ExclusiveBytes += table.Past.Head(c.tx, past.row()).GetSize()
		}
	}
}

// ProtectedBytes returns the total size of the past (soft-deleted) versions that must not be evicted when a bucket's
// history exceeds its space budget. It reads the whole history.
//
// That includes the versions that the bucket held just before the raft index cutoff.
func ProtectedBytes(tx *table.Txn, bucket uint64, history *ompb.BucketHistory, cutoff uint64) (total uint64) {
	for past := range removals(tx, bucket, nil /* from */, present /* up to */, math.MaxInt /* limit */) {
		total += protectedSize(tx, history, past, table.Past.Head(tx, past.row()), cutoff)
	}
	return total
}

// protectedSize returns how many bytes at the beginning of one past version are protected; see ProtectedBytes.
func protectedSize(tx *table.Txn, history *ompb.BucketHistory, past removal, version *ompb.KeyInfo,
	cutoff uint64) uint64 {
	switch {
	case past.pinned(history): // a snapshot or a fork needs the version
		return version.GetSize()
	case past.isMarkerOrUndoneByAdmin():
		// What an administrator's undo has replaced is kept, so that the undo can be reversed. Delete markers carry
		// the same flag, but their size is 0.
		return version.GetSize()
	default:
		// Undoing the last day needs the versions that were in the bucket just before cutoff. For all other versions,
		// this is 0.
		return sizeJustBefore(tx, past, version, cutoff)
	}
}

// isMarkerOrUndoneByAdmin reports whether the removed version is a delete marker, or was replaced by an administrator's
// undo. These are the two kinds of removals that are left out when users list their losses.
func (r removal) isMarkerOrUndoneByAdmin() bool { return r.Unlisted }

// sizeJustBefore returns the size that a past version had just before a raft index, or 0 if the version was not in the
// bucket then. past is the record of the version's removal.
func sizeJustBefore(tx *table.Txn, past removal, version *ompb.KeyInfo, index uint64) uint64 {
	notYetWritten := version.GetWrittenIndex() >= index
	alreadyRemoved := past.removed.index < index
	if notYetWritten || alreadyRemoved {
		return 0
	}
	if lastWriteIndex := version.GetGeneration(); lastWriteIndex < index {
		return version.GetSize()
	}

	// Data has been appended since. The list of parts records the size before each append.
	withParts := cmp.Or(table.Past.Get(tx, past.row()), &ompb.KeyInfo{})
	return withoutAppends(withParts, index-1).Size
}

// BucketOf returns the bucket, possibly deleted, to which a history belongs. If the bucket cannot be found, the result
// has only its names, so it is never nil. The caller must not modify the result.
func BucketOf(tx *table.Txn, history *ompb.BucketHistory) *ompb.BucketInfo {
	reader := &call{tx: tx}
	ref := &ompb.BucketRef{Volume: history.Volume, Bucket: history.Bucket}
	live, _ := reader.sharedBucket(ref, "" /* expectedOwner */) // nil after an error
	switch {
	case history.Deleted != nil: // a live bucket with the same name would be a different, newer bucket
		return history.Deleted
	case live != nil:
		return live
	default:
		return &ompb.BucketInfo{Volume: history.Volume, Name: history.Bucket}
	}
}

// SpaceQuota returns the smallest byte quota of a bucket, its volume and its owner, or math.MaxUint64 if none is set.
func SpaceQuota(tx *table.Txn, b *ompb.BucketInfo) uint64 {
	quota := uint64(math.MaxUint64)
	for _, scope := range scopes(b) {
		quota = min(quota, cmp.Or(table.Usage.Get(tx, scope.row).GetQuotaBytes(), quota))
	}
	return quota
}
