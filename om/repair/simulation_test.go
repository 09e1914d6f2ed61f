package repair

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/rs/zerolog"
	"pgregory.net/rapid"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/om/ids"
	"github.com/mini-ozone/mini-ozone/om/repair/evaluation"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

const (
	simTick  = 3 * time.Second
	simRound = 10 * time.Second
	// simCapacity is the capacity of a datanode in bytes. A block takes ten.
	simCapacity = 1000
)

// simulation has a Manager and simulated datanodes that carry out its orders. It has its own clock.
type simulation struct {
	*rapid.T
	now    time.Time
	nodes  []*simNode
	log    map[uint64]*ompb.ContainerInfo
	blocks map[uint64]map[uint64]bool // what the metadata lists, by container
	ids    uint64
	reg    *fleet.Registry
	view   *fleet.View
	orders *fleet.Orders
	repl   *Manager
	audit  *audit
	calm   bool // no order fails
	looked time.Time
}

type simNode struct {
	id       string
	up       bool
	replicas map[uint64]*simReplica
	reported map[uint64]bool // containers that were complete here at the last heartbeat
	done     []uint64
	failed   []*dnpb.OrderFailure
	queue    []*dnpb.Order
	moved    *simNode // the node that has the disks now
}

type simReplica struct {
	state  dnpb.ContainerState
	blocks map[uint64]bool
	rotten bool // no block of it can be read
}

func (r *simReplica) report(id uint64) *dnpb.ContainerReport {
	var sum uint64
	for b := range r.blocks {
		sum += b * 0x9E3779B97F4A7C15
	}
	n := uint64(len(r.blocks))
	return &dnpb.ContainerReport{Id: id, State: r.state, Blocks: n, UsedBytes: 10 * n, Content: sum}
}

func (n *simNode) used() (sum uint64) {
	for id, r := range n.replicas {
		sum += r.report(id).UsedBytes
	}
	return sum
}

func newSimulation(t *rapid.T) *simulation {
	s := &simulation{T: t, now: time.Unix(1_700_000_000, 0), log: map[uint64]*ompb.ContainerInfo{}, blocks: map[uint64]map[uint64]bool{}}
	s.view = fleet.NewView(fleet.DefaultConfig(), func() time.Time { return s.now })
	s.reg = fleet.NewRegistry(s.view)
	s.orders = fleet.NewOrders(ids.New("order", 1000, s.propose))
	cfg := DefaultConfig()
	cfg.MinFree = 0
	cfg.ForgetAfter = 365 * 24 * time.Hour
	cfg.FenceAfter = time.Hour
	cfg.Limit = rapid.SampledFrom([]int{1, 2, 20}).Draw(t, "limit")
	s.repl = newManager(&cfg, zerolog.Nop(), s.view, s.reg, s.orders, s.propose, s.load)
	s.repl.loadContainer, s.repl.now = s.one, func() time.Time { return s.now }
	s.audit = &audit{cluster: &cluster{}, m: s.repl, rows: &s.log, skip: true} // without buckets
	s.repl.catalog = s.audit
	racks := rapid.IntRange(1, 2).Draw(t, "racks")
	for i := range rapid.IntRange(3, 6).Draw(t, "nodes") {
		n := &simNode{id: fmt.Sprintf("dn%d", i), up: true, replicas: map[uint64]*simReplica{}}
		s.nodes = append(s.nodes, n)
		s.reg.Put(&ompb.NodeInfo{Node: &commonpb.Node{Id: n.id, Rack: fmt.Sprintf("/r%d", i%racks)}})
	}
	for id := range uint64(rapid.IntRange(1, 4).Draw(t, "containers")) {
		s.fill(id + 1)
	}
	return s
}

// fill creates a closed container, whose replicas may have orphaned blocks.
func (s *simulation) fill(id uint64) {
	info := &ompb.ContainerInfo{Id: id, State: dnpb.ContainerState_CLOSED, Replication: "THREE",
		CreatedNs: s.now.UnixNano(), ModifiedNs: s.now.UnixNano()}
	if rapid.IntRange(0, 4).Draw(s.T, "single") == 0 {
		info.Replication = "ONE"
	}
	s.blocks[id] = map[uint64]bool{}
	for b := range uint64(rapid.IntRange(0, 4).Draw(s.T, "blocks")) {
		s.blocks[id][b+1] = true
	}
	members := rapid.Permutation(s.nodes).Draw(s.T, "members")[:s.factor(info)]
	for _, n := range members {
		info.Nodes = append(info.Nodes, n.id)
		r := &simReplica{state: dnpb.ContainerState_CLOSED, blocks: maps.Clone(s.blocks[id])}
		if rapid.IntRange(0, 2).Draw(s.T, "orphan") == 0 {
			r.blocks[100+uint64(rapid.IntRange(0, 3).Draw(s.T, "local"))] = true
		}
		n.replicas[id] = r
	}
	s.log[id] = info
}

