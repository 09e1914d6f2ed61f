package om

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/repair"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// redundantServer returns a server with short repair intervals, its datanodes, and the ids of its open
// containers, each of which has a key.
func redundantServer(t *testing.T, nodes int) (*Server, []*fakeNode, *clock, []uint64) {
	cfg, clk := testConfig(t, t.TempDir())
	cfg.Repair.Interval, cfg.Repair.Settle = 5*time.Millisecond, 0
	s := openServer(t, cfg)
	t.Cleanup(func() { closeServer(t, s) })
	all := startNodes(t, s, nodes)
	ref := makeBucket(t, s)
	var ids []uint64
	for i, l := range leaseBlocks(t, s, 8, "THREE") {
		commit(t, s, ref, string(rune('a'+i)), l, 10)
		if slices.Contains(ids, l.Id.Container) {
			continue
		}
		ids = append(ids, l.Id.Container)
		for _, r := range l.Replicas {
			n := all[slices.IndexFunc(all, func(n *fakeNode) bool { return n.beat.Node.Id == r.Id })]
			n.report(l.Id.Container, dnpb.ContainerState_OPEN, 10)
		}
	}
	for _, n := range all {
		for _, c := range n.beat.Containers {
			c.Blocks = 1
		}
		n.heartbeat()
	}
	return s, all, clk, ids
}

func nodeInfo(t *testing.T, s *Server, id string) *ompb.NodeInfo {
	t.Helper()
	for _, n := range submit(t, s, &ompb.Request{Op: &ompb.Request_ListNodes{ListNodes: &ompb.ListNodes{}}}).GetNodes().Nodes {
		if n.Node.Id == id {
			return n
		}
	}
	return nil
}

func setNodeState(t *testing.T, s *Server, id string, to ompb.NodeState) {
	t.Helper()
	submit(t, s, &ompb.Request{User: "u", Op: &ompb.Request_SetNodeState{SetNodeState: &ompb.SetNodeState{Node: id, OpState: string(to)}}})
}

// elsewhere reports whether every container is closed and has three replicas, none of them on the node.
func elsewhere(t *testing.T, s *Server, ids []uint64, node string) bool {
	for _, id := range ids {
		c := containerInfo(t, s, id)
		if c.State != dnpb.ContainerState_CLOSED || len(c.Nodes) != 3 || slices.Contains(c.Nodes, node) {
			return false
		}
	}
	return true
}

func TestADeadDatanodeIsReplacedAndForgotten(t *testing.T) {
	s, all, clk, ids := redundantServer(t, 4)
	victim := containerInfo(t, s, ids[0]).Nodes[0]
	rest := slices.DeleteFunc(slices.Clone(all), func(n *fakeNode) bool { return n.beat.Node.Id == victim })
	forget := &ompb.Request{User: "u", Op: &ompb.Request_ForgetNode{ForgetNode: &ompb.ForgetNode{Node: victim}}}
	if _, err := s.Submit(testContext(t), forget); !errors.Is(err, ozerr.InvalidRequest) {
		t.Errorf("forgetting a living datanode: %v", err)
	}
	clk.advance(121 * time.Second)
	if nodeInfo(t, s, victim).Replaced {
		t.Error("the datanode counts as replaced before its containers are copied")
	}
	until(t, rest, "three replicas without the dead datanode", func() bool {
		return elsewhere(t, s, ids, victim) && nodeInfo(t, s, victim).Replaced
	})
	report := submit(t, s, &ompb.Request{Op: &ompb.Request_GetReplication{GetReplication: &ompb.GetReplication{}}}).GetReplication()
	if !report.LeaderReady {
		t.Errorf("got the report %v, want a ready leader", report)
	}
	if !report.Running {
		t.Errorf("got the report %v, want a running manager", report)
	}
	for _, health := range []string{"UNDER_REPLICATED", "MISSING"} {
		if got := report.ByHealth[health]; got != 0 {
			t.Errorf("%d containers are %s, want none", got, health)
		}
	}
	clk.advance(repair.DefaultConfig().ForgetAfter)
	until(t, rest, "the dead datanode is forgotten", func() bool { return nodeInfo(t, s, victim) == nil })
	back := all[slices.IndexFunc(all, func(n *fakeNode) bool { return n.beat.Node.Id == victim })]
	until(t, append(rest, back), "its old replicas are deleted when it returns", func() bool {
		return nodeInfo(t, s, victim) != nil && len(back.beat.Containers) == 0
	})
}

