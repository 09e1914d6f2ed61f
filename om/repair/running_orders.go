package repair

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/om/repair/evaluation"
	"github.com/mini-ozone/mini-ozone/om/repair/planner"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// running tracks the orders that datanodes carry out for the Manager, and remembers the results of earlier ones. All
// methods are safe for concurrent use.
type running struct {
	cfg          *Config
	log          zerolog.Logger
	view         *fleet.View
	nodes        *fleet.Registry
	orders       *fleet.Orders
	now          func() time.Time
	damage       *damage
	missing      *missingIndex
	requestRound func() // called after each order that has ended

	mu            sync.Mutex
	tasks         map[replicaKey]*task
	copies        map[replicaKey]*task // the tasks that copy data, until forgetCountedCopies
	failures      map[replicaKey]failure
	verified      map[heldKey]contentID // replicas and shards that were compared with om's list
	partial       map[heldKey]bool      // see isPartial
	foundNoBlocks map[uint64]bool       // containers of which a rebuild or a conversion has found no block
}

// replicaKey identifies a container's replica on a node.
type replicaKey struct {
	container uint64
	node      string
}

// contentID identifies the content of a replica, as reported.
type contentID struct{ digest, blocks uint64 }

func contentOf(r *dnpb.ContainerReport) contentID { return contentID{r.GetContent(), r.GetBlocks()} }

// task is a running order.
type task struct {
	planner.Step
	lastProgress time.Time // time of the order, or of the last progress of its datanode
	copied       uint64    // bytes, as its datanode has last reported
	withdraw     func()
	reason       string   // why the order has failed, if its datanode has said so
	lost         []uint64 // the blocks that the failure of the order has named
	done         bool     // the order is reported done; a copy still waits for the report of the new replica
	lacksBlocks  bool     // Copy, Rebuild: the result lacks blocks that no source has
}

// isUrgentCheck reports whether the task checks a container in which a replica is known to lack blocks.
func (t *task) isUrgentCheck() bool { return t.Check != nil && t.Check.Urgent }

// badBlocks returns the damaged blocks that the task is to repair, or nil if the task concerns a whole replica or
// shard.
func (t *task) badBlocks() []uint64 { return t.Locals }

// coversAllBlocks reports whether the task concerns a whole replica or shard, and not just some damaged blocks.
func (t *task) coversAllBlocks() bool { return t.Locals == nil }

// target returns the replica or shard on which the task works.
func (t *task) target() heldKey { return targetOf(&t.Step) }

// failure counts the failed orders for a replica.
type failure struct {
	count  int
	reason string    // of the last one
	until  time.Time // no order before this time
	lost   []uint64  // the blocks for which the last order has found no source
}

const (
	hopelessAfter = 3 // failures
	maxRetryDelay = 10 * time.Minute
	failuresKept  = time.Hour
)

// load tells the planner what the datanodes are busy with: the running orders, which count against its limits, and the
// recent failures, after which a replica may have to wait before it gets another order.
func (r *running) load() *planner.Load {
	r.mu.Lock()
	defer r.mu.Unlock()
	l := planner.NewLoad()
	for _, t := range r.tasks {
		l.Add(&t.Step)
	}
	for key, f := range r.failures {
		mustWait := r.now().Before(f.until)
		l.AddFailure(key.container, key.node, mustWait)
	}
	return l
}

// history returns how many orders for a container have failed on a node. If the replica or shard has been compared with
// om's list, proof is the content that it had at that time.
func (r *running) history(at heldKey) (failures int, proof contentID, compared bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	proof, compared = r.verified[at]
	return r.failures[at.replicaKey].count, proof, compared
}

// notePartial records a datanode's report that its replica or shard lacks blocks.
func (r *running) notePartial(at heldKey) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.partial[at] = true
	delete(r.verified, at)
}

// isPartial reports whether a replica or shard may lack blocks, because its datanode has said so or an order to
// complete it has failed. Only a successful order for all blocks ends this state.
func (r *running) isPartial(at heldKey) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.partial[at]
}

// has reports whether an order for the replica is running.
func (r *running) has(key replicaKey) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.tasks[key] != nil
}

// addUrgentChecksTo adds to byContainer the urgent checks whose orders are running.
//
// The map holds one check per container. If a container has several, a check that reads from the backup wins, because
// Manager.Checking must be able to tell that the backup is still needed.
func (r *running) addUrgentChecksTo(byContainer map[uint64]*planner.Check) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for key, task := range r.tasks {
		if !task.isUrgentCheck() {
			continue
		}
		if existing := byContainer[key.container]; existing == nil || existing.Backup == nil {
			byContainer[key.container] = task.Check
		}
	}
}