func (s *simulation) factor(info *ompb.ContainerInfo) int {
	n, _ := fleet.ReplicationFactor(info.Replication, 3)
	return n
}

func (s *simulation) node(id string) *simNode {
	return s.nodes[slices.IndexFunc(s.nodes, func(n *simNode) bool { return n.id == id })]
}

// whole reports whether a node's replica has all blocks that the metadata lists.
func (s *simulation) whole(n *simNode, id uint64) bool {
	r := n.replicas[id]
	if r == nil || r.state == dnpb.ContainerState_UNHEALTHY {
		return false
	}
	for b := range s.blocks[id] {
		if !r.blocks[b] {
			return false
		}
	}
	return true
}

// wholes returns how many members other than but are running and have a complete replica.
func (s *simulation) wholes(info *ompb.ContainerInfo, but string) (n int) {
	for _, id := range info.Nodes {
		if id != but && s.whole(s.node(id), info.Id) && s.node(id).up {
			n++
		}
	}
	return n
}

// reported counts the members whose last heartbeat reported a complete replica.
func (s *simulation) reported(info *ompb.ContainerInfo) (n int) {
	for _, id := range info.Nodes {
		if s.node(id).reported[info.Id] {
			n++
		}
	}
	return n
}

func (s *simulation) load(f func(*ompb.ContainerInfo, func() bool)) error {
	for _, id := range slices.Sorted(maps.Keys(s.log)) {
		f(s.log[id], func() bool { return len(s.blocks[id]) > 0 })
	}
	return nil
}

func (s *simulation) one(id uint64, f func(*ompb.ContainerInfo, func() bool)) error {
	if info := s.log[id]; info != nil {
		f(info, func() bool { return len(s.blocks[id]) > 0 })
	}
	return nil
}

// propose simulates the log. It checks that no change of a replica set loses data.
func (s *simulation) propose(_ context.Context, req *ompb.Request) (*ompb.Response, error) {
	switch op := req.Op.(type) {
	case *ompb.Request_ReserveIds:
		from := s.ids
		s.ids += op.ReserveIds.Count
		return &ompb.Response{Result: &ompb.Response_Ids{Ids: &ompb.IDRange{First: from + 1, End: s.ids + 1}}}, nil
	case *ompb.Request_SetContainerReplicas:
		return &ompb.Response{}, s.setReplicas(op.SetContainerReplicas)
	case *ompb.Request_FenceContainers:
		for _, id := range op.FenceContainers.Containers {
			s.log[id].Fenced = true
		}
		return &ompb.Response{}, nil
	case *ompb.Request_SetMissingBlocks, *ompb.Request_SetBadBlocks:
		return &ompb.Response{}, nil
	case *ompb.Request_ForgetContainers:
		for _, id := range op.ForgetContainers.Containers {
			if len(s.blocks[id]) > 0 {
				s.Fatalf("container %v is forgotten too early: blocks: got %v, want 0", id, len(s.blocks[id]))
			}
			if !s.log[id].Fenced {
				s.Fatalf("container %v is forgotten too early: fenced: got false, want true", id)
			}
			delete(s.log, id)
		}
		return &ompb.Response{}, nil
	case *ompb.Request_SetNodeState:
		return &ompb.Response{}, nil // the caller updates the registry
	}
	s.Fatalf("proposed: %v", req)
	return nil, nil
}

func (s *simulation) setReplicas(r *ompb.SetContainerReplicas) error {
	info := s.log[r.Container]
	before := s.reported(info)
	nodes := slices.DeleteFunc(slices.Clone(info.Nodes), func(id string) bool { return slices.Contains(r.Remove, id) })
	for _, id := range r.Add {
		if !slices.Contains(nodes, id) {
			nodes = append(nodes, id)
		}
	}
	if len(nodes) == 0 {
		return ozerr.New(ozerr.InvalidRequest, "no nodes")
	}
	next := &ompb.ContainerInfo{Id: info.Id, State: info.State, Replication: info.Replication, Fenced: info.Fenced,
		CreatedNs: info.CreatedNs, ModifiedNs: info.ModifiedNs, Nodes: nodes}
	if after := s.reported(next); after < before && after < s.factor(info) && len(s.blocks[info.Id]) > 0 {
		s.Fatalf("container %d had %d whole replicas in %v, now %d in %v", info.Id, before, info.Nodes, after, nodes)
	}
	s.log[r.Container] = next
	return nil
}

