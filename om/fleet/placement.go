// The choice of datanodes for a new container. Package blocks chooses the container of a new block
// (om/blocks/allocator.go).

package fleet

import (
	"cmp"
	"math"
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
		if healthy >= r.Min && healthy-full < r.Min { // only space is lacking, so an early retry would not help
			code = ozerr.DiskFull
		}
		return nil, ozerr.New(code,
			"%d datanodes needed, %d usable (%d known, %d healthy, %d of them full, %d excluded by the client)",
			r.Min, len(candidates), len(v.nodes), healthy, full, len(r.Exclude))
	}
	// Sort, so that the choice depends only on the random numbers, and not on the iteration order of the map.
	slices.SortFunc(candidates, func(a, b Candidate) int { return cmp.Compare(a.ID, b.ID) })
	chosen := Choose(candidates, r.Want, nil /* no existing replicas */, rand.IntN)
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

// riskFunc rates the risk of adding a replica or shard at a location, given the locations of the others. The more of
// them a single machine or rack would take with it, the higher the result.
type riskFunc func(existing []FailureDomain, added FailureDomain) int

// choose picks up to n distinct datanodes for further replicas or shards of a container. existing has the locations of
// the present ones. intn(k) returns a random number in [0, k).
//
// It picks one datanode at a time. Safety comes first: only the candidates with the lowest risk of failing together
// with the other replicas qualify. Of these it draws two at random, and takes the emptier one.
func choose(candidates []Candidate, n int, existing []FailureDomain, intn func(int) int, riskOf riskFunc) []Candidate {
	// Allocate everything up front, because an estimate of the usable space calls this function hundreds of times.
	remaining := slices.Clone(candidates)
	chosen := make([]Candidate, 0, max(n, 0))
	scratch := make([]Candidate, 0, len(candidates))
	occupied := make([]FailureDomain, 0, len(existing)+cap(chosen)+1) // riskOf may append one more

	occupied = append(occupied, existing...)
	for len(chosen) < n && len(remaining) > 0 {
		qualified := safest(remaining, occupied, riskOf, scratch)
		next := betterOfTwo(qualified, intn)

		chosen = append(chosen, next)
		occupied = append(occupied, next.Domain)
		remaining = slices.DeleteFunc(remaining, func(other Candidate) bool { return other.ID == next.ID })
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

// safest returns all candidates that tie for the lowest risk of failing together with the existing replicas. To save an
// allocation, it builds the result in scratch.
func safest(candidates []Candidate, existing []FailureDomain, riskOf riskFunc, scratch []Candidate) []Candidate {
	best := scratch[:0]
	lowestRisk := math.MaxInt
	for _, candidate := range candidates {
		risk := riskOf(existing, candidate.Domain)
		switch {
		case risk < lowestRisk: // safer than all so far, so start the list afresh
			lowestRisk = risk
			best = append(best[:0], candidate)
		case risk == lowestRisk:
			best = append(best, candidate)
		}
	}
	return best
}
