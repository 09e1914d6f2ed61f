// This file enforces the space budgets of the history. Only unprotected past versions count towards a
// budget. That excludes originals (see give_way.go), versions that a snapshot shows, and versions that
// an administrator's undo has replaced.

package history

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/diskspace"
	"github.com/mini-ozone/mini-ozone/om/state"
	"github.com/mini-ozone/mini-ozone/om/table"
)

// survey caches how much of a bucket's history is protected, because computing that reads the whole history.
type survey struct {
	of        [3]uint64 // the bucket's Objects, Bytes and first when it was surveyed
	protected uint64    // bytes
	again     time.Time // the earliest time of the next survey, so that surveys take little of the time
}

// keepBudgets evicts past versions from each bucket whose unprotected history exceeds its quota and is not
// negligible. If the unprotected history of all buckets exceeds the budget of the store, it also evicts,
// starting with the bucket that has the most. bytes is the total size of all histories.
func (s *Service) keepBudgets(ctx context.Context, a agenda, bytes uint64) (more bool, err error) {
	if a.room.Capacity == 0 { // unknown
		return false, nil
	}
	budget := a.room.Budget()
	own := func(b bucket) uint64 { return max(b.quota, diskspace.Negligible(a.room.Capacity)) }
	buckets, err := s.byUnprotected(slices.DeleteFunc(slices.Clone(a.buckets), func(b bucket) bool {
		return b.Bytes == 0 || (bytes <= budget && b.Bytes <= own(b))
	}))
	var total uint64
	for _, b := range buckets {
		total += b.unprotected
	}
	for i := 0; i < len(buckets) && !more && err == nil; i++ {
		b := buckets[i]
		if over := max(b.unprotected-min(b.unprotected, own(b)), total-min(total, budget)); over > 0 {
			more, err = s.giveWay(ctx, a, b, &demand{left: over})
			total -= b.unprotected
		}
	}
	return more, err
}

// byUnprotected returns a copy of buckets with the field unprotected set, sorted by that field in descending order.
func (s *Service) byUnprotected(buckets []bucket) ([]bucket, error) {
	buckets = slices.Clone(buckets)
	err := s.node.View(func(tx *table.Txn) error {
		for i, b := range buckets {
			last := &s.ledgerOf(b).survey
			of := [3]uint64{b.Objects, b.Bytes, b.first}
			began := time.Now()
			if last.of != of && (b.Objects <= smallHistory || !began.Before(last.again)) {
				protected := state.ProtectedBytes(tx, b.id, b.BucketHistory, b.first)
				*last = survey{of, protected, time.Now().Add(100 * time.Since(began))}
			}
			buckets[i].unprotected = b.Bytes - min(b.Bytes, last.protected)
		}
		return tx.Err()
	})
	slices.SortStableFunc(buckets, func(a, b bucket) int { return cmp.Compare(b.unprotected, a.unprotected) })
	return buckets, err
}

// smallHistory is the number of past versions up to which a survey is repeated after every change.
const smallHistory = 1000
