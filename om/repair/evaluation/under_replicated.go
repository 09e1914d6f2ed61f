// The decision to copy or repair the replicas of a closed container, for example after a datanode has died.

package evaluation

import (
	"slices"

	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// evaluateClosed decides the health of a closed, replicated container, and which replicas to repair, add or remove.
func (j *evaluator) evaluateClosed() {
	if !j.Info.InBackup() {
		j.repairMembers()
	}
	need := j.copiesToOrder() // the missing replicas, less the repairs and copies under way
	// Until the fence, a slow writer may commit a block that om does not list yet.
	mayGetCommit := j.hasBlocks && !j.Info.Fenced
	switch {
	case !j.Listed && !mayGetCommit:
		j.Health = Empty
		j.evaluateEmpty()
		return
	case j.sources == 0 && !j.anyUnsure(): // no living node has it, and no member has yet to report
		j.Health = Missing
		return
	case !j.anyGood():
		j.Health = Unhealthy
	case j.missingReplicas() > 0:
		j.Health = UnderReplicated
	default:
		j.Health = Healthy
	}
	switch {
	case j.Info.InBackup():
		j.copyFromBackup()
	case need > 0:
		j.orderCopies(need)
	default:
		j.tidy() // removes surplus replicas, or improves their placement
	}
}

// copyFromBackup orders the first replica of a container that is only in the backup. The others are made from that one.
func (j *evaluator) copyFromBackup() {
	mayBegin := j.canFetch() && j.Arriving == 0
	if !mayBegin || j.Goal.Unknown {
		return
	}
	// A container that is to be encoded gets no replica, for which the disks may have no space: convert writes its
	// shards straight from the backup. But convert refuses a container that lacks blocks, so that one is copied here.
	getsShards := j.needsConversion() && !j.HasLostBlocks
	if !getsShards {
		j.orderCopies(1)
	}
}

// canFetch reports whether a container that is only in the backup can be fetched now. In a trial restore, nothing is
// fetched, because the backup node is in maintenance instead of being decommissioned.
func (j *evaluator) canFetch() bool {
	backup := j.members[0]
	isReadable := backup.Node.Health == fleet.Healthy && backup.is(present)
	return isReadable && backup.Node.leaving()
}

func (j *evaluator) anyUnsure() bool {
	return slices.ContainsFunc(j.members, func(r Replica) bool { return r.condition() == unsure })
}

// anyGood reports whether there is, or may be, a replica that is not damaged.
func (j *evaluator) anyGood() bool {
	return slices.ContainsFunc(j.Replicas, func(r Replica) bool {
		mayBeGood := r.is(unsure) && r.Member
		return r.is(present, unclosed) || mayBeGood
	})
}

// missingReplicas returns how many replicas are missing, not counting copies under way.
func (j *evaluator) missingReplicas() int {
	minimum := min(j.MaintenanceMinimum, j.Factor)
	if j.inMaintenance == 0 {
		minimum = 0
	}
	// Replicas in maintenance count towards the factor, as long as the minimum is in service.
	return max(j.Factor-j.inMaintenance-j.present, minimum-j.present)
}

// copiesToOrder returns how many copies to order now.
func (j *evaluator) copiesToOrder() int { return j.missingReplicas() - j.repairing - j.Arriving }

// nodesToReplace returns the nodes that should leave the replica set, the least useful first.
func (j *evaluator) nodesToReplace() (nodes []string) {
	isDead := func(r Replica) bool { return r.condition() == dead && !r.Node.maintained() }
	isBeyondRepair := func(r Replica) bool { return r.is(lacking, damaged) && !j.repairable(r) }
	isLeaving := func(r Replica) bool { return r.Node.leaving() }
	for _, shouldGo := range []func(Replica) bool{isDead, isBeyondRepair, isLeaving} {
		for _, r := range j.members {
			if shouldGo(r) && !slices.Contains(nodes, r.Node.ID) {
				nodes = append(nodes, r.Node.ID)
			}
		}
	}
	return nodes
}

// orderCopies orders n copies, to nodes that still have an old replica if possible, else to nodes of the
// caller's choice. Each copy replaces the least useful member of the replica set.
func (j *evaluator) orderCopies(n int) {
	if j.sources == 0 { // no living node has the container
		return
	}
	toReplace := j.nodesToReplace()
	var returned []string // nodes with an old replica, which only has to be completed
	for _, r := range j.others {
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
		j.do(a)
	}
}

// repairMembers closes and repairs the members of the replica set on their own nodes. In any case, members whose
// contents are unconfirmed are compared with om's list (repairDiffering).
func (j *evaluator) repairMembers() {
	if j.sound >= j.Factor { // unsound replicas are removed instead of repaired
		j.repairDiffering()
		return
	}
	for _, r := range j.members {
		takesRepair := j.repairable(r) && !r.Busy
		switch {
		case r.is(unclosed):
			j.orderWhenSettled(Close, r)
		case takesRepair && j.gainsFromRepair(r):
			j.Suspect = true
			if j.Settled || r.is(damaged) { // damage is certain, but a lacking replica may just be reported late
				j.do(Action{Kind: Repair, Node: r.Node.ID})
			}
		}
	}
	j.repairDiffering()
}

// gainsFromRepair reports whether there is something to copy to a damaged or lacking replica. A damaged one is also its
// own source: its blocks may be intact in a file that has a bad record, or that was deleted and is still open.
func (j *evaluator) gainsFromRepair(r Replica) bool {
	if r.condition() == damaged {
		return j.Listed || j.sourcesBut(r) > 0
	}
	hasData := j.Listed || j.hasBlocks
	return hasData && j.sourcesBut(r) > 0
}

// repairDiffering reconciles replicas with om's list if their contents differ, if a surplus replica or
// shard can then be removed, or if a single replica has to replace others.
func (j *evaluator) repairDiffering() {
	j.compare(toCompare{unverified: j.needsVerification(), neverCompared: len(j.Strays) > 0})
}

// needsVerification reports whether the reports alone cannot show that the container's replicas are complete. They then
// have to be compared with om's list of blocks.
func (j *evaluator) needsVerification() bool {
	// With enough sound members, the replicas outside the replica set are to be deleted. They must not hold the only
	// copy of a block.
	mayHaveFurtherBlocks := func(surplus Replica) bool { return !j.covered(surplus) }
	if j.sound >= j.Factor && slices.ContainsFunc(j.others, mayHaveFurtherBlocks) {
		return true
	}
	if !j.alone { // several replicas confirm each other if they have the same content
		return !j.allAgree
	}
	// Nothing confirms a single replica. So it is verified if other replicas or stray shards are to be given up in its
	// favour.
	replacesOthers := j.present >= j.Factor && len(j.members)+len(j.others) > 1
	return replacesOthers || len(j.Strays) > 0
}

// toCompare selects the replicas or shards for compare.
type toCompare struct {
	unverified    bool // those that are not Verified
	neverCompared bool // those that are not even Compared
}

// compare orders the selected replicas or shards, and all QUASI_CLOSED ones, to be reconciled with om's list of blocks.
// A replica is Compared if that has ever been done, and Verified if it also has not changed since.
func (j *evaluator) compare(which toCompare) {
	which.unverified = which.unverified || j.AllMayLackBlocks()
	for _, r := range j.members {
		if !r.is(present) {
			continue
		}
		lacksVerification := which.unverified && !r.Verified
		lacksComparison := which.neverCompared && !r.Compared
		isSelected := lacksVerification || lacksComparison
		if isSelected || r.Report.State == dnpb.ContainerState_QUASI_CLOSED {
			j.orderWhenSettled(Repair, r)
		}
	}
}

// sourcesBut returns how many living nodes report the container, apart from the node of r.
func (j *evaluator) sourcesBut(r Replica) int {
	if r.Report != nil && r.condition() != dead {
		return j.sources - 1
	}
	return j.sources
}
