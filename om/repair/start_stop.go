// Starting and stopping the replication manager and the balancer.

package repair

import (
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Control starts or stops the replication manager or the balancer.
func (m *Manager) Control(c *ompb.ControlReplication) error {
	defer m.RunSoon()
	switch c.Action {
	case ompb.ControlReplication_START:
		m.stopped.Store(false)
	case ompb.ControlReplication_STOP:
		m.stopped.Store(true)
	case ompb.ControlReplication_START_BALANCER:
		return m.startBalancer(c.GetBalancer())
	case ompb.ControlReplication_STOP_BALANCER:
		m.balancerHeld.Store(true)
		m.lastBalancer().stop("stopped by the administrator")
	default:
		return ozerr.New(ozerr.InvalidArgument, "unknown action on replication: %d", c.Action)
	}
	return nil
}

func (m *Manager) startBalancer(o *ompb.Balancer) error {
	b, err := newBalancer(m.cfg, o)
	if err != nil {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.bal.status().Running {
		return ozerr.New(ozerr.InvalidRequest, "the container balancer is running")
	}
	m.bal = b
	m.balancerHeld.Store(false)
	return nil
}

// lastBalancer returns the balancer that was started last, or nil.
func (m *Manager) lastBalancer() *balancer {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.bal
}

// balancing returns the running balancer, or nil.
func (m *Manager) balancing() *balancer {
	if b := m.lastBalancer(); b.status().Running {
		return b
	}
	return nil
}

// balanceAgain is the time after which the balancer gets another try. It cannot move the containers that are being
// closed or repaired, which may be all of them just after a disk or a machine was added.
const balanceAgain = 5 * time.Minute

// balanceIfDue starts the balancer if some datanodes are nearly full while others are much emptier. Adding one disk to
// a full store does not help by itself, because a stripe needs space on several disks. With Config.AlwaysBalance, the
// difference alone is enough, unless an administrator has stopped the balancer and no disk has been added since.
// A running balancer ends its pause for a full datanode, or if the capacity has changed.
func (s *survey) balanceIfDue() {
	capacity := s.cluster.Capacity()
	full := s.cluster.AnyBackfillFull()
	// balancedCapacity and balancedAt are from the last time that this function started the balancer.
	resized := capacity != s.balancedCapacity
	isStoppedByAdmin := s.balancerHeld.Load() && capacity <= s.balancedCapacity
	isRoutine := s.cfg.AlwaysBalance && !isStoppedByAdmin
	wanted := full || isRoutine
	due := resized || s.at.Sub(s.balancedAt) >= balanceAgain
	if !wanted || !due {
		return
	}
	mayMoveData := s.ready && !s.stopped.Load() // all datanodes have reported, and repairs are not stopped
	if !mayMoveData || !s.cluster.IsUneven(s.cfg.BalancerThreshold/100) {
		return
	}
	s.balancedCapacity = capacity
	s.balancedAt = s.at
	if s.startBalancer(nil) == nil { // an error means that the balancer is already running
		s.log.Info().Msg("container balancer started, because some datanodes are much fuller than others")
		return
	}
	cannotWait := full || resized
	if b := s.balancing(); b != nil && cannotWait {
		b.endPause()
	}
}