// tick sends a heartbeat of each datanode, carries out the orders, and runs a round if one is due.
func (s *simulation) tick() {
	s.now = s.now.Add(simTick)
	for _, n := range s.nodes {
		if !n.up {
			continue
		}
		hb := &dnpb.Heartbeat{Node: &commonpb.Node{Id: n.id}, FullReport: true, Capacity: simCapacity, Used: n.used()}
		hb.Remaining = hb.Capacity - hb.Used
		n.reported = map[uint64]bool{}
		for _, id := range slices.Sorted(maps.Keys(n.replicas)) {
			n.reported[id] = s.whole(n, id)
			hb.Containers = append(hb.Containers, n.replicas[id].report(id))
		}
		s.view.Heartbeat(hb)
		s.orders.Done(n.id, n.done)
		s.orders.Fail(n.id, n.failed)
		n.done, n.failed = nil, nil
		n.queue = s.orders.Pending(n.id, s.now, 8)
	}
	if s.repl.Due(s.now, s.looked) {
		s.looked = s.now
		if err := s.repl.round(context.Background(), s.now); err != nil {
			s.Fatalf("round: %v", err)
		}
		s.audit.compare(s.T)
	}
	for _, n := range s.nodes {
		for _, o := range n.queue {
			s.carryOut(n, o)
		}
		n.queue = nil
	}
}

func (s *simulation) carryOut(n *simNode, o *dnpb.Order) {
	if !n.up {
		return
	}
	err := ""
	switch what := o.What.(type) {
	case *dnpb.Order_DeleteContainer:
		s.deleteReplica(n, what.DeleteContainer.Container)
	case *dnpb.Order_CloseContainer:
		if r := n.replicas[what.CloseContainer.Container]; r != nil {
			r.state = dnpb.ContainerState_CLOSED
		}
	case *dnpb.Order_ReconcileContainer:
		if err = s.reconcile(n, what.ReconcileContainer); err == "" && !s.calm && rapid.IntRange(0, 5).Draw(s.T, "fails") == 0 {
			err = "bad luck"
		}
	}
	if err != "" {
		n.failed = append(n.failed, &dnpb.OrderFailure{Id: o.Id, Code: "UNAVAILABLE", Reason: err})
		return
	}
	n.done = append(n.done, o.Id)
}

// deleteReplica deletes a replica. It checks that the node is not a member, and that this is not
// the last complete replica.
func (s *simulation) deleteReplica(n *simNode, id uint64) {
	info := s.log[id]
	if slices.Contains(info.Nodes, n.id) {
		s.Fatalf("container %d: the replica of member %s is deleted", id, n.id)
	}
	others := 0
	for _, m := range info.Nodes {
		at := s.node(m)
		for at.moved != nil && !s.whole(at, id) {
			at = at.moved
		}
		if at != n && s.whole(at, id) {
			others++
		}
	}
	if len(s.blocks[id]) > 0 && others == 0 && s.whole(n, id) {
		s.Fatalf("container %d: the last whole replica, on %s, is deleted", id, n.id)
	}
	delete(n.replicas, id)
}

// reconcile simulates how a datanode reconciles a replica.
func (s *simulation) reconcile(n *simNode, o *dnpb.ReconcileContainer) string {
	info, mine := s.log[o.Container], n.replicas[o.Container]
	if mine == nil || mine.state == dnpb.ContainerState_UNHEALTHY {
		fresh := &simReplica{state: dnpb.ContainerState_CLOSED, blocks: map[uint64]bool{}}
		if mine != nil && !mine.rotten {
			fresh.blocks = mine.blocks
		} else if !info.Fenced {
			for _, src := range o.Sources {
				if r := s.node(src.Id).replicas[o.Container]; r != nil && s.node(src.Id).up && !r.rotten {
					maps.Copy(fresh.blocks, r.blocks)
				}
			}
		}
		mine = fresh
	}
	blocks := maps.Clone(mine.blocks)
	for b := range s.blocks[o.Container] {
		for _, src := range o.Sources {
			if r := s.node(src.Id).replicas[o.Container]; r != nil && s.node(src.Id).up && r.blocks[b] {
				blocks[b] = true
			}
		}
		if !blocks[b] {
			return fmt.Sprintf("block %d is nowhere", b)
		}
	}
	if info.Fenced {
		maps.DeleteFunc(blocks, func(b uint64, _ bool) bool { return !s.blocks[o.Container][b] })
	}
	n.replicas[o.Container] = (&simReplica{state: dnpb.ContainerState_CLOSED, blocks: blocks})
	if len(blocks) == 0 && len(mine.blocks) == 0 {
		delete(n.replicas, o.Container) // nothing in it, not even in quarantine
	}
	return ""
}

