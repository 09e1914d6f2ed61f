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

// schemeSetting is the replication and the scheme of a bucket, or of the writes for which a container was created.
type schemeSetting struct{ replication, scheme string }

// wantedScheme is a schemeSetting resolved to a concrete scheme for this cluster.
type wantedScheme struct {
	scheme     ompb.Scheme // zero: replicas
	tolerance  int         // datanodes that can be lost
	isExplicit bool        // the scheme was set explicitly and is not the default
}

// resolve turns the settings of a bucket into a concrete scheme, and works out how many lost datanodes that scheme
// tolerates. clusterDefault is for buckets that name no scheme, and autoScheme for those that are set to "auto".
func (c schemeSetting) resolve(clusterDefault string, autoScheme ompb.Scheme) wantedScheme {
	scheme := ompb.ResolveScheme(c.replication, c.scheme, clusterDefault, func() ompb.Scheme { return autoScheme })

	var tolerance int
	switch {
	case scheme.Shards() > 0: // erasure coding
		tolerance = scheme.Parity
	case c.replication == ompb.ReplicationOne:
		tolerance = 0
	default: // three replicas
		tolerance = 2
	}
	return wantedScheme{scheme: scheme, tolerance: tolerance, isExplicit: c.scheme != ""}
}

// compareWantedSchemes orders schemes by priority; the greatest wins. The safer scheme always wins, so that no bucket
// gets less protection than it asked for. Among equally safe schemes, an explicit choice beats the default, and then
// the scheme with replicas or with fewer data shards wins.
func compareWantedSchemes(a, b wantedScheme) int {
	rank := func(w wantedScheme) int {
		if w.isExplicit {
			return 1
		}
		return 0
	}
	return cmp.Or(cmp.Compare(a.tolerance, b.tolerance), rank(a)-rank(b), cmp.Compare(b.scheme.Data, a.scheme.Data))
}

// overridesSingleReplica reports whether the scheme also applies to containers with one replica. That takes an explicit
// choice, because their writer may have asked for one replica in a bucket with three.
func (w wantedScheme) overridesSingleReplica() bool { return w.isExplicit && w.tolerance > 0 }

// hasSameEffect reports whether two wanted schemes give every container the same goal.
func (w wantedScheme) hasSameEffect(other wantedScheme) bool {
	return w.scheme == other.scheme && w.overridesSingleReplica() == other.overridesSingleReplica()
}

// These constants limit the time spent on looking up which buckets have blocks in a container.
const (
	referencesPerRound = 300_000
	ttlPerReference    = 10 * time.Millisecond // the more rows a container has, the less often they are read
)

// bucketCache holds the settings of all buckets, and which buckets have blocks in each container. Copying and deleting
// objects changes a container's buckets, so those entries expire. All methods are safe for concurrent use.
type bucketCache struct {
	mu         sync.Mutex
	buckets    map[uint64]schemeSetting // by id; never changed in place
	containers map[uint64]containerBuckets
}

// containerBuckets are the buckets that refer to blocks of a container.
type containerBuckets struct {
	ids     []uint64
	expires time.Time
}

// wereLookedUp tells the result of a lookup, which always has an expiry time, from the zero value.
func (b containerBuckets) wereLookedUp() bool { return !b.expires.IsZero() }

// readBuckets reloads the settings of all buckets from the metadata. After an error, the old settings stay.
func (w *bucketCache) readBuckets(from catalog) error {
	w.mu.Lock() // so that an older list does not replace a newer one
	defer w.mu.Unlock()
	buckets, err := from.buckets()
	if err != nil {
		return err
	}
	// A bucket whose setting has changed may have written to any container since that container's last lookup.
	for id, setting := range buckets {
		if old, existed := w.buckets[id]; existed && old != setting {
			clear(w.containers)
			break
		}
	}
	w.buckets = buckets
	return nil
}

func (w *bucketCache) settings() map[uint64]schemeSetting {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.buckets
}

// cachedBucketsOf returns the cached buckets of a container. The expiry time is zero if they were never read.
func (w *bucketCache) cachedBucketsOf(container uint64) containerBuckets {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.containers[container]
}

func (w *bucketCache) forget(container uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.containers, container)
}

func (w *bucketCache) expired(container uint64, now time.Time) bool {
	return !now.Before(w.cachedBucketsOf(container).expires)
}

// readBucketsOf looks up in the metadata which buckets have blocks in each container, and caches the answers for
// minTTL or longer. It returns the containers whose buckets were unknown or have changed.
//
// A lookup can read many rows, so one call stops after about referencesPerRound rows. The containers whose cache
// entries expired first go first.
func (w *bucketCache) readBucketsOf(metadata catalog, containers []uint64, now time.Time,
	minTTL time.Duration) (changed []uint64, err error) {
	slices.SortFunc(containers, func(a, b uint64) int {
		byExpiry := w.cachedBucketsOf(a).expires.Compare(w.cachedBucketsOf(b).expires)
		return cmp.Or(byExpiry, cmp.Compare(a, b))
	})

	const minRowsPerLookup = 100 // finding the first row costs as much as reading many
	rowsLeft := referencesPerRound
	for _, id := range containers {
		buckets, rowsRead, err := metadata.bucketsOf(id)
		if err != nil {
			return changed, err
		}
		if old := w.cachedBucketsOf(id); !old.wereLookedUp() || !slices.Equal(old.ids, buckets) {
			changed = append(changed, id)
		}

		ttl := max(minTTL, time.Duration(rowsRead)*ttlPerReference) // an expensive lookup is repeated less often
		w.mu.Lock()
		w.containers[id] = containerBuckets{ids: buckets, expires: now.Add(ttl)}
		w.mu.Unlock()

		rowsLeft -= max(rowsRead, minRowsPerLookup)
		if rowsLeft <= 0 {
			break
		}
	}
	return changed, nil
}
