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

// beyondAllLevels is the result of levelNeededFor if no work may write the bytes.
const beyondAllLevels = diskspace.UrgentFull + 1

// bytesLeftBefore returns how many more bytes a datanode can take until it reaches a level of fullness, once the
// running and planned orders are done. The result is negative if the datanode will be beyond that level.
func (p *plan) bytesLeftBefore(node Datanode, level diskspace.Level) int64 {
	incoming := p.load.incoming[node.ID]
	// Used does not reduce the free space. It only moves the level BackfillFull, which keeps more space for uploads the
	// more data a disk holds.
	node.Space.Used += incoming
	return node.Space.AvailableBefore(level) - int64(incoming) + int64(p.freed[node.ID])
}

// levelNeededFor returns how full a write of the given size would make a datanode, rounded up to the next level.
//
// Levels are the thresholds that a disk reaches as it fills. Those for background work range from BackfillFull, where
// optional work stops, to UrgentFull, where even urgent repairs stop.
func (p *plan) levelNeededFor(node Datanode, bytes uint64) diskspace.Level {
	for level := diskspace.BackfillFull; level <= diskspace.UrgentFull; level++ {
		if p.bytesLeftBefore(node, level) >= int64(bytes) {
			return level
		}
	}
	return beyondAllLevels
}

// awaitsDeletions reports whether a write must wait for the deletion of a datanode's old replicas and shards. Those
// stay for some minutes after a move or a conversion. Without the wait, work that fits in the end could fill the
// datanode meanwhile. level is the result of levelNeededFor.
func (p *plan) awaitsDeletions(n Datanode, level diskspace.Level, why writeReason) bool {
	gainsFromWaiting := level > diskspace.BackfillFull && p.freeing[n.ID]
	return gainsFromWaiting && why != forUrgentRepair
}

// deletesOldCopiesSoon reports whether a container's old copies, which are no longer in its replica set, are about to
// be deleted.
func deletesOldCopiesSoon(verdict evaluation.Verdict) bool {
	if slices.ContainsFunc(verdict.Actions, isDeletion) {
		return true
	}
	if endsConversion(verdict) {
		return true // the copies in the previous scheme become obsolete
	}

	// Old copies are kept until the replica set has proved complete. That proof comes quickly, unless data have to be
	// written first, for a repair or for a conversion to another redundancy scheme.
	needsNoRepair := verdict.Health == evaluation.Healthy || verdict.Health == evaluation.OverReplicated
	return needsNoRepair && !hasPendingConversion(verdict)
}

// endsConversion reports whether a verdict switches a container over to the copies in its new redundancy scheme.
// Evaluate drops all other actions when it orders that Switch.
func endsConversion(verdict evaluation.Verdict) bool {
	return len(verdict.Actions) == 1 && verdict.Actions[0].Kind == evaluation.Switch
}

// hasPendingConversion reports whether a container has yet to be converted to another redundancy scheme. The verdict
// then always names what the conversion waits for, even if that is only its turn.
func hasPendingConversion(verdict evaluation.Verdict) bool { return verdict.Waits != "" }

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

// writeReason is why a container gets a new replica or shard. The values go from the least to the most pressing.
type writeReason int

const (
	forImprovement  writeReason = iota // the container is complete, and survives the loss of a machine if it can
	forRepair                          // a copy is lost, or the loss of one machine would destroy the container
	forRemoval                         // an operator takes a datanode out of the store
	forUrgentRepair                    // one more failed disk would lose the container
)

// reasonToWrite returns the most pressing reason to give a container a new replica or shard.
func (l *Load) reasonToWrite(container *evaluation.Container) writeReason {
	if l.isUrgent(container) { // one more failed disk would lose the container
		return forUrgentRepair
	}

	replicaSet := container.Members()
	isLeaving := func(r evaluation.Replica) bool { return r.Node.State == ompb.Decommissioning }
	if slices.ContainsFunc(replicaSet, isLeaving) {
		return forRemoval
	}

	isUnavailable := func(r evaluation.Replica) bool { return r.Node.State != ompb.InService || !isSound(r) }
	isErasureCoded := container.Info.Encoding != nil
	hasTooFewReplicas := !isErasureCoded && len(replicaSet) < container.Factor
	if slices.ContainsFunc(replicaSet, isUnavailable) || hasTooFewReplicas {
		return forRepair
	}

	// Nothing is wrong with the container, so any work on it is optional.
	return forImprovement
}

