package client

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/outlier"
	"github.com/mini-ozone/mini-ozone/internal/rpc"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
)

// rememberClosedFor is how long the client remembers that a container accepts no more writes. It is much
// longer than a lease can stay in the pool.
const rememberClosedFor = 10 * time.Minute

// heartbeatInterval is how often datanodes report to om, and thus how long om needs to learn that a disk is full.
const heartbeatInterval = 3 * time.Second

// recent remembers keys for a limited time. It is safe for concurrent use.
type recent[K comparable] struct {
	mu    sync.Mutex
	until map[K]time.Time
}

// add remembers k for d.
func (r *recent[K]) add(k K, d time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.set(k, d)
}

// claim remembers key for the given period, and returns true. If key is still remembered from before, claim changes
// nothing and returns false. So only one caller in each period succeeds.
func (r *recent[K]) claim(key K, period time.Duration) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if time.Now().Before(r.until[key]) {
		return false
	}
	r.set(key, period)
	return true
}

// set remembers k, and from time to time removes expired keys. r.mu is held.
func (r *recent[K]) set(k K, d time.Duration) {
	now := time.Now()
	// A sweep visits the whole map, so it runs only when the map has 63 keys, 127 keys, and so on.
	const sweepEvery = 64
	if len(r.until)%sweepEvery == sweepEvery-1 {
		maps.DeleteFunc(r.until, func(_ K, until time.Time) bool { return now.After(until) })
	}
	if r.until == nil {
		r.until = map[K]time.Time{}
	}
	r.until[k] = now.Add(d)
}

func (r *recent[K]) has(k K) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	until, ok := r.until[k]
	return ok && time.Now().Before(until)
}

func (r *recent[K]) remove(k K) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.until, k)
}

// keys returns the keys that have not expired yet, in any order.
func (r *recent[K]) keys() (keys []K) {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	for k, until := range r.until {
		if now.Before(until) {
			keys = append(keys, k)
		}
	}
	return keys
}

// left returns for how long k is still remembered.
func (r *recent[K]) left(k K) time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	return max(time.Until(r.until[k]), 0)
}

// health remembers recent failures, so that the next calls avoid them. This is only a
// preference: a failed datanode is still used if there is no other.
type health struct {
	avoidFor time.Duration
	outliers *outlier.Watch

	failed   recent[string] // nodes
	full     recent[string] // those of the failed nodes that only had no space
	slow     recent[string] // nodes from which a read took so long that another replica was tried
	closed   recent[uint64] // containers
	reported recent[replicaKey]

	unreachable recent[nodeAtHost] // those of the failed nodes whose whole machine did not answer
}

type nodeAtHost struct{ node, host string }

type replicaKey struct {
	container uint64
	local     uint64 // 0: the container as a whole
	node      string
}

func (h *health) nodeFailed(id string) { h.failed.add(id, h.avoidFor) }

// machineFailed records that the machine of a node does not answer, so that none of its other disks has to be tried.
func (h *health) machineFailed(n *commonpb.Node) {
	h.nodeFailed(n.GetId())
	h.unreachable.add(nodeAtHost{n.GetId(), rpc.HostOf(n.GetAddress())}, h.avoidFor)
}

// hasFailed reports whether the node or its machine has failed recently.
func (h *health) hasFailed(n *commonpb.Node) bool {
	sameHost := func(u nodeAtHost) bool { return u.host == rpc.HostOf(n.GetAddress()) }
	return h.failed.has(n.GetId()) || slices.ContainsFunc(h.unreachable.keys(), sameHost)
}

// unreachableNodes returns the ids of the nodes that machineFailed was recently called with.
func (h *health) unreachableNodes() (ids []string) {
	for _, u := range h.unreachable.keys() {
		ids = append(ids, u.node)
	}
	return ids
}

// failedAgo returns the nanoseconds since the last failure of each of failedIDs, which must come from h.failed. With
// these ages, om can tell whether a datanode has restarted since it failed. Datanodes that merely ran out of space are
// left out.
func (h *health) failedAgo(failedIDs []string) map[string]int64 {
	ages := make(map[string]int64, len(failedIDs))
	for _, id := range failedIDs {
		if h.full.has(id) {
			continue
		}
		// The time of a failure is not stored, but its entry expires h.avoidFor later. If 20 of 30 seconds are left,
		// the failure was 10 seconds ago.
		untilExpiry := h.failed.left(id)
		ages[id] = int64(h.avoidFor - untilExpiry)
	}
	return ages
}

// nodeFull records that the node has no space. The client avoids it only until om knows this from
// its heartbeats. om also notices when it has space again.
func (h *health) nodeFull(id string) {
	h.failed.add(id, min(h.avoidFor, heartbeatInterval))
	h.full.add(id, min(h.avoidFor, heartbeatInterval))
}

func (h *health) nodeSlow(id string) { h.slow.add(id, h.avoidFor) }

// nodeWorks forgets the failures of a node.
func (h *health) nodeWorks(id string) {
	h.failed.remove(id)
	h.slow.remove(id)
	for _, u := range h.unreachable.keys() {
		if u.node == id {
			h.unreachable.remove(u)
		}
	}
}

// isSlow reports whether reads should avoid the node: it has failed, was late, or is far slower than the others.
func (h *health) isSlow(n *commonpb.Node) bool {
	slow := h.slow.has(n.GetId()) || h.outliers.IsSlow(n.GetId())
	return slow || h.hasFailed(n)
}
