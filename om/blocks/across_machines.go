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

// isOnTooFewMachines reports whether a new container on the candidate datanodes would survive the loss of more machines
// than the given container does. maxLosableMachines is the best that replicas on the candidates can achieve.
func (a *allocator) isOnTooFewMachines(container *ompb.ContainerInfo, candidates []fleet.Candidate,
	maxLosableMachines int) bool {
	nodesNeededToRead := max(container.Stripes().Data, 1) // the data shards, or one replica
	losableNodes := len(container.Nodes) - nodesNeededToRead
	losableMachines := fleet.ToleranceOf(domainsOf(a.nodes.Find(container.Nodes)), losableNodes).Machines
	if losableMachines >= min(maxLosableMachines, losableNodes) {
		return false // no placement could do better
	}
	return losableMachines < a.requestForReplacement(container).toleranceOn(candidates).Machines
}

// requestForReplacement returns a request for a new container of the same kind as the given one.
func (a *allocator) requestForReplacement(container *ompb.ContainerInfo) allocRequest {
	req := allocRequest{replication: container.Replication, scheme: container.Scheme}

	// Small blocks are never split into data shards. So to get whole copies again, ask for small blocks.
	holdsWholeCopies := container.Stripes().Data <= 1
	req.small = holdsWholeCopies

	req.wanted = a.wantedScheme(req)
	req.layout, _ = a.feasibleScheme(req) // fails only if the datanodes are full, and then returns plain replication
	return req
}

func domainsOf(nodes []*commonpb.Node) (domains []fleet.FailureDomain) {
	for _, n := range nodes {
		domains = append(domains, fleet.DomainOf(n))
	}
	return domains
}
