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
	progress time.Time // time of the order, or of the last progress of its datanode
	withdraw func()
	reason   string   // why the order has failed, if its datanode has said so
	lost     []uint64 // the blocks that the failure of the order has named
	done     bool     // the order is reported done; a copy still waits for the report of the new replica
	lacks    bool     // Copy, Rebuild: the result lacks blocks that no source has
}

func (t *task) isUrgentCheck() bool { return t.Check != nil && t.Check.Urgent }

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

// addChecks adds the urgent checks whose orders are running, by container.
func (r *running) addChecks(to map[uint64]*planner.Check) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for key, t := range r.tasks {
		// Of several checks of one container, callers must see the one that reads from the backup.
		hasCheckWithBackup := to[key.container] != nil && to[key.container].Backup != nil
		if t.isUrgentCheck() && !hasCheckWithBackup {
			to[key.container] = t.Check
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

// order sends an order to a datanode, unless another order for the same replica is running.
func (r *running) order(ctx context.Context, now time.Time, s *planner.Step, msg *dnpb.Order) error {
	key := replicaOf(s)
	t := &task{Step: *s, progress: now, withdraw: func() {}}
	r.mu.Lock()
	hasOtherOrder := r.tasks[key] != nil
	if !hasOtherOrder {
		r.tasks[key] = t
		// The bad blocks that the step repairs (s.Locals) no longer wait for an order.
		r.damage.take(key, s.Locals)
	}
	// The replica or shard no longer counts as verified from now on, because even a failed order may delete it.
	if s.Kind == evaluation.Delete || s.Kind == evaluation.Discard {
		delete(r.verified, heldBy(s))
	}
	r.mu.Unlock()
	if hasOtherOrder {
		return nil
	}
	withdraw, err := r.orders.GiveOrFail(ctx, s.Node, msg,
		func() { r.carriedOut(key, t) }, func(f *dnpb.OrderFailure) { r.failed(key, t, f) })
	r.mu.Lock()
	defer r.mu.Unlock()
	if err != nil {
		delete(r.tasks, key)
		r.damage.note(key, s.Locals) // the bad blocks wait for another order
		return err
	}
	t.withdraw = withdraw
	return nil
}

// carriedOut handles a datanode's report of a finished order.
func (r *running) carriedOut(key replicaKey, t *task) {
	report, hasReportedAll := r.view.Report(key.node, key.container, heldBy(&t.Step).id)
	if t.Kind == evaluation.Delete {
		r.view.Gone(key.node, key.container)
	}
	if t.Kind == evaluation.Discard {
		r.view.ShardGone(key.node, key.container, heldBy(&t.Step).id)
	}
	defer r.requestRound()
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.tasks[key] != t {
		return // the task was given up meanwhile
	}
	isFullRepair := t.Kind == evaluation.Repair && t.Locals == nil // a repair of all blocks, not of single ones
	nodeHasNothing := report == nil && hasReportedAll
	if isFullRepair && nodeHasNothing {
		r.giveUp(key, t, r.now()) // no source had any block, and the next round would find the same
		return
	}
	// The blocks that were known as missing are present now, but this order has not read them. They are noted as bad
	// blocks, so that another order finds out whether they are intact.
	if isFullRepair && !verifies(&t.Step) {
		r.damage.note(key, r.missing.of(key.container))
	}
	// After a copy, rebuild or repair, its blocks are no longer missing, unless other shards still fail to get them.
	if t.IsHeavy() {
		r.missing.note(key.container, t.Locals, r.stillMissing(key, t))
	}
	delete(r.failures, key)
	if isFullRepair || t.Adds() {
		delete(r.partial, heldBy(&t.Step)) // the replica or shard is complete now
	}
	if t.Adds() {
		t.done = true // the task stays until Manager.admitFinishedCopies has recorded the new replica or shard
		return
	}
	delete(r.tasks, key)
	if isFullRepair && report != nil {
		r.verified[heldBy(&t.Step)] = contentOf(report)
	}
}

// stillMissing returns the blocks that stay missing although the order t has succeeded. The caller holds mu.
//
// Success normally proves that all blocks can be read. The exception is the repair of a complete shard, which reads no
// other shard. For example, only shard 0 has a piece of block 7. Its repair succeeds, but the repairs of the other
// shards have failed and name block 7 as lost. So block 7 stays missing.
func (r *running) stillMissing(key replicaKey, t *task) (lost []uint64) {
	missing := r.missing.of(key.container)
	hasLacked := r.failures[key].count > 0 || r.partial[heldBy(&t.Step)]
	isRepairOfShard := t.Kind == evaluation.Repair && t.Encoding != nil
	showsOnlyOwnPieces := isRepairOfShard && !hasLacked
	if len(missing) == 0 || !showsOnlyOwnPieces {
		return nil
	}
	for other, f := range r.failures {
		if other.container == key.container && r.view.Health(other.node) == fleet.Healthy {
			lost = append(lost, f.lost...)
		}
	}
	return slices.DeleteFunc(lost, func(local uint64) bool {
		_, isMissing := slices.BinarySearch(missing, local)
		return !isMissing
	})
}

// failed handles a datanode's report of a failed order. It records which blocks no source had. The task is normally
// given up. But a needed new replica or shard is accepted if it lacks only those blocks.
func (r *running) failed(key replicaKey, t *task, f *dnpb.OrderFailure) {
	// This is no warning, because the datanode has logged one.
	r.log.Info().Uint64("container", key.container).EmbedObject(r.view.Status(t.Node)).
		Stringer("what", t.Kind).Str("code", f.GetCode()).Str("reason", f.GetReason()).Msg("order failed")
	foundNoSource := f.GetCode() == string(ozerr.BlockNotFound)
	if len(f.GetLost()) > 0 {
		r.missing.note(key.container, t.Locals, f.Lost)
	} else if f.GetReadable() && t.Encoding == nil {
		// The damaged replica has good bytes of all blocks, so none is missing. A shard cannot show that by itself.
		r.missing.forget(key.container)
	}
	defer r.requestRound()
	r.mu.Lock()
	defer r.mu.Unlock()
	if t.IsHeavy() && t.Locals == nil { // an order for all blocks has failed, so some may be lacking
		r.partial[heldBy(&t.Step)] = true
	}
	if foundNoSource && t.Encoding != nil { // the shard lacks pieces, whatever an earlier comparison has found
		delete(r.verified, heldBy(&t.Step))
	}
	isOptional := t.Balances || t.Converts
	isReplacement := t.Adds() && !isOptional
	switch {
	case r.tasks[key] != t: // the task was given up meanwhile
	case foundNoSource && isReplacement:
		// The new replica holds every block that living nodes have, so it is no worse than the one it
		// replaces. It is not sound, so no other replica is removed because of it.
		r.log.Error().Uint64("container", key.container).EmbedObject(r.view.Status(key.node)).
			Str("reason", f.GetReason()).
			Msg("could not copy all blocks: no living datanode has the missing ones")
		t.done = true
		t.lacks = true
	default:
		t.lost = f.GetLost()
		t.reason = f.GetReason()
		r.giveUp(key, t, r.now())
		if !foundNoSource {
			r.checkAgain(key, t) // it is still unknown whether blocks are missing
		}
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

// retryForNewDamage is called when the block with this local id is reported as damaged. If the replica's repairs are
// delayed only because other blocks are lost, it shortens the delay, since the new block may be repairable.
func (r *running) retryForNewDamage(key replicaKey, local uint64) {
	missing := r.missing.of(key.container)
	// A block that is known to be lost is no news. If very many are lost, om may not know them all, and cannot tell new
	// damage from old.
	if len(missing) >= maxBadOrdered || slices.Contains(missing, local) {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if f := r.failures[key]; len(f.lost) > 0 {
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

// progress notes that a datanode is copying, so its tasks do not time out.
func (r *running) progress(node string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, t := range r.tasks {
		isCopying := t.IsHeavy() && !t.done
		if t.Node == node && isCopying {
			t.progress = r.now()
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

// arrived ends a copy or a rebuild whose result was reported.
func (r *running) arrived(key replicaKey, t *task, report *dnpb.ContainerReport) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.tasks, key)
	if !t.lacks {
		r.verified[heldBy(&t.Step)] = contentOf(report)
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

// inOrder returns the sorted keys of a map, so that the order of steps is reproducible.
func inOrder[V any](m map[replicaKey]V) []replicaKey {
	return slices.SortedFunc(maps.Keys(m), func(a, b replicaKey) int {
		return cmp.Or(cmp.Compare(a.container, b.container), cmp.Compare(a.node, b.node))
	})
}
