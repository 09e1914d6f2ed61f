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
	inputs    [3]uint64 // the bucket's Objects, Bytes and firstRecentRemoval when it was surveyed
	protected uint64    // bytes
	notBefore time.Time // the earliest time of the next survey, so that surveys take little of the time
}

// enforceBudgets evicts a page of past versions if a bucket's history exceeds the bucket's quota, or if all histories
// together exceed the store's budget. historyBytes is the size of all histories. more asks for another round at once.
//
// Some past versions are protected from this eviction, for example because a snapshot shows them. Only the others, the
// unprotected ones, count towards the limits.
func (s *Service) enforceBudgets(ctx context.Context, round roundState, historyBytes uint64) (more bool, err error) {
	if round.space.Capacity == 0 { // unknown
		return false, nil
	}
	storeBudget := round.space.Budget()
	// However small its quota, a bucket may keep an amount that is negligible for the store.
	bucketBudget := func(bkt bucket) uint64 { return max(bkt.quota, diskspace.Negligible(round.space.Capacity)) }

	// Finding the unprotected bytes reads a whole history, so leave out the buckets that cannot exceed a limit.
	var candidates []bucket
	for _, bkt := range round.buckets {
		mayExceed := historyBytes > storeBudget || bkt.Bytes > bucketBudget(bkt)
		if bkt.Bytes > 0 && mayExceed {
			candidates = append(candidates, bkt)
		}
	}
	largestFirst, err := s.sortByUnprotectedBytes(candidates)
	if err != nil {
		return false, err
	}

	var totalUnprotected uint64
	for _, bkt := range largestFirst {
		totalUnprotected += bkt.unprotectedBytes
	}
	for _, bkt := range largestFirst {
		excess := max(subOrZero(bkt.unprotectedBytes, bucketBudget(bkt)), subOrZero(totalUnprotected, storeBudget))
		if excess == 0 {
			continue
		}
		mayHaveMore, err := s.evictUnprotected(ctx, round, bkt, &evictionGoal{left: excess})
		if mayHaveMore || err != nil {
			return mayHaveMore, err
		}
		totalUnprotected -= bkt.unprotectedBytes // the bucket has given up all that it can
	}
	return false, nil
}

// subOrZero returns a - b, or 0 if b is larger.
func subOrZero(a, b uint64) uint64 { return a - min(a, b) }

// sortByUnprotectedBytes returns a copy of buckets in which unprotectedBytes is set to how much of each history may be
// evicted. The bucket with the most comes first.
func (s *Service) sortByUnprotectedBytes(buckets []bucket) ([]bucket, error) {
	buckets = slices.Clone(buckets)
	err := s.node.View(func(tx *table.Txn) error {
		for i, bkt := range buckets {
			buckets[i].unprotectedBytes = subOrZero(bkt.Bytes, s.protectedBytes(tx, bkt))
		}
		return tx.Err()
	})
	slices.SortStableFunc(buckets, func(a, b bucket) int { return cmp.Compare(b.unprotectedBytes, a.unprotectedBytes) })
	return buckets, err
}

// protectedBytes returns how much of a bucket's history is protected from eviction, for example by snapshots. Computing
// that reads the whole history, so the result is cached. For a large history it may be somewhat out of date.
func (s *Service) protectedBytes(tx *table.Txn, bkt bucket) uint64 {
	cached := &s.evictionProgressOf(bkt).survey
	inputs := [3]uint64{bkt.Objects, bkt.Bytes, bkt.firstRecentRemoval}
	if inputs == cached.inputs {
		return cached.protected
	}
	start := time.Now()
	if bkt.Objects > smallHistory && start.Before(cached.notBefore) {
		return cached.protected
	}

	protected := state.ProtectedBytes(tx, bkt.id, bkt.BucketHistory, bkt.firstRecentRemoval)
	pause := 100 * time.Since(start) // spend only about 1% of the time on reading this history
	*cached = survey{inputs: inputs, protected: protected, notBefore: time.Now().Add(pause)}
	return protected
}

// smallHistory is the number of past versions up to which a survey is repeated after every change.
const smallHistory = 1000
