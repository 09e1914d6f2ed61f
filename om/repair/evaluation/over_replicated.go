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
	// Nodes that have left the replica set still have their replicas on disk. Keep those while the container is
	// damaged, because they may hold the last good copy of a block.
	if !ev.hasKnownDamage() {
		ev.deleteNonMembers()
	}
}

// removeUselessMembers orders the removal of nodes from the replica set if they have no intact replica or are being
// decommissioned. Nodes in maintenance stay, because they are expected back.
func (ev *evaluator) removeUselessMembers() (removedAny bool) {
	for _, member := range ev.members {
		isUseless := member.isAnyOf(dead, lacking, damaged) || member.Node.leaving()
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
	if ev.Info.Preserved { // any replica may have blocks that om has lost track of in a recovery
		return
	}
	for _, r := range ev.nonMembers {
		takesOrder := r.Node.inService() && !r.Busy
		if takesOrder && ev.isDispensable(r) {
			ev.addAction(Action{Kind: Delete, Node: r.Node.ID})
		}
	}
}

// isDispensable reports whether a surplus replica can be deleted without losing a block that the replica set lacks.
func (ev *evaluator) isDispensable(surplus Replica) bool {
	for _, kept := range ev.members {
		if !kept.is(present) {
			continue // the caller makes sure that enough other replicas are present
		}
		if kept.Verified {
			continue // it has every block that om lists
		}
		if !sameContent(kept.Report, surplus.Report) {
			return false // the difference may be a block that only the surplus replica has
		}
	}
	return true
}

// memberToDrop chooses the node to remove from a replica set that has too many good replicas. The remaining replicas
// should be spread as widely as possible over machines and racks. In a tie, the fullest node is relieved.
func (ev *evaluator) memberToDrop() string {
	var candidates []Node
	for _, replica := range ev.members {
		if replica.Node.inService() && ev.isSound(replica) {
			candidates = append(candidates, replica.Node)
		}
	}

	best := slices.MinFunc(candidates, func(a, b Node) int {
		return cmp.Or(
			cmp.Compare(riskWithout(candidates, a), riskWithout(candidates, b)),
			cmp.Compare(a.Free, b.Free),
			cmp.Compare(a.ID, b.ID), // makes the choice reproducible
		)
	})
	return best.ID
}

// riskWithout rates how hard the loss of one machine or rack could hit a container that has a replica on each of the
// nodes except dropped. Lower is safer.
func riskWithout(nodes []Node, dropped Node) int {
	var remaining []fleet.FailureDomain
	for _, node := range nodes {
		if node.ID != dropped.ID {
			remaining = append(remaining, node.Domain)
		}
	}
	return fleet.Exposure(remaining)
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
