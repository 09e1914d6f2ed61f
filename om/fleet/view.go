package fleet

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/conf"
	"github.com/mini-ozone/mini-ozone/internal/diskspace"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// Config holds the ages at which a silent node changes health, and the table of racks.
type Config struct {
	StaleAfter time.Duration `conf:"ozone.scm.stale.node.interval"`
	DeadAfter  time.Duration `conf:"ozone.scm.dead.node.interval"`
	RackFile   string        `conf:"net.topology.table.file.name"`
	// Mirror lets two datanodes be enough, see View.Copies. It is set for the disks of one machine.
	Mirror bool
}

// DefaultConfig returns the defaults.
func DefaultConfig() Config { return conf.WithDefaults(Config{}) }

// View is safe for concurrent use.
type View struct {
	cfg   Config
	now   func() time.Time
	since time.Time // see ListeningSince

	mu      sync.Mutex
	awake   time.Time     // when this process was last seen running; zero without WatchPauses
	paused  time.Duration // for how long it has stood still in all
	nodes   map[string]*node
	holders map[uint64]map[string]struct{} // nodes that report a container
	shards  map[uint64][]Shard             // by container; a list is never changed in place
	touched map[uint64]bool                // see TakeTouched; nil: unknown
	staying atomic.Int32                   // registered nodes that are not being decommissioned
	barred  map[string]bool                // nodes that get nothing new
	changed chan struct{}                  // closed at the next heartbeat of a node that was not healthy
}

type node struct {
	heartbeat         *dnpb.Heartbeat // only its scalar fields and disks are used
	seen              time.Time
	uptimeAtHeartbeat time.Duration // the View.runningTime of that heartbeat
	restarted         time.Time     // when heartbeat.Process took the place of another process
	hasFullReport     bool          // a full container report has come
	containers        map[uint64]*dnpb.ContainerReport
	used              uint64 // bytes of the disks that containers take
	shards            map[heldShard]struct{}
	shardBytes        uint64 // like used, of shards
	formerProcess     uint64 // the process before heartbeat.Process
}

// spaceOf returns the bytes that a replica takes on its disk.
func spaceOf(r *dnpb.ContainerReport) uint64 { return max(r.GetUsedBytes(), r.GetDiskBytes()) }

// isOutdated reports whether an incoming heartbeat was overtaken by a newer one from the same datanode, and must be
// ignored. isSilent says that om has accepted no heartbeat of the datanode for some time. n may be nil.
func (n *node) isOutdated(incoming *dnpb.Heartbeat, isSilent bool) bool {
	if n == nil || n.heartbeat == nil {
		return false // this is the first heartbeat
	}

	// A datanode draws a random process id at each start, and numbers the heartbeats of that process.
	switch incoming.Process {
	case 0:
		return false // the sender gives no process id, so its heartbeats cannot be ordered
	case n.heartbeat.Process:
		return incoming.Sequence < n.heartbeat.Sequence
	case n.formerProcess:
		// Normally this is a straggler from before a restart. But om knows the order of two processes only from the
		// arrival of their heartbeats, and may have it backwards. If the supposedly newer process has fallen silent,
		// believe the one that is still sending.
		return !isSilent
	default:
		return false // the datanode has restarted
	}
}

// Late reports whether a newer heartbeat of the datanode has already arrived.
func (v *View) Late(hb *dnpb.Heartbeat) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	id := hb.GetNode().GetId()
	return v.nodes[id].isOutdated(hb, v.healthOf(id) != Healthy)
}

// RestartedWithin reports whether a new process of the datanode has sent its first heartbeat less than d ago.
func (v *View) RestartedWithin(id string, d time.Duration) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	n := v.nodes[id]
	return n != nil && v.now().Sub(n.restarted) < d
}

// NewView returns an empty view. If now is nil, it uses time.Now.
func NewView(cfg Config, now func() time.Time) *View {
	if now == nil {
		now = time.Now
	}
	return &View{
		cfg:     cfg,
		now:     now,
		since:   now(),
		nodes:   map[string]*node{},
		holders: map[uint64]map[string]struct{}{},
		shards:  map[uint64][]Shard{},
		barred:  map[string]bool{},
		changed: make(chan struct{}),
	}
}

