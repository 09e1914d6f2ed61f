package state

import (
	"slices"

	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// pinned reports whether a snapshot or a fork needs a version that was current from one raft index
// until another.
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

// unpin undoes one call of pin, and rewinds the expiry cursor so that the unpinned versions can expire.
func unpin(bucket uint64, h *ompb.BucketHistory, index uint64) {
	if i, ok := slices.BinarySearch(h.Pins, index); ok {
		h.Pins = slices.Delete(h.Pins, i, i+1)
	}
	if from := table.RemovalKey(bucket, index+1, 0); slices.Compare(from, h.SweptTo) < 0 {
		h.SweptTo = from
	}
}
