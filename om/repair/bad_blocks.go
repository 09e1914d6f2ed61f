package repair

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/mini-ozone/mini-ozone/om/repair/planner"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
)

// Limits on the bad blocks kept in memory. Blocks beyond the limits are dropped, and will be reported again.
const (
	maxBadReplicas     = 10_000
	maxBadLocals       = 50_000    // of one replica
	maxBadBlocks       = 1_000_000 // of all replicas; beyond this, only one block is kept for each further replica
	maxBlocksPerRepair = 1000      // in one order
)

// damage holds the replicas in which readers and datanodes have found damaged or missing blocks, until
// their repair is ordered. All methods are safe for concurrent use.
type damage struct {
	mu     sync.Mutex
	blocks map[replicaKey]map[uint64]bool // damaged blocks, by local id
	count  int                            // of these blocks
	checks map[uint64]*planner.Check
	failed map[uint64]time.Time // when a write to a datanode of the container last failed
}

func newDamage() *damage {
	return &damage{
		blocks: map[replicaKey]map[uint64]bool{}, checks: map[uint64]*planner.Check{}, failed: map[uint64]time.Time{},
	}
}

func (d *damage) noteFailedWrite(container uint64, at time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.failed[container] = at
}

func (d *damage) hasFailedWrite(container uint64) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	_, failed := d.failed[container]
	return failed
}

// failedWrites returns the containers for which hasFailedWrite is true.
func (d *damage) failedWrites() map[uint64]bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return setOf(slices.Collect(maps.Keys(d.failed)))
}

// forgetResolvedFailedWrites forgets the failed writes whose containers an assessment has since found complete.
func (d *damage) forgetResolvedFailedWrites(assessed *assessment) {
	d.mu.Lock()
	defer d.mu.Unlock()
	maps.DeleteFunc(d.failed, func(container uint64, failedAt time.Time) bool {
		wasAssessedSince := failedAt.Before(assessed.assessedAt)
		return wasAssessedSince && !assessed.unconfirmed[container]
	})
}

// containersToCheck returns the containers that have a pending check.
func (d *damage) containersToCheck() map[uint64]bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return setOf(slices.Collect(maps.Keys(d.checks)))
}

// awaitingRepair returns the containers that have damaged blocks or a pending urgent check.
func (d *damage) awaitingRepair() map[uint64]bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	containers := map[uint64]bool{}
	for key := range d.blocks {
		containers[key.container] = true
	}
	for id, check := range d.checks {
		if check.Urgent {
			containers[id] = true
		}
	}
	return containers
}

// pendingChecks returns the checks by container.
func (d *damage) pendingChecks() map[uint64]*planner.Check {
	d.mu.Lock()
	defer d.mu.Unlock()
	return maps.Clone(d.checks)
}

// queueBadBlocks records damaged blocks of a replica. Reports are dropped once there are too many damaged replicas, too
// many blocks for this replica, or too many blocks in total.
func (d *damage) queueBadBlocks(key replicaKey, blockIDs []uint64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	tooManyReplicas := d.blocks[key] == nil && len(d.blocks) >= maxBadReplicas
	if len(blockIDs) == 0 || tooManyReplicas {
		return
	}
	if d.blocks[key] == nil {
		d.blocks[key] = map[uint64]bool{}
	}
	for _, blockID := range blockIDs {
		known := len(d.blocks[key])
		isWithinLimits := known < maxBadLocals && d.count < maxBadBlocks
		fits := known == 0 || isWithinLimits // the first block is always kept, so that the replica counts as damaged
		if fits && !d.blocks[key][blockID] {
			d.count++
			d.blocks[key][blockID] = true
		}
	}
}

// queuedBadBlocks returns the damaged blocks of each replica, in order.
func (d *damage) queuedBadBlocks() map[replicaKey][]uint64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	out := make(map[replicaKey][]uint64, len(d.blocks))
	for key, locals := range d.blocks {
		out[key] = slices.Sorted(maps.Keys(locals))
	}
	return out
}

// dequeueBadBlocks removes the blocks with the ids in locals from the set of a replica's damaged blocks.
func (d *damage) dequeueBadBlocks(key replicaKey, locals []uint64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, local := range locals {
		if d.blocks[key][local] {
			d.count--
			delete(d.blocks[key], local)
		}
	}
	if len(d.blocks[key]) == 0 {
		delete(d.blocks, key)
	}
}

// forget removes all damaged blocks of a replica.
func (d *damage) forget(key replicaKey) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.count -= len(d.blocks[key])
	delete(d.blocks, key)
}

// scheduleRoutineChecks schedules a comparison with om's list of blocks for containers that show no sign of damage.
func (d *damage) scheduleRoutineChecks(containers ...uint64) {
	d.scheduleChecks(containers, routineCheck, nil)
}

// The values for the parameter urgent of scheduleChecks.
const (
	routineCheck = false
	urgentCheck  = true
)

// scheduleChecks schedules a check of each container, which compares its replicas or shards with om's list of blocks.
// urgent means that a replica is known to be incomplete. backup is a further source of blocks, or nil.
func (d *damage) scheduleChecks(containers []uint64, urgent bool, backup *commonpb.Node) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, id := range containers {
		// A pending check starts over, but keeps its urgency and its backup.
		was := cmp.Or(d.checks[id], &planner.Check{})
		d.checks[id] = &planner.Check{
			Ordered: map[string]bool{}, Urgent: urgent || was.Urgent, Backup: cmp.Or(backup, was.Backup),
		}
	}
}

// pendingCheck returns the check of a container, nil if there is none.
func (d *damage) pendingCheck(container uint64) *planner.Check {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.checks[container]
}

// endCheck removes the finished check c, unless a newer check of the container has replaced it.
func (d *damage) endCheck(container uint64, c *planner.Check) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.checks[container] == c {
		delete(d.checks, container)
	}
}
