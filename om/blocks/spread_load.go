// This file spreads the work over the disks: slow disks get fewer writes, and all disks get reads.

package blocks

import (
	"cmp"
	"math/rand/v2"
	"slices"

	"github.com/mini-ozone/mini-ozone/om/fleet"
)

// avoidSlow excludes the datanodes with slow disks from a request, if its blocks are then stored in the same way and
// survive the same failures.
func (a *allocator) avoidSlow(r allocRequest) allocRequest {
	slow := a.view.SlowNodes()
	if len(slow) == 0 || len(r.excludedNodes) > 0 {
		return r
	}
	without := r
	without.excludedNodes, without.excludesFull = slow, true // like full nodes, they never justify fewer replicas
	if layout, err := a.layout(without); err != nil || layout != r.layout {
		return r
	}
	all, others := a.view.Candidates(nil, a.cfg.MinFree), a.view.Candidates(slow, a.cfg.MinFree)
	if len(others) < r.factor || !r.toleranceOn(others).Covers(r.toleranceOn(all)) {
		return r
	}
	return without
}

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
	rand.Shuffle(len(ids), func(i, j int) { ids[i], ids[j] = ids[j], ids[i] })
	slices.SortStableFunc(ids, func(x, y string) int { return cmp.Compare(dataShards[x], dataShards[y]) })
}
