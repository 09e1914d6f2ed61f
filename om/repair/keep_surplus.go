// While a container is damaged, a surplus replica or shard may have the last good copy of a block. Neither equal
// digests nor an earlier comparison with om's list rule that out, because a block that rots changes no digest.

package repair

import "github.com/mini-ozone/mini-ozone/om/repair/evaluation"

// unrepaired returns the containers with reported bad or absent blocks whose repair is waiting or running.
func (r *running) unrepaired() map[uint64]bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	containers := r.damage.awaitingRepair()
	for key, task := range r.tasks {
		repairsBadBlocks := len(task.Locals) > 0
		looksForAbsentBlocks := task.isUrgentCheck()
		if repairsBadBlocks || looksForAbsentBlocks {
			containers[key.container] = true
		}
	}
	return containers
}

// withdrawUnsafeDeletions cancels the orders to delete replicas and shards of containers that have turned out to be
// damaged. An order can wait for minutes if its datanode is away.
func (r *running) withdrawUnsafeDeletions() {
	unrepaired := r.unrepaired()

	r.mu.Lock()
	defer r.mu.Unlock()
	for key, task := range r.tasks {
		isDeletion := task.Kind == evaluation.Delete || task.Kind == evaluation.Discard
		isDamaged := unrepaired[key.container] || r.missing.has(key.container)
		if isDeletion && isDamaged {
			task.withdraw()
			delete(r.tasks, key)
			r.log.Info().Uint64("container", key.container).Str("node", key.node).
				Msg("withdrew the deletion of a surplus replica: the container is damaged")
		}
	}
}
