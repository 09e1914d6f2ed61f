package blocks

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/failpoint"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/om/ids"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// maxLeases bounds the blocks in one response.
const maxLeases = 1024

// allocator leases blocks in open containers. The metadata holds containers and ranges of ids, but no
// leases: an unused lease leaves only a gap in the local ids.
type allocator struct {
	cfg     *Config
	view    *fleet.View
	nodes   *fleet.Registry
	ids     *ids.Range
	propose proposeFunc

	growing ticks.Mutex // held while a container is being created

	mu   sync.Mutex
	open map[uint64]*openContainer
}

type openContainer struct {
	info   *ompb.ContainerInfo
	nodes  []*commonpb.Node
	used   uint64 // bytes committed in this term; heartbeats may report more
	leased uint64 // blocks, to spread the load
}

func newAllocator(cfg *Config, view *fleet.View, nodes *fleet.Registry, ids *ids.Range,
	propose proposeFunc) *allocator {
	return &allocator{cfg: cfg, view: view, nodes: nodes, ids: ids, propose: propose,
		open: map[uint64]*openContainer{}}
}

func (a *allocator) add(c *ompb.ContainerInfo, nodes []*commonpb.Node) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.open[c.Id] = &openContainer{info: c, nodes: nodes}
}

// remove removes a container and returns it, nil if it is not open.
func (a *allocator) remove(id uint64) *ompb.ContainerInfo {
	a.mu.Lock()
	defer a.mu.Unlock()
	c := a.open[id]
	if c == nil {
		return nil
	}
	delete(a.open, id)
	return c.info
}

func (a *allocator) count() int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return len(a.open)
}

// filled counts committed bytes. Heartbeats would report a container too late that fills within
// one heartbeat interval.
func (a *allocator) filled(blocks []*commonpb.Block) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, b := range blocks {
		if c := a.open[b.GetId().GetContainer()]; c != nil {
			c.used += b.Length
		}
	}
}

// allocRequest is a validated request for blocks.
type allocRequest struct {
	count              int
	replication        string // ONE or THREE
	scheme             string // see ompb.AllocateBlocks
	fixedScheme        bool
	factor, min        int // replicas wanted, and at least
	excludedNodes      []string
	excludesFull       bool // some of these are only full
	excludedContainers []uint64
	restartedNodes     []string // not excluded, because they have started again since they failed
	slowNodes          []string // see avoidSlow

	small  bool        // the blocks are small ones
	wanted ompb.Scheme // what the scheme stands for; zero: replicas
	layout ompb.Scheme // what is possible now
}

// parse validates a request, and works out which datanodes to avoid and how many replicas the blocks need.
func (a *allocator) parse(req *ompb.AllocateBlocks) (allocRequest, error) {
	r := allocRequest{count: int(max(req.Count, 1)), slowNodes: req.SlowNodes,
		excludesFull: req.ExcludesFullNodes, excludedContainers: req.ExcludeContainers}
	for _, id := range req.ExcludeNodes {
		// A datanode that has restarted since the client saw it fail gets another chance.
		if a.view.RestartedWithin(id, time.Duration(req.FailedAgoNs[id])) {
			r.restartedNodes = append(r.restartedNodes, id)
		} else {
			r.excludedNodes = append(r.excludedNodes, id)
		}
	}
	r.excludedNodes = a.withNeighbours(r.excludedNodes, req.UnreachableNodes)
	if req.Count > maxLeases {
		return r, ozerr.New(ozerr.InvalidArgument, "%d blocks requested, at most %d are allowed at once", req.Count,
			maxLeases)
	}
	factor, err := fleet.ReplicationFactor(req.Replication, a.cfg.Replication)
	if err != nil {
		return r, err
	}
	r.factor = factor
	r.min = a.cfg.LeastReplicas(factor)
	r.replication = fleet.ReplicationName(factor)
	if copies := a.view.Copies(factor); copies < factor {
		// The store is a mirror of two disks. One copy is enough only if the other disk has failed.
		r.factor = copies
		r.min = max(1, min(copies, a.working(r)))
	}
	if r.scheme, err = ompb.SchemeName(req.Scheme); err != nil {
		return r, ozerr.New(ozerr.InvalidArgument, "%v", err)
	}
	r.fixedScheme = req.FixedScheme && r.scheme != ""
	return r, nil
}

