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
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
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

// is reports whether the replica is in one of the conditions.
func (r Replica) is(conditions ...condition) bool { return slices.Contains(conditions, r.condition()) }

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
	allAgree       bool // all present replicas, at least two, have the same content
	onlyOnePresent bool // there is only one present replica
	members        []Replica
	nonMembers     []Replica // living nodes that report the container without being members
	livingHolders  int       // living nodes that report the container, members or not
	hasBlocks      bool      // at least one of the living holders has blocks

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

	switch {
	case c.Info.State == dnpb.ContainerState_OPEN, c.Info.State == dnpb.ContainerState_CLOSING:
		ev.evaluateOpen()
	case c.Info.Encoding != nil:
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
	ev.classifyHolders()
	ev.compareContents()
	// The counting comes last, because it needs to know whether the contents agree.
	for _, member := range ev.members {
		ev.countMember(member)
	}
}

// classifyHolders divides the container's copies into those that belong to its replica set and those that do not. It
// also counts the copies that living nodes report, and notes whether any of them contains a block.
func (ev *evaluator) classifyHolders() {
	copies := ev.Replicas
	if ev.Info.Encoding != nil {
		shards := ev.Members() // the replica set of an encoded container, which Replicas does not include
		copies = append(shards, copies...)
	}

	ev.members = make([]Replica, 0, len(copies))
	for _, held := range copies {
		isOnLivingNode := held.condition() != dead && held.Report != nil
		if held.Member {
			ev.members = append(ev.members, held)
		} else if isOnLivingNode {
			ev.nonMembers = append(ev.nonMembers, held)
		}
		if isOnLivingNode {
			ev.livingHolders++
			ev.hasBlocks = ev.hasBlocks || held.Report.Blocks > 0
		}
	}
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
		if member.is(present, dead, unreported) {
			ev.maintenanceCount++
		}
	case !member.Node.inService():
		// The node is being decommissioned, so its replica does not count.
	case member.is(present, unclosed, unreported):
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
	isWorthTrying := r.is(damaged, lacking) && !r.RepairFailed
	nodeStays := r.Node.Health == fleet.Healthy && !r.Node.leaving()
	return isWorthTrying && nodeStays
}

