// What om concludes when a datanode has carried out an order.

package repair

import (
	"slices"

	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/om/repair/evaluation"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// succeeded handles a datanode's message that it has carried out a task.
func (r *running) succeeded(key replicaKey, task *task) {
	// Consult and update om's view of the datanode before taking the lock.
	reported := r.reportOf(task.target())
	r.dropFromViewIfDeleted(task)

	defer r.requestRound() // wakes the repair loop, which can now take the next step
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.tasks[key] != task {
		return // the task was given up meanwhile
	}

	switch {
	case task.Kind == evaluation.Repair && task.coversAllBlocks():
		r.finishFullRepair(key, task, reported)
	case task.Kind == evaluation.Copy, task.Kind == evaluation.Rebuild:
		r.clearMissingAndFailures(key, task)
		delete(r.partial, task.target()) // even if an earlier attempt stopped halfway, the copy is complete now
		task.done = true                 // the task stays until the repair loop has added the copy to the replica set
	default:
		r.clearMissingAndFailures(key, task)
		delete(r.tasks, key)
	}
}

// reportedCopy is what a datanode has last said about one replica or shard.
type reportedCopy struct {
	report   *dnpb.ContainerReport // nil if the datanode has not mentioned the copy
	isAbsent bool                  // the datanode has reported all that it holds, and the copy was not included
}

// reportOf returns what the datanode of a replica or shard has last said about it.
func (r *running) reportOf(held heldKey) reportedCopy {
	report, hasReportedAll := r.view.Report(held.node, held.container, held.shard)
	return reportedCopy{report: report, isAbsent: report == nil && hasReportedAll}
}

// dropFromViewIfDeleted removes the replica or shard that a successful task has deleted from om's view of the datanode,
// without waiting for the datanode's next report. It does nothing for other kinds of task.
func (r *running) dropFromViewIfDeleted(task *task) {
	switch task.Kind {
	case evaluation.Delete: // of a replica
		r.view.Gone(task.Node, task.Container)
	case evaluation.Discard: // of a shard
		r.view.ShardGone(task.Node, task.Container, task.target().shard)
	}
}

// finishFullRepair ends a task in which a datanode has fetched all the blocks that its replica or shard lacked.
// reported is what the datanode now says about that copy. The caller holds mu.
func (r *running) finishFullRepair(key replicaKey, task *task, reported reportedCopy) {
	if reported.isAbsent {
		// Datanodes do not keep empty copies, so the repair has found no block to fetch. An immediate retry would find
		// none either, so back off as after a failure.
		r.endAsFailed(key, task, r.now())
		return
	}

	// The copy now has every block, so the record of missing blocks is cleared below. But a block that is present may
	// still be damaged. Unless this repair has read the blocks, have another task read those that were missing.
	if !rereadsBlocks(&task.Step) {
		formerlyMissing := r.missing.of(key.container)
		r.damage.queueBadBlocks(key, formerlyMissing)
	}
	r.clearMissingAndFailures(key, task)
	delete(r.tasks, key)
	r.markCopyComplete(task.target(), reported.report)
}

// markCopyComplete records that a replica or shard has every block that the metadata lists. report is the datanode's
// latest report of the copy, or nil. The caller holds mu.
func (r *running) markCopyComplete(held heldKey, report *dnpb.ContainerReport) {
	delete(r.partial, held)
	if report != nil {
		// The copy counts as verified only for as long as the datanode keeps reporting this content.
		r.verified[held] = contentOf(report)
	}
}

// clearMissingAndFailures forgets the problems that the success of a task has disproved: the missing blocks that the
// task has found, and the earlier failures of its replica. The caller holds mu.
func (r *running) clearMissingAndFailures(key replicaKey, task *task) {
	if task.CopiesData() {
		// Replace what the index of missing blocks says about the task's blocks. Normally none of them stays missing.
		r.missing.recordRepair(key.container, task.badBlocks(), r.stillMissing(key, task))
	}
	delete(r.failures, key) // last, because stillMissing looks at the failures
}

// stillMissing returns those of a container's missing blocks that remain missing although a task has succeeded. The
// caller holds mu.
func (r *running) stillMissing(key replicaKey, task *task) []uint64 {
	missing := r.missing.of(key.container)
	if len(missing) == 0 || r.successProvesBlocksExist(key, task) {
		return nil
	}
	// This task may have succeeded without reading any block. So go by the container's other repairs: a block stays
	// missing as long as one of them cannot find it.
	return r.blocksThatRepairsFailedOn(key.container, missing)
}

// successProvesBlocksExist reports whether om takes the success of a task as evidence that blocks recorded as missing
// can be read again. The caller holds mu.
func (r *running) successProvesBlocksExist(key replicaKey, task *task) bool {
	isErasureCoded := task.Encoding != nil
	isShardRepair := task.Kind == evaluation.Repair && isErasureCoded
	if !isShardRepair {
		return true // a replica holds whole blocks, and a new shard is computed from whole blocks
	}

	// The repair of a shard reads blocks only to fill the shard's gaps. Without gaps, its success proves nothing.
	hasFailedBefore := r.failures[key].count > 0 // suggests that an earlier repair met a gap that it could not fill
	wasKnownToHaveGaps := r.partial[task.target()]
	return hasFailedBefore || wasKnownToHaveGaps
}

// blocksThatRepairsFailedOn returns those of a container's blocks for which the latest repair on some healthy datanode
// has found no source. It considers only the blocks in sortedCandidates. The caller holds mu.
func (r *running) blocksThatRepairsFailedOn(container uint64, sortedCandidates []uint64) (blocks []uint64) {
	for replica, failure := range r.failures {
		if replica.container != container {
			continue
		}
		if r.view.Health(replica.node) != fleet.Healthy {
			continue // a datanode that is down cannot retry, so its result may be out of date
		}
		for _, block := range failure.lost {
			if _, isCandidate := slices.BinarySearch(sortedCandidates, block); isCandidate {
				blocks = append(blocks, block)
			}
		}
	}
	return blocks
}

// finishedCopies returns the copies and rebuilds that datanodes have finished. Only these kinds of task stay in
// r.tasks when they are done, because their results must still be added to the replica set.
func (r *running) finishedCopies() map[replicaKey]*task {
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

// endWithoutBlocks ends a copy or rebuild that has found no block to write. Another attempt would find none either, so
// the task counts as failed, and the container is recorded in foundNoBlocks.
func (r *running) endWithoutBlocks(key replicaKey, t *task) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.endAsFailed(key, t, r.now())
	r.foundNoBlocks[key.container] = true
}

// hasFoundNoBlocks reports whether a copy or rebuild of the container has found no block to write.
func (r *running) hasFoundNoBlocks(container uint64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.foundNoBlocks[container]
}
