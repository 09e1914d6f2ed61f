package om

import (
	"slices"

	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// addReported adds to a response what is not in the tables but known from heartbeats, such as health and
// used space.
func (s *Server) addReported(tx *table.Txn, resp *ompb.Response) {
	switch r := resp.Result.(type) {
	case *ompb.Response_Key:
		r.Key.KeptNs = int64(s.cfg.Blocks.DeleteGrace)
		s.orderReplicas(r.Key.Locations)
	case *ompb.Response_BlockPage:
		s.orderReplicas(r.BlockPage.Locations)
	case *ompb.Response_ContainerBlocks:
		s.dropOldAddresses(r.ContainerBlocks.Nodes)
	case *ompb.Response_Nodes:
		for _, n := range r.Nodes.Nodes {
			s.addHeartbeatFacts(n)
		}
	case *ompb.Response_Containers:
		const withReplicas = false
		s.fillUsageAndHealth(tx, r.Containers.Containers, withReplicas)
	case *ompb.Response_Container:
		const withReplicas = true
		s.fillUsageAndHealth(tx, []*ompb.ContainerInfo{r.Container}, withReplicas)
	case *ompb.Response_Bucket:
		s.subtractSharedHistory(r.Bucket)
	case *ompb.Response_Buckets:
		s.subtractSharedHistory(r.Buckets.Buckets...)
	}
}

// subtractSharedHistory corrects the sizes of the histories, of which the state machine knows only the sum.
func (s *Server) subtractSharedHistory(buckets ...*ompb.BucketInfo) {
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
	st := s.view.Status(n.GetNode().GetId())
	n.Health = string(st.Health)
	n.Capacity = st.Capacity
	n.Used = st.Used
	n.Remaining = st.Remaining
	n.Containers = uint64(st.Containers)
	n.Version = st.Version
	for _, d := range st.Disks {
		n.Disks = append(n.Disks, &ompb.NodeDisk{Path: d.Path, Failed: d.Failed, Reason: d.Reason,
			Capacity: d.Capacity, Used: d.Used, Remaining: d.Remaining})
	}
	if t := s.currentTerm(); t != nil {
		n.Replaced = t.repair.Replaced(n.GetNode().GetId())
	}
	if !st.Seen.IsZero() {
		n.LastHeartbeatNs = st.Seen.UnixNano()
	}
}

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