// Heartbeat updates the view from one heartbeat. wantFull reports whether this om still needs a full report of the
// node's containers. A heartbeat that a newer one has overtaken changes nothing. The caller must not change hb
// afterwards.
func (v *View) Heartbeat(hb *dnpb.Heartbeat) (wantFull bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	id := hb.GetNode().GetId()
	now := v.now()
	datanode := v.nodes[id]
	if datanode == nil {
		datanode = &node{containers: map[uint64]*dnpb.ContainerReport{}, shards: map[heldShard]struct{}{}}
		v.nodes[id] = datanode
	}

	// After a datanode restarts, late heartbeats of its old process are ignored. They count again if the new process
	// falls silent, because om may have mistaken which of the two is new.
	wasSilent := datanode.heartbeat == nil || v.healthOf(id) != Healthy
	if datanode.isOutdated(hb, wasSilent) {
		return !datanode.hasFullReport
	}

	v.storeHeartbeat(datanode, hb, now)
	v.applyContainerReports(id, hb)
	if wasSilent { // wake the allocations that wait for datanodes
		close(v.changed)
		v.changed = make(chan struct{})
	}
	return !datanode.hasFullReport
}

// storeHeartbeat makes hb the latest heartbeat of a datanode, and notes if the datanode has restarted. The caller holds
// mu.
func (v *View) storeHeartbeat(datanode *node, hb *dnpb.Heartbeat, now time.Time) {
	hasRestarted := datanode.heartbeat != nil && datanode.heartbeat.Process != hb.Process
	if hasRestarted {
		datanode.formerProcess = datanode.heartbeat.Process // so that late heartbeats of the old process are recognized
		datanode.hasFullReport = false                      // the new process must list all its containers again
		datanode.restarted = now
	}
	datanode.heartbeat = hb
	datanode.seen = now
	datanode.uptimeAtHeartbeat = v.runningTime() // unlike seen, this clock stands still while om is paused
}

// applyContainerReports records the replicas and shards that a datanode lists in a heartbeat. Most heartbeats list only
// what has changed. A full report lists everything, so whatever it omits is gone. The caller holds mu.
func (v *View) applyContainerReports(nodeID string, hb *dnpb.Heartbeat) {
	shards := shardsOf(hb)
	if hb.FullReport {
		v.nodes[nodeID].hasFullReport = true
		v.keepOnly(nodeID, hb.Containers, shards)
	}
	for _, shard := range shards {
		v.setShard(nodeID, heldShard{container: shard.Report.Id, id: shard.ID()}, &shard)
	}
	for _, replica := range hb.Containers {
		v.setReplica(nodeID, replica.Id, replica)
	}
}

// keepOnly forgets all replicas and shards of a node except the given ones. The caller holds mu.
func (v *View) keepOnly(nodeID string, replicas []*dnpb.ContainerReport, shards []Shard) {
	// One set serves for both kinds: a key without a shard id stands for a whole replica of the container.
	kept := make(map[heldShard]bool, len(replicas)+len(shards))
	for _, r := range replicas {
		kept[heldShard{container: r.Id}] = true
	}
	for _, sh := range shards {
		kept[heldShard{sh.Report.Id, sh.ID()}] = true
	}
	for id := range v.nodes[nodeID].containers {
		if !kept[heldShard{container: id}] {
			v.setReplica(nodeID, id, nil)
		}
	}
	for at := range v.nodes[nodeID].shards {
		if !kept[at] {
			v.setShard(nodeID, at, nil)
		}
	}
}

