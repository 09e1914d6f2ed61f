// The decision to remove surplus replicas, or to move one away from the others.

package evaluation

import (
	"cmp"
	"slices"

	"github.com/mini-ozone/mini-ozone/om/fleet"
)

// trimAndSpread gets rid of the replicas that a container does not need, and improves the spread of the rest over
// machines and racks. It does nothing unless enough replicas are sound: closed, on a healthy node, and with confirmed
// content.
func (ev *evaluator) trimAndSpread() {
	if ev.soundCount < ev.Factor {
		return
	}
	removedAny := ev.removeUselessMembers()
	if removedAny || ev.Arriving > 0 {
		return // the replica set is changing, so a later round judges the result
	}

	switch {
	case ev.soundCount > ev.Factor:
		ev.Health = OverReplicated
		// A sound replica is not given up while another one is unconfirmed or in maintenance.
		unconfirmedCount := ev.presumedIntact - ev.soundCount
		if unconfirmedCount == 0 && ev.maintenanceCount == 0 {
			ev.addAction(Action{Kind: Remove, Node: ev.memberToDrop()})
		}
	case ev.misplaced():
		// Add a replica in a safer failure domain. A later round removes the one that has become surplus.
		ev.Health = MisReplicated
		ev.addAction(Action{Kind: Copy, Safer: true})
	}
	if !ev.mayNeedSurplus() {
		ev.deleteNonMembers()
	}
}

// removeUselessMembers orders the removal of nodes from the replica set if they have no intact replica or are being
// decommissioned. Nodes in maintenance stay, because they are expected back.
func (ev *evaluator) removeUselessMembers() (removedAny bool) {
	for _, member := range ev.members {
		isUseless := member.is(dead, lacking, damaged) || member.Node.leaving()
		if isUseless && !member.Node.inMaintenance() {
			ev.addAction(Action{Kind: Remove, Node: member.Node.ID})
			removedAny = true
		}
	}
	return removedAny
}

// deleteNonMembers deletes replicas on nodes that are not members of the replica set, if the members certainly hold all
// of their blocks. Replicas of preserved containers and those on nodes that leave service are kept.
func (ev *evaluator) deleteNonMembers() {
	if ev.Info.Preserved {
		return
	}
	for _, r := range ev.nonMembers {
		takesOrder := r.Node.inService() && !r.Busy
		if takesOrder && ev.isDispensable(r) {
			ev.addAction(Action{Kind: Delete, Node: r.Node.ID})
		}
	}
}

// isDispensable reports whether a surplus replica, which is outside the replica set, has no block that the present
// replicas in the set need. Each of those must either be verified against om's list of blocks, or have the same content
// as the surplus replica. The caller makes sure that enough replicas are present.
func (ev *evaluator) isDispensable(surplus Replica) bool {
	for _, member := range ev.members {
		mayLackBlocks := member.is(present) && !member.Verified
		if mayLackBlocks && !sameContent(member.Report, surplus.Report) {
			return false
		}
	}
	return true
}

// memberToDrop returns the member of the replica set whose removal leaves the safest placement. In a tie, it picks the
// node with the least free space.
func (ev *evaluator) memberToDrop() string {
	var list []Replica
	var domains []fleet.FailureDomain
	for _, r := range ev.members {
		if r.Node.inService() && ev.isSound(r) {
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

// misplaced reports whether moving one replica to another machine or rack would make the container safer.
func (ev *evaluator) misplaced() bool {
	current := make([]fleet.FailureDomain, 0, len(ev.members))
	for _, member := range ev.members {
		if !member.Node.leaving() {
			current = append(current, member.Node.Domain)
		}
	}
	if fleet.Exposure(current) <= 0 {
		return false // the spread is ideal: no two replicas share a machine, and not all are in one rack
	}

	candidates := ev.Domains // the failure domains of the nodes that could take a replica
	return slices.ContainsFunc(candidates, func(to fleet.FailureDomain) bool { return fleet.Safer(current, to) })
}