// evaluateOpen evaluates a container that is open or closing. Only closed containers can be repaired, so an open
// container that has lost a replica gets the action Close. Package blocks takes care of one that is closing already.
func (ev *evaluator) evaluateOpen() {
	deadMembers := 0
	for _, member := range ev.members {
		if member.is(dead) {
			deadMembers++
		}
	}
	hasNoHolder := deadMembers == len(ev.members) && ev.livingHolders == 0
	if hasNoHolder && ev.HasListedBlocks {
		ev.Verdict.Health = Missing
	}

	isLossCertain := deadMembers > 0 || ev.Incomplete // a node is dead, or has found that it lacks blocks
	if !isLossCertain && !slices.ContainsFunc(ev.members, ev.seemsLostWhileOpen) {
		return
	}

	// A replica may seem lost only because a report is late. So the verdict merely calls the container Suspect at
	// first. After a while, the caller sets Container.SuspicionHasLasted.
	isLossConfirmed := isLossCertain || ev.Container.SuspicionHasLasted
	ev.Verdict.LostWhileOpen = ev.HasListedBlocks && isLossConfirmed
	if ev.Info.State == dnpb.ContainerState_OPEN {
		ev.Verdict.Suspect = true
		if isLossConfirmed {
			ev.addAction(Action{Kind: Close})
		}
	}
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

	for _, member := range ev.members {
		hasUnlistedBlocks := member.is(present, damaged) && member.Report.Blocks > 0
		needsComparison := !member.Verified && member.Node.inService()
		switch {
		case member.is(unclosed):
			ev.orderWhenSettled(Close, member)
		case hasUnlistedBlocks && needsComparison:
			// A repair compares the replica with om's list. Once om has fenced the container against further commits,
			// the repair also quarantines the blocks that were never committed.
			ev.orderWhenSettled(Repair, member)
		}
	}
	ev.shrinkReplicaSetOfEmpty()

	// Until om fences the container against further commits, a replica outside the replica set may hold a block that
	// a slow writer is about to commit.
	if ev.Info.Fenced {
		ev.deleteNonMembers()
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

// isRemovableWhenEmpty reports whether a node should be removed from the replica set of an empty container. A living
// node is removed if it is being decommissioned. A dead node may hold a block that a slow writer has yet to commit, so
// it normally stays until om has fenced the container against further commits.
func (ev *evaluator) isRemovableWhenEmpty(member Replica) bool {
	switch {
	case member.is(unreported):
		return false // the node's first report may still show blocks
	case !member.is(dead):
		return member.Node.leaving()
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

// orderWhenSettled marks the container as suspect. The replica gets its order only when that has lasted for a while,
// because a report may just be late.
func (ev *evaluator) orderWhenSettled(kind Kind, r Replica) {
	ev.Suspect = true
	if ev.SuspicionHasLasted && !r.Busy {
		ev.addAction(Action{Kind: kind, Node: r.Node.ID})
	}
}

// Health is the replication state of a container. The values have the same names as in Ozone.
type Health string

// From best to worst.
const (
	Healthy         Health = "HEALTHY"
	Empty           Health = "EMPTY" // om lists no blocks of it, and datanodes have none that may still be committed
	OverReplicated  Health = "OVER_REPLICATED"
	MisReplicated   Health = "MIS_REPLICATED" // fewer racks or machines than possible
	UnderReplicated Health = "UNDER_REPLICATED"
	Unhealthy       Health = "UNHEALTHY" // only damaged replicas, or too few shards without damage
	Missing         Health = "MISSING"   // no replica, or too few shards, on living nodes
)

// Healths returns all values of Health, from best to worst.
func Healths() []Health {
	return []Health{Healthy, Empty, OverReplicated, MisReplicated, UnderReplicated, Unhealthy, Missing}
}

// Kind of an action.
type Kind int

// The kinds of action.
const (
	// Copy the container to Node, or to a node of the caller's choice if Node is "". When the copy is
	// complete, its node becomes a member of the replica set in place of Replaces.
	Copy   Kind = iota + 1
	Repair      // reconcile the replica or shard on Node with om's list of blocks
	Close       // order Node to close its replica, or (Node "") close the container
	Remove      // take Node out of the replica set
	Adopt       // an empty container: put any node into its replica set, and take Node out
	Delete      // remove the bytes of a replica that is not a member
	Encode      // write the shards of Encoding; Nodes names the holder of each, or "" for the caller to choose
	// Rebuild the shard with the number Shard on Node, or on a node of the caller's choice, which then becomes
	// a member in place of Replaces. With Safer, the caller chooses the shard too.
	Rebuild
	// Switch makes the shards of Encoding on Nodes the container's members. The caller chooses a node for each "" in
	// Nodes. If Encoding is nil, Nodes hold replicas, and the replication factor becomes three.
	Switch
	Discard // remove the stray shard of Encoding with the number Shard from Node
)

func (k Kind) String() string {
	return [...]string{"none", "copy", "repair", "close", "remove", "adopt", "delete",
		"encode", "rebuild", "switch", "discard"}[k]
}

// Action is one thing to do.
type Action struct {
	Kind     Kind
	Node     string
	Replaces string // Copy: the member to remove, "" if none
	Safer    bool   // Copy: only to a failure domain that makes the container safer

	Shard    int
	Encoding *commonpb.Encoding
	Nodes    []string
}

// Verdict is the result of evaluating a container.
type Verdict struct {
	Health  Health // "" for an open container that is not Missing
	Suspect bool   // something looks wrong, and is repaired once the suspicion has lasted
	Actions []Action
	Spare   int // how many more replicas or shards can be lost

	LostWhileOpen bool // the container has data and is not closed yet, and a member is dead or has lost blocks

	Degraded bool        // the container is encoded, and a shard is lost or damaged
	Wanted   ompb.Scheme // the scheme that the container should have
	Waits    Wait        // what the conversion to Wanted waits for; "" if none is needed
	// NeedsFence says that only the missing fence keeps the container from being converted.
	NeedsFence bool
}
