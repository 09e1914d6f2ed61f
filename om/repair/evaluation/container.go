package evaluation

import (
	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Node is a datanode as om knows it now.
type Node struct {
	ID          string
	Domain      fleet.FailureDomain
	Health      fleet.Health
	State       ompb.NodeState
	Free        uint64 // bytes
	HasReported bool   // the node has reported all its containers to this om
}

// Replica describes a node that is a member of the container's replica set or reports a copy of the container.
type Replica struct {
	Node   Node
	Member bool
	Report *dnpb.ContainerReport // the node's latest report, or nil

	Verified     bool // the replica was reconciled with om's list, and its content has not changed since
	Compared     bool // the replica was reconciled with om's list, but its content may have changed since
	Partial      bool // the replica was reported as incomplete, or the last attempt to complete it has failed
	RepairFailed bool // several attempts have failed
	Busy         bool // an order for it is running, or has to wait after a failure
}

// Container is the input of Evaluate.
type Container struct {
	Info               *ompb.ContainerInfo // as the metadata records it
	Factor             int                 // replicas wanted
	HasListedBlocks    bool                // om lists blocks that are not freed; assumed true where irrelevant
	Replicas           []Replica
	Arriving           int                   // copies to further nodes under way
	Domains            []fleet.FailureDomain // of nodes that could take a replica
	SuspicionHasLasted bool                  // the Suspect condition has lasted for a while
	// Incomplete: a datanode has found that its replica lacks blocks that om lists.
	Incomplete bool
	// MaintenanceMinimum replicas must be elsewhere while nodes are in maintenance.
	MaintenanceMinimum int
	Checking           bool // its replicas are about to be compared with om's list
	Unrepaired         bool // the repair of reported bad or absent blocks is waiting or running
	HasLostBlocks      bool // om lists blocks that are in no replica, or in too few shards
	Fruitless          bool // a rebuild or a conversion has found no block that can be read

	// Shards lists the members of an encoded container, in order. For such a container, Replicas holds no members.
	Shards        []Shard
	Strays        []Shard // all other reported shards
	Rebuilding    []int   // numbers of the shards that are being rebuilt
	LeastExposure int     // the lowest exposure that the shards could have on the nodes in service
	Goal          Goal
}

// IgnoresUnlistedBlocks reports whether blocks that om does not list can be ignored when copying. After the fence such
// blocks cannot be committed, and after a fruitless order they are known to be unreadable. They may be removed only
// after the fence.
func (c *Container) IgnoresUnlistedBlocks() bool { return c.Info.Fenced || c.Fruitless }

// AllMayLackBlocks reports whether the container's copies may all lack the same blocks, so that their being equal does
// not prove them complete. That is the case if a copy in the replica set has unexplained gaps, and none in the set is
// known to be complete.
func (c *Container) AllMayLackBlocks() bool {
	anyHasGaps := false
	for _, held := range c.Members() {
		if held.Verified {
			return false // a comparison with om's list of blocks has proven this copy complete
		}
		anyHasGaps = anyHasGaps || held.Partial
	}
	areGapsExplained := c.HasLostBlocks // om already knows which blocks are lost everywhere
	return anyHasGaps && !areGapsExplained
}

// hasKnownDamage reports whether om knows of damage, so that a replica or shard outside the replica set may have the
// last good copy of a block.
func (c *Container) hasKnownDamage() bool {
	hasReportedDamage := c.Incomplete || c.Unrepaired
	return hasReportedDamage || c.HasLostBlocks || c.AllMayLackBlocks()
}

// LivingDomains returns the failure domains of the nodes in the replica set that are not dead.
func (c *Container) LivingDomains() []fleet.FailureDomain {
	const noNode = ""
	return c.DomainsWithout(noNode)
}

// DomainsWithout returns the failure domains of all members of the replica set but the dead ones and the given node.
func (c *Container) DomainsWithout(node string) []fleet.FailureDomain {
	domains := make([]fleet.FailureDomain, 0, len(c.Replicas)+len(c.Shards)+1) // callers add one
	for _, r := range c.Replicas {
		isLivingMember := r.Member && r.Node.Health != fleet.Dead
		if isLivingMember && r.Node.ID != node {
			domains = append(domains, r.Node.Domain)
		}
	}
	for _, sh := range c.Shards {
		if sh.Node.Health != fleet.Dead && sh.Node.ID != node {
			domains = append(domains, sh.Node.Domain)
		}
	}
	return domains
}

// Exposure returns the exposure that the container would have with its members in these failure domains.
func (c *Container) Exposure(domains []fleet.FailureDomain) int {
	if c.Info.Encoding != nil {
		return fleet.ShardExposure(domains, c.Scheme().Parity)
	}
	return fleet.Exposure(domains)
}

// Members returns the replicas or shards in the container's replica set, leaving out surplus copies.
func (c *Container) Members() []Replica {
	list := make([]Replica, 0, len(c.Replicas)+len(c.Shards))
	for _, r := range c.Replicas {
		if r.Member {
			list = append(list, r)
		}
	}
	for _, sh := range c.Shards { // needs no filter, because surplus shards are kept apart in c.Strays
		list = append(list, sh.Replica)
	}
	return list
}
