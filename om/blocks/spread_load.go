// This file spreads the work over the disks: slow disks are left out, and all disks get reads.

package blocks

import (
	"cmp"
	"math/rand/v2"
	"slices"

	"github.com/mini-ozone/mini-ozone/om/fleet"
)

// avoidSlow returns the request with its slow datanodes excluded, as far as that does not make the blocks less safe.
// With fewer datanodes to choose from, erasure-coded blocks may get fewer data shards.
func (a *allocator) avoidSlow(req allocRequest) allocRequest {
	for _, slowNode := range req.slowNodes {
		withoutNode := req
		withoutNode.excludedNodes = append(slices.Clone(req.excludedNodes), slowNode)
		scheme, err := a.feasibleScheme(withoutNode)
		if err != nil {
			continue // too few other datanodes have space, so the slow one is needed
		}
		withoutNode.layout = scheme
		if a.isAsSafe(withoutNode, req) {
			req = withoutNode
		}
	}
	return req
}

// isAsSafe reports whether blocks would be at least as safe with the changed request as with the original one.
func (a *allocator) isAsSafe(changed, original allocRequest) bool {
	changedNodes := a.view.Candidates(changed.excludedNodes, a.cfg.MinFree)
	originalNodes := a.view.Candidates(original.excludedNodes, a.cfg.MinFree)

	// Each shard or replica needs a datanode of its own.
	if neededNodes := cmp.Or(changed.layout.Shards(), changed.wantedReplicas); len(changedNodes) < neededNodes {
		return false
	}
	// A block must survive as many failed disks as before.
	if changed.losableDisks() < original.losableDisks() {
		return false
	}
	// It must also survive as many failed machines and racks, which depends on where the datanodes are.
	return changed.toleranceOn(changedNodes).Covers(original.toleranceOn(originalNodes))
}

// losableDisks returns how many of its copies or shards a block of the request can lose.
func (r allocRequest) losableDisks() int { return cmp.Or(r.layout.Parity, r.wantedReplicas-1) }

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