// badBlocks returns the sorted ids of each replica's damaged blocks, whether their repair is queued or running.
func (r *running) badBlocks() map[replicaKey][]uint64 {
	r.mu.Lock() // also keeps blocks from moving between the queue and the tasks, so that none is missed
	defer r.mu.Unlock()
	bad := r.damage.queuedBadBlocks()
	for key, task := range r.tasks {
		if beingRepaired := task.badBlocks(); len(beingRepaired) > 0 {
			bad[key] = append(bad[key], beingRepaired...)
			slices.Sort(bad[key])
		}
	}
	return bad
}

// size returns the number of running orders and their estimated bytes.
func (r *running) size() (tasks int, bytes uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, t := range r.tasks {
		bytes += t.Bytes
	}
	return len(r.tasks), bytes
}

// order queues msg, the order for a step, for its datanode, and tracks the order as a task until it ends. No order is
// sent if the datanode already has one for the same container.
func (r *running) order(ctx context.Context, now time.Time, step *planner.Step, msg *dnpb.Order) error {
	// The task is registered first, because the datanode's answer can arrive as soon as the order is queued.
	key := replicaOf(step)
	task := &task{Step: *step, lastProgress: now, withdraw: func() {}}
	if !r.registerTask(key, task) {
		return nil
	}

	onSuccess := func() { r.succeeded(key, task) }
	onFailure := func(failure *dnpb.OrderFailure) { r.failed(key, task, failure) }
	withdraw, err := r.orders.GiveOrFail(ctx, step.Node, msg, onSuccess, onFailure)

	r.mu.Lock()
	defer r.mu.Unlock()
	if err != nil {
		// Undo the registration. Any bad blocks that the step was to repair wait for another order.
		delete(r.tasks, key)
		r.damage.queueBadBlocks(key, task.badBlocks())
		return err
	}
	task.withdraw = withdraw
	return nil
}

// registerTask records a task as running, and takes the bad blocks that it repairs off the queue. It returns false if
// another task is running for key, that is, for the same container and datanode. In either case, a copy that the task
// would delete no longer counts as verified.
func (r *running) registerTask(key replicaKey, task *task) bool {
	r.mu.Lock()
	defer r.mu.Unlock()

	// Do not wait for the outcome, because even a failed deletion may remove data. At worst, an intact copy is verified
	// again. Unlike key, target also says which shard is meant.
	if task.Kind == evaluation.Delete || task.Kind == evaluation.Discard {
		delete(r.verified, task.target())
	}

	if r.tasks[key] != nil {
		return false
	}
	r.tasks[key] = task
	if task.CopiesData() && task.coversAllBlocks() {
		r.copies[key] = task
	}
	r.damage.dequeueBadBlocks(key, task.badBlocks()) // their repair is now running, and must not be planned again
	return true
}

// forgetNode discards what earlier tasks have found out about the replicas and shards on a datanode.
func (r *running) forgetNode(id string) {
	r.forget(func(_ uint64, node string) bool { return node == id })
}

// forgetContainers discards what earlier tasks have found out about a set of containers.
func (r *running) forgetContainers(ids map[uint64]bool) {
	r.forget(func(container uint64, _ string) bool { return ids[container] })
}

// forget discards what earlier tasks have found out about the containers or datanodes that isGone selects.
func (r *running) forget(isGone func(container uint64, node string) bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	// These record which copies are complete, and which have gaps.
	maps.DeleteFunc(r.verified, func(key heldKey, _ contentID) bool { return isGone(key.container, key.node) })
	maps.DeleteFunc(r.partial, func(key heldKey, _ bool) bool { return isGone(key.container, key.node) })

	const noNode = "" // this finding is about the whole container
	maps.DeleteFunc(r.foundNoBlocks, func(container uint64, _ bool) bool { return isGone(container, noNode) })
}

// sortedReplicas returns the sorted keys of a map, so that the order of steps is reproducible.
func sortedReplicas[V any](m map[replicaKey]V) []replicaKey {
	return slices.SortedFunc(maps.Keys(m), func(a, b replicaKey) int {
		return cmp.Or(cmp.Compare(a.container, b.container), cmp.Compare(a.node, b.node))
	})
}
