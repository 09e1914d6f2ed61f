// Package evaluation decides what is wrong with a container's replicas and what to do about it.
// Evaluate is a pure function of the container's row in the metadata, the reports of datanodes, and
// their state. It never gives up a replica before the others are known to be sufficient.
//
// Terms:
//
//   - A member is a replica or shard whose node the container's row in the metadata names.
//   - A replica is present if its node is not dead and reports it CLOSED or QUASI_CLOSED.
//   - A replica is sound if its node is healthy, it is CLOSED, and either all present replicas (at
//     least two) have the same content, or it was reconciled with om's list and has not changed
//     since ("verified"). Majorities do not count.
//   - If a node has not reported to this om yet, its replica is neither present nor missing. Nothing
//     is done about it or because of it.
//   - A shard of an encoded container is sound if a healthy node reports it without damage. It is a stray
//     if the metadata does not name its node for it, or has another scheme.
//   - om fences a container some time after closing it. From then on, om refuses to commit further blocks in it.
//   - A preserved container may hold blocks whose metadata om has lost in a recovery. It is never fenced, and its
//     replicas and shards are never deleted.
package evaluation

import (
	"slices"

	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// condition is the state of one replica, derived from its node's health and report.
type condition int

const (
	unreported condition = iota // its node lives and has not reported to this om yet
	dead                        // its node is dead
	lacking                     // its node lives and does not have it
	damaged                     // UNHEALTHY
	unclosed                    // still OPEN or CLOSING
	present                     // CLOSED or QUASI_CLOSED
)

// condition classifies a replica by the health of its node and by the node's last report.
func (r Replica) condition() condition {
	switch {
	case r.Node.Health == fleet.Dead:
		return dead
	case r.Report == nil && r.Node.HasReported: // this container was not in its full report
		return lacking
	case r.Report == nil:
		return unreported
	}
	switch r.Report.State {
	case dnpb.ContainerState_CLOSED, dnpb.ContainerState_QUASI_CLOSED:
		return present
	case dnpb.ContainerState_UNHEALTHY:
		return damaged
	}
	return unclosed
}

func (r Replica) is(c condition) bool { return r.condition() == c }

func (r Replica) isAnyOf(conditions ...condition) bool {
	return slices.Contains(conditions, r.condition())
}

// isReachable reports whether a living node says that it has the replica, intact or not.
func (r Replica) isReachable() bool { return r.Report != nil && !r.is(dead) }

// takesCopy reports whether the node of an old replica can get an order to complete that replica now.
func (r Replica) takesCopy() bool {
	takesOrder := !r.Busy && !r.RepairFailed
	return takesOrder && r.Node.Works()
}

func sameContent(a, b *dnpb.ContainerReport) bool {
	return a.Content == b.Content && a.Blocks == b.Blocks
}

// Works reports whether the node is healthy and in service.
func (n Node) Works() bool { return n.Health == fleet.Healthy && n.inService() }

func (n Node) inService() bool { return n.State == ompb.InService }

func (n Node) inMaintenance() bool {
	return n.State == ompb.EnteringMaintenance || n.State == ompb.InMaintenance
}

func (n Node) leaving() bool {
	return n.State == ompb.Decommissioning || n.State == ompb.Decommissioned
}

// evaluator is the state of one call of Evaluate.
type evaluator struct {
	*Container
	Verdict
	allAgree        bool // all present replicas, at least two, have the same content
	onlyOnePresent  bool // there is only one present replica
	members         []Replica
	nonMembers      []Replica // living nodes that report the container without being members
	reachableCopies int       // living nodes that report the container, members or not
	hasBlocks       bool      // at least one of the living holders has blocks

	soundCount       int // members in service
	presumedIntact   int // members in service, without those being repaired
	repairableCount  int // members in service to be repaired in place
	maintenanceCount int // members in maintenance that will return
}

// Evaluate returns the health of a container, and the actions that the container needs next.
//
// Evaluate remembers nothing between calls, so it may return the same actions again. The caller describes the orders
// that are already running in the input, for example in Replica.Busy and Container.Arriving.
func Evaluate(c Container) Verdict {
	ev := &evaluator{Container: &c}
	ev.countReplicas()

	isErasureCoded := c.Info.Encoding != nil
	switch {
	case c.Info.State == dnpb.ContainerState_OPEN, c.Info.State == dnpb.ContainerState_CLOSING:
		ev.evaluateOpen()
	case isErasureCoded:
		ev.evaluateEncoded()
	default:
		ev.evaluateClosed()
	}
	neededForRead := max(c.Scheme().Data, 1) // the number of data shards, or one replica
	ev.Spare = ev.presumedIntact - neededForRead

	// A conversion to another redundancy scheme depends on the health that was just determined.
	ev.evaluateConversion()
	return ev.Verdict
}

func (ev *evaluator) addAction(a Action) { ev.Actions = append(ev.Actions, a) }

// countReplicas fills in the lists and counts on which the rest of the evaluation is based.
func (ev *evaluator) countReplicas() {
	ev.classifyCopies()
	ev.compareContents()
	// The counting comes last, because it needs to know whether the contents agree.
	for _, member := range ev.members {
		ev.countMember(member)
	}
}

// classifyCopies sorts the container's copies into ev.members, which belong to its replica set, and ev.nonMembers,
// which do not. It also counts the copies that can be reached, and notes whether any of them contains a block.
func (ev *evaluator) classifyCopies() {
	copies := ev.shardsAndReplicas()
	ev.members = make([]Replica, 0, len(copies))
	for _, held := range copies {
		// A lost copy matters only if it belongs to the replica set, because then it has to be replaced.
		if held.Member {
			ev.members = append(ev.members, held)
		} else if held.isReachable() {
			ev.nonMembers = append(ev.nonMembers, held)
		}

		if held.isReachable() {
			ev.reachableCopies++
			ev.hasBlocks = ev.hasBlocks || held.Report.Blocks > 0
		}
	}
}

// shardsAndReplicas returns the shards that make up the container, if it is erasure-coded, followed by all its whole
// replicas. A container can have both while it is being converted.
func (ev *evaluator) shardsAndReplicas() []Replica {
	if ev.Info.Encoding == nil {
		return ev.Replicas
	}
	shards := ev.Members()
	return append(shards, ev.Replicas...)
}

// compareContents records whether the present copies in the replica set all report the same content. It takes at least
// two copies to agree, because a single copy has nothing to confirm it.
func (ev *evaluator) compareContents() {
	var first *dnpb.ContainerReport
	presentCount := 0
	allEqual := true
	for _, member := range ev.members {
		if member.condition() != present {
			continue
		}
		if first == nil {
			first = member.Report
		}
		presentCount++
		allEqual = allEqual && sameContent(member.Report, first)
	}
	ev.allAgree = allEqual && presentCount > 1
	ev.onlyOnePresent = presentCount == 1
}

// countMember adds one replica or shard of the replica set to the counts that measure the container's redundancy.
func (ev *evaluator) countMember(member Replica) {
	switch {
	case member.Node.inMaintenance():
		// The node may be switched off and so look dead, but it is expected back with its data.
		if member.isAnyOf(present, dead, unreported) {
			ev.maintenanceCount++
		}
	case !member.Node.inService():
		// The node is being decommissioned, so its replica does not count.
	case member.isAnyOf(present, unclosed, unreported):
		// A replica counts until it is known to be lost, even if its node has yet to close it or to report it.
		ev.presumedIntact++
		if ev.isSound(member) { // closed, on a healthy node, and with confirmed content
			ev.soundCount++
		}
	case ev.repairable(member):
		ev.repairableCount++
	}
}

// isSound reports whether a replica can be relied on: it is closed, on a healthy node, and its content is confirmed by
// the other replicas or by a comparison with om's list of blocks.
func (ev *evaluator) isSound(r Replica) bool {
	if r.condition() != present || r.Node.Health != fleet.Healthy {
		return false
	}
	isConfirmed := ev.allAgree || r.Verified
	return isConfirmed && r.Report.State == dnpb.ContainerState_CLOSED
}

// repairable reports whether the replica can be repaired in place.
func (ev *evaluator) repairable(r Replica) bool {
	isWorthTrying := r.isAnyOf(damaged, lacking) && !r.RepairFailed
	nodeStays := r.Node.Health == fleet.Healthy && !r.Node.leaving()
	return isWorthTrying && nodeStays
}

// evaluateOpen evaluates a container that is open or closing. Only closed containers can be repaired, so the only
// remedy for a lost replica is to close the container.
func (ev *evaluator) evaluateOpen() {
	hasCommittedData := ev.HasListedBlocks
	if hasCommittedData && ev.allCopiesAreOnDeadNodes() {
		ev.Verdict.Health = Missing
	}

	loss := ev.lossWhileOpen()
	if loss == confirmedLoss && hasCommittedData {
		ev.Verdict.LostWhileOpen = true // tells the status that stored data lack redundancy
	}

	isClosingAlready := ev.Info.State != dnpb.ContainerState_OPEN
	if loss == noLoss || isClosingAlready {
		return
	}
	// A suspected loss may be just a late report. The caller times how long a problem stays noted, and if the problem
	// lasts, lossWhileOpen returns confirmedLoss in a later round.
	ev.noteProblem()
	if loss == confirmedLoss {
		ev.addAction(Action{Kind: Close})
	}
}

// allCopiesAreOnDeadNodes reports whether every node of the replica set is dead, and no other node has the container.
func (ev *evaluator) allCopiesAreOnDeadNodes() bool {
	isOnLivingNode := func(r Replica) bool { return !r.is(dead) }
	return !slices.ContainsFunc(ev.members, isOnLivingNode) && ev.reachableCopies == 0
}

// lossState says how sure om is that a container has lost a replica, or a part of one.
type lossState int

const (
	noLoss lossState = iota
	suspectedLoss
	confirmedLoss
)

// lossWhileOpen determines whether a container that is not closed yet has lost a replica, or a part of one.
func (ev *evaluator) lossWhileOpen() lossState {
	hasDeadNode := slices.ContainsFunc(ev.members, func(r Replica) bool { return r.is(dead) })
	if hasDeadNode || ev.Incomplete { // Incomplete: a datanode has found that it lacks blocks
		return confirmedLoss
	}
	if !slices.ContainsFunc(ev.members, ev.seemsLostWhileOpen) {
		return noLoss
	}

	// A replica on a living node may seem lost only because a report is late, so give the report time to arrive.
	if ev.SuspicionHasLasted {
		return confirmedLoss
	}
	return suspectedLoss
}

// seemsLostWhileOpen reports whether a living node's replica of an open container is damaged or has disappeared.
func (ev *evaluator) seemsLostWhileOpen(replica Replica) bool {
	if replica.is(lacking) {
		// A datanode has no replica before the first write. So the absence is a loss only if another datanode or om
		// knows of a block.
		return ev.hasBlocks || ev.HasListedBlocks
	}
	return replica.is(damaged)
}

// evaluateEmpty chooses the actions for a closed, replicated container in which om lists no blocks. Such a container
// needs no new copies, and is only cleaned up.
func (ev *evaluator) evaluateEmpty() {
	ev.Actions = nil // drop the repairs that were added before the container turned out to be empty

	for _, replica := range ev.members {
		ev.cleanUpReplicaOfEmpty(replica)
	}
	ev.shrinkReplicaSetOfEmpty()

	// Until om fences the container against further commits, a replica outside the replica set may hold a block that
	// a slow writer is about to commit.
	if ev.Info.Fenced {
		ev.deleteNonMembers()
	}
}

// cleanUpReplicaOfEmpty closes a replica of an empty container, or rids it of the blocks that were never committed. The
// datanode's report may merely be late, so either order is given only after the problem has lasted a while.
func (ev *evaluator) cleanUpReplicaOfEmpty(replica Replica) {
	if replica.is(unclosed) {
		ev.orderIfProblemPersists(Close, replica)
		return
	}
	stillHasBlocks := replica.isReachable() && replica.Report.Blocks > 0
	if !stillHasBlocks || !replica.Node.inService() {
		return // nothing to clean up, or the datanode is about to leave or to be switched off for maintenance
	}

	// A Repair makes the datanode compare the replica with om's list of blocks, and quarantine the unlisted ones.
	// A Verified replica has been through that already.
	if !replica.Verified {
		ev.orderIfProblemPersists(Repair, replica)
	}
}

// shrinkReplicaSetOfEmpty removes dead and leaving nodes from the replica set of an empty container, where that is
// safe.
func (ev *evaluator) shrinkReplicaSetOfEmpty() {
	var toRemove []string
	for _, member := range ev.members {
		if ev.isRemovableWhenEmpty(member) {
			toRemove = append(toRemove, member.Node.ID)
		}
	}

	removesAll := len(toRemove) == len(ev.members)
	for i, node := range toRemove {
		if removesAll && i == 0 {
			// A replica set must keep at least one node, so some other node adopts the container from this one.
			ev.addAction(Action{Kind: Adopt, Node: node})
		} else {
			ev.addAction(Action{Kind: Remove, Node: node})
		}
	}
}

// isRemovableWhenEmpty reports whether a node should be removed from the replica set of an empty container.
func (ev *evaluator) isRemovableWhenEmpty(member Replica) bool {
	if member.is(unreported) {
		return false // the node's first report may still show blocks
	}
	if !member.is(dead) {
		return member.Node.leaving() // a living node stays unless it is being decommissioned
	}

	// The node is dead, but may hold a block that a slow writer has yet to commit. So it normally stays until the
	// container is fenced, which means that om refuses further commits in it.
	switch {
	case ev.Info.Fenced:
		return !member.Node.inMaintenance() // a node that is off for maintenance is expected back
	case ev.Info.Preserved:
		// A container that is preserved after a recovery of om is never fenced, so the dead node would stay forever.
		// Instead, the administrator gives the node up by decommissioning it.
		return member.Node.leaving()
	default:
		return false // the dead node waits for the fence
	}
}

// orderIfProblemPersists adds an action for a replica, but only once the container has looked wrong for a while. What
// looks like a problem at first may just be a late report.
func (ev *evaluator) orderIfProblemPersists(kind Kind, replica Replica) {
	ev.noteProblem()
	if ev.SuspicionHasLasted && !replica.Busy {
		ev.addAction(Action{Kind: kind, Node: replica.Node.ID})
	}
}

// noteProblem tells the caller of Evaluate that something looks wrong with the container. If that goes on for a while,
// the caller sets Container.SuspicionHasLasted in its later calls.
func (ev *evaluator) noteProblem() { ev.Verdict.Suspect = true }
