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
}

// Request describes the nodes that Pick has to choose.
type Request struct {
	Want    int      // replicas
	Min     int      // Pick fails if there are fewer
	Exclude []string // node ids
	Room    uint64   // bytes a node must have left
}

// Pick chooses healthy nodes for a new container: at most Want, and at least Min. Errors: DiskFull if
// enough nodes are healthy but too few of them have space, otherwise Unavailable. The message says what
// is missing.
func (v *View) Pick(r Request) ([]*commonpb.Node, error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	var candidates []Candidate
	healthy, full := 0, 0
	for id, n := range v.nodes {
		switch {
		case !v.works(id):
			continue
		case slices.Contains(r.Exclude, id):
		case !n.hasRoom(r.Room):
			full++
		default:
			c := Candidate{ID: id, Domain: DomainOf(n.last.Node), Remaining: n.last.Remaining}
			candidates = append(candidates, c)
		}
		healthy++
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
		nodes[i] = v.nodes[c.ID].last.Node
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

// choose is Choose with another measure of the exposure that a further failure domain leads to.
func choose(candidates []Candidate, n int, existing []FailureDomain, intn func(int) int,
	exposure func([]FailureDomain, FailureDomain) int) []Candidate {
	left, replicas := slices.Clone(candidates), slices.Clone(existing)
	var chosen []Candidate
	for len(chosen) < n && len(left) > 0 {
		c := betterOfTwo(safest(left, replicas, exposure), intn)
		chosen, replicas = append(chosen, c), append(replicas, c.Domain)
		left = slices.DeleteFunc(left, func(l Candidate) bool { return l.ID == c.ID })
	}
	return chosen
}

func betterOfTwo(pool []Candidate, intn func(int) int) Candidate {
	i := intn(len(pool))
	if len(pool) == 1 {
		return pool[i]
	}
	j := intn(len(pool) - 1)
	if j >= i {
		j++
	}
	if pool[j].Remaining > pool[i].Remaining {
		return pool[j]
	}
	return pool[i]
}

// safest returns the candidates that add the least exposure to existing replicas.
func safest(candidates []Candidate, replicas []FailureDomain,
	exposure func([]FailureDomain, FailureDomain) int) []Candidate {
	var best []Candidate
	least := 0
	for _, c := range candidates {
		e := exposure(replicas, c.Domain)
		if best == nil || e < least {
			best, least = best[:0], e
		}
		if e == least {
			best = append(best, c)
		}
	}
	return best
}