// setReplica records a datanode's report about its replica of a container. A nil report removes the replica from the
// view. The caller holds mu.
func (v *View) setReplica(nodeID string, containerID uint64, report *dnpb.ContainerReport) {
	node := v.nodes[nodeID]
	v.markIfChanged(containerID, node.containers[containerID], report)
	node.used += spaceOf(report) - spaceOf(node.containers[containerID])
	if report == nil {
		delete(node.containers, containerID)
		delete(v.holders[containerID], nodeID)
		if len(v.holders[containerID]) == 0 {
			delete(v.holders, containerID)
		}
		return
	}
	if v.holders[containerID] == nil {
		v.holders[containerID] = map[string]struct{}{}
	}
	node.containers[containerID] = report
	v.holders[containerID][nodeID] = struct{}{}
}

// maxTouched bounds View.touched on an om that no longer leads.
const maxTouched = 100_000

// markIfChanged notes a container if a report of it differs from the last one. The caller holds mu.
func (v *View) markIfChanged(id uint64, last, r *dnpb.ContainerReport) {
	if v.touched == nil || proto.Equal(last, r) {
		return
	}
	v.touched[id] = true
	if len(v.touched) > maxTouched {
		v.touched = nil // "unknown", which bounds the memory of an om that no longer calls TakeTouched
	}
}

// TakeTouched returns the containers whose reports have changed since the last call, or nil if that is not known.
func (v *View) TakeTouched() (ids map[uint64]bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	ids = v.touched
	v.touched = map[uint64]bool{}
	return ids
}

// Touched returns what TakeTouched would, and leaves it for that call.
func (v *View) Touched() map[uint64]bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	return maps.Clone(v.touched)
}

// Holders returns the ids of the nodes that report the container, in order.
func (v *View) Holders(container uint64) []string {
	v.mu.Lock()
	defer v.mu.Unlock()
	return slices.Sorted(maps.Keys(v.holders[container]))
}

// Held returns the ids of all containers of which any node reports a replica or a shard, in order.
func (v *View) Held() []uint64 {
	v.mu.Lock()
	defer v.mu.Unlock()
	ids := slices.AppendSeq(slices.Collect(maps.Keys(v.holders)), maps.Keys(v.shards))
	slices.Sort(ids)
	return slices.Compact(ids)
}

// IsHeld reports whether Held would return the container.
func (v *View) IsHeld(container uint64) bool {
	return len(v.Holders(container))+len(v.Shards(container)) > 0
}

// Gone removes the replica of a node that has deleted it. Otherwise it would stay in the view until the
// node's next full report.
func (v *View) Gone(nodeID string, container uint64) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.nodes[nodeID] != nil {
		v.setReplica(nodeID, container, nil)
	}
}

// Forget removes a datanode from the view, along with all replicas and shards that it has reported.
func (v *View) Forget(nodeID string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.nodes[nodeID] == nil {
		return
	}
	v.keepOnly(nodeID, nil /* no replicas */, nil /* no shards */)
	delete(v.nodes, nodeID)
}

// setOutOfService sets whether a node gets no new blocks, whatever its health, because an administrator takes it
// out of service.
func (v *View) setOutOfService(id string, barred bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.barred[id] = barred
}

// AnyBarred reports whether one of the nodes gets no new blocks because an administrator is taking it out of service.
func (v *View) AnyBarred(nodeIDs []string) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	return slices.ContainsFunc(nodeIDs, func(id string) bool { return v.barred[id] })
}

// Now returns the time that this view uses.
func (v *View) Now() time.Time { return v.now() }

// ListeningSince returns the time since which this view has taken heartbeats.
func (v *View) ListeningSince() time.Time { return v.since }

// Changed returns a channel that is closed when a node becomes healthy.
func (v *View) Changed() <-chan struct{} {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.changed
}

// Status is what the view knows of a node.
type Status struct {
	ID                  string
	Node                *commonpb.Node // nil if it never sent a heartbeat
	Health              Health
	Seen                time.Time // of the last heartbeat; zero if there was none
	Version             string
	FeatureLevel        uint32 // of its release
	Capacity, Remaining uint64 // of its disks
	// Used is the space of its containers, from their reports.
	Used        uint64
	Containers  int  // replicas and shards
	HasReported bool // it has reported all its containers
	Disks       []*dnpb.Disk
	// BootID is the same for all datanodes on one machine; "" if unknown.
	BootID string
	// OldBackup is the age of its copy of om's metadata if it could not be renewed in time, else 0.
	OldBackup time.Duration
}

