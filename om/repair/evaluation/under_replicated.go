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
	case ev.livingHolders == 0 && !ev.anyMemberUnreported():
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
		return r.is(present, unclosed) || mayBeGood
	})
}

// missingReplicas returns how many replicas are missing, not counting copies under way.
func (ev *evaluator) missingReplicas() int {
	minimum := min(ev.MaintenanceMinimum, ev.Factor)
	if ev.maintenanceCount == 0 {
		minimum = 0
	}
	// Replicas in maintenance count towards the factor, as long as the minimum is in service.
	return max(ev.Factor-ev.maintenanceCount-ev.presumedIntact, minimum-ev.presumedIntact)
}

// copiesToOrder returns how many copies to order now.
func (ev *evaluator) copiesToOrder() int {
	return ev.missingReplicas() - ev.repairableCount - ev.Arriving
}

// nodesToReplace returns the nodes that should leave the replica set, the least useful first.
func (ev *evaluator) nodesToReplace() (nodes []string) {
	isDead := func(r Replica) bool { return r.condition() == dead && !r.Node.inMaintenance() }
	isBeyondRepair := func(r Replica) bool { return r.is(lacking, damaged) && !ev.repairable(r) }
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

// orderCopies orders n copies, to nodes that still have an old replica if possible, else to nodes of the
// caller's choice. Each copy replaces the least useful member of the replica set.
func (ev *evaluator) orderCopies(n int) {
	if ev.livingHolders == 0 { // no living node has the container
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
		ev.orderWhenSettled(Close, replica)
		return
	}
	if !ev.repairable(replica) || replica.Busy {
		return
	}
	if !ev.gainsFromRepair(replica) {
		return // there is nothing to copy to the replica
	}

	// Reported damage is certain, and is repaired at once. A replica that has disappeared may just be reported late.
	// Its repair waits until the container has been Suspect for a while.
	ev.Suspect = true
	if replica.is(damaged) || ev.SuspicionHasLasted {
		ev.addAction(Action{Kind: Repair, Node: replica.Node.ID})
	}
}

// gainsFromRepair reports whether there is something to copy to a damaged or lacking replica. A damaged one is also its
// own source: its blocks may be intact in a file that has a bad record, or that was deleted and is still open.
func (ev *evaluator) gainsFromRepair(r Replica) bool {
	if r.condition() == damaged {
		return ev.HasListedBlocks || ev.sourcesBut(r) > 0
	}
	hasData := ev.HasListedBlocks || ev.hasBlocks
	return hasData && ev.sourcesBut(r) > 0
}

// repairDiffering reconciles replicas with om's list if their contents differ, if a surplus replica or
// shard can then be removed, or if a single replica has to replace others.
func (ev *evaluator) repairDiffering() {
	ev.orderComparisons(toCompare{unverified: ev.needsVerification(), neverCompared: len(ev.Strays) > 0})
}

// needsVerification reports whether the container's replicas have to be compared with om's list of blocks, because the
// reports of the datanodes cannot show that the replicas are complete.
func (ev *evaluator) needsVerification() bool {
	// Once the replica set has enough good replicas, those outside it are to be deleted. But a surplus replica with a
	// different content might hold the only copy of a block.
	mayHaveUniqueBlocks := func(surplus Replica) bool { return !ev.isDispensable(surplus) }
	if ev.soundCount >= ev.Factor && slices.ContainsFunc(ev.nonMembers, mayHaveUniqueBlocks) {
		return true
	}

	// Several replicas confirm each other if they have the same content.
	if !ev.onlyOnePresent {
		return !ev.allAgree
	}

	// Nothing confirms a single replica. That matters if other copies are to be given up in its favour: replicas beyond
	// the replication factor, or shards that a conversion has left behind.
	hasEnoughReplicas := ev.presumedIntact >= ev.Factor
	hasOtherReplicas := len(ev.members)+len(ev.nonMembers) > 1
	hasSurplusReplicas := hasEnoughReplicas && hasOtherReplicas
	return hasSurplusReplicas || len(ev.Strays) > 0
}

// toCompare selects the replicas or shards for orderComparisons.
type toCompare struct {
	unverified    bool // those that are not Verified
	neverCompared bool // those that are not even Compared
}

// orderComparisons adds a Repair for the selected replicas or shards of the replica set. A Repair makes the datanode
// compare its copy with om's list of blocks, and fetch what is missing. The copy is Compared from then on, and Verified
// for as long as its content stays the same.
func (ev *evaluator) orderComparisons(selected toCompare) {
	// If all copies are suspected of lacking the same blocks, they need verifying whatever the caller has selected.
	mustBeVerified := selected.unverified || ev.AllMayLackBlocks()
	for _, member := range ev.members {
		if !member.is(present) {
			continue
		}
		switch {
		case mustBeVerified && !member.Verified,
			selected.neverCompared && !member.Compared,
			member.Report.State == dnpb.ContainerState_QUASI_CLOSED: // only a fully CLOSED copy can be relied on
			ev.orderWhenSettled(Repair, member)
		}
	}
}

// sourcesBut returns how many living nodes report the container, apart from the node of r.
func (ev *evaluator) sourcesBut(r Replica) int {
	if r.Report != nil && r.condition() != dead {
		return ev.livingHolders - 1
	}
	return ev.livingHolders
}
