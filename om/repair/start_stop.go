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
		m.balancerStoppedByAdmin.Store(true)
		m.lastBalancer().stop("stopped by the administrator")
	default:
		return ozerr.New(ozerr.InvalidArgument, "unknown action on replication: %d", c.Action)
	}
	return nil
}

// startBalancer starts the balancer with the given options, or with the defaults if options is nil. It fails if the
// options are invalid, or if the balancer is running already.
func (m *Manager) startBalancer(options *ompb.Balancer) error {
	b, err := newBalancer(m.cfg, options)
	if err != nil {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.bal.status().Running {
		return ozerr.New(ozerr.InvalidRequest, "the container balancer is running")
	}
	m.bal = b
	m.balancerStoppedByAdmin.Store(false) // allows automatic starts again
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

// balancerRetryInterval is the time until the balancer's next try. It cannot move the containers that are being
// closed or repaired, which may be all of them just after a disk or a machine was added.
const balancerRetryInterval = 5 * time.Minute

// startBalancerIfDue starts the balancer automatically if some datanodes are much fuller than others. That matters most
// after a disk was added to a full store: one empty disk does not help by itself, because a write needs space on
// several.
func (s *survey) startBalancerIfDue() {
	capacity := s.cluster.Capacity()
	anyNearlyFull := s.cluster.AnyBackfillFull() // BackfillFull is a high-water mark of disk usage
	if !anyNearlyFull && !s.balancesRoutinely(capacity) {
		return // space is not short, and Config.AlwaysBalance is off or suspended
	}
	capacityChanged := capacity != s.balancedCapacity // since the last automatic start
	if !capacityChanged && s.at.Sub(s.balancedAt) < balancerRetryInterval {
		return // too early for another attempt
	}
	if !s.allReported || s.stopped.Load() {
		return // some datanodes have yet to report, or an administrator has stopped all repairs
	}
	if !s.cluster.IsUneven(s.cfg.BalancerThreshold / 100) { // the setting is a percentage
		return
	}

	s.balancedCapacity = capacity
	s.balancedAt = s.at
	if err := s.startBalancer(nil); err == nil {
		s.log.Info().Msg("container balancer started, because some datanodes are much fuller than others")
		return
	}

	// Unless the configured threshold is invalid, the error means that the balancer is running already. It may be
	// pausing between two iterations, so wake it if the matter is urgent.
	cannotWait := anyNearlyFull || capacityChanged
	if balancer := s.balancing(); balancer != nil && cannotWait {
		balancer.endPause()
	}
}

// balancesRoutinely reports whether the balancer may start by itself even if no datanode is nearly full. That takes
// Config.AlwaysBalance. An administrator who stops the balancer suspends that setting until the cluster's capacity
// exceeds the capacity at the last automatic start.
func (s *survey) balancesRoutinely(capacity uint64) bool {
	isSuspended := s.balancerStoppedByAdmin.Load() && capacity <= s.balancedCapacity
	return s.cfg.AlwaysBalance && !isSuspended
}
