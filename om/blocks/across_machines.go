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

// acksToSurviveMachineLoss returns how many of the nodes must acknowledge a block, see fleet.Policy.LeastAcks.
func (a *allocator) acksToSurviveMachineLoss(r allocRequest, nodes []*commonpb.Node) int {
	if !a.cfg.AcrossMachines {
		return 0 // saves an allocation for each lease
	}
	return a.policy(r).LeastAcks(r.layout, domainsOf(nodes))
}

// spansEnoughMachines reports whether a block on the nodes can survive the loss of a machine, if the request needs
// that.
//
// The more of the nodes share a machine, the more acknowledgements a write needs. Three replicas on a single machine
// would need four, which no write can get.
func (a *allocator) spansEnoughMachines(req allocRequest, nodes []*commonpb.Node) bool {
	return a.acksToSurviveMachineLoss(req, nodes) <= len(nodes)
}

// excludeUnreachableHosts adds to the excluded datanodes all those that share a host with a datanode that the client
// could not reach, because the whole host may be down. It returns the extended list.
func (a *allocator) excludeUnreachableHosts(excluded, unreachable []string) []string {
	for _, unreachableNode := range a.nodes.Find(unreachable) {
		if !slices.Contains(excluded, unreachableNode.Id) {
			// The caller has lifted the exclusion because the datanode has restarted since. So its host is up.
			continue
		}
		for _, other := range a.nodes.All() {
			isOnSameHost := rpc.HostOf(other.Node.Address) == rpc.HostOf(unreachableNode.Address)
			if isOnSameHost && !slices.Contains(excluded, other.Node.Id) {
				excluded = append(excluded, other.Node.Id)
			}
		}
	}
	return excluded
}

// explainOneMachine returns the error for a request whose blocks cannot be spread over several machines: DiskFull if
// the other machines only lack space, and Unavailable if their datanodes have failed.
func (a *allocator) explainOneMachine(req allocRequest) error {
	workingNodes := a.view.Candidates(req.knownFailedNodes(), fleet.EvenIfFull)
	losableMachines := fleet.ReplicaTolerance(fleet.Domains(workingNodes)).Machines
	if losableMachines > 0 { // so at least two machines work
		return ozerr.New(ozerr.DiskFull, "a block must be on two machines or more, and only one has free space")
	}
	return ozerr.New(ozerr.Unavailable, "a block must be on two machines or more, and only one has working datanodes")
}

// isOnTooFewMachines reports whether a new container on the candidate datanodes would have a higher tolerance than the
// given container. The tolerance is the number of machines that can be lost without losing data. No container on the
// candidates can exceed toleranceLimit.
func (a *allocator) isOnTooFewMachines(container *ompb.ContainerInfo, candidates []fleet.Candidate,
	toleranceLimit int) bool {
	nodesNeededToRead := max(container.Stripes().Data, 1) // the data shards, or one replica
	spareNodes := len(container.Nodes) - nodesNeededToRead
	locations := domainsOf(a.nodes.Find(container.Nodes))
	currentTolerance := fleet.ToleranceOf(locations, spareNodes).Machines

	// Try two cheap upper bounds before working out a new placement.
	if currentTolerance >= toleranceLimit {
		return false
	}
	if currentTolerance >= spareNodes {
		return false // each lost machine costs at least one datanode, so no placement could do better
	}

	replacement := a.requestForReplacement(container)
	replacementTolerance := replacement.toleranceOn(candidates).Machines
	return replacementTolerance > currentTolerance
}

// requestForReplacement returns a request for a new container of the same kind as the given one. The request is only
// used to judge whether a new container would be safer, and nothing is written with it.
func (a *allocator) requestForReplacement(container *ompb.ContainerInfo) allocRequest {
	req := allocRequest{
		replication: container.Replication,
		scheme:      container.Scheme,
		wholeCopies: container.Stripes().Data <= 1, // its blocks are not split into several data shards
	}

	// Resolve the name of the erasure coding scheme, such as "auto", to numbers of shards, such as 6+3.
	req.wanted = a.wantedScheme(req)
	// Narrow that to what fits on the datanodes now, such as 4+3. If they are too full for any scheme, make do with the
	// fallback, plain replication.
	req.layout, _ = a.feasibleScheme(req)
	return req
}

func domainsOf(nodes []*commonpb.Node) (domains []fleet.FailureDomain) {
	for _, n := range nodes {
		domains = append(domains, fleet.DomainOf(n))
	}
	return domains
}
