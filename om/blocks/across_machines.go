// With a datanode for each disk, a machine can hold several copies of a block. These rules keep new blocks from
// depending on one machine.

package blocks

import (
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/rpc"
	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// leastAcks returns how many of the nodes must acknowledge a block, see fleet.Policy.LeastAcks.
func (a *allocator) leastAcks(r allocRequest, nodes []*commonpb.Node) int {
	if !a.cfg.AcrossMachines {
		return 0 // saves an allocation for each lease
	}
	return a.policy(r).LeastAcks(r.layout, domainsOf(nodes))
}

// withNeighbours extends the list of datanodes that a client has excluded. If the client could not reach one of them,
// the whole host may be down, so all datanodes on that host are excluded too.
func (a *allocator) withNeighbours(excluded, unreachable []string) []string {
	for _, lost := range a.nodes.Find(unreachable) {
		if !slices.Contains(excluded, lost.Id) {
			continue
		}
		for _, n := range a.nodes.All() {
			if rpc.HostOf(n.Node.Address) == rpc.HostOf(lost.Address) && !slices.Contains(excluded, n.Node.Id) {
				excluded = append(excluded, n.Node.Id)
			}
		}
	}
	return excluded
}

// explainOneMachine returns the error for a request whose blocks would depend on one machine.
func (a *allocator) explainOneMachine(r allocRequest) error {
	failed := r.excludedNodes
	if r.excludesFull {
		failed = nil // some of the excluded datanodes work, and the request does not say which
	}
	working := a.view.Candidates(failed, fleet.EvenIfFull)
	severalMachinesWork := fleet.ReplicaTolerance(fleet.Domains(working)).Machines > 0
	if severalMachinesWork {
		return ozerr.New(ozerr.DiskFull, "a block must be on two machines or more, and only one has free space")
	}
	return ozerr.New(ozerr.Unavailable, "a block must be on two machines or more, and only one has working datanodes")
}

// concentrationTest returns a test of whether an open container is on too few machines. It is, if a new container
// would survive the loss of more machines. It then has to close, because only closed containers are moved.
func (a *allocator) concentrationTest() func(*ompb.ContainerInfo) bool {
	candidates := a.view.Candidates(nil, a.cfg.MinFree)
	// bestPossible and survives are numbers of machines that may be lost.
	bestPossible := fleet.ReplicaTolerance(fleet.Domains(candidates)).Machines
	return func(c *ompb.ContainerInfo) bool {
		parity := len(c.Nodes) - max(c.Stripes().Data, 1) // how many replicas or shards may be lost
		survives := fleet.ToleranceOf(domainsOf(a.nodes.Find(c.Nodes)), parity).Machines
		if survives >= min(bestPossible, parity) {
			return false // no placement could do better
		}
		// Compare with the container that the same kind of request would get now.
		r := allocRequest{replication: c.Replication, scheme: c.Scheme, small: c.Stripes().Data <= 1}
		r.wanted = a.wantedScheme(r)
		r.layout, _ = a.layout(r) // replicas, if the datanodes are full
		return survives < r.toleranceOn(candidates).Machines
	}
}

func domainsOf(nodes []*commonpb.Node) (domains []fleet.FailureDomain) {
	for _, n := range nodes {
		domains = append(domains, fleet.DomainOf(n))
	}
	return domains
}