// Space returns the space of the node. margin is diskspace.Settings.UploadMargin.
func (s Status) Space(margin uint64) diskspace.Datanode {
	return diskspace.Datanode{Capacity: s.Capacity, Used: s.Used, Remaining: s.Remaining, UploadMargin: margin}
}

// HasDisk reports whether one of its disks works and has minFree bytes left.
func (s Status) HasDisk(minFree uint64) bool {
	return slices.ContainsFunc(s.Disks, func(d *dnpb.Disk) bool { return !d.Failed && d.Remaining >= minFree })
}

// Status returns what the view knows of one node.
func (v *View) Status(id string) Status {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.status(id)
}

// status summarizes what a datanode has reported. For an unknown datanode, only ID and Health are set.
func (v *View) status(id string) Status {
	s := Status{ID: id, Health: v.healthOf(id)}
	if n := v.nodes[id]; n != nil {
		s.Node = n.heartbeat.Node
		s.Seen = n.seen
		s.Version = n.heartbeat.Version
		s.Disks = n.heartbeat.Disks
		s.Capacity = n.heartbeat.Capacity
		s.Used = n.used + n.shardBytes
		s.Remaining = n.heartbeat.Remaining
		s.Containers = len(n.containers) + len(n.shards)
		s.HasReported = n.hasFullReport
		s.OldBackup = time.Duration(n.heartbeat.OldBackupNs)
		s.BootID = n.heartbeat.BootId
		s.FeatureLevel = n.heartbeat.FeatureLevel
	}
	return s
}

// Nodes returns all nodes that have sent a heartbeat, ordered by id.
func (v *View) Nodes() []Status {
	v.mu.Lock()
	defer v.mu.Unlock()
	out := make([]Status, 0, len(v.nodes))
	for id := range v.nodes {
		out = append(out, v.status(id))
	}
	slices.SortFunc(out, func(a, b Status) int { return cmp.Compare(a.ID, b.ID) })
	return out
}

// Space returns the total size and free space of the disks of all nodes that are not dead. A disk that several nodes
// share counts once.
func Space(nodes []Status) (capacity, free uint64) {
	var disks dnpb.Space
	for _, n := range nodes {
		if n.Health != Dead {
			disks.Add(n.BootID, n.Disks) // the boot id tells which nodes run on the same machine
		}
	}
	return disks.Capacity, disks.Remaining
}

// Replica returns the node's latest report of a container, nil if there is none.
// known reports whether the node has sent a full report, so that nil means that it has no replica.
func (v *View) Replica(nodeID string, container uint64) (r *dnpb.ContainerReport, known bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	n := v.nodes[nodeID]
	if n == nil {
		return nil, false
	}
	return n.containers[container], n.hasFullReport
}

// Usage estimates the size and the number of blocks of a container, from the largest values that the given datanodes
// have reported for its replicas or shards. A shard holds only part of the data, so its size is scaled up: with 6 data
// shards, a shard of 1 GiB means a container of 6 GiB.
func (v *View) Usage(container uint64, nodeIDs []string) (bytes, blocks uint64) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, id := range nodeIDs {
		if n := v.nodes[id]; n != nil {
			if r := n.containers[container]; r != nil {
				bytes = max(bytes, r.UsedBytes, r.FileBytes)
				blocks = max(blocks, r.Blocks)
			}
		}
	}
	for _, sh := range v.shards[container] {
		if r := sh.Report; slices.Contains(nodeIDs, sh.Node) {
			size := max(r.UsedBytes, r.FileBytes) * uint64(sh.Encoding.GetData())
			bytes = max(bytes, size)
			blocks = max(blocks, r.Blocks)
		}
	}
	return bytes, blocks
}
