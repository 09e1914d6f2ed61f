// What the rest of om needs to know about running repairs.

package repair

import "github.com/mini-ozone/mini-ozone/om/repair/evaluation"

// IsCompleting reports whether the missing copies of a container are being made, or are about to be made after a
// failed write. It returns false once an order for the container has failed.
func (m *Manager) IsCompleting(container uint64) bool {
	copying, failed := m.running.progressOf(container)
	if m.stopped.Load() || failed {
		return false
	}
	return copying || m.damage.hasFailedWrite(container)
}

// progressOf reports whether a running order is copying data of a container, and whether any order for the container
// has failed recently.
func (r *running) progressOf(container uint64) (copying, failed bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for replica, task := range r.tasks {
		if replica.container == container && task.CopiesData() {
			copying = true
		}
	}
	for replica := range r.failures {
		if replica.container == container {
			failed = true
		}
	}
	return copying, failed
}

// IsSettled reports whether every container has all its copies, and no damaged block awaits repair. It returns false
// while the leader cannot tell.
func (m *Manager) IsSettled() bool {
	last := m.lastAssessment.Load()
	if !last.GetLeaderReady() {
		return false // some datanodes have not reported to this leader yet
	}
	if len(last.unconfirmed) > 0 {
		return false // a write to these containers may have missed a replica
	}
	for _, health := range []evaluation.Health{evaluation.UnderReplicated, evaluation.Unhealthy, evaluation.Missing} {
		if last.ByHealth[string(health)] > 0 {
			return false
		}
	}
	return len(m.running.badBlocks()) == 0
}

// IsMakingRoom reports whether data are moving to emptier datanodes. A move lasts until its old copy is deleted.
func (m *Manager) IsMakingRoom() bool {
	if m.stopped.Load() {
		return false
	}
	for surplus := range m.lastAssessment.Load().surplusSince {
		if m.isShortOfSpace(surplus.node, 0) {
			return true
		}
	}
	return m.balancing() != nil
}

// WaitsForSpace reports whether a repair or a removal cannot finish for lack of space.
func (m *Manager) WaitsForSpace() bool { return len(m.lastAssessment.Load().forecast.Waiting) > 0 }
