package om

import (
	"slices"

	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// addInMemoryFacts completes a response that was read from the tables with what om keeps only in memory. Most of that
// comes from the heartbeats of the datanodes, such as their health and their used space.
func (s *Server) addInMemoryFacts(tx *table.Txn, resp *ompb.Response) {
	switch result := resp.Result.(type) {
	case *ompb.Response_Key:
		// Tell the reader for how long the blocks stay readable if the object is deleted meanwhile.
		result.Key.KeptNs = int64(s.cfg.Blocks.DeleteGrace)
		s.orderReplicas(result.Key.Locations)
	case *ompb.Response_BlockPage:
		s.orderReplicas(result.BlockPage.Locations)
	case *ompb.Response_ContainerBlocks:
		s.dropOldAddresses(result.ContainerBlocks.Nodes)
	case *ompb.Response_Nodes:
		for _, node := range result.Nodes.Nodes {
			s.addHeartbeatFacts(node)
		}
	case *ompb.Response_Containers:
		const withReplicas = false
		s.fillUsageAndHealth(tx, result.Containers.Containers, withReplicas)
	case *ompb.Response_Container:
		const withReplicas = true
		s.fillUsageAndHealth(tx, []*ompb.ContainerInfo{result.Container}, withReplicas)
	case *ompb.Response_Bucket:
		s.correctHistorySizes(result.Bucket)
	case *ompb.Response_Buckets:
		s.correctHistorySizes(result.Buckets.Buckets...)
	}
}

// correctHistorySizes corrects the size of each bucket's past versions. The tables have only the sum of the versions'
// sizes, which is too high if versions share their blocks.
func (s *Server) correctHistorySizes(buckets ...*ompb.BucketInfo) {
	for _, b := range buckets {
		if h := b.GetHistory(); h != nil {
			h.Bytes = s.history.OwnBytes(b.Id, h.Bytes)
		}
	}
}

// fillUsageAndHealth fills in the size of each container, as the datanodes have reported it. On the leader it also
// fills in the container's health and, if withReplicas is set, the list of its replicas.
func (s *Server) fillUsageAndHealth(tx *table.Txn, containers []*ompb.ContainerInfo, withReplicas bool) {
	for _, container := range containers {
		container.UsedBytes, container.Blocks = s.view.Usage(container.Id, container.Nodes)
	}
	if leader := s.currentTerm(); leader != nil {
		leader.repair.AddHealth(tx, containers, withReplicas)
	}
}

// addHeartbeatFacts adds to the row of a datanode what is known from its heartbeats. The leader also says whether the
// datanode has been replaced.
func (s *Server) addHeartbeatFacts(n *ompb.NodeInfo) {
	reported := s.view.Status(n.GetNode().GetId())
	n.Health = string(reported.Health)
	n.Capacity = reported.Capacity
	n.Used = reported.Used
	n.Remaining = reported.Remaining
	n.Containers = uint64(reported.Containers)
	n.Version = reported.Version
	for _, d := range reported.Disks {
		n.Disks = append(n.Disks, &ompb.NodeDisk{Path: d.Path, Failed: d.Failed, Reason: d.Reason,
			Capacity: d.Capacity, Used: d.Used, Remaining: d.Remaining})
	}
	if leader := s.currentTerm(); leader != nil {
		n.Replaced = leader.repair.Replaced(n.GetNode().GetId())
	}
	if !reported.Seen.IsZero() {
		n.LastHeartbeatNs = reported.Seen.UnixNano()
	}
}

// orderReplicas prepares the datanodes of each container for a reader, which tries them in order.
func (s *Server) orderReplicas(locations map[uint64]*ompb.Replicas) {
	for _, replicas := range locations {
		s.dropOldAddresses(replicas.Nodes)
		if replicas.Encoding == nil { // else the order says which shard a node has
			s.healthiestFirst(replicas.Nodes)
		}
	}
}

// dropOldAddresses keeps clients from dialling datanodes that have long been away.
func (s *Server) dropOldAddresses(nodes []*commonpb.Node) {
	for i, n := range nodes {
		nodes[i] = s.view.Dialable(n)
	}
}

// healthiestFirst orders replicas for reading: healthy before stale before dead.
func (s *Server) healthiestFirst(nodes []*commonpb.Node) {
	rank := func(n *commonpb.Node) int {
		switch s.view.Health(n.Id) {
		case fleet.Healthy:
			return 0
		case fleet.Stale:
			return 1
		}
		return 2
	}
	slices.SortStableFunc(nodes, func(a, b *commonpb.Node) int { return rank(a) - rank(b) })
}
