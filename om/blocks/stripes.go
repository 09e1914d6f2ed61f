// The scheme and the datanodes of a new encoded container.

package blocks

import (
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// cluster returns the datanodes that are expected to take blocks, now or after a short outage.
func (a *allocator) cluster() (list []fleet.Candidate) {
	for _, n := range a.nodes.All() {
		leaves := n.State() == ompb.Decommissioning || n.State() == ompb.Decommissioned
		if !leaves && a.view.Health(n.Node.Id) != fleet.Dead {
			list = append(list, fleet.Candidate{ID: n.Node.Id, Domain: fleet.DomainOf(n.Node)})
		}
	}
	return list
}

// wantedScheme returns the scheme that the request asks for, zero for replicas.
func (a *allocator) wantedScheme(r allocRequest) ompb.Scheme {
	return ompb.ResolveScheme(r.replication, r.scheme, a.cfg.Scheme,
		func() ompb.Scheme { return fleet.AutoScheme(a.cluster()) })
}

// NodesPerWrite returns how many datanodes must have space for a write with the default redundancy, if that many work.
func (m *Manager) NodesPerWrite() int {
	scheme := m.alloc.wantedScheme(allocRequest{replication: fleet.ReplicationName(m.cfg.Replication)})
	replicas := m.alloc.view.Copies(m.cfg.Replication)
	narrowestStripe := scheme.Parity + 1 // erasure coding can make do with one data shard
	return max(replicas, narrowestStripe)
}

// policy returns how the blocks of a request are to be stored.
func (a *allocator) policy(r allocRequest) fleet.Policy {
	p := fleet.Policy{
		Scheme:         r.wanted,
		Replicas:       r.wantedReplicas,
		MinReplicas:    r.minReplicas,
		AcrossMachines: a.cfg.AcrossMachines,
	}
	if r.wholeCopies {
		// Small blocks are not split into shards. They get enough whole copies to survive as many losses.
		p.Scheme = r.wanted.Copies()
	}
	return p
}

// feasibleScheme returns the erasure coding scheme that the blocks of a request can get right now. If datanodes are
// down or full, it may have fewer data shards than the request wants. The zero Scheme stands for plain replication.
func (a *allocator) feasibleScheme(req allocRequest) (ompb.Scheme, error) {
	// policy.Scheme equals req.wanted, except that small blocks are stored as whole copies.
	policy := a.policy(req)
	if isReplicated := policy.Scheme.Shards() == 0; isReplicated {
		return policy.Scheme, nil // there are no shards to give up
	}

	writable := a.view.Candidates(req.excludedNodes, a.cfg.MinFree)
	nodes := fleet.Datanodes{Cluster: a.cluster(), Working: a.countWorkingNodes(req), Writable: writable}
	feasible, ok := policy.Layout(nodes)
	if !ok {
		minNodes := policy.Scheme.Parity + 1 // the narrowest stripe has all parity shards and one data shard
		return feasible, ozerr.New(ozerr.DiskFull, "%v needs %d datanodes with free space, and there are %d",
			req.wanted, minNodes, len(writable))
	}
	return feasible, nil
}

// pickShards chooses a datanode for each shard of a new erasure-coded container, and returns them in the order of the
// shards. It prefers the datanodes with the most free space, so that equal disks fill up together.
func (a *allocator) pickShards(req allocRequest) ([]*commonpb.Node, error) {
	candidates := a.view.Candidates(req.excludedNodes, a.cfg.MinFree)
	a.subtractExpectedWrites(candidates)

	var ids []string
	for _, chosen := range fleet.SpreadOverEmptiest(candidates, req.layout) {
		ids = append(ids, chosen.ID)
	}
	// Reads use only the data shards, so the datanodes take turns at holding them.
	a.rotateDataShards(req, ids)

	nodes := a.nodes.Find(ids)
	if len(nodes) != req.layout.Shards() {
		// There were enough datanodes when req.layout was chosen, so one of them has filled up or failed since.
		return nil, ozerr.Wrap(ozerr.Unavailable, errNodesChanged, "could not create a container")
	}
	return nodes, nil
}

// subtractExpectedWrites reduces the free space of each candidate datanode by the bytes that it will still receive
// until its open erasure-coded containers are full.
func (a *allocator) subtractExpectedWrites(candidates []fleet.Candidate) {
	a.mu.Lock()
	defer a.mu.Unlock()

	for _, container := range a.open {
		if isErasureCoded := container.info.Encoding != nil; !isErasureCoded {
			continue
		}
		capacity := a.capacityOf(container)
		unwritten := capacity - min(capacity, a.used(container))
		perShard := unwritten / uint64(container.info.Encoding.Data)
		for i, candidate := range candidates {
			if slices.Contains(container.info.Nodes, candidate.ID) {
				candidates[i].Remaining -= min(perShard, candidate.Remaining)
			}
		}
	}
}
