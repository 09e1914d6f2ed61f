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

// carryOut carries out a plan. After an error, it skips the other steps for the same container. bal is the balancer
// whose moves the plan includes, or nil.
func (s *survey) carryOut(ctx context.Context, p *plan, bal *balancer) error {
	for _, at := range p.stale { // reports of bad blocks in replicas that are no longer members
		s.damage.forget(at)
	}
	for _, d := range p.Irreparable {
		s.damage.forget(replicaKey{d.Container.Info.Id, d.Node})
		s.log.Error().Uint64("container", d.Container.Info.Id).EmbedObject(s.view.Status(d.Node)).
			Msg("could not repair bad blocks: there is no other replica")
	}
	s.addToLoad(p.Steps)
	var errs []error
	failed := map[uint64]bool{}
	for _, step := range p.Steps {
		if failed[step.Container] || ctx.Err() != nil {
			continue
		}
		if err := s.do(ctx, s.at, step); err != nil {
			errs = append(errs, err)
			failed[step.Container] = true
		}
	}
	// A check stays pending until each replica or shard has really got its order.
	for _, c := range p.Checks {
		for _, step := range c.Steps {
			c.Check.Ordered[step.Node] = s.running.has(replicaOf(step))
			c.More = c.More || !c.Check.Ordered[step.Node]
		}
		if !c.More { // no order is left to give
			s.damage.endCheck(c.Container, c.Check)
		}
	}
	if bal != nil {
		bal.recordRound(p.Balancing, s.at.Add(s.cfg.BalancerInterval), s.log)
	}
	return errors.Join(errs...)
}

// addToLoad counts the steps as running. The survey is in the cache by now, where Manager.Copies reads its load.
func (s *survey) addToLoad(steps []*planner.Step) {
	s.assessing.Lock()
	defer s.assessing.Unlock()
	for _, step := range steps {
		s.load.Add(step)
	}
}

// do carries out one step.
func (m *Manager) do(ctx context.Context, now time.Time, s *planner.Step) error {
	if s.Fences {
		if err := m.closeAndFence(ctx, s.Container); err != nil {
			return err
		}
	}
	switch s.Kind {
	case evaluation.Copy, evaluation.Repair, evaluation.Rebuild:
		return m.reconcile(ctx, now, s)
	case evaluation.Close:
		if s.Node == "" { // the whole container, not one replica
			return m.closeContainer(ctx, s.Container)
		}
		return m.running.order(ctx, now, s, &dnpb.Order{What: &dnpb.Order_CloseContainer{
			CloseContainer: &dnpb.CloseContainer{Container: s.Container}}})
	case evaluation.Remove:
		return m.setReplicas(ctx, s.Container, nil, []string{s.Node})
	case evaluation.Adopt:
		return m.setReplicas(ctx, s.Container, []string{s.Node}, []string{s.Replaces})
	case evaluation.Switch:
		return m.switchOver(ctx, s)
	}
	return m.remove(ctx, now, s) // Delete or Discard
}

// remove orders a node to delete a replica or a shard.
func (m *Manager) remove(ctx context.Context, now time.Time, s *planner.Step) error {
	failpoint.Hit("om/before-delete-replica")
	m.log.Info().Uint64("container", s.Container).Str("node", s.Node).Stringer("scheme", ompb.SchemeOf(s.Encoding)).
		Msg("ordered the deletion of a surplus replica")
	what := &dnpb.DeleteContainer{Container: s.Container, Shard: uint32(heldBy(s).id)}
	return m.running.order(ctx, now, s, &dnpb.Order{What: &dnpb.Order_DeleteContainer{DeleteContainer: what}})
}

// reconcile orders a node to compare its replica or shard with om's list of blocks, and to fetch missing
// blocks from the sources. The same order creates a replica or shard that the node does not have yet.
func (m *Manager) reconcile(ctx context.Context, now time.Time, s *planner.Step) error {
	m.log.Info().Uint64("container", s.Container).Str("node", s.Node).Stringer("what", s.Kind).
		Stringer("log", heldBy(s).id).Str("source", s.FirstSource()).Int("blocks", len(s.Locals)).
		Str("replaces", s.Replaces).Msg("ordered a replica")
	what := &dnpb.ReconcileContainer{
		Container: s.Container,
		Shard:     uint32(heldBy(s).id),
		Locals:    s.Locals,
		Verify:    verifies(s),
	}
	for _, from := range s.Sources {
		what.Sources = append(what.Sources, from.Node)
		what.SourceShards = append(what.SourceShards, uint32(from.Shard))
	}
	order := &dnpb.Order{What: &dnpb.Order_ReconcileContainer{ReconcileContainer: what}}
	return m.running.order(ctx, now, s, order)
}

