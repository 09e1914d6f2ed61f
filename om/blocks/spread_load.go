// This file spreads the work over the disks: slow disks are left out, and all disks get reads.

package blocks

import (
	"cmp"
	"math/rand/v2"
	"slices"

	"github.com/mini-ozone/mini-ozone/om/fleet"
)

// avoidSlow excludes each slow datanode without which the blocks of a request survive the loss of as many disks,
// machines and racks. The scheme may become narrower.
func (a *allocator) avoidSlow(r allocRequest) allocRequest {
	for _, id := range r.slowNodes {
		without := r
		without.excludedNodes = append(slices.Clone(r.excludedNodes), id)
		var err error
		without.layout, err = a.layout(without)
		if err == nil && a.isAsSafe(without, r) {
			r = without
		}
	}
	return r
}

// isAsSafe reports whether the blocks of r get all their copies or shards, and survive what those of other survive.
func (a *allocator) isAsSafe(r, other allocRequest) bool {
	own := a.view.Candidates(r.excludedNodes, a.cfg.MinFree)
	others := a.view.Candidates(other.excludedNodes, a.cfg.MinFree)
	if width := cmp.Or(r.layout.Shards(), r.factor); len(own) < width {
		return false
	}
	return r.losableDisks() >= other.losableDisks() && r.toleranceOn(own).Covers(other.toleranceOn(others))
}

// losableDisks returns how many of its copies or shards a block of the request can lose.
func (r allocRequest) losableDisks() int { return cmp.Or(r.layout.Parity, r.factor-1) }

// toleranceOn returns which failures the blocks of the request survive if they are spread over the candidates.
func (r allocRequest) toleranceOn(candidates []fleet.Candidate) fleet.Tolerance {
	if r.layout.Shards() == 0 {
		return fleet.ReplicaTolerance(fleet.Domains(candidates))
	}
	return fleet.ToleranceOf(fleet.BestDomains(candidates, r.layout), r.layout.Parity)
}

// busyWriter is the number of leases in one request from which further containers are opened to spread the data shards.
// An occasional writer would leave such containers empty, and an empty container keeps its dead datanodes listed.
const busyWriter = 8

// rotateDataShards orders the datanodes of a new encoded container. Only data shards are read, so these go to the
// datanodes that have the fewest data shards in similar open containers.
func (a *allocator) rotateDataShards(r allocRequest, ids []string) {
	dataShards := map[string]int{}
	for _, c := range a.usable(r) {
		for _, id := range c.info.Nodes[:r.layout.Data] {
			dataShards[id]++
		}
	}
	rand.Shuffle(len(ids), func(i, j int) { ids[i], ids[j] = ids[j], ids[i] }) // breaks ties
	slices.SortStableFunc(ids, func(x, y string) int { return cmp.Compare(dataShards[x], dataShards[y]) })
}
