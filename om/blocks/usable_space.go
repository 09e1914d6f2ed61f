package blocks

import (
	"cmp"

	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Usable estimates how many bytes of objects fit on the given datanodes, after allowing for replicas or parity.
// redundancy is the setting of a bucket, or nil for the store's default.
func (m *Manager) Usable(nodes []fleet.Status, redundancy *ompb.ReplicationConfig) fleet.Usable {
	policy := m.policyOf(redundancy)
	usable := m.estimator.Usable(policy, m.alloc.cluster(), nodes, m.cfg.MinFree)
	if usable.Capacity > 0 {
		return usable
	}
	// A capacity of zero means that there are too few datanodes or machines for this redundancy. Returning zero would
	// make the store look full, which it is not. So estimate again, and accept however few copies are possible.
	policy.MinReplicas = 1
	policy.AcrossMachines = false
	return m.estimator.Usable(policy, m.alloc.cluster(), nodes, m.cfg.MinFree)
}

// policyOf translates the redundancy setting of a bucket into the placement policy for its large objects. A nil setting
// stands for the store's default.
func (m *Manager) policyOf(redundancy *ompb.ReplicationConfig) fleet.Policy {
	// A setting has two parts: the replication (ONE or THREE), and an optional erasure coding scheme.
	replication := cmp.Or(redundancy.GetReplication(), fleet.ReplicationName(m.cfg.Replication))
	scheme := m.alloc.wantedScheme(allocRequest{replication: replication, scheme: redundancy.GetScheme()})
	isErasureCoded := scheme.Shards() != 0

	// Erasure coding falls back to three replicas for blocks that cannot be encoded, even if the replication is ONE.
	factor := 3
	if replication == ompb.ReplicationOne && !isErasureCoded {
		factor = 1
	}
	return fleet.Policy{
		Scheme:         scheme,
		Replicas:       m.view.Copies(factor),       // the factor, but at most two in a store that mirrors two disks
		MinReplicas:    m.cfg.LeastReplicas(factor), // enough while datanodes are down; by default a majority
		AcrossMachines: m.cfg.AcrossMachines,
	}
}
