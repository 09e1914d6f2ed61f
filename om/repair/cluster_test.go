package repair

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/rs/zerolog"
	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/om/ids"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// cluster simulates the log and datanodes that store shards (see disk) around a Manager. It has its own clock, and
// all chance comes from a seed.
type cluster struct {
	*testing.T
	rand  *rand.Rand
	cfg   Config
	now   time.Time
	disks []*disk
	flaky bool // orders are late or fail, and answers of raft get lost

	judgeRound func(error) // if set, it decides which results of a round fail the test

	log     map[uint64]*ompb.ContainerInfo
	listed  map[uint64]blockSet // by container
	inside  map[uint64][]uint64 // buckets by container
	choices map[uint64]schemeSetting
	states  map[string]ompb.NodeState
	ids     uint64
	retired []uint64

	reg    *fleet.Registry
	view   *fleet.View
	orders *fleet.Orders
	repl   *Manager
	looked time.Time
	given  map[string]int // orders by kind
	audit  *audit
}

// blockSet has a bit for each local id.
type blockSet uint64

const (
	blockBytes   = 10 << 20
	twelveBlocks = blockSet(1<<13 - 2)
)

// newCluster returns a cluster with a datanode for each letter, which names its machine.
func newCluster(t *testing.T, machines string, seed uint64) *cluster {
	c := &cluster{
		T: t, rand: rand.New(rand.NewPCG(seed, 0)), cfg: DefaultConfig(), now: time.Unix(1_700_000_000, 0),
		log: map[uint64]*ompb.ContainerInfo{}, listed: map[uint64]blockSet{}, inside: map[uint64][]uint64{},
		choices: map[uint64]schemeSetting{1: {"THREE", ""}}, states: map[string]ompb.NodeState{},
		given: map[string]int{},
	}
	c.cfg.ForgetAfter, c.cfg.DeleteGrace = 365*24*time.Hour, time.Minute
	c.elect()
	for _, m := range machines {
		c.addDisk(string(m))
	}
	return c
}

func (c *cluster) addDisk(machine string) *disk {
	d := &disk{
		c: c, node: &commonpb.Node{Id: fmt.Sprintf("dn%02d", len(c.disks)), Host: machine}, up: true,
		capacity: 10 << 30, replicas: map[uint64]*replica{}, shards: map[shardKey]*shard{}, written: map[shardKey]uint64{},
	}
	c.disks = append(c.disks, d)
	d.registeredNs = c.now.UnixNano()
	c.reg.Put(&ompb.NodeInfo{Node: d.node, RegisteredNs: d.registeredNs})
	return d
}

func (c *cluster) disk(id string) *disk {
	return c.disks[slices.IndexFunc(c.disks, func(d *disk) bool { return d.node.Id == id })]
}

// member returns the datanode of a shard or a replica.
func (c *cluster) member(container uint64, i int) *disk { return c.disk(c.log[container].Nodes[i]) }

// shard returns the shard of a member, or nil.
func (c *cluster) shard(container uint64, i int) *shard {
	return c.member(container, i).shards[shardKey{container, fleet.IDOf(c.log[container].Encoding, i)}]
}

// elect starts a new leader that knows only the metadata. Datanodes still carry out the orders of the last one.
func (c *cluster) elect() {
	now := func() time.Time { return c.now }
	c.view = fleet.NewView(fleet.DefaultConfig(), now)
	c.reg = fleet.NewRegistry(c.view)
	c.orders = fleet.NewOrders(ids.New("order", 1000, c.propose))
	c.repl = newManager(&c.cfg, zerolog.Nop(), c.view, c.reg, c.orders, c.propose, c.load)
	c.audit = &audit{cluster: c, m: c.repl, rows: &c.log}
	c.repl.loadContainer, c.repl.catalog, c.repl.now = c.one, c.audit, now
	c.repl.RunSoon()
	for _, d := range c.disks {
		c.reg.Put(&ompb.NodeInfo{Node: d.node, RegisteredNs: d.registeredNs, OpState: string(c.states[d.node.Id])})
	}
}

func (c *cluster) setState(d *disk, to ompb.NodeState) {
	c.states[d.node.Id] = to
	c.reg.SetState(d.node.Id, to, 0)
}

// setScheme sets the scheme of bucket 1.
func (c *cluster) setScheme(name string) { c.choices[1] = schemeSetting{"THREE", name} }

