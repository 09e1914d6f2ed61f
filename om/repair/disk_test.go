package repair

import (
	"maps"
	"math/bits"
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// disk is a datanode of a cluster. It follows the rules of datanode.proto.
type disk struct {
	c        *cluster
	node     *commonpb.Node
	up       bool
	readOnly bool // repairs of replicas fail
	hangs    bool // orders are never carried out
	capacity uint64
	foreign  uint64 // bytes of other programs, beside the capacity
	replicas map[uint64]*replica
	shards   map[shardKey]*shard
	written  map[shardKey]uint64 // the latest order to write a replica or shard

	queue  []*dnpb.Order
	lost   blockSet // of the last order
	done   []uint64
	failed []*dnpb.OrderFailure

	registeredNs int64
}

type replica struct{ blocks, quarantined blockSet }

type shardKey struct {
	container uint64
	id        dnpb.Shard
}

type shard struct {
	encoding *commonpb.Encoding
	number   int
	blocks   blockSet // of which it has a piece
	damaged  bool
	bad      blockSet // if it is damaged, the blocks for which it is of no use; 0: all
}

func keyOf(container uint64, s uint32) shardKey {
	return shardKey{container, dnpb.Shard(s)}
}

// good returns the blocks whose pieces can be read.
func (p *shard) good() blockSet {
	if p == nil || (p.damaged && p.bad == 0) {
		return 0
	}
	return p.blocks &^ p.bad
}

// decodable returns the blocks of which the shards have enough pieces. They are of one scheme.
func decodable(shards []*shard) (blocks blockSet) {
	for local := range 64 {
		numbers := map[int]bool{}
		for _, p := range shards {
			if p.good()&(1<<local) != 0 {
				numbers[p.number] = true
				if len(numbers) >= int(p.encoding.Data) {
					blocks |= 1 << local
				}
			}
		}
	}
	return blocks
}

func (b blockSet) count() uint64 { return uint64(bits.OnesCount64(uint64(b))) }
func (b blockSet) bytes() uint64 { return b.count() * blockBytes }

func (b blockSet) locals() (list []uint64) {
	for local := range uint64(64) {
		if b&(1<<local) != 0 {
			list = append(list, local)
		}
	}
	return list
}

func (p *shard) bytes() uint64 { return p.blocks.bytes() / uint64(p.encoding.Data) }

func (d *disk) used() (sum uint64) {
	for _, r := range d.replicas {
		sum += r.blocks.bytes()
	}
	for _, p := range d.shards {
		sum += p.bytes()
	}
	return sum
}

// power turns the datanode on or off. It forgets its orders.
func (d *disk) power(on bool) { d.up, d.queue, d.done, d.failed = on, nil, nil, nil }

func (d *disk) wipe() { d.replicas, d.shards = map[uint64]*replica{}, map[shardKey]*shard{} }

func (d *disk) heartbeat() {
	if !d.up {
		return
	}
	c := d.c
	hb := &dnpb.Heartbeat{
		Node: d.node, FullReport: true, Capacity: d.capacity + d.foreign, Remaining: d.capacity - d.used(),
	}
	for id, r := range d.replicas {
		hb.Containers = append(hb.Containers, &dnpb.ContainerReport{Id: id, State: dnpb.ContainerState_CLOSED,
			Blocks: r.blocks.count(), UsedBytes: r.blocks.bytes(), Content: uint64(r.blocks), Quarantined: r.quarantined.count()})
	}
	for key, p := range d.shards {
		r := &dnpb.ContainerReport{Id: key.container, Shard: uint32(key.id), State: dnpb.ContainerState_CLOSED,
			UsedBytes: p.bytes(), Blocks: p.blocks.count(), Content: uint64(p.blocks)}
		hb.Shards = append(hb.Shards, r)
		if p.damaged {
			r.State = dnpb.ContainerState_UNHEALTHY
		}
	}
	c.view.Heartbeat(hb)
	c.orders.Done(d.node.Id, d.done)
	c.orders.Fail(d.node.Id, d.failed)
	d.done, d.failed = nil, nil
	for _, o := range c.orders.Pending(d.node.Id, c.now, 8) {
		if !slices.Contains(d.queue, o) {
			d.queue = append(d.queue, o)
		}
	}
}

func (d *disk) work() {
	d.queue = slices.DeleteFunc(d.queue, func(o *dnpb.Order) bool {
		if d.hangs || (d.c.flaky && d.c.rand.IntN(3) > 0) {
			return false
		}
		m := o.ProtoReflect()
		d.lost = 0
		d.c.given[string(m.WhichOneof(m.Descriptor().Oneofs().Get(0)).Name())]++
		if code := d.carryOut(o); code != "" {
			d.failed = append(d.failed, &dnpb.OrderFailure{Id: o.Id, Code: string(code), Lost: d.lost.locals()})
		} else {
			d.done = append(d.done, o.Id)
		}
		return true
	})
}

func (d *disk) unlucky() bool { return d.c.flaky && d.c.rand.IntN(12) == 0 }

func (d *disk) carryOut(o *dnpb.Order) ozerr.Code {
	switch what := o.What.(type) {
	case *dnpb.Order_ReconcileContainer:
		r := what.ReconcileContainer
		d.written[keyOf(r.Container, r.Shard)] = o.Id
		if r.Shard != 0 {
			return d.reconcileShard(r)
		}
		return d.reconcile(r)
	case *dnpb.Order_DeleteContainer:
		return d.remove(o.Id, keyOf(what.DeleteContainer.Container, what.DeleteContainer.Shard))
	}
	d.c.Fatalf("order %v", o)
	return ""
}

// remove deletes a shard or a replica. The container must stay readable.
func (d *disk) remove(order uint64, key shardKey) ozerr.Code {
	info := d.c.log[key.container]
	i := slices.Index(info.GetNodes(), d.node.Id)
	if (i >= 0 && fleet.IDOf(info.Encoding, i) == key.id) || order < d.written[key] {
		return ozerr.InvalidRequest
	}
	delete(d.shards, key)
	if key.id == 0 {
		delete(d.replicas, key.container)
	}
	if !slices.Contains(d.c.retired, key.container) && d.c.margin(key.container) < 0 {
		d.c.Fatalf("%s deleted %v, which may have been needed\n%s", d.node.Id, key, d.c.describe())
	}
	return ""
}

// read returns the blocks that can be read from the sources of an order, and whether all of them answer.
func (d *disk) read(o *dnpb.ReconcileContainer) (blocks blockSet, all bool) {
	byScheme := map[ompb.Scheme][]*shard{}
	all = true
	for i, n := range o.Sources {
		from, key := d.c.disk(n.Id), keyOf(o.Container, o.SourceShards[i])
		switch scheme := ompb.SchemeOfShard(key.id); {
		case !from.up:
			all = false
		case key.id != 0:
			byScheme[scheme] = append(byScheme[scheme], from.shards[key])
		case from.replicas[o.Container] != nil:
			blocks |= from.replicas[o.Container].blocks
		}
	}
	for _, shards := range byScheme {
		blocks |= decodable(shards)
	}
	return blocks, all
}

func (d *disk) reconcile(o *dnpb.ReconcileContainer) ozerr.Code {
	if d.readOnly {
		return ozerr.DiskFull
	}
	info, listed := d.c.log[o.Container], d.c.listed[o.Container]
	r, unlucky := d.replicas[o.Container], d.unlucky()
	got, all := d.read(o)
	got &= listed
	if unlucky {
		got &= 0xff // it stops in the middle
	}
	if r == nil {
		r = &replica{}
	}
	r.blocks |= got
	if info.Fenced {
		r.blocks &= listed
	}
	if r.blocks != 0 {
		d.replicas[o.Container] = r
	}
	if unlucky || (!all && listed&^r.blocks != 0) {
		return ozerr.Unavailable
	}
	if d.lost = listed &^ r.blocks; d.lost != 0 {
		return ozerr.BlockNotFound
	}
	return ""
}

// reconcileShard gives a shard all that can be read. Before the fence, that includes blocks that om does not list.
func (d *disk) reconcileShard(o *dnpb.ReconcileContainer) ozerr.Code {
	info, listed, key := d.c.log[o.Container], d.c.listed[o.Container], keyOf(o.Container, o.Shard)
	own := d.shards[key].good()
	got, all := d.read(o)
	got |= own
	if info.Fenced {
		got &= listed
	}
	if d.unlucky() || (!all && (!info.Fenced || listed&^got != 0)) {
		return ozerr.Unavailable
	}
	if got&^own != 0 {
		d.c.given["write_shard"]++
	}
	d.shards[key] = &shard{encoding: ompb.SchemeOfShard(key.id).Encoding(), number: key.id.Number(), blocks: got}
	if got == 0 {
		delete(d.shards, key)
	}
	if d.used() > d.capacity {
		d.c.Fatalf("%s is overfull", d.node.Id)
	}
	if d.lost = listed &^ got; d.lost != 0 {
		return ozerr.BlockNotFound
	}
	return ""
}

// tryFault applies a fault to copies of what the datanode stores, and undoes it if a container could not be read.
func (d *disk) tryFault(fault func()) {
	replicas, shards := d.replicas, d.shards
	d.replicas, d.shards = maps.Clone(replicas), map[shardKey]*shard{}
	for key, p := range shards {
		copied := *p
		d.shards[key] = &copied
	}
	fault()
	for id := range d.c.log {
		if d.c.margin(id) < 0 {
			d.replicas, d.shards = replicas, shards
		}
	}
}