// mustReplaceCopy reports whether a container needs a new replica or shard, for example because a copy is lost or its
// datanode is leaving. Otherwise any write would be an optional improvement.
func (l *Load) mustReplaceCopy(container *evaluation.Container) bool {
	return l.reasonToWrite(container) != forImprovement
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

// fillLimit says how far a write may fill a disk. It is no fixed level, because a repair may go further if the forecast
// shows that all repairs fit. TryRepairs tests the same writes against several forecasts.
type fillLimit struct {
	kindOfWork func(Forecast) diskspace.Work
}

// maxLevelGiven returns the level of fullness that the write must not pass, given a forecast.
func (l fillLimit) maxLevelGiven(forecast Forecast) diskspace.Level {
	return l.kindOfWork(forecast).StopsAt()
}

// fillLimitOfCopy returns how far a new replica or shard may fill a datanode.
func fillLimitOfCopy(reason writeReason, node string) fillLimit {
	return fillLimit{kindOfWork: func(f Forecast) diskspace.Work { return f.copyWork(reason, node) }}
}

// fillLimitOfConversion returns how far the conversion of a container to newScheme may fill the datanodes.
func (c *Cluster) fillLimitOfConversion(reason writeReason, container *evaluation.Container,
	newScheme ompb.Scheme) fillLimit {
	return fillLimit{kindOfWork: func(f Forecast) diskspace.Work {
		return f.conversionWork(reason, container, newScheme, c.Replicas)
	}}
}

// copyWork classifies the write of a new replica or shard to a datanode. The class decides how far the write may fill
// the datanode's disk.
func (f Forecast) copyWork(why writeReason, node string) diskspace.Work {
	switch why {
	case forImprovement:
		return diskspace.Balancing // leaves ample space for uploads
	case forUrgentRepair:
		return diskspace.UrgentRepair // may even use a part of the disk's reserve
	}

	// An ordinary repair, or the removal of a datanode, may take space from uploads only if the forecast shows that all
	// such work fits on the disks.
	if !f.fits(why) {
		return diskspace.Repair // leaves ample space for uploads
	}
	if f.MayUseReserve[node] {
		return diskspace.TightRepair // may use a part of the disk's reserve
	}
	return diskspace.FittingRepair // stops where uploads stop
}

// conversionWork classifies the conversion of a container to another redundancy scheme. The class decides how far the
// conversion may fill the disks. replicas is the number of new replicas, if the new scheme has no erasure coding.
//
// A conversion writes all copies anew, so its reason may also be to repair the container.
func (f Forecast) conversionWork(reason writeReason, container *evaluation.Container, to ompb.Scheme,
	replicas int) diskspace.Work {
	isAffordableRepair := f.fits(reason) // the forecast has found space for all repairs of this kind
	switch {
	case reason == forUrgentRepair, container.HasBegunConversionTo(to), isAffordableRepair:
		// The conversion has to be finished, so it may fill a disk as far as uploads may.
		return diskspace.NeededConversion
	case overhead(to, replicas) <= overhead(container.Scheme(), container.Factor):
		// The conversion may go equally far, because the space comes back when the old copies are deleted.
		return diskspace.SavingConversion
	case reason == forImprovement:
		// An optional conversion that makes the container larger must leave ample space for uploads.
		return diskspace.GrowingConversion
	default:
		// This is a repair, but the disks cannot hold all repairs. Filling them would end uploads and gain little, so
		// this class also leaves ample space.
		return diskspace.Repair
	}
}

// overhead returns the bytes on disk for each byte of data. The zero scheme stands for the given number of replicas.
func overhead(scheme ompb.Scheme, replicas int) float64 {
	return float64(cmp.Or(scheme.Shards(), replicas)) / float64(max(scheme.Data, 1))
}