// matches reports whether a container was created for the replication and the scheme of the request.
func (r allocRequest) matches(c *ompb.ContainerInfo) bool {
	sameScheme := c.Scheme == r.scheme && c.FixedScheme == r.fixedScheme
	sameRedundancy := c.Replication == r.replication && c.Stripes() == r.layout
	return sameScheme && sameRedundancy
}

// leastNodes returns on how many datanodes a container must be.
func (a *allocator) leastNodes(r allocRequest) int {
	return a.policy(r).LeastNodes(r.layout, a.working(r))
}

// working returns how many datanodes have not failed, with or without space.
func (a *allocator) working(r allocRequest) int {
	failed := r.excludedNodes
	if r.excludesFull {
		failed = nil // some of the excluded datanodes work, and the request does not say which
	}
	return a.view.Usable(failed, fleet.EvenIfFull)
}

// errChanged means that a datanode became full or failed while a container was created on it.
var errChanged = errors.New("datanodes changed during the allocation")

// lease leases blocks. If the datanodes change meanwhile, it begins again, because others may have space, and because
// the writer waits only if it learns that they are full.
func (a *allocator) lease(ctx context.Context, r allocRequest) (*ompb.BlockLeases, error) {
	const attempts = 4
	for i := 1; ; i++ {
		if leases, err := a.tryLease(ctx, r); !errors.Is(err, errChanged) || i == attempts {
			return leases, err
		}
	}
}

// tryLease leases blocks. It creates containers if too few are open.
func (a *allocator) tryLease(ctx context.Context, r allocRequest) (_ *ompb.BlockLeases, err error) {
	if r.layout, err = a.layout(r); err != nil {
		return nil, err
	}
	target := a.wantedOpenCount(r) // before avoidSlow: a request that excludes datanodes gets only one container
	r = a.avoidSlow(r)
	if r.layout.Shards() > 0 {
		r.min = r.layout.Data + 1 // one shard more than a read needs, so that an acknowledged block survives a loss
	}
	usable := a.usable(r)
	if len(usable) < target {
		if usable, err = a.grow(ctx, r, target); err != nil {
			return nil, err
		}
	}
	firstID, err := a.ids.Take(ctx, uint64(r.count))
	if err != nil {
		return nil, err
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	out := &ompb.BlockLeases{BlockSize: a.cfg.BlockSize, ValidNs: int64(a.cfg.LeaseTTL),
		RestartedNodes: r.restartedNodes}
	for i := range r.count {
		c := lessLeased(usable)
		c.leased++
		acks := max(r.min, a.leastAcks(r, c.nodes))
		out.Leases = append(out.Leases, &ompb.BlockLease{
			Id:          &commonpb.BlockID{Container: c.info.Id, Local: firstID + uint64(i)},
			Replicas:    c.nodes,
			MinReplicas: uint32(min(acks, len(c.nodes))),
			Encoding:    c.info.Encoding,
		})
	}
	return out, nil
}

// wantedOpenCount returns how many containers should be open for a request: so many that each disk has about one
// replica or shard of them. Writers that share a container share its fdatasync, and on one disk that gains more than
// several open containers would.
func (a *allocator) wantedOpenCount(r allocRequest) int {
	if len(r.excludedNodes) > 0 || a.hasOpen(r.excludedContainers) {
		return 1 // a client that retries after a failure needs only one
	}
	disks := a.view.UsableDisks(a.cfg.MinFree)
	shards := r.layout.Shards()
	if shards <= 0 { // replicated, not erasure-coded
		return max(1, disks/r.factor)
	}
	if r.layout.Data > 1 && r.count >= busyWriter {
		// A writer that leases many blocks at once gets more containers, so that every disk has a data shard.
		shards = r.layout.Data
	}
	return max(1, (disks+shards-1)/shards) // rounded up
}

// hasOpen reports whether one of the containers is open. Clients continue to exclude containers long
// after they are closed.
func (a *allocator) hasOpen(ids []uint64) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.ContainsFunc(ids, func(id uint64) bool { return a.open[id] != nil })
}

