// The decision to remove surplus replicas, or to move one away from the others.

package evaluation

import (
	"cmp"
	"slices"

	"github.com/mini-ozone/mini-ozone/om/fleet"
)

// tidy acts only on a container with enough sound replicas. It removes useless and surplus members from the replica
// set, or adds a copy if that improves the placement. It also deletes replicas outside the replica set.
func (j *evaluator) tidy() {
	if j.sound < j.Factor {
		return
	}
	dropped := false
	for _, r := range j.members {
		useless := r.is(dead, lacking, damaged) || r.Node.leaving()
		if useless && !r.Node.maintained() {
			dropped = true
			j.do(Action{Kind: Remove, Node: r.Node.ID})
		}
	}
	switch {
	case dropped || j.Arriving > 0:
		return // the replica set is changing; a later round judges the result
	case j.sound > j.Factor:
		j.Health = OverReplicated
		// A sound member is given up only if no member is unconfirmed or in maintenance.
		if j.sound == j.present && j.inMaintenance == 0 {
			j.do(Action{Kind: Remove, Node: j.memberToDrop()})
		}
	case j.misplaced():
		j.Health = MisReplicated
		j.do(Action{Kind: Copy, Safer: true})
	}
	j.deleteNonMembers()
}

// deleteNonMembers deletes replicas on nodes that are not members of the replica set, if the members certainly hold all
// of their blocks. Replicas of preserved containers and those on nodes that leave service are kept.
func (j *evaluator) deleteNonMembers() {
	if j.Info.Preserved {
		return
	}
	for _, r := range j.others {
		takesOrder := r.Node.inService() && !r.Busy
		if takesOrder && j.covered(r) {
			j.do(Action{Kind: Delete, Node: r.Node.ID})
		}
	}
}

// covered reports whether each member of the replica set is known to have all blocks that om lists, or has the same
// content as o.
func (j *evaluator) covered(o Replica) bool {
	for _, r := range j.members {
		mayLackBlocks := r.is(present) && !r.Verified
		if mayLackBlocks && !sameContent(r.Report, o.Report) {
			return false
		}
	}
	return true
}

// memberToDrop returns the member of the replica set whose removal leaves the safest placement. In a tie, it picks the
// node with the least free space.
func (j *evaluator) memberToDrop() string {
	var list []Replica
	var domains []fleet.FailureDomain
	for _, r := range j.members {
		if r.Node.inService() && j.isSound(r) {
			list = append(list, r)
			domains = append(domains, r.Node.Domain)
		}
	}
	best := 0
	leastExposure := 0
	for i, r := range list {
		exposureWithout := fleet.Exposure(slices.Delete(slices.Clone(domains), i, i+1))
		byFreeSpace := cmp.Compare(r.Node.Free, list[best].Node.Free)
		byID := cmp.Compare(r.Node.ID, list[best].Node.ID)
		winsTie := exposureWithout == leastExposure && cmp.Or(byFreeSpace, byID) < 0
		isBetter := exposureWithout < leastExposure || winsTie
		if i == 0 || isBetter {
			best = i
			leastExposure = exposureWithout
		}
	}
	return list[best].Node.ID
}

// misplaced reports whether another failure domain for one of the replicas would make the container safer.
func (j *evaluator) misplaced() bool {
	domains := make([]fleet.FailureDomain, 0, len(j.members))
	for _, r := range j.members {
		if !r.Node.leaving() {
			domains = append(domains, r.Node.Domain)
		}
	}
	return fleet.Exposure(domains) > 0 && slices.ContainsFunc(j.Domains,
		func(p fleet.FailureDomain) bool { return fleet.Safer(domains, p) })
}
