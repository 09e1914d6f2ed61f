package repair

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/failpoint"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/repair/evaluation"
	"github.com/mini-ozone/mini-ozone/om/repair/planner"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// carryOut gives the orders and makes the metadata changes that a plan calls for. It also updates the records of bad
// blocks, of pending checks and of the balancer. balancer is nil if none is running.
func (s *survey) carryOut(ctx context.Context, plan *plan, balancer *balancer) error {
	// Reports that cannot lead to a repair would otherwise stay queued, and come up again in every round.
	s.dropUnusableBadBlockReports(plan)

	// Mark the containers as busy, so that their cached results are no longer trusted.
	s.addToLoad(plan.Steps)
	err := s.doSteps(ctx, plan.Steps)

	// The steps included the orders for checks. Record which of those were sent, even if another step has failed.
	for _, planned := range plan.Checks {
		s.recordCheckOrders(planned)
	}
	if balancer != nil {
		nextIteration := s.at.Add(s.cfg.BalancerInterval)
		balancer.recordRound(plan.Balancing, nextIteration, s.log)
	}
	return err
}

// dropUnusableBadBlockReports forgets the reports of bad blocks that will not lead to a repair, either because the
// replica has left the replica set, or because there is no other replica to repair it from.
func (s *survey) dropUnusableBadBlockReports(plan *plan) {
	for _, replica := range plan.obsoleteReports {
		s.damage.forget(replica)
	}
	for _, damaged := range plan.Irreparable {
		id := damaged.Container.Info.Id
		s.damage.forget(replicaKey{id, damaged.Node})
		s.log.Error().Uint64("container", id).EmbedObject(s.view.Status(damaged.Node)).
			Msg("could not repair bad blocks: there is no other replica")
	}
}

// doSteps carries out the steps in sequence, and returns all their errors. Once a step has failed, the later steps for
// the same container are skipped, because they may depend on it.
func (s *survey) doSteps(ctx context.Context, steps []*planner.Step) error {
	var errs []error
	failedContainers := map[uint64]bool{}
	for _, step := range steps {
		if failedContainers[step.Container] || ctx.Err() != nil {
			continue
		}
		if err := s.do(ctx, s.at, step); err != nil {
			errs = append(errs, err)
			failedContainers[step.Container] = true
		}
	}
	return errors.Join(errs...)
}

// recordCheckOrders records the progress of a container's check. A check asks each datanode to compare its copy with
// om's list of blocks. It stays pending, over several rounds if necessary, until that request has been sent to every
// datanode.
func (s *survey) recordCheckOrders(planned planner.CheckSteps) {
	allSent := !planned.More // More: the planner has left some datanodes for a later round
	for _, step := range planned.Steps {
		wasSent := s.running.has(replicaOf(step)) // false if the step failed or was skipped
		planned.Check.Ordered[step.Node] = wasSent
		if !wasSent {
			allSent = false
		}
	}
	if allSent {
		s.damage.endCheck(planned.Container, planned.Check)
	}
}

// addToLoad counts the steps as running. The survey is in the cache by now, where Manager.Copies reads its load.
func (s *survey) addToLoad(steps []*planner.Step) {
	s.assessing.Lock()
	defer s.assessing.Unlock()
	for _, step := range steps {
		s.load.Add(step)
	}
}

// do carries out one step of a plan, by giving an order to a datanode or by changing the metadata.
func (m *Manager) do(ctx context.Context, now time.Time, step *planner.Step) error {
	if step.Fences {
		// The step relies on a final list of blocks. Fencing makes om refuse any further commit in the container.
		if err := m.closeAndFence(ctx, step.Container); err != nil {
			return err
		}
	}

	switch step.Kind {
	case evaluation.Copy, evaluation.Repair, evaluation.Rebuild:
		return m.reconcile(ctx, now, step)
	case evaluation.Close:
		if step.Node == "" { // the whole container, not one replica
			return m.closeContainer(ctx, step.Container)
		}
		return m.running.order(ctx, now, step, &dnpb.Order{What: &dnpb.Order_CloseContainer{
			CloseContainer: &dnpb.CloseContainer{Container: step.Container}}})
	case evaluation.Remove: // takes the node out of the replica set, but leaves its data on disk
		return m.setReplicas(ctx, step.Container, nil, []string{step.Node})
	case evaluation.Adopt: // swaps one node of the replica set for another
		return m.setReplicas(ctx, step.Container, []string{step.Node}, []string{step.Replaces})
	case evaluation.Switch: // replaces the whole replica set
		return m.switchOver(ctx, step)
	default: // Delete erases a surplus replica from disk, and Discard a surplus shard
		return m.orderDeletion(ctx, now, step)
	}
}

