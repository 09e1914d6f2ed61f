package history

import (
	"time"

	"github.com/mini-ozone/mini-ozone/om/state"
	"github.com/mini-ozone/mini-ozone/om/table"
)

// survey caches how much of a bucket's history is protected, because computing that reads the whole history.
type survey struct {
	inputs    [3]uint64 // the bucket's Objects, Bytes and originalsBefore when it was surveyed
	protected uint64    // bytes
	notBefore time.Time // the earliest time of the next survey, so that surveys take little of the time
}

// protectedBytes returns how much of a bucket's history is protected from eviction, for example by snapshots. Computing
// that reads the whole history, so the result is cached. For a large history it may be somewhat out of date.
func (s *Service) protectedBytes(tx *table.Txn, bkt *bucket) uint64 {
	cached := &s.evictionProgressOf(bkt).survey
	inputs := [3]uint64{bkt.Objects, bkt.Bytes, bkt.originalsBefore}
	if inputs == cached.inputs {
		return cached.protected
	}
	start := time.Now()
	if bkt.Objects > smallHistory && start.Before(cached.notBefore) {
		return cached.protected
	}

	protected := state.ProtectedBytes(tx, bkt.id, bkt.BucketHistory, bkt.originalsBefore)
	pause := 100 * time.Since(start) // spend only about 1% of the time on reading this history
	*cached = survey{inputs: inputs, protected: protected, notBefore: time.Now().Add(pause)}
	return protected
}

// smallHistory is the number of past versions up to which a survey is repeated after every change.
const smallHistory = 1000
