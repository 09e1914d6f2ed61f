// Package repair keeps the replicas and shards of containers complete: it copies, repairs and removes them,
// converts containers, moves them for the balancer, takes datanodes out of service, and lists missing
// objects. It runs on the leader.
//
// Here and in the packages below, a member is always one of a container's replica set: a datanode that the container's
// row names for a replica or a shard.
package repair

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/om/raftnode"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// containers calls f for each container of the metadata, ordered by id. listed reports whether the metadata
// contains blocks of it. f must not propose.
type containers func(f func(info *ompb.ContainerInfo, listed func() bool)) error

// Manager is the replication manager of one term of the leader. Every Config.Interval, and sooner after an event, it
// makes a round: it assesses the containers, makes a plan, and carries it out. Only the metadata decides which nodes
// are members of a replica set. The metadata also records the missing and the bad blocks. Everything else is in memory,
// and a new leader starts without it.
type Manager struct {
	cfg             *Config
	log             zerolog.Logger
	node            *raftnode.Node
	view            *fleet.View
	nodes           *fleet.Registry
	propose         func(context.Context, *ompb.Request) (*ompb.Response, error)
	loadContainers  containers
	loadContainer   func(id uint64, f func(info *ompb.ContainerInfo, listed func() bool)) error // for one container
	catalog         catalog
	now             func() time.Time
	replicasChanged func(container uint64, added, removed []string)
	closeContainer  func(context.Context, uint64) error // begins to close an open container
	onNodeForgotten func(node string)                   // called after a node was removed

	running        *running
	damage         *damage
	missing        *missingIndex
	bucketCache    *bucketCache
	lastAssessment atomic.Pointer[assessment] // of the last round

	assessing   ticks.Mutex  // guards resultCache, which only rounds change
	resultCache *resultCache // nil: the next round assesses all containers

	storedBad storedBadBlocks

	comparisonEndTimes sync.Map // by node, the time when it finished comparing its containers; see ReportCompared

	lag       atomic.Int64 // how far the clock may be ahead, in nanoseconds; see survey.earliest
	requested atomic.Bool  // the next round is due
	stopped   atomic.Bool  // by an administrator

	balancerStoppedByAdmin atomic.Bool // an administrator has stopped the balancer; see startBalancerIfDue

	mu  sync.Mutex
	bal *balancer // the last one that was started, or nil
	// The capacity of the cluster, and the time, when the balancer last started by itself.
	balancedCapacity uint64
	balancedAt       time.Time
}

// New returns a Manager for a new term of the leader. closeContainer begins to close an open
// container. replicasChanged is called after each change of a replica set.
func New(cfg Config, log zerolog.Logger, node *raftnode.Node, view *fleet.View, nodes *fleet.Registry,
	orders *fleet.Orders, closeContainer func(context.Context, uint64) error,
	replicasChanged func(container uint64, added, removed []string)) *Manager {
	var noLoaderYet containers // the loader is a method of m, and so has to be set below
	m := newManager(&cfg, log, view, nodes, orders, node.Change, noLoaderYet)
	m.node = node
	m.closeContainer = closeContainer
	m.replicasChanged = replicasChanged

	// The metadata is read through these fields, so that tests can run a Manager without a raft node.
	m.loadContainers = m.loadAll
	m.loadContainer = m.loadOne
	m.catalog = &tables{node: node}
	return m
}

