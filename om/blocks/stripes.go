// The scheme and the datanodes of a new encoded container.

package blocks

import (
	"cmp"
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

// Room returns the room on some datanodes for the objects of a bucket with a redundancy; nil stands for the default.
func (m *Manager) Room(nodes []fleet.Status, redundancy *ompb.ReplicationConfig) fleet.Room {
	replication := cmp.Or(redundancy.GetReplication(), fleet.ReplicationName(m.cfg.Replication))
	scheme := m.alloc.wantedScheme(allocRequest{replication: replication, scheme: redundancy.GetScheme()})
	replicas := 3
	if replication == ompb.ReplicationOne {
		replicas = 1
	}
	return fleet.RoomOn(nodes, scheme, replicas, m.cfg.MinFree, m.cfg.AcrossMachines)
}

// NodesPerWrite returns how many datanodes must have room for a write with the default redundancy, if that many work.
func (m *Manager) NodesPerWrite() int {
	scheme := m.alloc.wantedScheme(allocRequest{replication: fleet.ReplicationName(m.cfg.Replication)})
	return max(m.alloc.view.Copies(m.cfg.Replication), scheme.Parity+1)
}

// layout returns the scheme of the request's blocks with the datanodes that work and have room; zero for replicas.
//
// Invariant: missing or full datanodes lower the number of data shards, never that of parity shards. Only if too few
// datanodes work even for one data shard are blocks written as replicas, by the rules for these.
func (a *allocator) layout(r allocRequest) (ompb.Scheme, error) {
	wanted := r.wanted
	if r.small {
		wanted = wanted.Copies()
	}
	if wanted.Shards() == 0 {
		return wanted, nil
	}
	tolerance := fleet.ToleranceOf(fleet.BestDomains(a.cluster(), wanted), wanted.Parity)
	if a.cfg.AcrossMachines {
		tolerance.Machines = max(tolerance.Machines, 1)
	}
	roomy := a.view.Candidates(r.excludedNodes, a.cfg.MinFree)
	s := fleet.Widest(roomy, wanted, tolerance)
	switch {
	case s == ompb.Scheme{Data: 1, Parity: 2}:
		return ompb.Scheme{}, nil
	case s.Data > 0 || wanted.Parity <= 2:
		return s, nil
	case len(roomy) > wanted.Parity: // whole copies are as safe as is possible now
		return wanted.Copies(), nil
	case a.working(r) > wanted.Parity:
		return s, ozerr.New(ozerr.DiskFull, "%v needs %d datanodes with free space, and there are %d", r.wanted,
			wanted.Parity+1, len(roomy))
	}
	return s, nil
}

// pickShards chooses the datanodes of a new encoded container: those with the most room, besides what the
// open containers may still write.
func (a *allocator) pickShards(r allocRequest) ([]*commonpb.Node, error) {
	candidates := a.view.Candidates(r.excludedNodes, a.cfg.MinFree)
	a.mu.Lock()
	for _, c := range a.open {
		if c.info.Encoding == nil {
			continue
		}
		size := a.size(c)
		rest := (size - min(size, a.used(c))) / uint64(c.info.Encoding.Data)
		for i, n := range candidates {
			if slices.Contains(c.info.Nodes, n.ID) {
				candidates[i].Remaining -= min(rest, n.Remaining)
			}
		}
	}
	a.mu.Unlock()
	var ids []string
	for _, n := range fleet.Roomiest(candidates, r.layout) {
		ids = append(ids, n.ID)
	}
	a.rotateDataShards(r, ids)
	if nodes := a.nodes.Find(ids); len(nodes) == r.layout.Shards() {
		return nodes, nil
	}
	return nil, ozerr.Wrap(ozerr.Unavailable, errChanged, "could not create a container")
}