// verifies reports whether the datanode is to read the blocks that it has. A fetch from the backup does, because lost
// blocks may be present but damaged.
func verifies(s *planner.Step) bool {
	fetchesFromBackup := s.Check != nil && s.Check.Backup != nil
	return s.Locals != nil || fetchesFromBackup
}

// admitFinishedCopies turns finished copies and rebuilds into members of their containers. Replicas and shards that
// were written for a conversion become members later, in switchOver.
func (m *Manager) admitFinishedCopies(ctx context.Context) error {
	copied := m.running.copied()
	for _, key := range inOrder(copied) {
		t := copied[key]
		report, hasReportedAll := m.view.Report(key.node, key.container, heldBy(&t.Step).id)
		nodeHasNothing := report == nil && hasReportedAll
		if nodeHasNothing && t.Replaces == ompb.BackupNode {
			// The backup had no block of this container. The node replaces the backup in the replica set anyway,
			// because the restore ends only when no container names the backup.
			if err := m.join(ctx, t); err != nil {
				return err
			}
		}
		if nodeHasNothing && t.mayWriteNothing() {
			m.running.cameToNothing(key, t) // no block was left, and datanodes remove empty logs
			continue
		}
		if report.GetState() != dnpb.ContainerState_CLOSED {
			continue // either the replica is reported soon, or the task expires
		}
		if !t.Converts && m.nodes.State(key.node) == ompb.InService { // a node out of service must not join
			if err := m.join(ctx, t); err != nil {
				return err
			}
		}
		m.running.arrived(key, t, report)
		if t.Balances {
			m.lastBalancer().arrived(t.Bytes)
		}
	}
	return nil
}

// mayWriteNothing reports whether the task can finish without having found a block to write.
func (t *task) mayWriteNothing() bool {
	recodes := t.Converts || t.Kind == evaluation.Rebuild
	sourcesMayBeEmpty := t.lacks || t.Replaces == ompb.BackupNode
	return recodes || sourcesMayBeEmpty
}

// join records the new replica or shard of a finished task in the container's row. A shard does not join if the
// container has changed meanwhile.
func (m *Manager) join(ctx context.Context, t *task) error {
	if t.Kind == evaluation.Copy {
		remove := []string{}
		if t.Replaces != "" {
			remove = append(remove, t.Replaces)
		}
		return m.setReplicas(ctx, t.Container, []string{t.Node}, remove)
	}
	var info *ompb.ContainerInfo
	err := m.loadContainer(t.Container, func(c *ompb.ContainerInfo, _ func() bool) { info = c })
	if err != nil {
		return err
	}
	isUnchanged := info.Stripes() == ompb.SchemeOf(t.Encoding) && info.Nodes[t.Shard] == t.Replaces
	if !isUnchanged || slices.Contains(info.Nodes, t.Node) {
		return nil
	}
	nodes := slices.Clone(info.Nodes)
	nodes[t.Shard] = t.Node
	_, err = m.setShards(ctx, t.Container, info.Encoding, nodes, info.Nodes)
	return err
}

// switchOver replaces the members of a container with the shards or replicas that the step names.
func (m *Manager) switchOver(ctx context.Context, s *planner.Step) error {
	failpoint.Hit("om/before-switch")
	if done, err := m.setShards(ctx, s.Container, s.Encoding, s.Nodes, s.Before); !done {
		return err // nil if the state machine has refused the change, so that the next round plans anew
	}
	failpoint.Hit("om/after-switch")
	m.missing.forget(s.Container) // these blocks were missing from the old members
	// Blocks may have been deleted since the new replicas or shards were written, so a check compares them with om's
	// list of blocks.
	m.damage.begin([]uint64{s.Container}, routineCheck, nil)
	m.RunSoon()
	return nil
}

// setShards records a container's new encoding and members in the metadata, and calls replicasChanged. before is the
// replica set that is to be replaced. If the state machine refuses the change, done is false without an error.
func (m *Manager) setShards(ctx context.Context, container uint64, e *commonpb.Encoding,
	nodes, before []string) (done bool, err error) {
	set := &ompb.SetContainerShards{Container: container, Encoding: e, Nodes: nodes, Replaces: before}
	_, err = m.propose(ctx, ompb.New(set))
	if errors.Is(err, ozerr.InvalidRequest) {
		m.log.Warn().Err(err).Uint64("container", container).Msg("could not change the shards of a container")
		return false, nil
	}
	if err != nil {
		m.replicasChanged(container, nodes, nil) // the metadata may contain the change anyway
		return false, err
	}
	m.log.Info().Uint64("container", container).Stringer("scheme", ompb.SchemeOf(e)).Strs("nodes", nodes).
		Msg("container switched")
	// All nodes are passed as added, even those that were members before. Each must delete the freed blocks from its
	// new replica or shard, although it may have deleted them from its previous one.
	left := slices.DeleteFunc(slices.Clone(before), func(id string) bool { return slices.Contains(nodes, id) })
	m.replicasChanged(container, nodes, left)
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
