package evaluation

import (
	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Node is a datanode as om knows it now.
type Node struct {
	ID     string
	Domain fleet.FailureDomain
	Health fleet.Health
	State  ompb.NodeState
	Free   uint64 // bytes
	Known  bool   // it has reported all its containers to this om
}

// Replica is a member of the container's replica set, or a node that reports it.
type Replica struct {
	Node   Node
	Member bool
	Report *dnpb.ContainerReport // the latest of the node; nil: none

	Verified     bool // it carried out a reconciliation, and its content has not changed since
	Compared     bool // the same, but its content may have changed
	RepairFailed bool // several attempts have failed
	Busy         bool // an order for it is running, or has to wait after a failure
}

// Container is the input of Evaluate.
type Container struct {
	Info     *ompb.ContainerInfo // as the metadata records it
	Factor   int                 // replicas wanted
	Listed   bool                // om has blocks of it that are not freed, or nothing depends on it
	Replicas []Replica
	Arriving int                   // copies to further nodes under way
	Domains  []fleet.FailureDomain // of nodes that could take a replica
	Settled  bool                  // the Suspect condition has lasted for a while
	// Incomplete: a datanode has found that its replica lacks blocks that om lists.
	Incomplete bool
	// MaintenanceMinimum replicas must be elsewhere while nodes are in maintenance.
	MaintenanceMinimum int
	Checking           bool // its replicas are about to be compared with om's list
	Lacks              bool // om lists blocks that no replica has, or too few shards
	Fruitless          bool // a rebuild or a conversion has found no block that can be read

	// Shards lists the members of an encoded container, in order. None of its Replicas is a member.
	Shards        []Shard
	Strays        []Shard // all other reported shards
	Rebuilding    []int   // numbers of the shards that are being rebuilt
	LeastExposure int     // that its shards could have on the nodes in service
	Goal          Goal
}

// OnlyListedBlocksCount reports whether no block that om does not list is worth a copy: after the fence none can be
// committed, and after a fruitless order none can be read. Only the fence allows their removal.
func (c *Container) OnlyListedBlocksCount() bool { return c.Info.Fenced || c.Fruitless }

// DomainsWithout returns the failure domains of all members but the dead ones and the given node.
func (c *Container) DomainsWithout(node string) (domains []fleet.FailureDomain) {
	for _, r := range c.Replicas {
		if r.Member && r.Node.Health != fleet.Dead && r.Node.ID != node {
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

// Members returns the replicas or the shards of which the container consists.
func (c *Container) Members() (list []Replica) {
	for _, r := range c.Replicas {
		if r.Member {
			list = append(list, r)
		}
	}
	for _, sh := range c.Shards {
		list = append(list, sh.Replica)
	}
	return list
}
