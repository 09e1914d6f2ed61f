// The decision to copy or repair the replicas of a closed container, for example after a datanode has died.

package evaluation

import (
	"slices"

	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

func (j *evaluator) evaluateClosed() {
	if !j.Info.InBackup() {
		j.repairMembers()
	}
	need := j.need()
	switch {
	case !j.Listed && (!j.blocks || j.Info.Fenced): // after the fence, unknown blocks cannot be committed
		j.Health = Empty
		j.evaluateEmpty()
		return
	case j.sources == 0 && !j.anyUnsure():
		j.Health = Missing
		return
	case !j.anyGood():
		j.Health = Unhealthy
	case j.short() > 0:
		j.Health = UnderReplicated
	default:
		j.Health = Healthy
	}
	switch {
	case j.Info.InBackup():
		// One copy is fetched, and the others are made from it. Shards are written by convert instead, because the
		// disks may have no room for copies.
		if j.fetches() && j.Arriving == 0 && !j.Goal.Unknown && (!j.differs() || j.Lacks) {
			j.copies(1)
		}
	case need > 0:
		j.copies(need)
	default:
		j.tidy()
	}
}

// fetches reports whether a container that is only in the backup can be fetched now. In a trial restore, nothing is
// fetched, because the backup node is in maintenance instead of being decommissioned.
func (j *evaluator) fetches() bool {
	r := j.members[0]
	return r.Node.leaving() && r.Node.Health == fleet.Healthy && r.condition() == present
}

func (j *evaluator) anyUnsure() bool {
	return slices.ContainsFunc(j.members, func(r Replica) bool { return r.condition() == unsure })
}

// anyGood reports whether there is, or may be, a replica that is not damaged.
func (j *evaluator) anyGood() bool {
	return slices.ContainsFunc(j.Replicas, func(r Replica) bool {
		at := r.condition()
		return at == present || at == unclosed || (at == unsure && r.Member)
	})
}

// short returns how many replicas are missing, not counting copies under way.
func (j *evaluator) short() int {
	minimum := min(j.MaintenanceMinimum, j.Factor)
	if j.inMaintenance == 0 {
		minimum = 0
	}
	return max(j.Factor-j.inMaintenance-j.present, minimum-j.present)
}

// need returns how many copies to order now.
func (j *evaluator) need() int { return j.short() - j.repairing - j.Arriving }

// copies orders n copies, to nodes that still have an old replica if possible, else to nodes of the
// caller's choice. Each copy replaces the least useful member.
func (j *evaluator) copies(n int) {
	if j.sources == 0 {
		return
	}
	var going []string
	for _, want := range []func(Replica) bool{
		func(r Replica) bool { return r.condition() == dead && !r.Node.maintained() },
		func(r Replica) bool {
			return (r.condition() == lacking || r.condition() == damaged) && !j.repairable(r)
		},
		func(r Replica) bool { return r.Node.leaving() },
	} {
		for _, r := range j.members {
			if want(r) && !slices.Contains(going, r.Node.ID) {
				going = append(going, r.Node.ID)
			}
		}
	}
	var returned []string
	for _, r := range j.others {
		if r.Node.inService() && r.Node.Health == fleet.Healthy && !r.Busy && !r.RepairFailed {
			returned = append(returned, r.Node.ID)
		}
	}
	for range n {
		a := Action{Kind: Copy}
		if len(returned) > 0 {
			a.Node = returned[0]
			returned = returned[1:]
		}
		if len(going) > 0 {
			a.Replaces = going[0]
			going = going[1:]
		}
		j.do(a)
	}
}

// repairMembers repairs replicas in place.
func (j *evaluator) repairMembers() {
	if j.sound >= j.Factor { // unsound members are removed instead of repaired
		j.repairDiffering()
		return
	}
	for _, r := range j.members {
		at := r.condition()
		switch {
		case at == unclosed:
			j.Suspect = true
			if j.Settled && !r.Busy {
				j.do(Action{Kind: Close, Node: r.Node.ID})
			}
		case j.repairable(r) && !r.Busy && j.gainsFromRepair(r):
			j.Suspect = true
			if j.Settled || at == damaged {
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
	return j.sourcesBut(r) > 0 && (j.Listed || j.blocks)
}

// repairDiffering reconciles replicas with om's list if their contents differ, if a surplus replica or
// shard can then be removed, or if a single replica has to replace others.
func (j *evaluator) repairDiffering() {
	doubt := (!j.same && !j.alone) ||
		(j.alone && j.present >= j.Factor && len(j.members)+len(j.others) > 1) ||
		(j.sound >= j.Factor && slices.ContainsFunc(j.others, func(o Replica) bool { return !j.covered(o) })) ||
		(j.alone && len(j.Strays) > 0)
	j.compare(doubt, len(j.Strays) > 0)
}

// compare orders members to be reconciled with om's list. It always includes QUASI_CLOSED members. If doubt is set, it
// includes members that are not Verified. If once is set, it includes members that were never Compared.
func (j *evaluator) compare(doubt, once bool) {
	doubt = doubt || j.AllMayLackBlocks()
	for _, r := range j.members {
		closed := r.Report.GetState() == dnpb.ContainerState_CLOSED
		if r.condition() != present || (closed && (r.Verified || !doubt) && (r.Compared || !once)) {
			continue
		}
		j.Suspect = true
		if j.Settled && !r.Busy {
			j.do(Action{Kind: Repair, Node: r.Node.ID})
		}
	}
}

func (j *evaluator) sourcesBut(r Replica) int {
	if r.Report != nil && r.condition() != dead {
		return j.sources - 1
	}
	return j.sources
}