// lessLeased returns the one with fewer leases of two random containers.
func lessLeased(cs []*openContainer) *openContainer {
	a := cs[rand.IntN(len(cs))]
	b := cs[rand.IntN(len(cs))]
	if b.leased < a.leased {
		return b
	}
	return a
}

// usable returns the open containers that fit the request.
func (a *allocator) usable(r allocRequest) []*openContainer {
	least := a.leastNodes(r)
	a.mu.Lock()
	defer a.mu.Unlock()
	var out []*openContainer
	for _, c := range a.open {
		hasRedundancy := r.matches(c.info) && len(c.nodes) >= max(least, a.leastAcks(r, c.nodes))
		if !hasRedundancy || r.excludes(c) {
			continue
		}
		if a.view.AllUsable(c.info.Nodes, a.cfg.MinFree) && !a.isFull(c) {
			out = append(out, c)
		}
	}
	return out
}

// excludes reports whether the request rules out a container, or one of its datanodes.
func (r allocRequest) excludes(c *openContainer) bool {
	return slices.Contains(r.excludedContainers, c.info.Id) || c.isOn(r.excludedNodes)
}

// isOn reports whether one of the nodes holds a replica of the container.
func (c *openContainer) isOn(nodes []string) bool {
	return slices.ContainsFunc(c.info.Nodes, func(id string) bool { return slices.Contains(nodes, id) })
}

// grow creates containers until target of them fit the request. It fails only if there is none.
func (a *allocator) grow(ctx context.Context, r allocRequest, target int) ([]*openContainer, error) {
	if err := a.growing.LockContext(ctx); err != nil {
		return nil, ozerr.Wrap(ozerr.Timeout, err, "waiting for a container to be created")
	}
	defer a.growing.Unlock()
	usable := a.usable(r) // again, because the last holder of the lock may have created some
	// The attempts are limited, because a new container may be unusable at once if a datanode has just changed.
	for range target {
		if len(usable) >= target {
			return usable, nil
		}
		if err := a.create(ctx, r); err != nil {
			if len(usable) > 0 {
				return usable, nil
			}
			return nil, err
		}
		usable = a.usable(r)
	}
	if len(usable) == 0 {
		return nil, ozerr.Wrap(ozerr.Unavailable, errChanged, "could not create a container")
	}
	return usable, nil
}

// pick chooses the datanodes of a new container.
func (a *allocator) pick(r allocRequest) ([]*commonpb.Node, error) {
	if r.layout.Shards() > 0 {
		return a.pickShards(r)
	}
	return a.view.Pick(
		fleet.Request{Want: r.factor, Min: a.leastNodes(r), Exclude: r.excludedNodes, Margin: a.cfg.MinFree})
}

// pickSafe is like pick, but fails if blocks on these datanodes would depend on one machine although they must not.
func (a *allocator) pickSafe(r allocRequest) ([]*commonpb.Node, error) {
	nodes, err := a.pick(r)
	if err == nil && a.leastAcks(r, nodes) > len(nodes) {
		return nil, a.explainOneMachine(r)
	}
	return nodes, err
}

// create chooses datanodes for a new container, records it in the metadata, and adds it to the open ones.
func (a *allocator) create(ctx context.Context, r allocRequest) error {
	nodes, err := a.pickSafe(r)
	if err != nil {
		return err
	}
	ids := make([]string, len(nodes))
	for i, n := range nodes {
		ids[i] = n.Id
	}
	resp, err := a.propose(ctx, ompb.New(&ompb.CreateContainer{
		Replication: r.replication, Nodes: ids, Scheme: r.scheme, FixedScheme: r.fixedScheme,
		Encoding: r.layout.Encoding()}))
	if err != nil {
		return err
	}
	failpoint.Hit("om/container-created")
	a.add(resp.GetContainer(), nodes)
	return nil
}