func TestDecommissionAndRecommission(t *testing.T) {
	s, all, _, ids := redundantServer(t, 4)
	leaver := containerInfo(t, s, ids[0]).Nodes[0]
	for _, st := range []ompb.NodeState{ompb.Decommissioned, ompb.InMaintenance} {
		_, err := s.Submit(testContext(t), &ompb.Request{User: "u", Op: &ompb.Request_SetNodeState{SetNodeState: &ompb.SetNodeState{Node: leaver, OpState: string(st)}}})
		if !errors.Is(err, ozerr.InvalidArgument) {
			t.Errorf("setting %s by hand: %v", st, err)
		}
	}
	setNodeState(t, s, leaver, ompb.Decommissioning)
	for _, l := range leaseBlocks(t, s, 20, "THREE") {
		for _, n := range l.Replicas {
			if n.Id == leaver {
				t.Fatal("a lease on a datanode that is leaving")
			}
		}
	}
	until(t, all, "everything is elsewhere", func() bool {
		return elsewhere(t, s, ids, leaver) && nodeInfo(t, s, leaver).State() == ompb.Decommissioned
	})
	n := all[slices.IndexFunc(all, func(n *fakeNode) bool { return n.beat.Node.Id == leaver })]
	if len(n.beat.Containers) == 0 {
		t.Error("the decommissioned datanode has no replicas, want them kept until it is in service again")
	}
	setNodeState(t, s, leaver, ompb.InService)
	until(t, all, "what is too much is deleted", func() bool { return len(n.beat.Containers) == 0 })
}

func TestMaintenanceBeginsWhenEnoughIsElsewhere(t *testing.T) {
	s, all, clk, ids := redundantServer(t, 3)
	off := containerInfo(t, s, ids[0]).Nodes[0]
	setNodeState(t, s, off, ompb.EnteringMaintenance)
	until(t, all, "in maintenance", func() bool { return nodeInfo(t, s, off).State() == ompb.InMaintenance })
	rest := slices.DeleteFunc(slices.Clone(all), func(n *fakeNode) bool { return n.beat.Node.Id == off })
	clk.advance(121 * time.Second)
	until(t, rest, "dead", func() bool { return nodeInfo(t, s, off).Health == "DEAD" })
	for _, id := range ids {
		info := submit(t, s, &ompb.Request{Op: &ompb.Request_GetContainer{GetContainer: &ompb.GetContainer{Container: id}}}).GetContainer()
		if info.Health != "HEALTHY" {
			t.Errorf("container %v in maintenance: health: got %q, want %q", id, info.Health, "HEALTHY")
		}
		if len(info.Replicas) != 3 {
			t.Errorf("container %v in maintenance: replicas: got %v, want 3", id, len(info.Replicas))
		}
	}
}

func TestBadBlocksAreOrderedAnew(t *testing.T) {
	for _, by := range []string{"reader", "datanode"} {
		t.Run(by, func(t *testing.T) {
			s, all, _, ids := redundantServer(t, 3)
			accused, local := all[1], uint64(77)
			id := &commonpb.BlockID{Container: ids[0], Local: local}
			if by == "reader" {
				submit(t, s, &ompb.Request{User: "u", Op: &ompb.Request_ReportBadReplica{ReportBadReplica: &ompb.ReportBadReplica{
					Block: id, NodeId: accused.beat.Node.Id, Reason: "checksum"}}})
			} else {
				accused.beat.BadBlocks = []*dnpb.BadBlock{{Block: id, Reason: "scrub"}}
				accused.heartbeat()
				accused.beat.BadBlocks = nil
			}
			repaired := func(n *fakeNode) bool {
				return slices.ContainsFunc(n.taken, func(o *dnpb.Order) bool {
					r := o.GetReconcileContainer()
					return r.GetContainer() == ids[0] && r.Verify && slices.Equal(r.Locals, []uint64{local}) && len(r.Sources) == 2
				})
			}
			until(t, all, "the order", func() bool { return repaired(accused) })
			if repaired(all[0]) {
				t.Error("node 0 got an order to repair the block, want one only for the accused node")
			} else if repaired(all[2]) {
				t.Error("node 2 got an order to repair the block, want one only for the accused node")
			}
		})
	}
}