// rename moves the disks of a node to a new one. Some replicas may still be open.
func (s *simulation) rename() {
	old := rapid.SampledFrom(s.nodes).Draw(s.T, "node")
	n := &simNode{id: fmt.Sprintf("dn%d", len(s.nodes)), up: true, replicas: old.replicas}
	old.up, old.replicas, old.moved = false, map[uint64]*simReplica{}, n
	old.done, old.failed, old.queue = nil, nil, nil
	for _, id := range slices.Sorted(maps.Keys(n.replicas)) {
		if r := n.replicas[id]; r.state == dnpb.ContainerState_CLOSED && rapid.Bool().Draw(s.T, "open") {
			n.replicas[id] = &simReplica{state: dnpb.ContainerState_OPEN, blocks: r.blocks}
		}
	}
	s.nodes = append(s.nodes, n)
	s.reg.Put(&ompb.NodeInfo{Node: &commonpb.Node{Id: n.id, Rack: s.reg.Get(old.id).Node.Rack}})
}

// damage damages the replicas of a node if another running member has a complete one. It does nothing
// between the end of an order and the report about it, because only the regular checks would find this.
func (s *simulation) damage() {
	n := rapid.SampledFrom(s.nodes).Draw(s.T, "node")
	if len(n.done) > 0 {
		return
	}
	what := rapid.IntRange(0, 2).Draw(s.T, "what")
	for _, id := range slices.Sorted(maps.Keys(n.replicas)) {
		if len(s.blocks[id]) > 0 && s.wholes(s.log[id], n.id) == 0 {
			continue
		}
		switch r := n.replicas[id]; what {
		case 0:
			delete(n.replicas, id)
		case 1:
			r.state = dnpb.ContainerState_UNHEALTHY
		case 2:
			r.blocks = maps.Clone(r.blocks)
			delete(r.blocks, 1)
		}
	}
}

// wantState changes the operational state of a node, like an administrator.
func (s *simulation) wantState() {
	n := rapid.SampledFrom(s.nodes).Draw(s.T, "node")
	want := rapid.SampledFrom([]ompb.NodeState{ompb.InService, ompb.Decommissioning, ompb.EnteringMaintenance}).Draw(s.T, "state")
	s.reg.SetState(n.id, want, 0)
	s.repl.RunSoon()
}

// converged returns what is still wrong, or "": there must be as many complete replicas in service
// as wanted, and others only on nodes that leave.
func (s *simulation) converged() string {
	serving := 0
	for _, n := range s.nodes {
		if s.reg.State(n.id) == ompb.InService {
			serving++
		}
	}
	for id, info := range s.log {
		want := min(s.factor(info), serving)
		if len(s.blocks[id]) == 0 {
			continue
		}
		good := 0
		for _, n := range s.nodes {
			member, inService := slices.Contains(info.Nodes, n.id), s.reg.State(n.id) == ompb.InService
			switch {
			case member && inService && s.whole(n, id):
				good++
			case member && inService:
				return fmt.Sprintf("container %d on %s is not whole", id, n.id)
			case !member && inService && n.replicas[id] != nil:
				return fmt.Sprintf("container %d is still on %s", id, n.id)
			}
		}
		if good < want || good > s.factor(info) {
			return fmt.Sprintf("container %d has %d whole replicas in service, want %d: %v", id, good, want, info.Nodes)
		}
	}
	for _, n := range s.nodes {
		if s.reg.State(n.id) == ompb.Decommissioning && serving >= 3 {
			return "decommissioning of " + n.id + " does not end"
		}
	}
	return ""
}

