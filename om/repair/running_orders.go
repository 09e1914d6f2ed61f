package repair

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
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

	mu        sync.Mutex
	tasks     map[replicaKey]*task
	failures  map[replicaKey]failure
	verified  map[heldKey]contentID // replicas and shards that were compared with om's list
	partial   map[heldKey]bool      // see isPartial
	fruitless map[uint64]bool       // containers of which a rebuild or a conversion has found no block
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
	progress    time.Time // time of the order, or of the last progress of its datanode
	withdraw    func()
	reason      string   // why the order has failed, if its datanode has said so
	lost        []uint64 // the blocks that the failure of the order has named
	done        bool     // the order is reported done; a copy still waits for the report of the new replica
	lacksBlocks bool     // Copy, Rebuild: the result lacks blocks that no source has
}

func (t *task) isUrgentCheck() bool { return t.Check != nil && t.Check.Urgent }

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

// load returns the running orders, for the limits of a plan.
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

// addChecks adds to byContainer the urgent checks whose orders are running.
//
// The map holds one check per container. If a container has several, a check that reads from the backup wins, because
// Manager.Checking must be able to tell that the backup is still needed.
func (r *running) addChecks(byContainer map[uint64]*planner.Check) {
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

// badBlocks returns each replica's damaged blocks whose repair is waiting or running, in order. Blocks move between
// these two states only under mu.
func (r *running) badBlocks() map[replicaKey][]uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	bad := r.damage.noted()
	for key, t := range r.tasks {
		if len(t.Locals) > 0 {
			bad[key] = append(bad[key], t.Locals...)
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
	task := &task{Step: *step, progress: now, withdraw: func() {}}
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
		r.damage.note(key, step.Locals)
		return err
	}
	task.withdraw = withdraw
	return nil
}

// registerTask records a task as running. It returns false if the replica has another running task.
func (r *running) registerTask(key replicaKey, task *task) bool {
	r.mu.Lock()
	defer r.mu.Unlock()

	// A copy stops counting as verified as soon as om decides to delete it, whatever becomes of the order. Even an
	// order that fails may have deleted the copy.
	if task.Kind == evaluation.Delete || task.Kind == evaluation.Discard {
		delete(r.verified, task.target())
	}

	if r.tasks[key] != nil {
		return false
	}
	r.tasks[key] = task
	badBlocks := task.Locals      // set only for a repair of single blocks
	r.damage.take(key, badBlocks) // they no longer wait for an order
	return true
}

// succeeded handles a datanode's report that it has carried out the order of a task.
func (r *running) succeeded(key replicaKey, task *task) {
	report, hasReportedAll := r.view.Report(key.node, key.container, task.target().shard)
	switch task.Kind { // a deleted replica or shard leaves om's view of the datanode at once
	case evaluation.Delete:
		r.view.Gone(key.node, key.container)
	case evaluation.Discard:
		r.view.ShardGone(key.node, key.container, task.target().shard)
	}

	defer r.requestRound()
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.tasks[key] != task {
		return // the task was given up meanwhile
	}

	isFullRepair := task.Kind == evaluation.Repair && task.Locals == nil // not restricted to certain blocks
	nodeHasNothing := report == nil && hasReportedAll
	switch {
	case isFullRepair && nodeHasNothing:
		// No source had any block. Treat that as a failure, because an immediate retry would find the same.
		r.giveUp(key, task, r.now())
	case isFullRepair:
		r.finishFullRepair(key, task, report)
	case task.Kind == evaluation.Copy, task.Kind == evaluation.Rebuild:
		r.clearMissingAndFailures(key, task)
		delete(r.partial, task.target()) // the new replica or shard is complete
		task.done = true                 // the task stays until a round has added the new copy to the replica set
	default:
		r.clearMissingAndFailures(key, task)
		delete(r.tasks, key)
	}
}

// finishFullRepair ends a successful repair of a whole replica or shard. report is the datanode's latest report of that
// copy, or nil. The caller holds mu.
func (r *running) finishFullRepair(key replicaKey, task *task, report *dnpb.ContainerReport) {
	// The repair shows that the blocks that were missing are present now. But unless the datanode has read them, they
	// may still be damaged. Queue them as bad blocks, so that another order reads them.
	if hasReadBlocks := verifies(&task.Step); !hasReadBlocks {
		r.damage.note(key, r.missing.of(key.container))
	}
	r.clearMissingAndFailures(key, task)
	delete(r.tasks, key)

	// The copy now has every block that om lists. That is all that "verified" claims, and it holds for as long as the
	// datanode reports the same content.
	delete(r.partial, task.target())
	if report != nil {
		r.verified[task.target()] = contentOf(report)
	}
}

// clearMissingAndFailures forgets the problems that the success of a task has disproved: the missing blocks that the
// task has found, and the earlier failures of its replica. The caller holds mu.
func (r *running) clearMissingAndFailures(key replicaKey, task *task) {
	if task.CopiesData() {
		// Replace what the index of missing blocks says about the task's blocks. Normally none of them stays missing.
		r.missing.note(key.container, task.Locals, r.stillMissing(key, task))
	}
	delete(r.failures, key) // last, because stillMissing looks at the failures
}

// stillMissing returns the blocks of a container that remain missing although a task has succeeded. The caller holds
// mu.
//
// A success normally proves that all blocks can be read. The exception is the repair of a shard that had all its pieces
// anyway. Such a repair reads no other shard, so it succeeds even if too few pieces of a block are left elsewhere.
func (r *running) stillMissing(key replicaKey, task *task) (lost []uint64) {
	missing := r.missing.of(key.container)
	isShardRepair := task.Kind == evaluation.Repair && task.Encoding != nil
	if len(missing) == 0 || !isShardRepair {
		return nil
	}
	shardWasIncomplete := r.failures[key].count > 0 || r.partial[task.target()]
	if shardWasIncomplete {
		return nil // the repair has computed the absent pieces, so it could read their blocks
	}

	// Go by the other shards instead: a block stays missing if the last repair of one of them could not get it. Only
	// healthy nodes count, because a node that is down cannot retry and so bring its result up to date.
	for other, failure := range r.failures {
		if other.container != key.container || r.view.Health(other.node) != fleet.Healthy {
			continue
		}
		for _, block := range failure.lost {
			if _, isMissing := slices.BinarySearch(missing, block); isMissing {
				lost = append(lost, block)
			}
		}
	}
	return lost
}

// failed handles a datanode's report that the order of a task has failed. The task is normally given up, and a later
// round tries again. But a replacement copy is accepted if it lacks only blocks that no other datanode has either.
func (r *running) failed(key replicaKey, task *task, failure *dnpb.OrderFailure) {
	// The datanode has already logged a warning, so the level Info is enough here.
	r.log.Info().Uint64("container", key.container).EmbedObject(r.view.Status(task.Node)).
		Stringer("what", task.Kind).Str("code", failure.GetCode()).Str("reason", failure.GetReason()).
		Msg("order failed")
	foundNoSource := failure.GetCode() == string(ozerr.BlockNotFound) // for at least one block
	r.updateMissingAfterFailure(key.container, task, failure)

	defer r.requestRound()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.distrustTarget(task, foundNoSource)
	if r.tasks[key] != task {
		return // the task was given up meanwhile
	}

	isOptional := task.Balances || task.Converts
	isReplacement := task.Adds() && !isOptional
	if foundNoSource && isReplacement {
		// The new copy holds every block that living nodes have, so it is no worse than the copy that it replaces.
		r.log.Error().Uint64("container", key.container).EmbedObject(r.view.Status(key.node)).
			Str("reason", failure.GetReason()).
			Msg("could not copy all blocks: no living datanode has the missing ones")
		task.done = true
		task.lacksBlocks = true // so the copy does not count as verified, and no other is removed because of it
		return
	}

	task.lost = failure.GetLost()
	task.reason = failure.GetReason()
	r.giveUp(key, task, r.now())
	if !foundNoSource {
		r.checkAgain(key, task) // any other failure leaves open whether blocks are missing
	}
}

// updateMissingAfterFailure records what a failed order has found out about the container's missing blocks, which are
// those that no datanode can supply.
func (r *running) updateMissingAfterFailure(container uint64, task *task, failure *dnpb.OrderFailure) {
	if len(failure.GetLost()) > 0 {
		r.missing.note(container, task.Locals, failure.Lost)
		return
	}
	// Readable means that the datanode could not replace its damaged file, but can read every block in it. For a whole
	// replica, that proves that no block is missing. A shard proves nothing, as it has only a piece of each block.
	isWholeReplica := task.Encoding == nil
	if failure.GetReadable() && isWholeReplica {
		r.missing.forget(container)
	}
}

// distrustTarget records that the replica or shard of a failed task may be incomplete. foundNoSource says that the
// task has failed because no source had a block that it needed. The caller holds mu.
func (r *running) distrustTarget(task *task, foundNoSource bool) {
	coversAllBlocks := task.Locals == nil
	if task.CopiesData() && coversAllBlocks {
		r.partial[task.target()] = true // the order may have stopped halfway
	}
	isShard := task.Encoding != nil
	if foundNoSource && isShard {
		delete(r.verified, task.target()) // the shard lacks pieces, whatever an earlier comparison has found
	}
}

// checkAgain repeats the urgent check of a task that was given up, because it is still unknown whether blocks are
// missing. The caller holds mu.
func (r *running) checkAgain(key replicaKey, t *task) {
	isUnanswered := t.isUrgentCheck() && !r.missing.has(key.container)
	if isUnanswered && r.failures[key].count < hopelessAfter {
		r.damage.begin([]uint64{key.container}, urgentCheck, t.Check.Backup)
	}
}

// giveUp ends a failed task. The delay before the next order doubles. The caller holds mu.
func (r *running) giveUp(key replicaKey, t *task, now time.Time) {
	delete(r.tasks, key)
	f := r.failures[key]
	f.count++
	f.lost = t.lost
	f.reason = cmp.Or(t.reason, "a copy was not completed")
	doublings := min(f.count-1, 10) // bounded, so that the shift cannot overflow
	longestDelay := max(maxRetryDelay, r.cfg.Interval)
	f.until = now.Add(min(r.cfg.Interval<<doublings, longestDelay))
	r.failures[key] = f
	r.damage.note(key, t.Locals) // the bad blocks wait for another order
}

// retryForNewDamage brings the next repair of a replica forward when one of its blocks is newly reported as damaged.
//
// If some blocks of a container are lost on all datanodes, its repairs keep failing, and the delay between them grows.
// A newly damaged block may well be repairable, and should not have to sit out that delay.
func (r *running) retryForNewDamage(key replicaKey, block uint64) {
	lost := r.missing.of(key.container)
	if slices.Contains(lost, block) {
		return // the damage is not new
	}
	if len(lost) >= maxBlocksPerRepair {
		// One order tries at most this many blocks. More may be lost than om knows, and this block may be among them.
		return
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	lastRepairHitLostBlocks := len(r.failures[key].lost) > 0
	if lastRepairHitLostBlocks {
		r.retrySoon(key)
	}
}

// retryAfterGivingUp shortens the delay of all replicas whose repairs have failed because of lost blocks, now that
// objects with such blocks are gone.
func (r *running) retryAfterGivingUp() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for key, f := range r.failures {
		if len(f.lost) > 0 {
			r.retrySoon(key)
		}
	}
}

// retrySoon treats the last failure of a replica as its first. The caller holds mu.
func (r *running) retrySoon(key replicaKey) {
	if f := r.failures[key]; f.count > 1 {
		f.count = 1
		f.until = r.now().Add(r.cfg.Interval)
		r.failures[key] = f
	}
}

// progress handles a datanode's report that it is copying data. It restarts the timeouts of the datanode's unfinished
// copies, rebuilds and repairs.
func (r *running) progress(node string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, task := range r.tasks {
		isCopying := task.CopiesData() && !task.done
		if task.Node == node && isCopying {
			task.progress = r.now()
		}
	}
}

// expire ends tasks of dead nodes and tasks without progress, and removes old failures.
func (r *running) expire(now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for key, t := range r.tasks {
		died := r.view.Health(t.Node) == fleet.Dead || !r.nodes.Has(t.Node)
		if !died && now.Sub(t.progress) < r.cfg.Timeout {
			continue
		}
		t.withdraw()
		r.log.Warn().Uint64("container", key.container).EmbedObject(r.view.Status(t.Node)).
			Stringer("what", t.Kind).
			Bool("died", died).Msg("gave up an order")
		r.giveUp(key, t, now)
		r.checkAgain(key, t)
		defer r.requestRound() // in which another node can take the order
	}
	maps.DeleteFunc(r.failures, func(_ replicaKey, f failure) bool { return now.Sub(f.until) > failuresKept })
}

// forget discards the remembered results of earlier orders for the replicas, shards and containers that match gone.
func (r *running) forget(gone func(heldKey) bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.verified, func(key heldKey, _ contentID) bool { return gone(key) })
	maps.DeleteFunc(r.partial, func(key heldKey, _ bool) bool { return gone(key) })
	maps.DeleteFunc(r.fruitless, func(id uint64, _ bool) bool {
		return gone(heldKey{replicaKey: replicaKey{container: id}})
	})
}

