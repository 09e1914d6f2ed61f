package blocks

import (
	"cmp"

	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Usable returns the space on some datanodes for the objects of a bucket with a redundancy; nil stands for the default.
//
// Too few datanodes or machines for any upload are no shortage of space, and must not be reported as one. The result is
// then that of as many copies as the datanodes can take.
func (m *Manager) Usable(nodes []fleet.Status, redundancy *ompb.ReplicationConfig) fleet.Usable {
	policy := m.policyOf(redundancy)
	usable := m.estimator.Usable(policy, m.alloc.cluster(), nodes, m.cfg.MinFree)
	if usable.Capacity > 0 {
		return usable
	}
	// Nothing would fit even on empty disks, so there are too few datanodes or machines.
	policy.MinReplicas = 1
	policy.AcrossMachines = false
	return m.estimator.Usable(policy, m.alloc.cluster(), nodes, m.cfg.MinFree)
}

// policyOf returns how large objects with a redundancy are stored.
func (m *Manager) policyOf(redundancy *ompb.ReplicationConfig) fleet.Policy {
	replication := cmp.Or(redundancy.GetReplication(), fleet.ReplicationName(m.cfg.Replication))
	scheme := m.alloc.wantedScheme(allocRequest{replication: replication, scheme: redundancy.GetScheme()})
	// With a scheme, blocks that cannot be encoded get three replicas, even if the replication is ONE.
	factor := 3
	if replication == ompb.ReplicationOne && scheme.Shards() == 0 {
		factor = 1
	}
	return fleet.Policy{
		Scheme:         scheme,
		Replicas:       m.view.Copies(factor),
		MinReplicas:    m.cfg.LeastReplicas(factor),
		AcrossMachines: m.cfg.AcrossMachines,
	}
}