// TestReplicationConverges: whatever happens to datanodes, the Manager loses no container, and in
// the end each container has all its replicas.
func TestReplicationConverges(t *testing.T) {
	testenv.Medium(t)
	rapid.Check(t, func(rt *rapid.T) {
		s := newSimulation(rt)
		s.audit.skip = false
		rt.Repeat(map[string]func(*rapid.T){
			"time": func(rt *rapid.T) {
				s.T = rt
				for range rapid.IntRange(1, 60).Draw(rt, "ticks") {
					s.tick()
				}
			},
			"power": func(rt *rapid.T) {
				s.T = rt
				n := rapid.SampledFrom(s.nodes).Draw(rt, "node")
				n.up = !n.up
				n.done, n.failed, n.queue = nil, nil, nil
			},
			"damage": func(rt *rapid.T) { s.T = rt; s.damage() },
			"state":  func(rt *rapid.T) { s.T = rt; s.wantState() },
		})
		s.T, s.calm = rt, true
		for _, n := range s.nodes {
			n.up = true
			if s.repl.nodes.State(n.id) == ompb.EnteringMaintenance || s.repl.nodes.State(n.id) == ompb.InMaintenance {
				s.reg.SetState(n.id, ompb.InService, 0)
			}
		}
		s.converge()
	})
}

// TestNobodyWaitsForBlocksOfNobody: if om lists no block of a container, it keeps no datanode from
// leaving, whatever the state and the blocks of its replicas.
func TestNobodyWaitsForBlocksOfNobody(t *testing.T) {
	testenv.Medium(t)
	rapid.Check(t, func(rt *rapid.T) {
		s := newSimulation(rt)
		s.calm = true
		for _, id := range slices.Sorted(maps.Keys(s.log)) {
			s.blocks[id] = nil
			for _, m := range s.log[id].Nodes {
				r := &simReplica{state: dnpb.ContainerState_CLOSED, blocks: map[uint64]bool{100: true}}
				switch rapid.IntRange(0, 3).Draw(rt, "replica") {
				case 0:
					r.state = dnpb.ContainerState_UNHEALTHY
				case 1:
					r.state, r.rotten = dnpb.ContainerState_UNHEALTHY, true
				case 2:
					r = nil
				}
				delete(s.node(m).replicas, id)
				if r != nil {
					s.node(m).replicas[id] = r
				}
			}
		}
		if rapid.Bool().Draw(rt, "late") {
			s.now = s.now.Add(2 * s.repl.cfg.FenceAfter)
		}
		leaver := s.nodes[0].id
		s.reg.SetState(leaver, ompb.Decommissioning, 0)
		for range 5000 {
			s.tick()
			if s.reg.State(leaver) == ompb.Decommissioned {
				return
			}
		}
		rt.Fatalf("%s waits forever\n%s", leaver, s.describe())
	})
}

// A container with only orphans has lost a member. It needs no further replica, which would never be complete.
func TestOrphansAreNotCopied(t *testing.T) {
	testenv.Medium(t)
	rapid.Check(t, func(rt *rapid.T) {
		s := newSimulation(rt)
		s.calm = true
		for id, info := range s.log {
			s.blocks[id], info.Fenced = nil, true
			for _, m := range info.Nodes {
				s.node(m).replicas[id].blocks = map[uint64]bool{100: true}
			}
			info.Nodes = info.Nodes[:min(2, len(info.Nodes))]
		}
		for range 20 {
			s.tick()
			if s.repl.Status().GetByHealth()[string(evaluation.UnderReplicated)] > 0 {
				rt.Fatal(s.describe())
			}
		}
	})
}

// TestBlocksThatMayBeCommitted: until the fence, a writer may commit blocks that om does not list
// yet. So the only replica that has them must not be rebuilt without the blocks that cannot be read
// now.
func TestBlocksThatMayBeCommitted(t *testing.T) {
	testenv.Medium(t)
	rapid.Check(t, func(rt *rapid.T) {
		s := newSimulation(rt)
		s.calm, s.log = true, map[uint64]*ompb.ContainerInfo{1: {Id: 1, State: dnpb.ContainerState_CLOSED, Replication: "ONE",
			Nodes: []string{"dn0"}, CreatedNs: s.now.UnixNano(), ModifiedNs: s.now.UnixNano()}}
		s.blocks = map[uint64]map[uint64]bool{}
		for _, n := range s.nodes {
			n.replicas = map[uint64]*simReplica{}
		}
		s.nodes[0].replicas[1] = &simReplica{state: dnpb.ContainerState_UNHEALTHY, blocks: map[uint64]bool{100: true}, rotten: true}
		for range 50 * time.Minute / simTick {
			s.tick()
			if s.nodes[0].replicas[1] == nil {
				rt.Fatalf("the replica with block 100 is gone, and the container not fenced\n%s", s.describe())
			}
			if !s.nodes[0].replicas[1].blocks[100] {
				rt.Fatalf("block 100 is gone, and the container not fenced\n%s", s.describe())
			}
		}
	})
}