// newManager builds the part of a Manager that needs no raft node, and that tests can therefore use alone. propose
// changes the metadata, and load scans its containers. The callbacks replicasChanged and closeContainer do nothing
// until New replaces them.
func newManager(cfg *Config, log zerolog.Logger, view *fleet.View, nodes *fleet.Registry, orders *fleet.Orders,
	propose func(context.Context, *ompb.Request) (*ompb.Response, error), load containers) *Manager {
	m := &Manager{
		cfg:             cfg,
		log:             log,
		view:            view,
		nodes:           nodes,
		propose:         propose,
		loadContainers:  load,
		now:             time.Now,
		replicasChanged: func(uint64, []string, []string) {},
		closeContainer:  func(context.Context, uint64) error { return nil },
		onNodeForgotten: orders.Forget,
		damage:          newDamage(),
		missing:         &missingIndex{blocks: map[uint64][]uint64{}, unsaved: map[uint64]bool{}},
		bucketCache:     &bucketCache{containers: map[uint64]containerBuckets{}},
	}
	m.storedBad.rows = map[replicaKey][]uint64{}
	m.running = &running{
		cfg:           cfg,
		log:           log,
		view:          view,
		nodes:         nodes,
		orders:        orders,
		now:           func() time.Time { return m.now() }, // follows m.now if a test replaces the clock
		damage:        m.damage,
		missing:       m.missing,
		requestRound:  m.RunSoon,
		tasks:         map[replicaKey]*task{},
		copies:        map[replicaKey]*task{},
		failures:      map[replicaKey]failure{},
		partial:       map[heldKey]bool{},
		verified:      map[heldKey]contentID{},
		foundNoBlocks: map[uint64]bool{}, // containers in which a copy or rebuild has found no block
	}
	m.lastAssessment.Store(&assessment{tally: &tally{ReplicationReport: &ompb.ReplicationReport{}}})
	return m
}

// RunSoon makes the next round due.
func (m *Manager) RunSoon() { m.requested.Store(true) }

// Due reports whether a round is due. last is the time of the last one.
func (m *Manager) Due(now, last time.Time) bool {
	return m.requested.Load() || now.Sub(last) >= m.cfg.Interval
}

// Run makes one round. lag is how far the clock may be ahead of the true time. Only one call may run at a time.
func (m *Manager) Run(ctx context.Context, now time.Time, lag time.Duration) error {
	m.lag.Store(int64(lag))
	return m.round(ctx, now)
}

// round runs the repair loop once. It records what has happened since the last round, and then starts the work that is
// needed now. An error in the first part does not hold up the repairs. All errors are returned together.
func (m *Manager) round(ctx context.Context, now time.Time) error {
	m.requested.Store(false) // this round serves all calls of RunSoon so far

	m.running.expire(now)
	m.running.withdrawUnsafeDeletions()
	errs := []error{
		m.saveMissing(ctx),
		m.SaveBadBlocks(ctx),
		m.admitFinishedCopies(ctx),
	}

	errs = append(errs, m.assessAndRepair(ctx, now)...)
	return errors.Join(errs...)
}

// assessAndRepair finds out what each container needs, makes a plan, and carries it out. It returns the errors of its
// steps, some of which may be nil.
func (m *Manager) assessAndRepair(ctx context.Context, now time.Time) []error {
	// Take a snapshot of the buckets' settings, the datanodes and the administrator's switches for the whole round.
	if err := m.bucketCache.readBuckets(m.catalog); err != nil {
		return []error{err}
	}
	survey := m.surveyAt(now)
	survey.startBalancerIfDue() // does nothing while the repairs are stopped
	isStopped := m.stopped.Load()
	balancer := m.balancing() // nil if none is running

	collectMovable := balancer != nil // only the balancer needs to know which containers can move
	assessed, err := survey.assessChanged(collectMovable)
	if err != nil {
		return []error{err}
	}
	m.publishAssessment(assessed)

	// If an administrator has stopped the repairs, hide the balancer and the containers' actions from the planner.
	// Checks and the repair of bad blocks continue, because makePlan does not take them from Actions.
	if isStopped {
		balancer = nil
		for i := range assessed.work {
			assessed.work[i].Verdict.Actions = nil
		}
	}
	plan, err := survey.makePlan(assessed, balancer, obeyOrderLimits)
	if err != nil {
		return []error{err}
	}
	errs := []error{survey.carryOut(ctx, plan, balancer)}
	return append(errs, m.doHousekeeping(ctx, survey, assessed)...)
}

// The values for the last parameter of survey.makePlan.
const (
	obeyOrderLimits   = false
	ignoreOrderLimits = true
)

// doHousekeeping does the work of a round that needs no planning. It runs every step even if an earlier one fails, and
// returns each step's error or nil.
func (m *Manager) doHousekeeping(ctx context.Context, survey *survey, assessed *assessment) []error {
	return []error{
		m.fenceContainers(ctx, assessed.toFence),   // refuse further commits in containers closed long ago
		m.forgetContainers(ctx, assessed.toForget), // remove empty containers from the metadata
		survey.eraseRetired(ctx, assessed.retired), // erase removed containers that a datanode has brought back
		m.advanceNodeStates(ctx, survey, assessed), // finish decommissionings and entries into maintenance
		m.refreshContainerBuckets(assessed.needBucketLookup, survey.at),
	}
}

