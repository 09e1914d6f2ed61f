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

// splitByHealth separates the blocks in a node's unhealthy logs from the others, because an order fails as a whole.
func (g *collector) splitByHealth(node string, all []*pendingDelete) (healthy, unhealthy []*pendingDelete) {
	isUnhealthy := map[uint64]bool{}
	for _, block := range all {
		id := block.row.GetId().GetContainer()
		if _, known := isUnhealthy[id]; !known {
			isUnhealthy[id] = slices.Contains(g.unhealthyHolders(id), node)
		}
		if isUnhealthy[id] {
			unhealthy = append(unhealthy, block)
		} else {
			healthy = append(healthy, block)
		}
	}
	return healthy, unhealthy
}

// skipUnhealthyLogs stops waiting for deletions in unhealthy replicas and shards, which may never be confirmed. The
// repair of such a log quarantines the blocks instead.
func (g *collector) skipUnhealthyLogs() {
	g.mu.Lock()
	defer g.mu.Unlock()
	skipped := map[string]bool{}
	for container, pending := range g.waiting {
		for _, node := range g.unhealthyHolders(container) {
			for block := range pending {
				if block.waiting[node] {
					skipped[node] = true
					g.noteDeleted(block, node) // as if the node had confirmed the deletion
				}
			}
		}
	}
	// The node's other deletions may share an order with the skipped ones, and fail with them. So they are ordered
	// anew.
	for node := range skipped {
		g.orders.WithdrawDeletions(node)
		g.unordered[node] = g.waitingFor(node)
	}
}

// waitingFor returns the blocks whose deletion a node has not confirmed. The caller holds mu.
func (g *collector) waitingFor(node string) (blocks []*pendingDelete) {
	for _, pending := range g.waiting {
		for block := range pending {
			if block.waiting[node] {
				blocks = append(blocks, block)
			}
		}
	}
	return blocks
}