// orderDeletion orders a node to delete a replica or a shard.
func (m *Manager) orderDeletion(ctx context.Context, now time.Time, s *planner.Step) error {
	failpoint.Hit("om/before-delete-replica")
	m.log.Info().Uint64("container", s.Container).Str("node", s.Node).Stringer("scheme", ompb.SchemeOf(s.Encoding)).
		Msg("ordered the deletion of a surplus replica")
	what := &dnpb.DeleteContainer{Container: s.Container, Shard: uint32(targetOf(s).shard)}
	return m.running.order(ctx, now, s, &dnpb.Order{What: &dnpb.Order_DeleteContainer{DeleteContainer: what}})
}

// reconcile orders a node to compare its replica or shard with om's list of blocks, and to fetch missing
// blocks from the sources. The same order creates a replica or shard that the node does not have yet.
func (m *Manager) reconcile(ctx context.Context, now time.Time, step *planner.Step) error {
	shard := targetOf(step).shard // the shard to write, or 0 for a whole replica
	m.log.Info().Uint64("container", step.Container).Str("node", step.Node).Stringer("what", step.Kind).
		Stringer("log", shard). // datanodes call the file of a replica or shard a log
		Str("source", step.FirstSource()).Int("blocks", len(step.Locals)).
		Str("replaces", step.Replaces).Msg("ordered a replica")

	request := &dnpb.ReconcileContainer{
		Container: step.Container,
		Shard:     uint32(shard),
		Locals:    step.Locals,         // if set, restricts the order to the blocks with these ids
		Verify:    rereadsBlocks(step), // if set, the node also tests the blocks that it has for damage
	}
	for _, source := range step.Sources {
		request.Sources = append(request.Sources, source.Node)
		request.SourceShards = append(request.SourceShards, uint32(source.Shard))
	}
	order := &dnpb.Order{What: &dnpb.Order_ReconcileContainer{ReconcileContainer: request}}
	return m.running.order(ctx, now, step, order)
}

// rereadsBlocks reports whether a step makes the datanode read the blocks that it already has, to find damage in them.
func rereadsBlocks(step *planner.Step) bool {
	repairsBadBlocks := step.Locals != nil
	// A block that is sought in the backup may be present on the datanode, but damaged.
	fetchesFromBackup := step.Check != nil && step.Check.Backup != nil
	return repairsBadBlocks || fetchesFromBackup
}

