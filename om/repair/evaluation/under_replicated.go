// The decision to copy or repair the replicas of a closed container, for example after a datanode has died.

package evaluation

import (
	"slices"

	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// evaluateClosed determines the health of a closed, replicated container, and which replicas to repair, add or remove.
func (ev *evaluator) evaluateClosed() {
	// While a store is being restored, a container may exist only in the backup, and have no replica to repair.
	isOnlyInBackup := ev.Info.InBackup()
	if !isOnlyInBackup {
		ev.repairMembers()
	}

	ev.Health = ev.healthOfReplicas()
	switch {
	case ev.Health == Empty:
		ev.evaluateEmpty()
	case ev.Health == Missing:
		// There is nothing to copy from.
	case isOnlyInBackup:
		ev.copyFromBackup()
	case ev.copiesToOrder() > 0:
		ev.orderCopies(ev.copiesToOrder())
	default:
		ev.trimAndSpread()
	}
}

// healthOfReplicas returns the health of a closed, replicated container, without regard to surplus or badly spread
// replicas.
func (ev *evaluator) healthOfReplicas() Health {
	// Datanodes may hold a block that om does not list yet. A slow writer can commit that block until om fences the
	// container against further commits.
	mayGetCommit := ev.hasBlocks && !ev.Info.Fenced
	switch {
	case !ev.HasListedBlocks && !mayGetCommit:
		return Empty
	case ev.reachableCopies == 0 && !ev.anyMemberUnreported():
		return Missing
	case !ev.anyGood():
		return Unhealthy
	case ev.missingReplicas() > 0:
		return UnderReplicated
	default:
		return Healthy
	}
}

// copyFromBackup orders the first replica of a container that exists only in the backup. Later rounds make the other
// replicas from the first.
func (ev *evaluator) copyFromBackup() {
	isBeingCopied := ev.Arriving != 0
	if !ev.canFetch() || isBeingCopied {
		return
	}

	switch {
	case ev.Goal.Unknown:
		// Wait until it is known whether the container should have replicas or shards.
	case ev.HasLostBlocks:
		// A container with lost blocks cannot be converted to shards, so it gets a replica in any case.
		ev.orderCopies(1)
	case ev.needsConversion():
		// The conversion writes shards straight from the backup. The disks may have no space for a replica as well.
	default:
		ev.orderCopies(1)
	}
}

// canFetch reports whether a container that is only in the backup can be fetched now. In a trial restore, nothing is
// fetched, because the backup node is in maintenance instead of being decommissioned.
func (ev *evaluator) canFetch() bool {
	backup := ev.members[0]
	isReadable := backup.Node.Health == fleet.Healthy && backup.is(present)
	return isReadable && backup.Node.leaving()
}

func (ev *evaluator) anyMemberUnreported() bool {
	return slices.ContainsFunc(ev.members, func(r Replica) bool { return r.condition() == unreported })
}

// anyGood reports whether there is, or may be, a replica that is not damaged.
func (ev *evaluator) anyGood() bool {
	return slices.ContainsFunc(ev.Replicas, func(r Replica) bool {
		mayBeGood := r.is(unreported) && r.Member
		return r.isAnyOf(present, unclosed) || mayBeGood
	})
}

// missingReplicas returns how many more replicas the container needs on nodes in service. The result is negative if
// there is a surplus.
func (ev *evaluator) missingReplicas() int {
	return ev.replicasWantedInService() - ev.presumedIntact
}

// replicasWantedInService returns how many of the container's replicas should be on nodes in service.
func (ev *evaluator) replicasWantedInService() int {
	// A replica on a node in maintenance is expected back, and so needs no substitute.
	wanted := ev.Factor - ev.maintenanceCount

	// But a configured minimum must stay available meanwhile. That minimum never exceeds the replication factor.
	minimum := min(ev.MaintenanceMinimum, ev.Factor)
	return max(wanted, minimum)
}

// copiesToOrder returns how many new replicas to order now: the missing ones, less those that can be repaired on their
// own nodes and those that are being written already.
func (ev *evaluator) copiesToOrder() int {
	return ev.missingReplicas() - ev.repairableCount - ev.Arriving
}

// nodesToReplace returns the nodes that should leave the replica set, the least useful first.
func (ev *evaluator) nodesToReplace() (nodes []string) {
	isDead := func(r Replica) bool { return r.condition() == dead && !r.Node.inMaintenance() }
	isBeyondRepair := func(r Replica) bool { return r.isAnyOf(lacking, damaged) && !ev.repairable(r) }
	isLeaving := func(r Replica) bool { return r.Node.leaving() }
	for _, shouldGo := range []func(Replica) bool{isDead, isBeyondRepair, isLeaving} {
		for _, r := range ev.members {
			if shouldGo(r) && !slices.Contains(nodes, r.Node.ID) {
				nodes = append(nodes, r.Node.ID)
			}
		}
	}
	return nodes
}

// orderCopies orders n new replicas of the container. It prefers nodes that still have an old replica outside the
// replica set. For the other copies, Node stays empty, and the planner chooses one. While the replica set has nodes
// that should be replaced, each copy takes over from one of them.
func (ev *evaluator) orderCopies(n int) {
	if ev.reachableCopies == 0 { // no living node has the container
		return
	}
	toReplace := ev.nodesToReplace()
	var returned []string // nodes with an old replica, which only has to be completed
	for _, r := range ev.nonMembers {
		if r.takesCopy() {
			returned = append(returned, r.Node.ID)
		}
	}
	for range n {
		a := Action{Kind: Copy}
		if len(returned) > 0 {
			a.Node = returned[0]
			returned = returned[1:]
		}
		if len(toReplace) > 0 {
			a.Replaces = toReplace[0]
			toReplace = toReplace[1:]
		}
		ev.addAction(a)
	}
}

// repairMembers orders the repairs that the nodes of the replica set can make to their own replicas.
func (ev *evaluator) repairMembers() {
	// With enough good replicas, a bad one is not worth repairing: trimAndSpread removes it later.
	if ev.soundCount < ev.Factor {
		for _, member := range ev.members {
			ev.closeOrRepair(member)
		}
	}
	// Replicas that look intact may still differ in their blocks.
	ev.repairDiffering()
}

// closeOrRepair orders a node to close its replica if that is still open, or to repair the replica if it is damaged or
// has disappeared.
func (ev *evaluator) closeOrRepair(replica Replica) {
	if replica.is(unclosed) {
		ev.orderIfProblemPersists(Close, replica) // the report of the closing may just be late
		return
	}
	if !ev.repairable(replica) || replica.Busy {
		return
	}
	if !ev.gainsFromRepair(replica) {
		return // there is nothing to copy to the replica
	}

	if replica.is(damaged) {
		// The node itself has reported the damage, so there is no reason to wait.
		ev.noteProblem()
		ev.addAction(Action{Kind: Repair, Node: replica.Node.ID})
		return
	}
	// The replica has disappeared, unless its report is just late.
	ev.orderIfProblemPersists(Repair, replica)
}

// gainsFromRepair reports whether a repair could restore anything to a replica that is damaged or has disappeared.
func (ev *evaluator) gainsFromRepair(replica Replica) bool {
	hasOtherSource := ev.otherSourceCount(replica) > 0
	if replica.is(damaged) {
		// Even without another source, the datanode can try to salvage the blocks that om lists. They may be intact in
		// a file that has a bad record, or that was deleted and is still open.
		return hasOtherSource || ev.HasListedBlocks
	}
	hasData := ev.HasListedBlocks || ev.hasBlocks // according to om, or to a datanode
	return hasOtherSource && hasData
}

// repairDiffering has the replicas compared with om's list of blocks, if they need proof that they are complete.
func (ev *evaluator) repairDiffering() {
	var compare whenToCompare
	if ev.needsVerification() {
		compare.ifContentChanged = true
	}
	if hasLeftoverShards := len(ev.Strays) > 0; hasLeftoverShards {
		compare.atLeastOnce = true // the shards are deleted only after the replicas have proved complete
	}
	ev.orderComparisons(compare)
}

// needsVerification reports whether the container's replicas have to be compared with om's list of blocks. Normally
// they do not, because replicas with equal contents confirm each other.
func (ev *evaluator) needsVerification() bool {
	if ev.contentsDiffer() || ev.surplusMayHaveUniqueBlocks() {
		return true
	}
	// Nothing confirms a lone replica, so verify it before any other copy is given up in its favour.
	return ev.onlyOnePresent && ev.hasCopiesToGiveUp()
}

// surplusMayHaveUniqueBlocks reports whether a replica outside the replica set is due for deletion, but might hold the
// only copy of a block.
func (ev *evaluator) surplusMayHaveUniqueBlocks() bool {
	if ev.soundCount < ev.Factor {
		return false // no deletion is due until the replica set has enough good replicas
	}
	return slices.ContainsFunc(ev.nonMembers, func(surplus Replica) bool { return !ev.isDispensable(surplus) })
}

// hasCopiesToGiveUp reports whether om intends to delete other copies of a replicated container that has just one
// usable replica in its replica set.
func (ev *evaluator) hasCopiesToGiveUp() bool {
	// The container is replicated, so any shards are outside its replica set, however few replicas it has.
	if hasLeftoverShards := len(ev.Strays) > 0; hasLeftoverShards {
		return true
	}

	// A second replica is surplus only if the replication factor is met. For example, a container with a factor of one
	// has moved, and its old node still has a replica.
	meetsFactor := ev.presumedIntact >= ev.Factor
	knownReplicas := len(ev.members) + len(ev.nonMembers) // usable or not, inside or outside the replica set
	return meetsFactor && knownReplicas > 1
}

// whenToCompare says how often each replica or shard has to be compared with om's list of blocks.
type whenToCompare struct {
	atLeastOnce      bool // any earlier comparison is enough
	ifContentChanged bool // a comparison counts only as long as the content stays the same
}

// orderComparisons orders nodes of the replica set to compare their copies with om's list of blocks. The parameter when
// selects the copies that are due. The order is a Repair, because the node also fetches whatever it finds missing.
func (ev *evaluator) orderComparisons(when whenToCompare) {
	if ev.AllMayLackBlocks() {
		// The copies may all lack the same blocks, so their agreement proves nothing. Compare every copy whose present
		// content has not been compared yet.
		when.ifContentChanged = true
	}
	for _, held := range ev.members {
		if held.is(present) && when.isDue(held) {
			ev.orderIfProblemPersists(Repair, held)
		}
	}
}

// isDue reports whether a replica or shard has to be compared with om's list of blocks now.
func (when whenToCompare) isDue(held Replica) bool {
	if when.atLeastOnce && !held.Compared {
		return true
	}
	isUnchangedSinceComparison := held.Verified
	if when.ifContentChanged && !isUnchangedSinceComparison {
		return true
	}
	// Only a fully CLOSED copy can be relied on, so a QUASI_CLOSED one is compared in any case.
	return held.Report.State == dnpb.ContainerState_QUASI_CLOSED
}

// otherSourceCount returns how many living nodes report the container, apart from the node of the given replica.
func (ev *evaluator) otherSourceCount(replica Replica) int {
	if replica.isReachable() { // then reachableCopies includes it
		return ev.reachableCopies - 1
	}
	return ev.reachableCopies
}
