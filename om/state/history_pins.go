package state

import (
	"slices"

	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// pinned reports whether a snapshot or a fork needs a version that was current during the raft indexes [since, until).
// h.Pins is the sorted list of the raft indexes at which the snapshots and forks were taken.
func pinned(h *ompb.BucketHistory, since, until uint64) bool {
	i, _ := slices.BinarySearch(h.Pins, since)
	return i < len(h.Pins) && h.Pins[i] < until
}

// copyingForks returns the number of forks that are being copied from a bucket. Each has a pin, like a snapshot.
func copyingForks(h *ompb.BucketHistory) int { return len(h.Pins) - int(h.Snapshots) }

// pin keeps the state of a bucket at a raft index.
func pin(h *ompb.BucketHistory, index uint64) {
	i, _ := slices.BinarySearch(h.Pins, index)
	h.Pins = slices.Insert(h.Pins, i, index)
}

// unpin undoes one call of pin, so that the versions that the bucket had at a raft index can expire.
func unpin(bucket uint64, history *ompb.BucketHistory, index uint64) {
	if i, found := slices.BinarySearch(history.Pins, index); found {
		history.Pins = slices.Delete(history.Pins, i, i+1)
	}

	// Expiry sweeps through the history once, in the order of removal, and skips pinned versions. SweptTo is its
	// cursor. The versions under this pin still existed at index, so they were all removed later. If the cursor has
	// passed any of them, rewind it.
	firstRemovedLater := table.RemovalKey(bucket, index+1, 0 /* ordinal */)
	if slices.Compare(history.SweptTo, firstRemovedLater) > 0 {
		history.SweptTo = firstRemovedLater
	}
}
