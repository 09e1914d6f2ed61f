// What om concludes when an order fails or times out, and when the order is tried again.

package repair

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// failed handles a datanode's message that a task has failed. It records what the failure reveals about the data, even
// if om has given up on the task meanwhile. If the task is still running, failed also decides what becomes of it.
func (r *running) failed(key replicaKey, task *task, failure *dnpb.OrderFailure) {
	// The datanode has already logged a warning, so the level Info is enough here.
	r.log.Info().Uint64("container", key.container).EmbedObject(r.view.Status(task.Node)).
		Stringer("what", task.Kind).Str("code", failure.GetCode()).Str("reason", failure.GetReason()).
		Msg("order failed")
	r.updateMissingAfterFailure(key.container, task, failure) // the failure may name blocks that are lost everywhere

	defer r.requestRound() // wakes the repair loop, which can now take the next step
	r.mu.Lock()
	defer r.mu.Unlock()
	r.recordPossibleGaps(task, failure)
	if isStillRunning := r.tasks[key] == task; isStillRunning {
		r.acceptOrRetry(key, task, failure)
	}
}

// foundNoSource reports whether a task has failed because no datanode could supply one of the blocks.
func foundNoSource(failure *dnpb.OrderFailure) bool {
	return failure.GetCode() == string(ozerr.BlockNotFound)
}

// acceptOrRetry decides what becomes of a failed task. Normally the task ends, and is planned again after a backoff.
// The caller holds mu.
//
// But a copy that restores redundancy is accepted if it lacks only blocks that no other datanode has either. Otherwise
// one lost block would keep thousands of others from being copied.
func (r *running) acceptOrRetry(key replicaKey, task *task, failure *dnpb.OrderFailure) {
	writesNewCopy := task.Adds()
	isOptional := task.Balances || task.Converts
	restoresRedundancy := writesNewCopy && !isOptional
	if restoresRedundancy && foundNoSource(failure) {
		r.log.Error().Uint64("container", key.container).EmbedObject(r.view.Status(key.node)).
			Str("reason", failure.GetReason()).
			Msg("could not copy all blocks: no living datanode has the missing ones")
		task.done = true
		task.lacksBlocks = true // so the copy does not count as verified, and no other is removed because of it
		return
	}

	task.lost = failure.GetLost()
	task.reason = failure.GetReason()
	r.endAsFailed(key, task, r.now())

	// The task may have been part of an urgent check, which asks whether blocks are lost on all datanodes. "No source"
	// answers that question. After any other failure, the question has to be asked again.
	isInconclusive := !foundNoSource(failure)
	if isInconclusive {
		r.repeatUrgentCheck(key, task)
	}
}

// updateMissingAfterFailure records what a failed order has found out about the container's missing blocks, which are
// those that no datanode can supply.
func (r *running) updateMissingAfterFailure(container uint64, task *task, failure *dnpb.OrderFailure) {
	if len(failure.GetLost()) > 0 {
		r.missing.recordRepair(container, task.badBlocks(), failure.Lost)
		return
	}
	// Readable means that the datanode could not replace its damaged file, but can read every block in it. For a whole
	// replica, that proves that no block is missing. A shard proves nothing, as it has only a piece of each block.
	isWholeReplica := task.Encoding == nil
	if failure.GetReadable() && isWholeReplica {
		r.missing.forget(container)
	}
}

// recordPossibleGaps records what a failed task says about the completeness of its replica or shard. The caller holds
// mu.
func (r *running) recordPossibleGaps(task *task, failure *dnpb.OrderFailure) {
	// A task that was to fill the whole copy may have stopped halfway, so the copy is suspected of having gaps.
	if task.CopiesData() && task.coversAllBlocks() {
		r.partial[task.target()] = true
	}

	// The repair of a shard needs a source only if the shard's own piece of a block is absent or damaged. So
	// "no source" shows that the shard still has a gap, even if it was once verified as complete.
	isShard := task.Encoding != nil
	if isShard && foundNoSource(failure) {
		delete(r.verified, task.target())
	}
}