// write adds a closed container with twelve blocks of bucket 1.
func (c *cluster) write(replication string) uint64 {
	id := uint64(len(c.listed) + 1)
	info := &ompb.ContainerInfo{Id: id, State: dnpb.ContainerState_CLOSED, Replication: replication,
		CreatedNs: c.now.UnixNano() + 1, ModifiedNs: c.now.UnixNano()} // created after its datanodes have registered
	factor, _ := fleet.ReplicationFactor(replication, 3)
	for _, i := range c.rand.Perm(len(c.disks))[:factor] {
		info.Nodes = append(info.Nodes, c.disks[i].node.Id)
		c.disks[i].replicas[id] = &replica{blocks: twelveBlocks}
	}
	c.log[id], c.listed[id], c.inside[id] = info, twelveBlocks, []uint64{1}
	return id
}

// free deletes blocks from the members, like package blocks.
func (c *cluster) free(container uint64, blocks blockSet) {
	c.listed[container] &^= blocks
	for _, id := range c.log[container].GetNodes() {
		d := c.disk(id)
		if r := d.replicas[container]; r != nil {
			r.blocks &^= blocks
		}
		for key, p := range d.shards {
			if key.container != container {
				continue
			}
			if p.blocks &^= blocks; p.blocks == 0 {
				delete(d.shards, key)
			}
		}
	}
}

func (c *cluster) buckets() (map[uint64]schemeSetting, error) { return maps.Clone(c.choices), nil }

func (c *cluster) isRetired(id uint64) (bool, error) { return slices.Contains(c.retired, id), nil }

func (c *cluster) bucketsOf(id uint64) ([]uint64, int, error) { return c.inside[id], 12, nil }

func (c *cluster) load(f func(*ompb.ContainerInfo, func() bool)) error {
	for _, id := range slices.Sorted(maps.Keys(c.log)) {
		_ = c.one(id, f)
	}
	return nil
}

func (c *cluster) one(id uint64, f func(*ompb.ContainerInfo, func() bool)) error {
	if info := c.log[id]; info != nil {
		f(info, func() bool { return c.listed[id] != 0 })
	}
	return nil
}

func (c *cluster) propose(_ context.Context, req *ompb.Request) (*ompb.Response, error) {
	switch op := req.Op.(type) {
	case *ompb.Request_ReserveIds:
		c.ids += op.ReserveIds.Count
		return &ompb.Response{Result: &ompb.Response_Ids{Ids: &ompb.IDRange{First: c.ids - op.ReserveIds.Count + 1, End: c.ids + 1}}}, nil
	case *ompb.Request_SetNodeState:
		c.states[op.SetNodeState.Node] = ompb.NodeState(op.SetNodeState.OpState)
		return &ompb.Response{}, nil
	case *ompb.Request_FenceContainers:
		for _, id := range op.FenceContainers.Containers {
			c.change(id).Fenced = true
		}
	case *ompb.Request_SetMissingBlocks, *ompb.Request_SetBadBlocks: // only a new leader reads them
	case *ompb.Request_ForgetContainers:
		for _, id := range op.ForgetContainers.Containers {
			if c.listed[id] != 0 {
				c.Fatalf("container %v is forgotten too early: listed blocks: got %v, want 0\n%s",
					id, c.listed[id], c.describe())
			}
			if !c.log[id].Fenced {
				c.Fatalf("container %v is forgotten too early: fenced: got false, want true\n%s", id, c.describe())
			}
			delete(c.log, id)
			c.retired = append(c.retired, id)
		}
	case *ompb.Request_SetContainerReplicas:
		r := op.SetContainerReplicas
		if c.log[r.Container].Encoding != nil {
			return nil, ozerr.New(ozerr.InvalidRequest, "encoded")
		}
		info := c.change(r.Container)
		info.Nodes = append(slices.DeleteFunc(info.Nodes, func(id string) bool {
			return slices.Contains(r.Remove, id) || slices.Contains(r.Add, id)
		}), r.Add...)
	case *ompb.Request_SetContainerShards:
		c.setShards(op.SetContainerShards)
	default:
		c.Fatalf("proposed: %v", req)
	}
	if c.flaky && c.rand.IntN(10) == 0 {
		return nil, ozerr.New(ozerr.Timeout, "the answer got lost")
	}
	return &ompb.Response{}, nil
}

// change returns a new row of a container.
func (c *cluster) change(id uint64) *ompb.ContainerInfo {
	c.log[id] = proto.CloneOf(c.log[id])
	return c.log[id]
}

