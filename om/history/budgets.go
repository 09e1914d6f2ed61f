// This file enforces the space budgets of the history. Only unprotected past versions count towards a
// budget. That excludes originals (see eviction.go), versions that a snapshot shows, and versions that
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
	inputs    [3]uint64 // the bucket's Objects, Bytes and firstRecent when it was surveyed
	protected uint64    // bytes
	notBefore time.Time // the earliest time of the next survey, so that surveys take little of the time
}

// keepBudgets evicts past versions that exceed one of two budgets: a bucket's quota, and the store's budget for all
// histories. Only unprotected versions count, and the bucket with the most of them goes first. bytes is the total size
// of all histories.
func (s *Service) keepBudgets(ctx context.Context, a agenda, bytes uint64) (more bool, err error) {
	if a.space.Capacity == 0 { // unknown
		return false, nil
	}
	budget := a.space.Budget()
	// However small its quota, a bucket may keep an amount that is negligible for the store.
	allowance := func(b bucket) uint64 { return max(b.quota, diskspace.Negligible(a.space.Capacity)) }
	// A survey reads a whole history, so leave out the buckets that cannot exceed a budget.
	candidates := slices.DeleteFunc(slices.Clone(a.buckets), func(b bucket) bool {
		withinBudgets := bytes <= budget && b.Bytes <= allowance(b)
		return b.Bytes == 0 || withinBudgets
	})
	buckets, err := s.byUnprotected(candidates)
	if err != nil {
		return false, err
	}
	var total uint64
	for _, b := range buckets {
		total += b.unprotected
	}
	for _, b := range buckets {
		excessOfBucket := b.unprotected - min(b.unprotected, allowance(b))
		excessOfStore := total - min(total, budget)
		excess := max(excessOfBucket, excessOfStore)
		if excess == 0 {
			continue
		}
		if more, err = s.evictUnprotected(ctx, a, b, &demand{left: excess}); more || err != nil {
			return more, err
		}
		total -= b.unprotected // the bucket has nothing left to evict
	}
	return false, nil
}

// byUnprotected returns a copy of buckets, sorted by how many bytes of their history may be evicted, the most first. It
// sets the field unprotected to that number.
func (s *Service) byUnprotected(buckets []bucket) ([]bucket, error) {
	buckets = slices.Clone(buckets)
	err := s.node.View(func(tx *table.Txn) error {
		for i, b := range buckets {
			// A survey reads a whole history, so its result is cached until one of three inputs changes.
			last := &s.ledgerOf(b).survey
			inputs := [3]uint64{b.Objects, b.Bytes, b.firstRecent}
			began := time.Now()
			hasChanged := last.inputs != inputs
			isAffordable := b.Objects <= smallHistory || !began.Before(last.notBefore)
			if hasChanged && isAffordable {
				protected := state.ProtectedBytes(tx, b.id, b.BucketHistory, b.firstRecent)
				rest := 100 * time.Since(began) // so the surveys of a bucket take about 1 % of the time
				*last = survey{inputs: inputs, protected: protected, notBefore: time.Now().Add(rest)}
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
