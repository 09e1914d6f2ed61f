// This file tracks which schemes the buckets want. A container can hold blocks of several buckets,
// which may want different schemes.

package repair

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// choice is the replication and the scheme of a bucket, or of the writes for which a container was created.
type choice struct{ replication, scheme string }

// wish is a choice resolved to a concrete scheme for this cluster.
type wish struct {
	scheme    ompb.Scheme // zero: replicas
	tolerance int         // datanodes that can be lost
	chosen    bool        // the scheme was set explicitly and is not the default
}

// resolve turns the settings of a bucket into a concrete scheme, with the number of losses that it survives. fallback
// is the default scheme of the cluster, which does not apply to single replicas. auto is what the scheme "auto" means
// now.
func (c choice) resolve(fallback string, auto ompb.Scheme) wish {
	w := wish{tolerance: 2, chosen: c.scheme != ""} // three replicas survive two losses
	if c.replication == ompb.ReplicationOne {
		w.tolerance = 0
	}
	w.scheme = ompb.ResolveScheme(c.replication, c.scheme, fallback, func() ompb.Scheme { return auto })
	if w.scheme.Shards() > 0 {
		w.tolerance = w.scheme.Parity
	}
	return w
}

// compareWishes orders wishes by priority; the greatest wins. The safer wish always wins, so that no bucket gets less
// protection than it asked for. Among equally safe wishes, an explicit choice beats the default, and then the wish with
// replicas or with fewer data shards wins.
func compareWishes(a, b wish) int {
	rank := func(w wish) int {
		if w.chosen {
			return 1
		}
		return 0
	}
	return cmp.Or(cmp.Compare(a.tolerance, b.tolerance), rank(a)-rank(b), cmp.Compare(b.scheme.Data, a.scheme.Data))
}

// overridesSingleReplica reports whether the wish also applies to containers with one replica. That takes an explicit
// choice, because their writer may have asked for one replica in a bucket with three.
func (w wish) overridesSingleReplica() bool { return w.chosen && w.tolerance > 0 }

// hasSameEffect reports whether two wishes give every container the same goal.
func (w wish) hasSameEffect(other wish) bool {
	return w.scheme == other.scheme && w.overridesSingleReplica() == other.overridesSingleReplica()
}

// These constants limit the time spent on looking up which buckets have blocks in a container.
const (
	referencesPerRound = 300_000
	keptPerReference   = 10 * time.Millisecond // the more rows a container has, the less often they are read
)

// wishes caches the choices of all buckets, and which buckets have blocks in each container. Copying and deleting
// objects changes a container's buckets, so those entries expire. All methods are safe for concurrent use.
type wishes struct {
	mu         sync.Mutex
	buckets    map[uint64]choice // by id; never changed in place
	containers map[uint64]containerBuckets
}

// containerBuckets are the buckets that refer to blocks of a container.
type containerBuckets struct {
	ids     []uint64
	expires time.Time
}

func (w *wishes) readBuckets(from catalog) error {
	w.mu.Lock() // so that an older list does not replace a newer one
	defer w.mu.Unlock()
	buckets, err := from.buckets()
	if err == nil {
		w.buckets = buckets
	}
	return err
}

func (w *wishes) choices() map[uint64]choice {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.buckets
}

// bucketsOf returns the cached buckets of a container. The expiry time is zero if they were never read.
func (w *wishes) bucketsOf(container uint64) containerBuckets {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.containers[container]
}

func (w *wishes) forget(container uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.containers, container)
}

func (w *wishes) expired(container uint64, now time.Time) bool {
	return !now.Before(w.bucketsOf(container).expires)
}

// readBucketsOf looks up the buckets of as many containers as one round allows, most overdue first, and caches each
// result for at least the duration kept. It returns the containers whose buckets were unknown or have changed.
func (w *wishes) readBucketsOf(from catalog, containers []uint64, now time.Time,
	kept time.Duration) (changed []uint64, err error) {
	slices.SortFunc(containers, func(a, b uint64) int {
		return cmp.Or(w.bucketsOf(a).expires.Compare(w.bucketsOf(b).expires), cmp.Compare(a, b))
	})
	rowsLeft := referencesPerRound
	for _, id := range containers {
		buckets, rows, err := from.bucketsOf(id)
		if err != nil {
			return changed, err
		}
		if old := w.bucketsOf(id); old.expires.IsZero() || !slices.Equal(old.ids, buckets) {
			changed = append(changed, id)
		}
		validFor := max(kept, time.Duration(rows)*keptPerReference) // an expensive lookup is repeated less often
		w.mu.Lock()
		w.containers[id] = containerBuckets{ids: buckets, expires: now.Add(validFor)}
		w.mu.Unlock()
		rowsLeft -= max(rows, 100) // finding the first row costs as much as reading many
		if rowsLeft <= 0 {
			break
		}
	}
	return changed, nil
}