// admitFinishedCopies goes through the copies and rebuilds that datanodes have finished, and adds the new replicas and
// shards to their replica sets. A task whose result has not been reported yet is left for a later round.
func (m *Manager) admitFinishedCopies(ctx context.Context) error {
	finished := m.running.finishedCopies()
	for _, key := range sortedReplicas(finished) {
		task := finished[key]
		report, hasReportedAll := m.view.Report(key.node, key.container, task.target().shard)
		nodeHasNothing := report == nil && hasReportedAll

		var err error
		switch {
		case report.GetState() == dnpb.ContainerState_CLOSED:
			err = m.admitCopy(ctx, key, task, report)
		case nodeHasNothing && task.mayWriteNothing():
			// There was no block to copy. Datanodes do not keep empty copies, so no report will ever come.
			err = m.finishEmptyCopy(ctx, key, task)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// admitCopy ends a task whose datanode has reported the complete replica or shard, and adds that copy to the replica
// set if it belongs there.
func (m *Manager) admitCopy(ctx context.Context, key replicaKey, task *task, report *dnpb.ContainerReport) error {
	// The copies for a conversion to another scheme join later, all at once, in switchOver. A node that has been taken
	// out of service meanwhile does not join at all.
	if !task.Converts && m.nodes.State(key.node) == ompb.InService {
		if err := m.join(ctx, task); err != nil {
			return err
		}
	}
	m.running.arrived(key, task, report)
	if task.Balances {
		m.lastBalancer().countFinishedMove(task.Bytes)
	}
	return nil
}

// finishEmptyCopy ends a copy or rebuild that has found no block to write. The task's datanode has received nothing, so
// it normally does not join the replica set.
func (m *Manager) finishEmptyCopy(ctx context.Context, key replicaKey, task *task) error {
	// A restore is the exception. A container counts as restored only once a real datanode has replaced the placeholder
	// BackupNode in its replica set. Without the join, the restore would never finish.
	if task.Replaces == ompb.BackupNode {
		if err := m.join(ctx, task); err != nil {
			return err
		}
	}
	m.running.endWithoutBlocks(key, task)
	return nil
}

// mayWriteNothing reports whether the task can finish without having found a block to write.
func (t *task) mayWriteNothing() bool {
	recodes := t.Converts || t.Kind == evaluation.Rebuild
	sourcesMayBeEmpty := t.lacksBlocks || t.Replaces == ompb.BackupNode
	return recodes || sourcesMayBeEmpty
}

// join adds the new replica or shard of a finished task to the container's replica set, and removes the one that it
// replaces, if any.
func (m *Manager) join(ctx context.Context, task *task) error {
	if task.Kind != evaluation.Copy { // replicas are copied, while shards are rebuilt
		return m.joinShard(ctx, task)
	}
	remove := []string{}
	if task.Replaces != "" {
		remove = append(remove, task.Replaces)
	}
	return m.setReplicas(ctx, task.Container, []string{task.Node}, remove)
}

// joinShard records in the metadata that the task's datanode now holds the shard that it has rebuilt. It does nothing
// if the shard no longer fits the container.
func (m *Manager) joinShard(ctx context.Context, task *task) error {
	var info *ompb.ContainerInfo // stays nil if the container is gone, and then has no encoding
	err := m.loadContainer(task.Container, func(loaded *ompb.ContainerInfo, _ func() bool) { info = loaded })
	if err != nil {
		return err
	}

	switch {
	case ompb.SchemeOf(info.GetEncoding()) != ompb.SchemeOf(task.Encoding):
		return nil // the container is gone, or has been converted to another scheme
	case info.Nodes[task.Shard] != task.Replaces:
		return nil // the shard has been assigned to another datanode
	case slices.Contains(info.Nodes, task.Node):
		return nil // a datanode appears only once in a replica set
	}

	newNodes := slices.Clone(info.Nodes)
	newNodes[task.Shard] = task.Node
	_, err = m.setShards(ctx, task.Container, info.Encoding, newNodes, info.Nodes)
	return err
}

// switchOver replaces the whole replica set of a container with the shards or replicas that the step names.
func (m *Manager) switchOver(ctx context.Context, step *planner.Step) error {
	failpoint.Hit("om/before-switch")
	switched, err := m.setShards(ctx, step.Container, step.Encoding, step.Nodes, step.Before)
	if err != nil {
		return err
	}
	if !switched {
		return nil // the state machine has refused the change, so the next round plans anew
	}
	failpoint.Hit("om/after-switch")

	// Any record of missing blocks describes the old replica set, and no longer applies.
	m.missing.forget(step.Container)

	// Blocks may have been deleted since the new copies were written. A check against om's list brings them up to date.
	m.damage.scheduleRoutineChecks(step.Container)
	m.RunSoon()
	return nil
}

// setShards gives a container a new encoding and replica set in the metadata. If the state machine refuses the change,
// done is false without an error.
//
// It also tells the rest of om, through replicasChanged, which nodes were added and removed. om uses that to track
// where freed blocks have yet to be deleted.
func (m *Manager) setShards(ctx context.Context, container uint64, encoding *commonpb.Encoding,
	newNodes, oldNodes []string) (done bool, err error) {
	change := &ompb.SetContainerShards{Container: container, Encoding: encoding, Nodes: newNodes, Replaces: oldNodes}
	_, err = m.propose(ctx, ompb.New(change))
	if errors.Is(err, ozerr.InvalidRequest) {
		m.log.Warn().Err(err).Uint64("container", container).Msg("could not change the shards of a container")
		return false, nil
	}

	// Even a node that stays counts as added. It may hold a new copy now, which earlier deletions have not reached.
	added := newNodes
	if err != nil {
		// The change may or may not have been committed. To cover both cases, add the new nodes but remove none.
		m.replicasChanged(container, added, nil)
		return false, err
	}

	m.log.Info().Uint64("container", container).Stringer("scheme", ompb.SchemeOf(encoding)).Strs("nodes", newNodes).
		Msg("container switched")
	stays := func(node string) bool { return slices.Contains(newNodes, node) }
	removed := slices.DeleteFunc(slices.Clone(oldNodes), stays)
	m.replicasChanged(container, added, removed)
	return true, nil
}

// setReplicas changes the replica set in the metadata, and calls replicasChanged.
func (m *Manager) setReplicas(ctx context.Context, container uint64, add, remove []string) error {
	_, err := m.propose(ctx, ompb.New(&ompb.SetContainerReplicas{Container: container, Add: add, Remove: remove}))
	if errors.Is(err, ozerr.InvalidRequest) { // the state machine has refused the change, so the next round plans anew
		m.log.Warn().Err(err).Uint64("container", container).Msg("could not change the replica set")
		return nil
	}
	if err != nil {
		return err
	}
	m.log.Info().Uint64("container", container).Strs("added", add).Strs("removed", remove).Msg("replica set changed")
	m.replicasChanged(container, add, remove)
	return nil
}