// refreshContainerBuckets looks up which buckets have blocks in the containers. A container whose buckets have changed
// may need another redundancy scheme, so another round is requested to assess it again.
func (m *Manager) refreshContainerBuckets(containers []uint64, now time.Time) error {
	changed, err := m.bucketCache.readBucketsOf(m.catalog, containers, now, m.cfg.Interval)

	// Even after an error, changed has the results of the lookups that succeeded.
	m.assessing.Lock()
	defer m.assessing.Unlock()
	for _, id := range changed {
		m.resultCache.reassessNextRound(id)
		m.RunSoon()
	}
	return err
}

// publishAssessment makes a round's assessment the one that the status and the next round see. It also schedules the
// checks that the assessment has found due, and forgets the failed writes that it has found resolved.
func (m *Manager) publishAssessment(assessed *assessment) {
	// New losses and the progress of the work both show in the difference from the previous round.
	previous := m.lastAssessment.Load()
	assessed.warn(m.log, previous)
	assessed.countDone(previous)
	m.lastAssessment.Store(assessed)
	m.running.forgetCountedCopies(previous, assessed)

	m.damage.scheduleRoutineChecks(assessed.dueChecks...)
	m.damage.forgetResolvedFailedWrites(assessed)
}

// ReportBadBlock handles a report that a node's copy of a block is damaged. The node gets an order to
// verify the block and to replace it if necessary, so a wrong report does no harm.
func (m *Manager) ReportBadBlock(node string, id *commonpb.BlockID) {
	namesBlock := id.GetContainer() != 0 && id.GetLocal() != 0
	if !namesBlock || !m.nodes.Has(node) {
		return
	}
	m.damage.queueBadBlocks(replicaKey{id.GetContainer(), node}, []uint64{id.GetLocal()})
	m.running.retryForNewDamage(replicaKey{id.GetContainer(), node}, id.GetLocal())
	m.RunSoon()
}

// ReportIncompleteReplica handles a datanode's report that its own copy of a container lacks blocks. That copy no
// longer counts as verified, and the container gets an urgent check.
func (m *Manager) ReportIncompleteReplica(node string, container uint64) {
	// The report does not say whether it is about a replica or a shard, so everything that the node holds is marked.
	at := replicaKey{container, node}
	fullReplica := heldKey{replicaKey: at}
	m.running.notePartial(fullReplica)
	for _, shard := range m.view.Shards(container) {
		if shard.Node == node {
			m.running.notePartial(heldKey{at, shard.ID()})
		}
	}
	m.ReportIncomplete(container)
}

// ReportIncomplete handles a report that some replica lacks blocks that om lists. If the
// container is open, it is closed first. Then each replica is compared with om's list, and gets missing
// blocks from the others.
func (m *Manager) ReportIncomplete(container uint64) {
	m.damage.scheduleChecks([]uint64{container}, urgentCheck, nil)
	m.damage.noteFailedWrite(container, m.now()) // the container stays unconfirmed even if the check fails
	m.RunSoon()
}

// ReportCompared notes whether a datanode has compared its containers with om's lists, and has reported the
// incomplete ones in this term.
func (m *Manager) ReportCompared(node string, done bool) {
	if done {
		m.comparisonEndTimes.LoadOrStore(node, m.now())
	} else {
		m.comparisonEndTimes.Delete(node)
	}
}

// ReportFailedWrite notes that a client has continued a write without one member of a container. The container counts
// as unconfirmed until it is closed and its members agree.
func (m *Manager) ReportFailedWrite(container uint64) {
	m.damage.noteFailedWrite(container, m.now())
	m.RunSoon()
}

// ReportProgress notes that a datanode is copying, so its orders do not time out. copied has the bytes that its
// running orders have copied, by container.
func (m *Manager) ReportProgress(node string, copied map[uint64]uint64) {
	m.running.progress(node, copied)
}
