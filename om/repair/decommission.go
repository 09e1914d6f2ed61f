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

// delaysMaintenance reports whether a container keeps one of its nodes from going into maintenance, because the
// other replicas or shards would not suffice.
func (m *Manager) delaysMaintenance(c evaluation.Container, v evaluation.Verdict, node string) bool {
	if v.Health == evaluation.Empty {
		return false
	}
	if c.Info.State < dnpb.ContainerState_CLOSED {
		return true // only closed containers can be copied
	}
	isOtherWorkingNode := func(n evaluation.Node) bool { return n.ID != node && n.Works() }
	others := 0 // usable shards or replicas on other nodes
	if isErasureCoded := c.Info.Encoding != nil; isErasureCoded {
		for _, sh := range c.Shards {
			if isOtherWorkingNode(sh.Node) && sh.Sound() {
				others++
			}
		}
		return others < c.MinShardsInService()
	}
	for _, r := range c.Replicas {
		isClosedMember := r.Member && r.Report.GetState() == dnpb.ContainerState_CLOSED
		if isOtherWorkingNode(r.Node) && isClosedMember {
			others++
		}
	}
	return others < min(m.cfg.MaintenanceMinimum, c.Factor)
}

// advanceNodeStates completes decommissioning and maintenance of nodes, and forgets nodes that have been
// dead and empty for Config.ForgetAfter.
func (m *Manager) advanceNodeStates(ctx context.Context, survey *survey, assessed *assessment) error {
	var errs []error
	for _, n := range m.nodes.All() {
		id := n.Node.Id
		var next ompb.NodeState
		// The clock may be ahead. Go by the earliest that the true time can be, so as not to end a maintenance early.
		maintenanceHasEnd := n.UntilNs > 0
		isMaintenanceOver := maintenanceHasEnd && survey.earliest.UnixNano() >= n.UntilNs
		if survey.datanodes[id].State != n.State() {
			continue // its state changed during this round; the next one handles it
		}
		switch n.State() {
		case ompb.Decommissioning:
			if isEmpty := assessed.containersByNode[id] == 0; isEmpty {
				next = ompb.Decommissioned
			}
		case ompb.EnteringMaintenance:
			if isMaintenanceOver {
				next = ompb.InService
			} else if assessed.blocksMaintenance[id] == 0 { // all its containers have enough copies elsewhere
				next = ompb.InMaintenance
			}
		case ompb.InMaintenance:
			if isMaintenanceOver {
				next = ompb.InService
			}
		}
		if next != "" {
			errs = append(errs, m.AdvanceNode(ctx, n, next))
		}
		if m.forgettable(n, survey, assessed) {
			errs = append(errs, m.forget(ctx, id))
		}
	}
	return errors.Join(errs...)
}

// AdvanceNode sets the operational state of a node to next, unless an administrator has changed it
// since n was read.
func (m *Manager) AdvanceNode(ctx context.Context, n *ompb.NodeInfo, next ompb.NodeState) error {
	return m.nodes.ChangeStates(func() error {
		current := m.nodes.Get(n.Node.Id)
		changedByAdmin := current.State() != n.State() || current.GetUntilNs() != n.UntilNs
		if changedByAdmin {
			return nil
		}
		op := &ompb.SetNodeState{Node: n.Node.Id, OpState: string(next), UntilNs: n.UntilNs}
		if _, err := m.propose(ctx, ompb.New(op)); err != nil {
			return err
		}
		m.nodes.SetState(n.Node.Id, next, n.UntilNs) // the leader's in-memory copy of what was just stored
		return nil
	})
}

// forgettable reports whether a datanode is dead, has no containers, and has been silent for Config.ForgetAfter.
func (m *Manager) forgettable(n *ompb.NodeInfo, s *survey, a *assessment) bool {
	id := n.Node.Id
	isLost := s.datanodes[id].Health == fleet.Dead && s.datanodes[id].State != ompb.InMaintenance
	if !isLost || a.containersByNode[id] > 0 {
		return false
	}
	return s.silence(id) >= m.cfg.ForgetAfter
}

// silence returns for how long this om has heard nothing from a datanode.
func (s *survey) silence(id string) time.Duration {
	seen := s.statuses[id].Seen
	if seen.IsZero() {
		seen = s.view.ListeningSince() // no heartbeat since this om started
	}
	return s.view.Now().Sub(seen)
}

// forget removes a dead datanode without containers from the metadata and from memory.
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
	m.running.forgetNode(id)
	m.onNodeForgotten(id)
}
