package repair

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/failpoint"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/repair/evaluation"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// carryOut carries out a plan. After an error, it skips the other steps for the same container.
func (m *Manager) carryOut(ctx context.Context, p *plan) error {
	var errs []error
	failed := map[uint64]bool{}
	for at, member := range p.useless {
		if m.damage.forget(at); member {
			m.log.Error().Uint64("container", at.container).Str("node", at.node).
				Msg("could not repair bad blocks: there is no other replica")
		}
	}
	for _, s := range p.steps {
		if failed[s.container] {
			continue
		}
		if err := m.do(ctx, p.at, s); err != nil {
			errs, failed[s.container] = append(errs, err), true
		}
		if ctx.Err() != nil {
			break
		}
	}
	for _, c := range p.checks {
		for _, s := range c.steps {
			c.check.ordered[s.Node] = m.running.has(s.replica())
			c.more = c.more || !c.check.ordered[s.Node]
		}
		if !c.more {
			m.damage.checked(c.container, c.check)
		}
	}
	if p.bal != nil {
		p.bal.proceed(p.balanced, p.at.Add(m.cfg.BalancerInterval), m.log)
	}
	return errors.Join(errs...)
}

// do carries out one step.
func (m *Manager) do(ctx context.Context, now time.Time, s *step) error {
	switch s.Kind {
	case evaluation.Copy, evaluation.Repair:
		return m.reconcile(ctx, now, s)
	case evaluation.Close:
		if s.Node == "" {
			return m.closeContainer(ctx, s.container)
		}
		return m.running.order(ctx, now, s, &dnpb.Order{What: &dnpb.Order_CloseContainer{
			CloseContainer: &dnpb.CloseContainer{Container: s.container}}})
	case evaluation.Remove:
		return m.setReplicas(ctx, s.container, nil, []string{s.Node})
	case evaluation.Adopt:
		return m.setReplicas(ctx, s.container, []string{s.Node}, []string{s.Replaces})
	case evaluation.Delete:
		failpoint.Hit("om/before-delete-replica")
		m.log.Info().Uint64("container", s.container).Str("node", s.Node).
			Msg("ordered the deletion of a surplus replica")
		return m.running.order(ctx, now, s, &dnpb.Order{What: &dnpb.Order_DeleteContainer{
			DeleteContainer: &dnpb.DeleteContainer{Container: s.container}}})
	}
	return m.doShards(ctx, now, s)
}

// reconcile orders a node to compare its replica, which it may not have yet, with om's list, and to copy
// from the sources what it lacks.
func (m *Manager) reconcile(ctx context.Context, now time.Time, s *step) error {
	m.log.Info().Uint64("container", s.container).Str("node", s.Node).Stringer("what", s.Kind).
		Str("source", s.source()).Int("blocks", len(s.locals)).Str("replaces", s.Replaces).Msg("ordered a replica")
	what := &dnpb.ReconcileContainer{
		Container: s.container,
		Sources:   s.sources,
		Locals:    s.locals,
		Verify:    s.locals != nil,
	}
	order := &dnpb.Order{What: &dnpb.Order_ReconcileContainer{ReconcileContainer: what}}
	m.damage.take(s.replica(), s.locals) // first, because an order that fails notes them again
	err := m.running.order(ctx, now, s, order)
	if err != nil {
		m.damage.note(s.replica(), s.locals)
	}
	return err
}

// arrivals adds finished copies to the replica sets. Copies of an encoded container wait for the switch.
func (m *Manager) arrivals(ctx context.Context) error {
	copied := m.running.copied()
	for _, p := range inOrder(copied) {
		t := copied[p]
		if t.Kind == evaluation.Rebuild {
			if err := m.shardArrived(ctx, p, t); err != nil {
				return err
			}
			continue
		}
		report, _ := m.view.Replica(p.node, p.container)
		if report.GetState() != dnpb.ContainerState_CLOSED {
			continue // either the replica is reported soon, or the task expires
		}
		if !t.converts && m.nodes.State(p.node) == ompb.InService { // else it would have to leave at once
			remove := slices.DeleteFunc([]string{t.Replaces}, func(id string) bool { return id == "" })
			if err := m.setReplicas(ctx, p.container, []string{p.node}, remove); err != nil {
				return err
			}
		}
		m.running.arrived(p, t, report)
		if t.balance {
			m.lastBalancer().arrived(t.bytes)
		}
	}
	return nil
}

// setReplicas changes the replica set in the metadata, and calls replicasChanged.
func (m *Manager) setReplicas(ctx context.Context, container uint64, add, remove []string) error {
	_, err := m.propose(ctx, ompb.New(&ompb.SetContainerReplicas{Container: container, Add: add, Remove: remove}))
	if err != nil && !errors.Is(err, ozerr.InvalidRequest) {
		return err
	}
	if err != nil {
		m.log.Warn().Err(err).Uint64("container", container).Msg("could not change the replica set")
		return nil
	}
	m.log.Info().Uint64("container", container).Strs("added", add).Strs("removed", remove).Msg("replica set changed")
	m.replicasChanged(container, add, remove)
	return nil
}
