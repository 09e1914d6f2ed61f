// An unhealthy replica or shard may refuse deletions for ever, because it stays if no other datanode has its blocks.
// Such a log must not stop the deletions in other containers.

package blocks

import (
	"slices"

	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// unhealthyHolders returns the datanodes that report an unhealthy replica or shard of a container.
func (g *collector) unhealthyHolders(container uint64) (nodes []string) {
	for _, node := range g.view.Holders(container) {
		if r, _ := g.view.Replica(node, container); r.GetState() == dnpb.ContainerState_UNHEALTHY {
			nodes = append(nodes, node)
		}
	}
	for _, shard := range g.view.Shards(container) {
		if shard.Report.GetState() == dnpb.ContainerState_UNHEALTHY {
			nodes = append(nodes, shard.Node)
		}
	}
	return nodes
}

// splitByHealth divides the blocks that a datanode has to delete by the health of the replica or shard that holds them.
//
// An unhealthy replica may refuse deletions, and one refusal fails the whole delete command. So the two groups must be
// sent to the datanode separately.
func (g *collector) splitByHealth(node string, blocks []*pendingDelete) (healthy, unhealthy []*pendingDelete) {
	isUnhealthy := map[uint64]bool{} // a cache, by container
	for _, block := range blocks {
		container := block.row.GetId().GetContainer()
		if _, isCached := isUnhealthy[container]; !isCached {
			isUnhealthy[container] = slices.Contains(g.unhealthyHolders(container), node)
		}
		if isUnhealthy[container] {
			unhealthy = append(unhealthy, block)
		} else {
			healthy = append(healthy, block)
		}
	}
	return healthy, unhealthy
}

// skipUnhealthyReplicas stops waiting for deletions in unhealthy replicas and shards, which may never be confirmed.
// The leftover blocks are quarantined later, when the replica or shard is repaired.
func (g *collector) skipUnhealthyReplicas() {
	g.mu.Lock()
	defer g.mu.Unlock()

	affectedNodes := map[string]bool{}
	for container, blocks := range g.pendingByContainer {
		for _, node := range g.unhealthyHolders(container) {
			for block := range blocks {
				if block.awaitedNodes[node] {
					affectedNodes[node] = true
					g.noteDeleted(block, node) // as if the datanode had confirmed the deletion
				}
			}
		}
	}

	// A delete command (order) that includes a skipped block may keep failing as a whole. So withdraw the commands of
	// these datanodes, and queue their remaining deletions to be sent again.
	for node := range affectedNodes {
		g.orders.WithdrawDeletions(node)
		g.unsent[node] = g.waitingFor(node)
	}
}

// waitingFor returns the blocks whose deletion a node has not confirmed. The caller holds mu.
func (g *collector) waitingFor(node string) (blocks []*pendingDelete) {
	for _, pending := range g.pendingByContainer {
		for block := range pending {
			if block.awaitedNodes[node] {
				blocks = append(blocks, block)
			}
		}
	}
	return blocks
}
