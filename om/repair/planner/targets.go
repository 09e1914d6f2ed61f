// The choice of the datanode for one new replica or shard.

package planner

import (
	"cmp"
	"maps"
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/diskspace"
	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/om/repair/evaluation"
)

// option is a datanode that can take a replica or shard. For the fields up to exposure, lower is better.
type option struct {
	spacePenalty      int // 1 if the work may not write the bytes; only the trial has such options
	oneMachinePenalty int // 1 if the loss of one machine would destroy the container
	// Space comes before exposure. Otherwise the data of a lost disk would fill the other disks of its machine.
	levelNeeded      diskspace.Level
	imbalancePenalty int // 1 if the datanode is beyond BackfillFull, and another one has more than twice its free bytes
	exposure         int

	node Datanode
	free int64 // bytes before the level Full, after the write
}

// compareOptions sorts the better of two datanodes for a new copy first. The criteria are in order of importance.
func compareOptions(a, b option) int {
	return cmp.Or(
		cmp.Compare(a.spacePenalty, b.spacePenalty),
		cmp.Compare(a.oneMachinePenalty, b.oneMachinePenalty),
		cmp.Compare(a.levelNeeded, b.levelNeeded),
		cmp.Compare(a.imbalancePenalty, b.imbalancePenalty),
		cmp.Compare(a.exposure, b.exposure),
	)
}

// chooseTarget returns the datanode that gets the new replica or shard of an action. Among the options with the best
// rank, it chooses the one with the most free bytes that can take an order now.
//
// It returns "" if there is none. The action then waits, instead of settling for an option of a worse rank.
func (p *plan) chooseTarget(container *evaluation.Container, action evaluation.Action, why writeReason) string {
	options := p.options(container, action, why)
	if len(options) == 0 {
		return ""
	}

	best := slices.MinFunc(options, compareOptions)
	var chosen option
	for _, candidate := range options {
		if compareOptions(candidate, best) != 0 {
			continue
		}
		isEmptiestSoFar := chosen.node.ID == "" || candidate.free > chosen.free
		if isEmptiestSoFar && p.canTakeOrderNow(candidate, why) {
			chosen = candidate
		}
	}
	return chosen.node.ID
}

// canTakeOrderNow reports whether a datanode can be ordered to write a replica or shard in this round.
func (p *plan) canTakeOrderNow(target option, why writeReason) bool {
	if !p.withinLimits(target.node.ID, noSource, fullShare) {
		return false // the datanode or the cluster is busy with other orders
	}
	// A nearly full datanode that is about to delete old copies does that first, so that it does not fill up meanwhile.
	return !p.awaitsDeletions(target.node, target.levelNeeded, why)
}

// options returns the datanodes that may get the new replica or shard of an action, including those that are busy now.
// Each option is rated for free space and for safety, so that compareOptions can rank it.
func (p *plan) options(container *evaluation.Container, action evaluation.Action, why writeReason) []option {
	options := p.optionsWithSpace(container, action, why)

	otherCopies := p.domainsBesides(container, action.Replaces)
	rateSafety(options, container, otherCopies)
	if action.Safer {
		// The action's only purpose is to spread the container better over machines and racks, so drop the datanodes
		// that would not achieve that.
		options = slices.DeleteFunc(options, func(candidate option) bool {
			return !isSafer(container, otherCopies, candidate.node.Domain, candidate.exposure)
		})
	}

	penalizeImbalance(options)
	return options
}

// optionsWithSpace returns the datanodes that may hold the new replica or shard of an action, and have space for it.
func (p *plan) optionsWithSpace(container *evaluation.Container, action evaluation.Action, why writeReason) []option {
	barredMachines := p.barredMachines(container, action.Replaces)
	bytes := copyBytes(container)

	options := make([]option, 0, len(p.targets))
	for _, node := range p.targets {
		if !p.mayHold(container, node) || slices.Contains(barredMachines, node.Domain) {
			continue
		}
		candidate, hasSpace := p.rateSpace(node, bytes, why)
		// A trial is only a simulation. It overfills datanodes to find out how much space is missing.
		if hasSpace || p.isTrial {
			options = append(options, candidate)
		}
	}
	return options
}

// rateSpace describes how full a datanode would be after a write of the given size. hasSpace reports whether the reason
// for the write justifies filling the datanode that far.
func (p *plan) rateSpace(node Datanode, bytes uint64, why writeReason) (rated option, hasSpace bool) {
	rated = option{
		node:        node,
		levelNeeded: p.levelNeededFor(node, bytes),
		free:        p.bytesLeftBefore(node, diskspace.Full) - int64(bytes),
	}
	// Levels are thresholds of disk usage. The more pressing the write, the higher the level that it may reach.
	levelAllowed := fillLimitOfCopy(why, node.ID).maxLevelGiven(p.Forecast)
	if rated.levelNeeded > levelAllowed {
		rated.spacePenalty = 1 // ranks it behind all datanodes that have space
		return rated, false
	}
	return rated, true
}

// rateSafety records in each option how badly the loss of one machine or rack could hit a container, if the container's
// new copy went to that datanode. otherCopies has the failure domains of the container's other copies.
func rateSafety(options []option, container *evaluation.Container, otherCopies []fleet.FailureDomain) {
	// All datanodes of a machine get the same rating, so it is computed only once.
	type rating struct{ exposure, oneMachine int }
	byMachine := map[fleet.FailureDomain]rating{}

	for i := range options {
		machine := options[i].node.Domain
		rated, known := byMachine[machine]
		if !known {
			domains := append(otherCopies, machine)
			rated.exposure = container.Exposure(domains)
			rated.oneMachine = oneIf(dependsOnOneMachine(container, domains))
			byMachine[machine] = rated
		}
		options[i].exposure = rated.exposure
		options[i].oneMachinePenalty = rated.oneMachine
	}
}

