// Repairs, removals, conversions and the balancer ask one question about space: which level of a disk would the bytes
// pass, and may this kind of work go that far? So no kind of work can undo the decision of another. This file says
// which kind of work an action is. Package diskspace has the levels.

package planner

import (
	"cmp"
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/diskspace"
	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/om/repair/evaluation"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// overdrawn is the result of levelFor if no work may write the bytes.
const overdrawn = diskspace.UrgentFull + 1

// available returns how many bytes a datanode takes before a level, once the running and planned orders are done.
func (p *plan) available(n Datanode, level diskspace.Level) int64 {
	incoming := p.load.incoming[n.ID]
	n.Space.Used += incoming // an empty datanode keeps nothing for uploads yet, see diskspace.BackfillFull
	return n.Space.AvailableBefore(level) - int64(incoming) + int64(p.freed[n.ID])
}

// levelFor returns how full a datanode would be after a write of the given size. Levels are the thresholds that a disk
// reaches as it fills, and the result is the lowest one that the datanode would not exceed. For example, a datanode
// that ends up between BackfillFull and Full yields Full, so only work that may fill a disk that far may do the write.
//
// The result is overdrawn if the write exceeds even the limit for urgent repairs.
func (p *plan) levelFor(node Datanode, bytes uint64) diskspace.Level {
	for level := diskspace.BackfillFull; level <= diskspace.UrgentFull; level++ {
		if p.available(node, level) >= int64(bytes) {
			return level
		}
	}
	return overdrawn
}

// awaitsDeletions reports whether a write must wait for the deletion of a datanode's old replicas and shards. Those
// stay for some minutes after a move or a conversion. Without the wait, work that fits in the end could fill the
// datanode meanwhile. level is the result of levelFor.
func (p *plan) awaitsDeletions(n Datanode, level diskspace.Level, why need) bool {
	gainsFromWaiting := level > diskspace.BackfillFull && p.freeing[n.ID]
	return gainsFromWaiting && why != urgent
}

// deletesOldCopiesSoon reports whether a container's old copies, which are no longer in its replica set, are about to
// be deleted.
func deletesOldCopiesSoon(verdict evaluation.Verdict) bool {
	// A Switch ends a conversion: it puts the new copies into the replica set, which makes the previous ones obsolete.
	endsConversion := len(verdict.Actions) == 1 && verdict.Actions[0].Kind == evaluation.Switch
	if endsConversion || slices.ContainsFunc(verdict.Actions, isDeletion) {
		return true
	}

	// The verdict asks for no deletion yet. But if the container needs no repair or conversion, its old copies only
	// wait for short steps, such as a comparison of the replica set with om's list of blocks.
	needsNoRepair := verdict.Health == evaluation.Healthy || verdict.Health == evaluation.OverReplicated
	needsNoConversion := verdict.Waits == ""
	return needsNoRepair && needsNoConversion
}

// nodesFreeingSpace returns the set of datanodes that will soon delete an old copy: a replica or shard that is not in
// its container's replica set.
func nodesFreeingSpace(findings []Finding) map[string]bool {
	nodes := map[string]bool{}
	for _, finding := range findings {
		if finding.Container.Info.Preserved {
			continue // the container may have blocks that om lost track of in a recovery, so all its copies are kept
		}
		if !deletesOldCopiesSoon(finding.Verdict) {
			continue
		}
		for _, held := range allCopies(&finding.Container) {
			if !held.Member {
				nodes[held.Node.ID] = true
			}
		}
	}
	return nodes
}

// need is why a container gets a new replica or shard.
type need int

const (
	improvement need = iota // the container is complete, and survives the loss of a machine if it can
	repair                  // a replica or shard is lost, or the loss of one machine would destroy the container
	removal                 // an operator takes a datanode out of the store
	urgent                  // one more failed disk would lose the container
)

// needOf returns the most pressing reason to give a container a new replica or shard.
func (l *Load) needOf(container *evaluation.Container) need {
	if l.isUrgent(container) { // one more failed disk would lose the container
		return urgent
	}

	replicaSet := container.Members()
	isLeaving := func(r evaluation.Replica) bool { return r.Node.State == ompb.Decommissioning }
	if slices.ContainsFunc(replicaSet, isLeaving) {
		return removal
	}

	isUnavailable := func(r evaluation.Replica) bool { return r.Node.State != ompb.InService || !isSound(r) }
	hasTooFewReplicas := container.Info.Encoding == nil && len(replicaSet) < container.Factor
	if slices.ContainsFunc(replicaSet, isUnavailable) || hasTooFewReplicas {
		return repair
	}

	// Nothing is wrong with the container, so any work on it is optional.
	return improvement
}

// isSound reports whether a replica or shard is undamaged and on a healthy datanode. The test for shards applies to
// whole replicas as well.
func isSound(replica evaluation.Replica) bool {
	return evaluation.Shard{Replica: replica}.Sound()
}

// isUrgent reports whether one more failed disk would lose a container, even after the running and planned orders have
// finished.
func (l *Load) isUrgent(container *evaluation.Container) bool {
	// Count how many copies the container can afford to lose. Each replica or shard that is being written adds one.
	newReplicas := l.Arriving(container.Info.Id)
	rebuilds := l.rebuilds[container.Info.Id]
	spareCopies := evaluation.Evaluate(*container).Spare + newReplicas + len(rebuilds)

	// Evaluate ignores the copies on datanodes that are being decommissioned, but those still protect the data.
	for _, held := range container.Members() {
		if held.Node.State != ompb.Decommissioning || !isSound(held) {
			continue
		}
		// A shard that is being moved to another datanode was already counted as a rebuild.
		isMoving := slices.ContainsFunc(rebuilds, func(step *Step) bool { return step.Replaces == held.Node.ID })
		if !isMoving {
			spareCopies++
		}
	}
	return spareCopies < 1
}

// dependsOnOneMachine reports whether the loss of one machine would destroy a container with replicas or shards in
// these failure domains.
func dependsOnOneMachine(c *evaluation.Container, domains []fleet.FailureDomain) bool {
	if c.Info.Encoding != nil {
		return fleet.ToleranceOf(domains, c.Scheme().Parity).Machines == 0
	}
	return fleet.ReplicaTolerance(domains).Machines == 0
}

// copyWork classifies the write of a new replica or shard to a datanode. The class decides how far the write may fill
// the datanode's disk.
func (f Forecast) copyWork(why need, node string) diskspace.Work {
	switch why {
	case improvement:
		return diskspace.Balancing // leaves ample space for uploads
	case urgent:
		return diskspace.UrgentRepair // may even use a part of the disk's reserve
	}

	// An ordinary repair, or the removal of a datanode, may take space from uploads only if the forecast shows that all
	// such work fits on the disks.
	if !f.fits(why) {
		return diskspace.Repair // stops as early as Balancing
	}
	if mayUseReserve := f.Tight[node]; mayUseReserve {
		return diskspace.TightRepair // goes as far as UrgentRepair
	}
	return diskspace.FittingRepair // stops where uploads stop
}

// conversionWork classifies the conversion of a container to another redundancy scheme. The class decides how far the
// conversion may fill the disks. replicas is the number of new replicas, if the new scheme has no erasure coding.
//
// A conversion writes all copies anew. So it also serves as the repair of a container that has lost a copy, or whose
// datanode is being removed. why says whether that is the case.
func (f Forecast) conversionWork(why need, container *evaluation.Container, to ompb.Scheme,
	replicas int) diskspace.Work {
	// These conversions may fill a disk as far as uploads may.
	isAffordableRepair := f.fits(why) // the forecast has found space for all repairs of this kind
	switch {
	case why == urgent, container.Begun(to), isAffordableRepair:
		return diskspace.NeededConversion
	case overhead(to, replicas) <= overhead(container.Scheme(), container.Factor):
		return diskspace.SavingConversion // the space comes back when the old copies are deleted
	}

	// The others make the container larger, and must leave ample space for uploads. Both classes have that same low
	// limit.
	if why == improvement {
		return diskspace.GrowingConversion
	}
	return diskspace.Repair
}

// overhead returns the bytes on disk for each byte of data. The zero scheme stands for the given number of replicas.
func overhead(scheme ompb.Scheme, replicas int) float64 {
	return float64(cmp.Or(scheme.Shards(), replicas)) / float64(max(scheme.Data, 1))
}