// Allocate leases blocks. If the term has only just begun, or no datanode is healthy, it waits
// up to Config.AllocateWait for heartbeats instead of failing or settling for fewer replicas.
func (m *Manager) Allocate(ctx context.Context, req *ompb.AllocateBlocks) (*ompb.BlockLeases, error) {
	r, err := m.parse(req)
	if err != nil {
		return nil, err
	}
	if err := m.awaitNodes(ctx, r); err != nil {
		return nil, err
	}
	return m.alloc.lease(ctx, r)
}

// parse validates a request, and resolves its scheme.
func (m *Manager) parse(req *ompb.AllocateBlocks) (allocRequest, error) {
	r, err := m.alloc.parse(req)
	if err != nil {
		return r, err
	}
	r.small = req.Small
	r.wanted = m.alloc.wantedScheme(r)
	// Small blocks are not encoded. They must be as safe as the encoded ones, so one replica is not enough.
	if r.wanted.Shards() > 0 && r.replication == ompb.ReplicationOne {
		r.factor = 3
		r.min = m.cfg.LeastReplicas(3)
		r.replication = ompb.ReplicationThree
	}
	return r, nil
}

// wideWait is how long after the beginning of a term allocations wait for the datanodes of a full stripe, if there are
// enough for a narrow one.
const wideWait = time.Second

// awaitNodes returns when enough datanodes are usable, or after Config.AllocateWait. In the
// latter case the allocation itself reports what is missing. Once the datanodes have had the time to register,
// it fails at once with TooFewDatanodes if the cluster is too small.
func (m *Manager) awaitNodes(ctx context.Context, r allocRequest) error {
	need := r.min
	hadTimeToReport := time.Since(m.since) >= m.cfg.AllocateWait
	if !hadTimeToReport {
		// Early in a term, datanodes may just not have reported yet. So wait for all replicas, or for a full stripe.
		need = max(r.factor, min(r.wanted.Shards(), len(m.alloc.cluster())))
	}
	var timer *time.Timer
	for {
		changed := m.view.Changed() // before counting, so that no heartbeat in between is missed
		if m.view.Usable(r.excludedNodes, m.cfg.MinFree) >= need {
			return nil
		}
		if m.view.Usable(nil, fleet.EvenIfFull) >= need {
			return nil // the nodes are full or excluded, and heartbeats do not help
		}
		if hadTimeToReport {
			if err := m.checkSize(r); err != nil {
				return err
			}
		}
		if timer == nil {
			wait := m.cfg.AllocateWait
			if need > r.factor && m.view.Usable(nil, fleet.EvenIfFull) >= r.factor {
				// A narrow stripe is possible already, so the wait for a full one ends wideWait after the term began.
				wait = min(wait, wideWait-time.Since(m.since))
			}
			timer = time.NewTimer(wait)
			defer timer.Stop()
		}
		select {
		case <-changed:
		case <-timer.C:
			return m.checkSize(r)
		case <-ctx.Done():
			return ozerr.Wrap(ozerr.Timeout, ctx.Err(), "waiting for datanodes")
		case <-m.ending:
			return ozerr.New(ozerr.Unavailable, "the metadata server is shutting down")
		}
	}
}

// checkSize returns TooFewDatanodes if fewer datanodes are registered than the request needs. Without any, the
// cluster is only starting.
func (m *Manager) checkSize(r allocRequest) error {
	n := len(m.nodes.All())
	if n == 0 || n >= r.min {
		return nil
	}
	return ozerr.New(ozerr.TooFewDatanodes, "replication %s needs %d datanodes, and the cluster has %d: "+
		"add datanodes, or use replication ONE", r.replication, r.factor, n)
}