// TestDecommissionedWithinARound: a datanode gets its first container, and then is decommissioned,
// after a round has read the containers. This round must not conclude that the datanode has none.
func TestDecommissionedWithinARound(t *testing.T) {
	testenv.Medium(t)
	rapid.Check(t, func(rt *rapid.T) {
		s := newSimulation(rt)
		s.log = map[uint64]*ompb.ContainerInfo{}
		leaver := s.nodes[0].id
		want := rapid.SampledFrom([]ompb.NodeState{ompb.Decommissioning, ompb.EnteringMaintenance}).Draw(rt, "state")
		s.repl.loadContainers = func(f func(*ompb.ContainerInfo, func() bool)) error {
			err := s.load(f)
			s.log[9] = &ompb.ContainerInfo{Id: 9, State: dnpb.ContainerState_OPEN, Replication: "ONE", Nodes: []string{leaver}}
			s.blocks[9] = map[uint64]bool{1: true}
			s.reg.SetState(leaver, want, 0)
			return err
		}
		if err := s.repl.round(t.Context(), s.now); err != nil {
			rt.Fatal(err)
		}
		if got := s.reg.State(leaver); got != want {
			rt.Fatalf("%s is %s, and has a container", leaver, got)
		}
	})
}

// TestUselessRepairIsNotRepeated: a replica with only orphaned, unreadable blocks has nothing for
// the others, so they get no repeated orders to copy from it.
func TestUselessRepairIsNotRepeated(t *testing.T) {
	testenv.Medium(t)
	rapid.Check(t, func(rt *rapid.T) {
		s := newSimulation(rt)
		s.calm, s.log = true, map[uint64]*ompb.ContainerInfo{1: {Id: 1, State: dnpb.ContainerState_CLOSED, Replication: "THREE",
			Nodes: []string{"dn0", "dn1", "dn2"}, CreatedNs: s.now.UnixNano(), ModifiedNs: s.now.UnixNano()}}
		s.blocks = map[uint64]map[uint64]bool{}
		for _, n := range s.nodes {
			n.replicas = map[uint64]*simReplica{}
		}
		s.nodes[0].replicas[1] = &simReplica{state: dnpb.ContainerState_CLOSED, blocks: map[uint64]bool{100: true}, rotten: true}
		orders := 0
		for range 50 * time.Minute / simTick {
			s.tick()
			for _, task := range s.repl.running.tasks {
				if task.lastProgress.Equal(s.now) {
					orders++
				}
			}
		}
		if orders > 40 {
			rt.Fatalf("%d orders in 50 minutes", orders)
		}
	})
}

// TestDisksMoveToNewNodes: a datanode returns with a new id. Its replicas become members of the replica
// sets. They are not deleted as surplus while the old id does not look dead yet.
func TestDisksMoveToNewNodes(t *testing.T) {
	testenv.Medium(t)
	rapid.Check(t, func(rt *rapid.T) {
		s := newSimulation(rt)
		s.calm, s.repl.cfg.DeleteGrace = true, 0
		for range 3 {
			s.converge()
			s.rename()
		}
		s.converge()
	})
}

// converge runs ticks until every container has its replicas.
func (s *simulation) converge() {
	why := ""
	for range 5000 {
		s.tick()
		if why = s.converged(); why == "" && s.repl.idle() {
			return
		}
	}
	s.Fatalf("after hours: %s; %v\n%s", why, s.repl.Status(), s.describe())
}

// describe returns the state of all containers, for error messages.
func (s *simulation) describe() (out string) {
	nodes := s.repl.survey(s.now, nil)
	for _, id := range slices.Sorted(maps.Keys(s.log)) {
		c := nodes.describe(s.log[id], func() bool { return len(s.blocks[id]) > 0 })
		out += fmt.Sprintf("%v of %v: %+v, %d arriving\n", s.log[id], s.blocks[id], evaluation.Evaluate(c), c.Arriving)
		for _, x := range c.Replicas {
			out += fmt.Sprintf("  %+v\n", x)
		}
	}
	return out
}

func (r *Manager) idle() bool {
	n, _ := r.Running()
	return n == 0
}