// repeatUrgentCheck schedules a new urgent check if a failed task was part of one. Such a check has to find out whether
// the blocks that a replica lacks are lost everywhere. The caller holds mu.
func (r *running) repeatUrgentCheck(key replicaKey, task *task) {
	if !task.isUrgentCheck() {
		return
	}
	// If the container is already in the index of missing blocks, the question has been answered.
	isLossKnown := r.missing.has(key.container)
	if !isLossKnown && r.failures[key].count < hopelessAfter {
		backupSource := task.Check.Backup // if the failed check could fetch from the backup, so can the new one
		r.damage.scheduleChecks([]uint64{key.container}, urgentCheck, backupSource)
	}
}

// endAsFailed ends a task and records its failure. The replica gets no new task until a backoff has passed, which
// doubles with each failure. The caller holds mu.
func (r *running) endAsFailed(key replicaKey, task *task, now time.Time) {
	delete(r.tasks, key)

	count := r.failures[key].count + 1
	backoff := ticks.Backoff{First: r.cfg.Interval, Longest: max(maxRetryDelay, r.cfg.Interval)}
	r.failures[key] = failure{
		count:  count,
		reason: cmp.Or(task.reason, "a copy was not completed"),
		until:  now.Add(backoff.After(count)),
		lost:   task.lost,
	}

	r.damage.queueBadBlocks(key, task.badBlocks()) // they still need a repair
}

// retryForNewDamage brings the next repair of a replica forward when one of its blocks is newly reported as damaged.
//
// If some blocks of a container are lost on all datanodes, its repairs keep failing, and the backoff between them
// grows. A newly damaged block may well be repairable, and should not have to sit out that backoff.
func (r *running) retryForNewDamage(key replicaKey, block uint64) {
	if r.mayBeAmongLostBlocks(key.container, block) {
		return // an early retry would probably just fail again
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	if r.failures[key].isDueToLostBlocks() {
		r.retrySoon(key)
	}
}

// mayBeAmongLostBlocks reports whether a block is, or may be, one of those that a container has lost on all datanodes.
func (r *running) mayBeAmongLostBlocks(container, block uint64) bool {
	lost := r.missing.of(container)
	// The list comes from failed repairs, each of which tries only a limited number of blocks.
	mayBeTruncated := len(lost) >= maxBlocksPerRepair
	return slices.Contains(lost, block) || mayBeTruncated
}

// isDueToLostBlocks reports whether the replica's last task has failed on blocks that no datanode could supply.
func (f failure) isDueToLostBlocks() bool { return len(f.lost) > 0 }

// retryRepairsOfLostBlocks cuts short the backoff of all repairs that have failed because of lost blocks. It is called
// once no object needs those blocks any more, for example because an administrator has deleted the affected objects.
func (r *running) retryRepairsOfLostBlocks() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for replica, failure := range r.failures {
		if failure.isDueToLostBlocks() {
			r.retrySoon(replica)
		}
	}
}

// retrySoon resets a replica's backoff to the shortest one, as if its tasks had failed only once. The caller holds mu.
func (r *running) retrySoon(key replicaKey) {
	if f := r.failures[key]; f.count > 1 {
		f.count = 1
		f.until = r.now().Add(r.cfg.Interval)
		r.failures[key] = f
	}
}

// progress handles a datanode's report that it is copying data. It restarts the timeouts of the datanode's unfinished
// copies, rebuilds and repairs.
func (r *running) progress(node string, copied map[uint64]uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, task := range r.tasks {
		isCopying := task.CopiesData() && !task.done
		if task.Node == node && isCopying {
			task.lastProgress = r.now()
			task.copied = max(task.copied, copied[task.Container])
		}
	}
}

// expire gives up the tasks whose datanodes have died or have stopped making progress. It also forgets old failures.
func (r *running) expire(now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for key, task := range r.tasks {
		died := r.view.Health(task.Node) == fleet.Dead || !r.nodes.Has(task.Node)
		timedOut := now.Sub(task.lastProgress) >= orderTimeout
		if !died && !timedOut {
			continue
		}

		task.withdraw() // takes the task out of the queue of orders for the datanode
		r.log.Warn().Uint64("container", key.container).EmbedObject(r.view.Status(task.Node)).
			Stringer("what", task.Kind).Bool("died", died).Msg("gave up an order")
		r.endAsFailed(key, task, now)
		r.repeatUrgentCheck(key, task) // if the task was checking for lost blocks, the answer is still needed
		r.requestRound()               // so that the repair loop gives the work to another datanode soon
	}

	isOld := func(_ replicaKey, failure failure) bool { return now.Sub(failure.until) > failuresKept }
	maps.DeleteFunc(r.failures, isOld)
}
