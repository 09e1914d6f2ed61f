// What the check of the store needs to know about running repairs.

package repair

import (
	"slices"

	"github.com/mini-ozone/mini-ozone/om/repair/evaluation"
)

// IsCompleting reports whether the missing copies of a container are being made, or are about to be made after a
// failed write. It returns false once an order for the container has failed.
func (m *Manager) IsCompleting(container uint64) bool {
	copying, failed := m.running.progressOf(container)
	if m.stopped.Load() || failed {
		return false
	}
	return copying || m.damage.hasFailedWrite(container)
}

// progressOf reports whether an order is copying or repairing a container, and whether one has failed recently.
func (r *running) progressOf(container uint64) (copying, failed bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for at, t := range r.tasks {
		if at.container == container && t.IsHeavy() {
			copying = true
		}
	}
	for at := range r.failures {
		failed = failed || at.container == container
	}
	return copying, failed
}

// IsSettled reports whether no container is known to lack copies or to have damaged blocks.
func (m *Manager) IsSettled() bool {
	last := m.lastAssessment.Load()
	lacking := []evaluation.Health{evaluation.UnderReplicated, evaluation.Unhealthy, evaluation.Missing}
	if !last.GetLeaderReady() || len(last.unconfirmed) > 0 {
		return false
	}
	lacksCopies := slices.ContainsFunc(lacking, func(h evaluation.Health) bool { return last.ByHealth[string(h)] > 0 })
	return !lacksCopies && len(m.running.badBlocks()) == 0
}