func (c *cluster) setShards(r *ompb.SetContainerShards) {
	e := r.Encoding
	info, shards := c.change(r.Container), ompb.SchemeOf(e).Shards()
	distinct := len(slices.Compact(slices.Sorted(slices.Values(r.Nodes))))
	if !slices.Equal(r.Replaces, info.Nodes) {
		c.Fatalf("the request %v replaces %v, want %v", r, r.Replaces, info.Nodes)
	}
	if distinct != len(r.Nodes) {
		c.Fatalf("the request %v has %d different nodes, want %d", r, distinct, len(r.Nodes))
	}
	if slices.Contains(r.Nodes, "") {
		c.Fatalf("the request %v has a node without an id", r)
	}
	if shards > 0 && shards != distinct {
		c.Fatalf("the request %v has %d nodes, want %d", r, distinct, shards)
	}
	info.Encoding, info.Nodes, info.Replication = e, r.Nodes, "THREE"
	if c.margin(info.Id) < 0 {
		c.Fatalf("switched to what cannot be read: %v\n%s", r, c.describe())
	}
}

// margin returns how many more members of a container can be lost without the loss of a block. Datanodes that are down
// count.
func (c *cluster) margin(id uint64) int {
	info, least := c.log[id], 99
	for _, local := range c.listed[id].locals() {
		good := 0
		for i := range info.Nodes {
			has := c.shard(id, i).good()
			if r := c.member(id, i).replicas[id]; info.Encoding == nil && r != nil {
				has = r.blocks
			}
			good += int(has >> local & 1)
		}
		least = min(least, good-max(int(info.Encoding.GetData()), 1))
	}
	return least
}

// tick lets each datanode send a heartbeat, runs a round if one is due, and lets datanodes carry out orders.
func (c *cluster) tick() {
	c.now = c.now.Add(simTick)
	for _, d := range c.disks {
		d.heartbeat()
	}
	if c.repl.Due(c.now, c.looked) {
		c.looked = c.now
		if err := c.repl.round(context.Background(), c.now); c.judgeRound != nil {
			c.judgeRound(err)
		} else if err != nil && !c.flaky {
			c.Fatalf("round: %v", err)
		}
		c.audit.compare(c.T)
	}
	converting := map[string]bool{}
	for _, t := range c.repl.running.tasks {
		if t.Converts && converting[t.Node] {
			c.Fatalf("two conversions on %s", t.Node)
		}
		converting[t.Node] = converting[t.Node] || t.Converts
	}
	for _, d := range c.disks {
		d.work()
	}
}

func (c *cluster) pass(d time.Duration) {
	for range d / simTick {
		c.tick()
	}
}

func (c *cluster) until(what string, f func() bool) {
	c.Helper()
	for range 3 * time.Hour / simTick {
		c.tick()
		if f() {
			return
		}
	}
	c.Fatalf("waiting in vain for: %s\n%s", what, c.describe())
}

// settle waits until all containers with blocks have the scheme, and running datanodes in service have exactly
// what the metadata says.
func (c *cluster) settle(scheme string) {
	c.Helper()
	c.until("only "+scheme, func() bool {
		for id := range c.log {
			if !c.tidy(id, scheme) {
				return false
			}
		}
		return c.repl.idle()
	})
}

func (c *cluster) tidy(id uint64, scheme string) bool {
	info := c.log[id]
	have, margin := ompb.SchemeOf(info.Encoding), 2
	if have.Shards() > 0 {
		margin = have.Parity
	}
	if c.listed[id] != 0 && (have.String() != scheme || c.margin(id) != margin) {
		return false
	}
	for _, d := range c.disks {
		member := slices.Contains(info.Nodes, d.node.Id)
		if !d.up || c.reg.State(d.node.Id) != ompb.InService {
			if member && c.listed[id] != 0 {
				return false
			}
			continue
		}
		if d.replicas[id] != nil && (!member || info.Encoding != nil) {
			return false
		}
		for key := range d.shards {
			if key.container == id && (!member || key.id != fleet.IDOf(info.Encoding, slices.Index(info.Nodes, d.node.Id)) || c.listed[id] == 0) {
				return false
			}
		}
	}
	return true
}

func (c *cluster) report() *ompb.ReplicationReport {
	r, err := c.repl.Report(&ompb.GetReplication{})
	if err != nil {
		c.Fatal(err)
	}
	return r
}

// describe returns the state of the cluster, for error messages.
func (c *cluster) describe() string {
	out := fmt.Sprintln(c.choices, c.report())
	for _, id := range slices.Sorted(maps.Keys(c.log)) {
		out += fmt.Sprintf("%v lists %b\n", c.log[id], c.listed[id])
	}
	for _, d := range c.disks {
		out += fmt.Sprintf("%v up=%t %s:", d.node, d.up, c.reg.State(d.node.Id))
		for id, r := range d.replicas {
			out += fmt.Sprintf(" %d:%b", id, r.blocks)
		}
		for key, p := range d.shards {
			out += fmt.Sprintf(" %v:%b damaged=%t", key, p.blocks, p.damaged)
		}
		out += "\n"
	}
	return out
}
