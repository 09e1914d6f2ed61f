// This file decides which past versions are evicted before their undo window ends, and in which order. It reads and
// changes nothing. docs/reference/space.md states the same rules for users.
//
// A bucket's originals are the versions that it held just before its first removal in the last 24 hours.
// They amount to at most one copy of the bucket's content, no matter how often the content is rewritten.
//
// Invariant: originals that are older than a day, and versions that a snapshot shows, are never evicted.

package history

import (
	"cmp"
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/diskspace"
)

// class is a kind of past versions that may be evicted. A scan for one class also takes those before it.
type class int

const (
	unprotected    class = iota // not needed to return a bucket to its state of a day ago
	replacedByUndo              // needed only to reverse an administrator's undo
	youngOriginal               // an undo would restore it, but it is less than a day old
)

// scan selects some past versions of a bucket.
type scan struct {
	class            class
	maxLife          time.Duration // only versions with a shorter lifetime; 0 means no limit
	removedBeforeDay bool          // the versions that were removed more than a day ago, instead of the later ones
}

// scans lists all that may be evicted, the least valuable first.
var scans = [...]scan{
	{class: unprotected, maxLife: time.Minute},
	{class: unprotected, maxLife: time.Hour},
	{class: unprotected, removedBeforeDay: true},
	{class: unprotected},
	{class: replacedByUndo},
	{class: youngOriginal, maxLife: time.Minute},
	{class: youngOriginal, maxLife: time.Hour},
	{class: youngOriginal, maxLife: oneDay},
	{class: youngOriginal},
}

// limit is what a history has outgrown. It determines the unit of a goal.
type limit string

const (
	datanodes    limit = "the datanodes"     // bytes that become free, so blocks that other objects use do not count
	metadataDisk limit = "the metadata disk" // versions, because each takes a row whatever its size
	budget       limit = "its budget"        // bytes that become free, too
)

// plan is the decision of one round. The executor, the usable space and the advice of the status all read it.
type plan struct {
	limit limit
	steps []step

	evictable uint64   // the bytes that eviction would free if writers needed them
	held      []string // see Service.Held
}

// step evicts one class of a bucket's history, until the plan as a whole has evicted the goal.
type step struct {
	bucket *bucket
	class  class
	goal   uint64
}

// makePlan plans the eviction for the first limit that the histories exceed. unprotectedBytes only orders the
// buckets when space is short, which cannot wait for a measurement. It is expensive, so it is asked only then.
func makePlan(space Space, buckets []bucket, unprotectedBytes func(*bucket) uint64) plan {
	var p plan
	var historyBytes, pastVersions uint64
	for _, bkt := range buckets {
		historyBytes += bkt.Bytes
		pastVersions += bkt.Objects
	}
	largest := worthEvicting(buckets, func(b *bucket) uint64 { return b.Bytes }, space.Own())
	if space.canGainByEviction() {
		for _, bkt := range largest {
			p.evictable += bkt.evictableBytes
		}
	}
	addSteps := func(from []*bucket, c class, goal uint64) {
		for _, bkt := range from {
			p.steps = append(p.steps, step{bkt, c, goal})
		}
	}

	if excess := space.ExcessBytes(historyBytes); excess > 0 {
		p.limit = datanodes
		mostUnprotected := largestFirst(largest, unprotectedBytes) // snapshots may need much of the largest history
		addSteps(mostUnprotected, unprotected, excess)
		addSteps(mostUnprotected, replacedByUndo, excess)

		// Losing originals is a real loss, so they free only what uploads need in order to continue. In a bucket that
		// is rewritten without end, that would stall the writers again and again.
		for _, bkt := range largest {
			if space.Free == 0 && bkt.evictedBytes >= space.Turnover() {
				p.steps = append(p.steps, step{bkt, youngOriginal, excess})
			}
		}
		shortfall := subOrZero(space.KeptFreeOfOriginals(), space.expectedFree())
		addSteps(largest, youngOriginal, min(excess, shortfall))

		// A purge cannot be reversed, so it is advised only for a lasting shortage, and not for a burst of writes.
		if space.expectedFree() < space.KeptFree() {
			p.held = purgeArguments(largest)
		}
		return p
	}

	if excess := space.excessVersions(pastVersions); excess > 0 {
		p.limit = metadataDisk
		longest := worthEvicting(buckets, func(b *bucket) uint64 { return b.Objects }, space.Metadata/rowBytes)
		for _, c := range []class{unprotected, replacedByUndo, youngOriginal} {
			addSteps(longest, c, excess)
		}
		p.held = purgeArguments(longest)
		return p
	}

	p.limit = budget
	var candidates []*bucket
	var totalCharged uint64
	for i, bkt := range buckets {
		if bkt.chargedBytes > 0 {
			candidates = append(candidates, &buckets[i])
			totalCharged += bkt.chargedBytes
		}
	}
	for _, bkt := range largestFirst(candidates, func(b *bucket) uint64 { return b.chargedBytes }) {
		overBucketBudget := subOrZero(bkt.chargedBytes, space.bucketBudget(bkt.quota))
		overStoreBudget := subOrZero(totalCharged, space.StoreBudget())
		p.steps = append(p.steps, step{bkt, unprotected, max(overBucketBudget, overStoreBudget)})
		// The next step is reached only if this bucket has nothing more to give.
		totalCharged -= bkt.chargedBytes
	}
	return p
}

// worthEvicting returns the buckets whose history is large enough to be worth evicting, the largest first. It leaves
// out the smallest histories, as long as they add up to a negligible part of the capacity. size must measure a history
// in the same unit as capacity.
func worthEvicting(buckets []bucket, size func(*bucket) uint64, capacity uint64) (worth []*bucket) {
	for i := range buckets {
		worth = append(worth, &buckets[i])
	}
	worth = largestFirst(worth, size)
	var spared uint64
	for i, bkt := range slices.Backward(worth) {
		spared += size(bkt)
		if spared > diskspace.Negligible(capacity) {
			return worth[:i+1]
		}
	}
	return nil
}

func largestFirst(buckets []*bucket, size func(*bucket) uint64) []*bucket {
	return slices.SortedStableFunc(slices.Values(buckets), func(a, b *bucket) int {
		return cmp.Compare(size(b), size(a))
	})
}

// purgeArguments returns the arguments of "ozone sh bucket purge-history" for each bucket that has something to purge.
func purgeArguments(buckets []*bucket) []string {
	var held, forks []string // forks come last: their histories are mostly bytes that their sources still need
	for _, b := range buckets {
		arguments := b.path
		if b.Deleted != nil {
			arguments += " --deleted"
		}
		switch {
		case b.oldestRemovalIndex == 0: // the bucket has no past version that could expire
		case b.ForkedFrom != "":
			forks = append(forks, arguments)
		default:
			held = append(held, arguments)
		}
	}
	return append(held, forks...)
}

// subOrZero returns a - b, or 0 if b is larger.
func subOrZero(a, b uint64) uint64 { return a - min(a, b) }
