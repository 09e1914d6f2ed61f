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
	cfg     *Config
	log     zerolog.Logger
	view    *fleet.View
	nodes   *fleet.Registry
	orders  *fleet.Orders
	now     func() time.Time
	damage  *damage
	missing *missingIndex
	ended   func() // called after each order that has ended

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
	for p, f := range r.failures {
		l.AddFailure(p.container, p.node, r.now().Before(f.until))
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
func (r *running) has(p replicaKey) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.tasks[p] != nil
}

// addChecks adds the urgent checks whose orders are running, by container.
func (r *running) addChecks(to map[uint64]*planner.Check) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for p, t := range r.tasks {
		if k := t.Check; k != nil && k.Urgent && (to[p.container] == nil || to[p.container].Backup == nil) {
			to[p.container] = k
		}
	}
}

// badBlocks returns each replica's damaged blocks whose repair is waiting or running, in order. Blocks move between
// these two states only under mu.
func (r *running) badBlocks() map[replicaKey][]uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	bad := r.damage.noted()
	for p, t := range r.tasks {
		if len(t.Locals) > 0 {
			bad[p] = append(bad[p], t.Locals...)
			slices.Sort(bad[p])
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
	p, t := replicaOf(s), &task{Step: *s, progress: now, withdraw: func() {}}
	r.mu.Lock()
	taken := r.tasks[p] != nil
	if !taken {
		r.tasks[p] = t
		r.damage.take(p, s.Locals)
	}
	if s.Kind == evaluation.Delete || s.Kind == evaluation.Discard { // even a failed order may delete the data
		delete(r.verified, heldBy(s))
	}
	r.mu.Unlock()
	if taken {
		return nil
	}
	withdraw, err := r.orders.GiveOrFail(ctx, s.Node, msg,
		func() { r.carriedOut(p, t) }, func(f *dnpb.OrderFailure) { r.failed(p, t, f) })
	r.mu.Lock()
	defer r.mu.Unlock()
	if err != nil {
		delete(r.tasks, p)
		r.damage.note(p, s.Locals)
		return err
	}
	t.withdraw = withdraw
	return nil
}

// carriedOut handles a datanode's report of a finished order.
func (r *running) carriedOut(p replicaKey, t *task) {
	report, known := r.view.Report(p.node, p.container, heldBy(&t.Step).id)
	if t.Kind == evaluation.Delete {
		r.view.Gone(p.node, p.container)
	}
	if t.Kind == evaluation.Discard {
		r.view.ShardGone(p.node, p.container, heldBy(&t.Step).id)
	}
	defer r.ended()
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.tasks[p] != t {
		return
	}
	whole := t.Kind == evaluation.Repair && t.Locals == nil
	if whole && report == nil && known {
		r.giveUp(p, t, r.now()) // no source had any block, and the next round would find the same
		return
	}
	if whole && !verifies(&t.Step) { // the lost blocks are present, but only reading them shows whether they are intact
		r.damage.note(p, r.missing.of(p.container))
	}
	if t.IsHeavy() {
		r.missing.note(p.container, t.Locals, r.lostElsewhere(p, t))
	}
	delete(r.failures, p)
	if whole || t.Adds() {
		delete(r.partial, heldBy(&t.Step))
	}
	if t.Adds() {
		t.done = true // see Manager.arrivals
		return
	}
	delete(r.tasks, p)
	if whole && report != nil {
		r.verified[heldBy(&t.Step)] = contentOf(report)
	}
}

// lostElsewhere returns the blocks that stay missing although an order has succeeded. A shard that is not known to have
// lacked anything has only shown its own pieces, which do not make a block readable. So a block stays missing while
// the repair of another shard fails because of that block. The caller holds mu.
func (r *running) lostElsewhere(p replicaKey, t *task) (lost []uint64) {
	missing := r.missing.of(p.container)
	hasLacked := r.failures[p].count > 0 || r.partial[heldBy(&t.Step)]
	if len(missing) == 0 || t.Kind != evaluation.Repair || t.Encoding == nil || hasLacked {
		return nil
	}
	for other, f := range r.failures {
		if other.container == p.container && r.view.Health(other.node) == fleet.Healthy {
			lost = append(lost, f.lost...)
		}
	}
	return slices.DeleteFunc(lost, func(local uint64) bool {
		_, isMissing := slices.BinarySearch(missing, local)
		return !isMissing
	})
}

func (r *running) failed(p replicaKey, t *task, f *dnpb.OrderFailure) {
	// The datanode gives the warning.
	r.log.Info().Uint64("container", p.container).EmbedObject(r.view.Status(t.Node)).
		Stringer("what", t.Kind).Str("code", f.GetCode()).Str("reason", f.GetReason()).Msg("order failed")
	lost := f.GetCode() == string(ozerr.BlockNotFound)
	if len(f.GetLost()) > 0 {
		r.missing.note(p.container, t.Locals, f.Lost)
	} else if f.GetReadable() && t.Encoding == nil { // the pieces of one shard do not make a block readable
		r.missing.note(p.container, nil, nil)
	}
	defer r.ended()
	r.mu.Lock()
	defer r.mu.Unlock()
	if t.IsHeavy() && t.Locals == nil {
		r.partial[heldBy(&t.Step)] = true
	}
	if lost && t.Encoding != nil {
		delete(r.verified, heldBy(&t.Step))
	}
	switch {
	case r.tasks[p] != t:
	case lost && t.Adds() && !t.Balances && !t.Converts:
		// The new replica holds every block that living nodes have, so it is no worse than the one it
		// replaces. It is not sound, so no other replica is removed because of it.
		r.log.Error().Uint64("container", p.container).EmbedObject(r.view.Status(p.node)).
			Str("reason", f.GetReason()).
			Msg("could not copy all blocks: no living datanode has the missing ones")
		t.done = true
		t.lacks = true
	default:
		t.lost = f.GetLost()
		t.reason = f.GetReason()
		r.giveUp(p, t, r.now())
		if !lost {
			r.checkAgain(p, t)
		}
	}
}

// checkAgain repeats the urgent check of a task that was given up, because it is still unknown whether blocks are
// missing. The caller holds mu.
func (r *running) checkAgain(p replicaKey, t *task) {
	if k := t.Check; k != nil && k.Urgent && !r.missing.has(p.container) && r.failures[p].count < hopelessAfter {
		r.damage.begin([]uint64{p.container}, true, k.Backup)
	}
}

// giveUp ends a failed task. The delay before the next order doubles. The caller holds mu.
func (r *running) giveUp(p replicaKey, t *task, now time.Time) {
	delete(r.tasks, p)
	f := r.failures[p]
	f.count = f.count + 1
	f.lost = t.lost
	f.reason = cmp.Or(t.reason, "a copy was not completed")
	wait := r.cfg.Interval << min(f.count-1, 10)
	f.until = now.Add(min(wait, max(maxRetryDelay, r.cfg.Interval)))
	r.failures[p] = f
	r.damage.note(p, t.Locals)
}

// retryForNewDamage shortens the delay of a replica whose repairs have failed because other blocks are lost. If very
// many are lost, om may not know them all, and cannot tell new damage from old.
func (r *running) retryForNewDamage(p replicaKey, local uint64) {
	missing := r.missing.of(p.container)
	if len(missing) >= maxBadOrdered || slices.Contains(missing, local) {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if f := r.failures[p]; len(f.lost) > 0 {
		r.retrySoon(p)
	}
}

// retryAfterGivingUp shortens the delay of all replicas whose repairs have failed because of lost blocks, now that
// objects with such blocks are gone.
func (r *running) retryAfterGivingUp() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for p, f := range r.failures {
		if len(f.lost) > 0 {
			r.retrySoon(p)
		}
	}
}

// retrySoon treats the last failure of a replica as its first. The caller holds mu.
func (r *running) retrySoon(p replicaKey) {
	if f := r.failures[p]; f.count > 1 {
		f.count, f.until = 1, r.now().Add(r.cfg.Interval)
		r.failures[p] = f
	}
}

// progress notes that a datanode is copying, so its tasks do not time out.
func (r *running) progress(node string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, t := range r.tasks {
		if t.Node == node && t.IsHeavy() && !t.done {
			t.progress = r.now()
		}
	}
}

// expire ends tasks of dead nodes and tasks without progress, and removes old failures.
func (r *running) expire(now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for p, t := range r.tasks {
		died := r.view.Health(t.Node) == fleet.Dead || !r.nodes.Has(t.Node)
		if !died && now.Sub(t.progress) < r.cfg.Timeout {
			continue
		}
		t.withdraw()
		r.log.Warn().Uint64("container", p.container).EmbedObject(r.view.Status(t.Node)).
			Stringer("what", t.Kind).
			Bool("died", died).Msg("gave up an order")
		r.giveUp(p, t, now)
		r.checkAgain(p, t)
		defer r.ended() // another node can take the order
	}
	maps.DeleteFunc(r.failures, func(_ replicaKey, f failure) bool { return now.Sub(f.until) > failuresKept })
}

// forget discards the remembered results of earlier orders for the replicas, shards and containers that match gone.
func (r *running) forget(gone func(heldKey) bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.verified, func(p heldKey, _ contentID) bool { return gone(p) })
	maps.DeleteFunc(r.partial, func(p heldKey, _ bool) bool { return gone(p) })
	maps.DeleteFunc(r.fruitless, func(id uint64, _ bool) bool {
		return gone(heldKey{replicaKey: replicaKey{container: id}})
	})
}

// copied returns the finished copies and rebuilds.
func (r *running) copied() map[replicaKey]*task {
	r.mu.Lock()
	defer r.mu.Unlock()
	done := map[replicaKey]*task{}
	for p, t := range r.tasks {
		if t.done {
			done[p] = t
		}
	}
	return done
}

// arrived ends a copy or a rebuild whose result was reported.
func (r *running) arrived(p replicaKey, t *task, report *dnpb.ContainerReport) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.tasks, p)
	if !t.lacks {
		r.verified[heldBy(&t.Step)] = contentOf(report)
	}
}

// cameToNothing ends a task that finished without writing a replica or shard, so that its node can take other orders.
func (r *running) cameToNothing(p replicaKey, t *task) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.giveUp(p, t, r.now())
	r.fruitless[p.container] = true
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