// TestOrdersThatFailAreGivenElsewhere: if one datanode cannot copy a container, another one does.
func TestOrdersThatFailAreGivenElsewhere(t *testing.T) {
	s, all, clk, ids := redundantServer(t, 5)
	members := containerInfo(t, s, ids[0]).Nodes
	victim := members[0]
	var rest, spare []*fakeNode
	for _, n := range all {
		if id := n.beat.Node.Id; id != victim {
			rest = append(rest, n)
			if !slices.Contains(members, id) {
				spare = append(spare, n)
			}
		}
	}
	spare[0].refuses = true
	clk.advance(121 * time.Second)
	until(t, rest, "replaced by another", func() bool {
		c := containerInfo(t, s, ids[0])
		return len(c.Nodes) == 3 && !slices.Contains(c.Nodes, victim) && slices.Contains(c.Nodes, spare[1].beat.Node.Id)
	})
}

// An administrator cancels a decommission at the moment when it would be complete. The last command
// wins, although the current round has read the state before it.
func TestRecommissionWinsARace(t *testing.T) {
	cfg, _ := testConfig(t, t.TempDir())
	cfg.TaskInterval = time.Hour // the rounds are made here
	s := openServer(t, cfg)
	defer closeServer(t, s)
	id := startNodes(t, s, 1)[0].beat.Node.Id
	ctx, repair := testContext(t), s.currentTerm().repair
	for _, seen := range []ompb.NodeState{ompb.Decommissioning, ompb.EnteringMaintenance} {
		setNodeState(t, s, id, seen)
		round := s.currentTerm().nodes.Get(id)
		setNodeState(t, s, id, ompb.InService)
		if err := repair.AdvanceNode(ctx, round, ompb.Decommissioned); err != nil {
			t.Fatal(err)
		}
		if got := nodeInfo(t, s, id).State(); got != ompb.InService {
			t.Errorf("in service by the administrator, who saw %s, and now %s", seen, got)
		}
	}
}

// TestADatanodeUnderAnotherName: disks were moved to a datanode with a new id. Their replicas become
// members of the replica sets, even if they are the only ones.
func TestADatanodeUnderAnotherName(t *testing.T) {
	for _, replication := range []string{"ONE", "THREE"} {
		t.Run(replication, func(t *testing.T) {
			cfg, clk := testConfig(t, t.TempDir())
			cfg.Repair.Interval, cfg.Repair.Settle = 5*time.Millisecond, 0
			s := openServer(t, cfg)
			t.Cleanup(func() { closeServer(t, s) })
			all := startNodes(t, s, 3)
			l := leaseBlocks(t, s, 1, replication)[0]
			commit(t, s, makeBucket(t, s), "key", l, 10)
			for _, n := range all {
				if slices.ContainsFunc(l.Replicas, func(r *commonpb.Node) bool { return r.Id == n.beat.Node.Id }) {
					n.beat.Containers = []*dnpb.ContainerReport{{Id: l.Id.Container, State: dnpb.ContainerState_OPEN, UsedBytes: 10, Blocks: 1}}
				}
				n.heartbeat()
			}
			old := l.Replicas[0].Id
			moved := all[slices.IndexFunc(all, func(n *fakeNode) bool { return n.beat.Node.Id == old })]
			moved.beat.Node = &commonpb.Node{Id: "new", Host: "new", Address: "new:9859"}
			clk.advance(121 * time.Second)
			until(t, all, "taken in", func() bool {
				c := containerInfo(t, s, l.Id.Container)
				return c.Health == "HEALTHY" && len(c.Nodes) == len(l.Replicas) && slices.Contains(c.Nodes, "new") && !slices.Contains(c.Nodes, old)
			})
		})
	}
}
