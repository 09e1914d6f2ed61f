package planner

import (
	"maps"
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/diskspace"
	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/om/repair/evaluation"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Datanode is a registered datanode.
type Datanode struct {
	evaluation.Node
	Address *commonpb.Node
	Space   diskspace.Datanode
	Failed  bool // all its disks have failed or do not respond
}

// Facts describe a cluster at one time.
type Facts struct {
	Datanodes map[string]Datanode // by id
	// Permanent lists the datanodes that are expected to stay, regardless of their health.
	Permanent []fleet.Candidate
	Replicas  int          // that the replication THREE stands for
	Uploads   fleet.Policy // of a bucket with the default redundancy
	Running   *Load
}

// Cluster answers questions about a cluster. The answers depend only on the Facts, which must not change. A Cluster is
// not safe for concurrent use, because it caches answers.
type Cluster struct {
	Facts
	targets []Datanode                   // may get a new replica or shard if they have space; ordered by id
	absent  map[fleet.FailureDomain]bool // see findAbsentMachines
	layouts map[ompb.Scheme]*layout
}

// NewCluster returns the cluster with these facts. Its targets for new replicas and shards are the healthy datanodes in
// service that have reported all their containers, ordered by id.
func NewCluster(f Facts) *Cluster {
	c := &Cluster{Facts: f, absent: findAbsentMachines(f.Datanodes), layouts: map[ompb.Scheme]*layout{}}
	for _, id := range slices.Sorted(maps.Keys(f.Datanodes)) {
		n := f.Datanodes[id]
		isUp := n.Health == fleet.Healthy && n.HasReported
		if isUp && n.State == ompb.InService {
			c.targets = append(c.targets, n)
		}
	}
	return c
}

// Domains returns the failure domains of the datanodes that may get a new replica or shard, each once.
func (c *Cluster) Domains() (domains []fleet.FailureDomain) {
	for _, n := range c.targets {
		if !slices.Contains(domains, n.Domain) {
			domains = append(domains, n.Domain)
		}
	}
	return domains
}

// Capacity returns the bytes of the datanodes that may get a new replica or shard.
func (c *Cluster) Capacity() (bytes uint64) {
	for _, n := range c.targets {
		bytes += n.Space.Capacity
	}
	return bytes
}

// AnyBackfillFull reports whether repairs cannot use one of the working datanodes for lack of space.
func (c *Cluster) AnyBackfillFull() bool {
	return slices.ContainsFunc(c.targets, func(n Datanode) bool {
		return !n.Failed && n.Space.Available(diskspace.Repair) < 0
	})
}

// candidates returns datanodes for the functions of package fleet. They have no free bytes, so that of equally safe
// datanodes those functions take the first.
func candidates(nodes []Datanode) []fleet.Candidate {
	list := make([]fleet.Candidate, len(nodes))
	for i, n := range nodes {
		list[i] = fleet.Candidate{ID: n.ID, Domain: n.Domain}
	}
	return list
}

// pickFirst replaces the random choice in the functions of package fleet, so that a plan is reproducible.
func pickFirst(int) int { return 0 }
