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

// levelFor returns the first level that a datanode does not pass if it gets more bytes. Work may write the bytes if
// the work stops at that level or at a later one.
func (p *plan) levelFor(n Datanode, bytes uint64) diskspace.Level {
	for level := diskspace.BackfillFull; level < overdrawn; level++ {
		if p.available(n, level) >= int64(bytes) {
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

// deletesOldCopiesSoon reports whether a container's copies outside its replica set are about to be deleted.
func deletesOldCopiesSoon(v evaluation.Verdict) bool {
	endsConversion := len(v.Actions) == 1 && v.Actions[0].Kind == evaluation.Switch
	if endsConversion || slices.ContainsFunc(v.Actions, isDeletion) {
		return true
	}
	needsNoRepair := v.Health == evaluation.Healthy || v.Health == evaluation.OverReplicated
	needsNoConversion := v.Waits == ""
	return needsNoRepair && needsNoConversion
}

// nodesFreeingSpace returns the datanodes with an old replica or shard that will soon be deleted.
func nodesFreeingSpace(findings []Finding) map[string]bool {
	nodes := map[string]bool{}
	for _, f := range findings {
		if f.Container.Info.Preserved || !deletesOldCopiesSoon(f.Verdict) {
			continue
		}
		for _, old := range allCopies(&f.Container) {
			nodes[old.Node.ID] = nodes[old.Node.ID] || !old.Member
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

// needOf returns why a container needs work, given the orders in l. The result is improvement if nothing is wrong with
// it.
func (l *Load) needOf(c *evaluation.Container) need {
	members := c.Members()
	isLeaving := func(r evaluation.Replica) bool { return r.Node.State == ompb.Decommissioning }
	isAway := func(r evaluation.Replica) bool {
		held := evaluation.Shard{Replica: r} // only Shard has the method Sound
		return r.Node.State != ompb.InService || !held.Sound()
	}
	switch {
	case l.isUrgent(c): // one more failed disk would lose the container
		return urgent
	case slices.ContainsFunc(members, isLeaving):
		return removal
	case slices.ContainsFunc(members, isAway), c.Info.Encoding == nil && len(members) < c.Factor:
		return repair
	}
	return improvement
}

// isUrgent reports whether one more failed disk would lose a container, even after the orders that are running or
// planned. A member of the replica set that is being decommissioned protects the container as long as the member works.
func (l *Load) isUrgent(c *evaluation.Container) bool {
	rebuilds := l.rebuilds[c.Info.Id]
	// Spare is how many more copies may be lost. It counts only members in service, so leaving ones are added below.
	spare := evaluation.Evaluate(*c).Spare + l.Arriving(c.Info.Id) + len(rebuilds)
	for _, member := range c.Members() {
		isMoving := slices.ContainsFunc(rebuilds, func(r *Step) bool { return r.Replaces == member.Node.ID })
		isSound := evaluation.Shard{Replica: member}.Sound()
		stillProtects := member.Node.State == ompb.Decommissioning && isSound
		if stillProtects && !isMoving { // a moving shard is among the rebuilds, and must not count twice
			spare++
		}
	}
	return spare < 1
}

// dependsOnOneMachine reports whether the loss of one machine would destroy a container with replicas or shards in
// these failure domains.
func dependsOnOneMachine(c *evaluation.Container, domains []fleet.FailureDomain) bool {
	if c.Info.Encoding != nil {
		return fleet.ToleranceOf(domains, c.Scheme().Parity).Machines == 0
	}
	return fleet.ReplicaTolerance(domains).Machines == 0
}

// copyWork classifies the writing of a further replica or shard. The result decides how far the datanode may be filled.
func (f Forecast) copyWork(why need, node string) diskspace.Work {
	switch {
	case why == improvement:
		return diskspace.Balancing
	case why == urgent:
		return diskspace.UrgentRepair
	// fits means that the disks have space for all such work together. A Tight datanode has to pass the level Full for
	// that.
	case f.fits(why) && f.Tight[node]:
		return diskspace.TightRepair
	case f.fits(why):
		return diskspace.FittingRepair
	}
	return diskspace.Repair
}

// conversionWork classifies a container's conversion to another scheme. The result decides how far datanodes may be
// filled.
func (f Forecast) conversionWork(why need, c *evaluation.Container, to ompb.Scheme, replicas int) diskspace.Work {
	switch {
	case why == urgent, c.Begun(to), f.fits(why): // fits: it replaces a repair or removal for which there is space
		return diskspace.NeededConversion
	case overhead(to, replicas) <= overhead(c.Scheme(), c.Factor): // the new scheme takes no more space
		return diskspace.SavingConversion
	case why == improvement:
		return diskspace.GrowingConversion
	}
	return diskspace.Repair // it replaces a repair or removal for which space is lacking
}

// overhead returns the bytes on disk for each byte of data. The zero scheme stands for the given number of replicas.
func overhead(scheme ompb.Scheme, replicas int) float64 {
	return float64(cmp.Or(scheme.Shards(), replicas)) / float64(max(scheme.Data, 1))
}
