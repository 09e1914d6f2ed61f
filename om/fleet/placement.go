// The choice of datanodes for a new container. Package blocks chooses the container of a new block
// (om/blocks/allocator.go).

package fleet

import (
	"cmp"
	"math/rand/v2"
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
)

// Candidate is a node that may take a replica.
type Candidate struct {
	ID        string
	Domain    FailureDomain
	Remaining uint64 // bytes
	Capacity  uint64 // bytes; only Policy.Fill needs it
}

// Request describes the nodes that Pick has to choose.
type Request struct {
	Want    int      // replicas
	Min     int      // Pick fails if there are fewer
	Exclude []string // node ids
	Margin  uint64   // see diskspace.Settings.UploadMargin
}

// Pick chooses healthy nodes for a new container: at most r.Want, and at least r.Min. It fails with DiskFull if enough
// nodes are healthy but too few of them have space, and otherwise with Unavailable.
func (v *View) Pick(r Request) ([]*commonpb.Node, error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	var candidates []Candidate
	healthy := 0
	full := 0
	for id, n := range v.nodes {
		if !v.works(id) {
			continue
		}
		healthy++
		switch {
		case slices.Contains(r.Exclude, id):
			continue
		case !n.takesUploads(r.Margin):
			full++
		default:
			c := Candidate{ID: id, Domain: DomainOf(n.heartbeat.Node), Remaining: n.heartbeat.Remaining}
			candidates = append(candidates, c)
		}
	}
	if len(candidates) < r.Min {
		code := ozerr.Unavailable
		if healthy >= r.Min && healthy-full < r.Min { // a retry soon does not help
			code = ozerr.DiskFull
		}
		return nil, ozerr.New(code,
			"%d datanodes needed, %d usable (%d known, %d healthy, %d of them full, %d excluded by the client)",
			r.Min, len(candidates), len(v.nodes), healthy, full, len(r.Exclude))
	}
	// The order of a map is not uniformly random, so choose from a sorted list.
	slices.SortFunc(candidates, func(a, b Candidate) int { return cmp.Compare(a.ID, b.ID) })
	chosen := Choose(candidates, r.Want, nil, rand.IntN)
	nodes := make([]*commonpb.Node, len(chosen))
	for i, c := range chosen {
		nodes[i] = v.nodes[c.ID].heartbeat.Node
	}
	return nodes, nil
}

// Choose picks up to n distinct candidates for replicas next to existing ones. It takes those that add the
// least exposure. Of two random ones among these, it takes the one with more free bytes: this evens out the
// nodes without sending everything to the emptiest one. intn(k) returns a random number in [0, k).
func Choose(candidates []Candidate, n int, existing []FailureDomain, intn func(int) int) []Candidate {
	return choose(candidates, n, existing, intn, func(replicas []FailureDomain, p FailureDomain) int {
		return Exposure(append(replicas, p))
	})
}

// choose picks up to n distinct candidates, one after the other. Of those with the lowest exposure, it draws two with
// intn, and takes the emptier one. exposure rates the risk of the replicas so far together with one further failure
// domain.
func choose(candidates []Candidate, n int, existing []FailureDomain, intn func(int) int,
	exposure func([]FailureDomain, FailureDomain) int) []Candidate {
	left := slices.Clone(candidates)
	// The slices get their full capacity at once, because the estimate of the usable space calls this hundreds of
	// times. replicas has one more slot, for the domain that exposure appends. pool is a buffer for safest.
	replicas := append(make([]FailureDomain, 0, len(existing)+max(n, 0)+1), existing...)
	chosen := make([]Candidate, 0, max(n, 0))
	pool := make([]Candidate, 0, len(left))
	for len(chosen) < n && len(left) > 0 {
		c := betterOfTwo(safest(pool, left, replicas, exposure), intn)
		chosen = append(chosen, c)
		replicas = append(replicas, c.Domain)
		left = slices.DeleteFunc(left, func(l Candidate) bool { return l.ID == c.ID })
	}
	return chosen
}

// betterOfTwo draws two different candidates at random, and returns the one with more free space.
func betterOfTwo(pool []Candidate, intn func(int) int) Candidate {
	i := intn(len(pool))
	if len(pool) == 1 {
		return pool[i]
	}
	j := intn(len(pool) - 1)
	if j >= i {
		j++ // skips i
	}
	if pool[j].Remaining > pool[i].Remaining {
		return pool[j]
	}
	return pool[i]
}

// safest returns the candidates that add the least exposure to existing replicas. best is only a buffer for the result:
// its content is overwritten.
func safest(best, candidates []Candidate, replicas []FailureDomain,
	exposure func([]FailureDomain, FailureDomain) int) []Candidate {
	least := 0
	for i, c := range candidates {
		e := exposure(replicas, c.Domain)
		if i == 0 || e < least {
			best = best[:0]
			least = e
		}
		if e == least {
			best = append(best, c)
		}
	}
	return best
}
