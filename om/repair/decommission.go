// Decommissioning, maintenance, and forgetting dead datanodes.

package repair

import (
	"context"
	"errors"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/om/repair/evaluation"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// holdsBack reports whether a container keeps a member from going into maintenance, because the
// other replicas or shards would not suffice.
func (m *Manager) holdsBack(c evaluation.Container, v evaluation.Verdict, node string) bool {
	if v.Health == evaluation.Empty {
		return false
	}
	if c.Info.State < dnpb.ContainerState_CLOSED {
		return true
	}
	others := 0
	if c.Info.Encoding != nil {
		for _, sh := range c.Shards {
			if sh.Node.ID != node && sh.Node.State == ompb.InService && sh.Sound() {
				others++
			}
		}
		return others < c.ShardsElsewhere()
	}
	for _, x := range c.Replicas {
		if x.Member && x.Node.ID != node && x.Node.State == ompb.InService && x.Node.Health == fleet.Healthy &&
			x.Report.GetState() == dnpb.ContainerState_CLOSED {
			others++
		}
	}
	return others < min(m.cfg.MaintenanceMinimum, c.Factor)
}

// moveStates completes decommissioning and maintenance of nodes, and forgets nodes that have been
// dead and empty for Config.ForgetAfter.
func (m *Manager) moveStates(ctx context.Context, s *survey, a *assessment) error {
	var errs []error
	for _, n := range m.nodes.All() {
		id, next := n.Node.Id, ompb.NodeState("")
		expired := n.UntilNs > 0 && s.earliest.UnixNano() >= n.UntilNs
		if s.datanodes[id].State != n.State() {
			continue // its state changed during this round; the next one handles it
		}
		switch n.State() {
		case ompb.Decommissioning:
			if a.members[id] == 0 {
				next = ompb.Decommissioned
			}
		case ompb.EnteringMaintenance:
			if expired {
				next = ompb.InService
			} else if a.waiting[id] == 0 {
				next = ompb.InMaintenance
			}
		case ompb.InMaintenance:
			if expired {
				next = ompb.InService
			}
		}
		if next != "" {
			errs = append(errs, m.AdvanceNode(ctx, n, next))
		}
		if m.forgettable(n, s, a) {
			errs = append(errs, m.forget(ctx, id))
		}
	}
	return errors.Join(errs...)
}

// AdvanceNode sets the operational state of a node to next, unless an administrator has changed it
// since n was read.
func (m *Manager) AdvanceNode(ctx context.Context, n *ompb.NodeInfo, next ompb.NodeState) error {
	return m.nodes.ChangeStates(func() error {
		if now := m.nodes.Get(n.Node.Id); now.State() != n.State() || now.GetUntilNs() != n.UntilNs {
			return nil
		}
		op := &ompb.SetNodeState{Node: n.Node.Id, OpState: string(next), UntilNs: n.UntilNs}
		_, err := m.propose(ctx, ompb.New(op))
		if err == nil {
			m.nodes.SetState(n.Node.Id, next, n.UntilNs)
		}
		return err
	})
}

func (m *Manager) forgettable(n *ompb.NodeInfo, s *survey, a *assessment) bool {
	id := n.Node.Id
	if s.datanodes[id].Health != fleet.Dead || a.members[id] > 0 || s.datanodes[id].State == ompb.InMaintenance {
		return false
	}
	return s.silence(id) >= m.cfg.ForgetAfter
}

// silence returns for how long this om has heard nothing from a datanode.
func (s *survey) silence(id string) time.Duration {
	seen := s.used[id].Seen
	if seen.IsZero() {
		seen = s.view.Listening()
	}
	return s.view.Now().Sub(seen)
}

func (m *Manager) forget(ctx context.Context, id string) error {
	_, err := m.propose(ctx, ompb.New(&ompb.ForgetNode{Node: id}))
	if errors.Is(err, ozerr.InvalidRequest) {
		return nil // it has a container again
	}
	if err != nil {
		return err
	}
	m.log.Warn().Str("node", id).Msg("forgot a datanode that was dead for long and had no containers")
	m.NodeForgotten(id)
	return nil
}

// NodeForgotten removes a node from memory after the metadata has removed it.
func (m *Manager) NodeForgotten(id string) {
	m.nodes.Remove(id)
	m.view.Forget(id)
	m.running.forget(func(p heldKey) bool { return p.node == id })
	m.forgotten(id)
}