// copied returns the finished copies and rebuilds.
func (r *running) copied() map[replicaKey]*task {
	r.mu.Lock()
	defer r.mu.Unlock()
	done := map[replicaKey]*task{}
	for key, t := range r.tasks {
		if t.done {
			done[key] = t
		}
	}
	return done
}

// arrived ends a copy or a rebuild once the datanode has reported the new replica or shard.
//
// The datanode wrote the copy from om's list of blocks, so the reported content is recorded as verified against that
// list. The exception is a copy that was accepted with gaps, because no source had some of the blocks.
func (r *running) arrived(key replicaKey, task *task, report *dnpb.ContainerReport) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.tasks, key)
	if !task.lacksBlocks {
		r.verified[task.target()] = contentOf(report)
	}
}

// cameToNothing ends a task that finished without writing a replica or shard, so that its node can take other orders.
func (r *running) cameToNothing(key replicaKey, t *task) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.giveUp(key, t, r.now())
	r.fruitless[key.container] = true
}

// isFruitless reports whether a task for the container has finished without a result; see cameToNothing.
func (r *running) isFruitless(container uint64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.fruitless[container]
}

// sortedReplicas returns the sorted keys of a map, so that the order of steps is reproducible.
func sortedReplicas[V any](m map[replicaKey]V) []replicaKey {
	return slices.SortedFunc(maps.Keys(m), func(a, b replicaKey) int {
		return cmp.Or(cmp.Compare(a.container, b.container), cmp.Compare(a.node, b.node))
	})
}
