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
	return max(m.alloc.view.Copies(m.cfg.Replication), scheme.Parity+1)
}

// policy returns how the blocks of a request are to be stored.
func (a *allocator) policy(r allocRequest) fleet.Policy {
	p := fleet.Policy{Scheme: r.wanted, Replicas: r.factor, MinReplicas: r.min, AcrossMachines: a.cfg.AcrossMachines}
	if r.small {
		p.Scheme = r.wanted.Copies()
	}
	return p
}

// layout returns the scheme of the request's blocks with the datanodes that work and have space; zero for replicas.
func (a *allocator) layout(r allocRequest) (ompb.Scheme, error) {
	policy := a.policy(r)
	if policy.Scheme.Shards() == 0 {
		return policy.Scheme, nil // the usual case for small blocks, which needs no look at the datanodes
	}
	writable := a.view.Candidates(r.excludedNodes, a.cfg.MinFree)
	layout, ok := policy.Layout(fleet.Datanodes{Cluster: a.cluster(), Working: a.working(r), Writable: writable})
	if !ok {
		// The narrowest stripe has one data shard and all parity shards.
		return layout, ozerr.New(ozerr.DiskFull, "%v needs %d datanodes with free space, and there are %d", r.wanted,
			policy.Scheme.Parity+1, len(writable))
	}
	return layout, nil
}

// pickShards chooses the datanodes of a new encoded container: those with the most free space, after subtracting what
// the open encoded containers may still write to them.
func (a *allocator) pickShards(r allocRequest) ([]*commonpb.Node, error) {
	candidates := a.view.Candidates(r.excludedNodes, a.cfg.MinFree)
	a.mu.Lock()
	for _, c := range a.open {
		if c.info.Encoding == nil {
			continue
		}
		size := a.size(c)
		unwritten := size - min(size, a.used(c))
		perShard := unwritten / uint64(c.info.Encoding.Data)
		for i, n := range candidates {
			if slices.Contains(c.info.Nodes, n.ID) {
				candidates[i].Remaining -= min(perShard, n.Remaining)
			}
		}
	}
	a.mu.Unlock()
	var ids []string
	for _, n := range fleet.SpreadOverEmptiest(candidates, r.layout) {
		ids = append(ids, n.ID)
	}
	a.rotateDataShards(r, ids)
	if nodes := a.nodes.Find(ids); len(nodes) == r.layout.Shards() {
		return nodes, nil
	}
	return nil, ozerr.Wrap(ozerr.Unavailable, errChanged, "could not create a container")
}