// penalizeImbalance makes nearly full datanodes fill up evenly. Such a datanode gets a penalty in the choice of a
// target if another option has more than twice its free space.
func penalizeImbalance(options []option) {
	var mostFree int64
	for _, candidate := range options {
		mostFree = max(mostFree, candidate.free)
	}
	for i, candidate := range options {
		if candidate.isNearlyFull() && mostFree > 2*candidate.free {
			options[i].imbalancePenalty = 1
		}
	}
}

// isNearlyFull reports whether the write would leave the datanode in the last stretch before Full: the write fits below
// that level, but not below any lower one.
func (o option) isNearlyFull() bool { return o.levelNeeded == diskspace.Full }

func oneIf(condition bool) int {
	if condition {
		return 1
	}
	return 0
}

// isSafer reports whether a new copy would protect a container better against the loss of a machine or rack.
//
// For a replicated container, target is the failure domain of the new copy, and otherCopies are those of the rest. For
// an erasure-coded container, only exposureAfter counts: its risk score with the new shard, where lower is safer.
func isSafer(container *evaluation.Container, otherCopies []fleet.FailureDomain, target fleet.FailureDomain,
	exposureAfter int) bool {
	if isReplicated := container.Info.Encoding == nil; isReplicated {
		// Only a later round decides which replica the new one replaces, so Safer tries each of them.
		return fleet.Safer(otherCopies, target)
	}
	exposureNow := container.Exposure(container.LivingDomains())
	return exposureAfter < exposureNow
}

// domainsBesides returns the failure domains that a container's replicas or shards will be in once its running and
// planned orders are done. It leaves out the copy on excludedNode, and the copies on dead datanodes.
func (p *plan) domainsBesides(container *evaluation.Container, excludedNode string) []fleet.FailureDomain {
	var domains []fleet.FailureDomain

	// The datanodes that are joining the replica set.
	var replacedNodes []string
	for _, step := range p.load.pendingWrites(container.Info.Id) {
		if !isMember(container, step.Node) {
			domains = append(domains, p.Datanodes[step.Node].Domain)
			replacedNodes = append(replacedNodes, step.Replaces)
		}
	}

	// The datanodes that stay in it.
	for _, held := range container.Members() {
		isLeftOut := held.Node.ID == excludedNode || slices.Contains(replacedNodes, held.Node.ID)
		if !isLeftOut && held.Node.Health != fleet.Dead {
			domains = append(domains, held.Node.Domain)
		}
	}
	return domains
}

// mayHold reports whether the planner may choose a datanode for a new copy of a container, free space aside.
func (p *plan) mayHold(container *evaluation.Container, node Datanode) bool {
	isInReplicaSetOrBusy := isMember(container, node.ID) || p.load.IsTaken(container.Info.Id, node.ID)
	if node.Failed || isInReplicaSetOrBusy {
		return false
	}

	// A datanode outside the replica set may still have a leftover replica on its disk, from an earlier move.
	if writesShard := container.Info.Encoding != nil; writesShard {
		return true // a shard can be stored next to a leftover replica
	}
	// A new replica would have to reuse the leftover. If that were possible, Evaluate would have picked it already.
	return !hasReplica(container, node.ID)
}

func hasReplica(c *evaluation.Container, node string) bool {
	return slices.ContainsFunc(c.Replicas, func(r evaluation.Replica) bool { return r.Node.ID == node })
}

// copyBytes estimates the size of one more replica or shard of a container.
func copyBytes(container *evaluation.Container) uint64 {
	if isErasureCoded := container.Info.Encoding != nil; isErasureCoded {
		return container.RebuildBytes()
	}

	var largest uint64
	for _, replica := range container.Replicas {
		largest = max(largest, bytesOnDisk(replica))
	}
	if largest == 0 {
		// No datanode reports a size, as when only the backup has the container. Use the size in om's metadata.
		return container.Info.UsedBytes
	}
	return largest
}

func bytesOnDisk(r evaluation.Replica) uint64 {
	return max(r.Report.GetUsedBytes(), r.Report.GetDiskBytes())
}

// fillGaps completes a list that names the datanode of each shard, using datanodes that are not in the list yet. For
// example, ["a", "", "c"] becomes ["a", "b", "c"]. It returns nil if the cluster has too few datanodes.
func (p *plan) fillGaps(nodeByShard []string) []string {
	if !slices.Contains(nodeByShard, "") {
		return nodeByShard
	}

	// Prefer healthy datanodes, which can rebuild the missing shard. Failing that, even a dead datanode will do as a
	// placeholder: its shard counts as lost, and is rebuilt elsewhere when that becomes possible.
	var healthy []string
	for _, node := range p.targets {
		healthy = append(healthy, node.ID)
	}
	all := slices.Sorted(maps.Keys(p.Datanodes))

	filled := slices.Clone(nodeByShard)
	for _, id := range slices.Concat(healthy, all) {
		if gap := slices.Index(filled, ""); gap >= 0 && !slices.Contains(filled, id) {
			filled[gap] = id
		}
	}
	if slices.Contains(filled, "") {
		return nil
	}
	return filled
}
