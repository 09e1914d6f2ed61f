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
	unsure   condition = iota // its node lives and has not reported to this om yet
	dead                      // its node is dead
	lacking                   // its node lives and does not have it
	damaged                   // UNHEALTHY
	unclosed                  // still OPEN or CLOSING
	present                   // CLOSED or QUASI_CLOSED
)

// condition classifies a replica by the health of its node and by the node's last report.
func (r Replica) condition() condition {
	switch {
	case r.Node.Health == fleet.Dead:
		return dead
	case r.Report == nil && r.Node.HasReported: // this container was not in its full report
		return lacking
	case r.Report == nil:
		return unsure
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

func (n Node) maintained() bool {
	return n.State == ompb.EnteringMaintenance || n.State == ompb.InMaintenance
}

func (n Node) leaving() bool {
	return n.State == ompb.Decommissioning || n.State == ompb.Decommissioned
}

// evaluator is the state of one call of Evaluate.
type evaluator struct {
	*Container
	Verdict
	allAgree  bool // all present replicas, at least two, have the same content
	alone     bool // there is only one present replica
	members   []Replica
	others    []Replica // living nodes that report the container without being members
	sources   int       // living nodes that report the container, members or not
	hasBlocks bool      // at least one of the sources has blocks

	sound         int // members in service
	present       int // members in service, without those being repaired
	repairing     int // members in service to be repaired in place
	inMaintenance int // members in maintenance that will return
}

// Evaluate returns the health of a container and what to do. The next call may return the same
// actions again: the caller knows which are running (Busy, Arriving).
func Evaluate(c Container) Verdict {
	j := &evaluator{Container: &c}
	j.countReplicas()
	switch {
	case c.Info.State == dnpb.ContainerState_OPEN, c.Info.State == dnpb.ContainerState_CLOSING:
		j.evaluateOpen()
	case c.Info.Encoding != nil:
		j.evaluateEncoded()
	default:
		j.evaluateClosed()
	}
	// A read needs one replica, or as many shards as there are data shards.
	j.Spare = j.present - max(c.Scheme().Data, 1)
	j.convert()
	return j.Verdict
}

func (j *evaluator) do(a Action) { j.Actions = append(j.Actions, a) }

// countReplicas sorts the replicas and shards into members of the replica set and others, compares the contents of the
// members, and fills in the evaluator's counts.
func (j *evaluator) countReplicas() {
	agree := true
	presentMembers := 0
	var first *dnpb.ContainerReport
	all := j.Replicas
	if j.Info.Encoding != nil {
		all = append(j.Members(), all...) // the members are shards, which Replicas does not include
	}
	j.members = make([]Replica, 0, len(all))
	for _, r := range all {
		cond := r.condition()
		isSource := cond != dead && r.Report != nil
		if r.Member {
			j.members = append(j.members, r)
		} else if isSource {
			j.others = append(j.others, r)
		}
		if !isSource {
			continue
		}
		j.sources++
		j.hasBlocks = j.hasBlocks || r.Report.Blocks > 0
		if cond == present && r.Member {
			if first == nil {
				first = r.Report
			}
			presentMembers++
			agree = agree && sameContent(r.Report, first)
		}
	}
	j.allAgree = agree && presentMembers > 1
	j.alone = presentMembers == 1
	// This needs a second loop, because whether a replica is sound depends on allAgree.
	for _, r := range j.members {
		j.count(r)
	}
}

// count adds a member of the replica set to the counts of redundancy.
func (j *evaluator) count(r Replica) {
	switch {
	case r.Node.maintained():
		if r.is(present, dead, unsure) { // a node in maintenance may be off, and is expected back
			j.inMaintenance++
		}
	case !r.Node.inService(): // the node is leaving, so its replica does not count
	case r.is(present, unclosed, unsure):
		j.present++       // a replica counts until it is known to be lost
		if j.isSound(r) { // closed, on a healthy node, and with confirmed content
			j.sound++
		}
	case j.repairable(r):
		j.repairing++
	}
}

// isSound reports whether a replica can be relied on: it is closed, on a healthy node, and its content is confirmed by
// the other replicas or by a comparison with om's list of blocks.
func (j *evaluator) isSound(r Replica) bool {
	if r.condition() != present || r.Node.Health != fleet.Healthy {
		return false
	}
	isConfirmed := j.allAgree || r.Verified
	return isConfirmed && r.Report.State == dnpb.ContainerState_CLOSED
}

// repairable reports whether the replica can be repaired in place.
func (j *evaluator) repairable(r Replica) bool {
	isWorthTrying := r.is(damaged, lacking) && !r.RepairFailed
	nodeStays := r.Node.Health == fleet.Healthy && !r.Node.leaving()
	return isWorthTrying && nodeStays
}

// evaluateOpen closes an open container if a member of the replica set has lost it, because only closed containers can
// be repaired. Package blocks handles containers that are closing.
func (j *evaluator) evaluateOpen() {
	hasData := j.hasBlocks || j.Listed // according to a datanode, or to om's list of blocks
	seemsLost := false
	deadMembers := 0
	for _, r := range j.members {
		switch r.condition() {
		case lacking:
			seemsLost = seemsLost || hasData // a datanode has no replica before the first write
		case damaged:
			seemsLost = true
		case dead:
			deadMembers++
		}
	}
	hasNoHolder := deadMembers == len(j.members) && j.sources == 0
	if hasNoHolder && j.Listed {
		j.Health = Missing
	}
	isCertainlyLost := deadMembers > 0 || j.Incomplete
	if !seemsLost && !isCertainlyLost {
		return
	}
	// A replica may only seem lost because a report is late. So the container is first marked as Suspect, and is
	// Settled when that has lasted for a while.
	isConfirmed := isCertainlyLost || j.Settled
	j.LostWhileOpen = j.Listed && isConfirmed
	if j.Info.State == dnpb.ContainerState_OPEN {
		j.Suspect = true
		if isConfirmed {
			j.do(Action{Kind: Close})
		}
	}
}

// evaluateEmpty handles containers without blocks. Nothing has to be copied, so a node that leaves is
// only removed from the replica set.
func (j *evaluator) evaluateEmpty() {
	j.Actions = nil // drops the repairs that were added before the container was known to be empty
	kept := 0
	var toRemove []string
	for _, r := range j.members {
		if j.mayLeaveEmpty(r) {
			toRemove = append(toRemove, r.Node.ID)
		} else {
			kept++
		}
		hasUnlistedBlocks := r.is(present, damaged) && r.Report.Blocks > 0
		needsComparison := !r.Verified && r.Node.inService()
		switch {
		case r.is(unclosed):
			j.orderWhenSettled(Close, r)
		case hasUnlistedBlocks && needsComparison:
			j.orderWhenSettled(Repair, r) // after the fence, this quarantines the blocks
		}
	}
	for _, id := range toRemove {
		if kept > 0 {
			j.do(Action{Kind: Remove, Node: id})
			continue
		}
		j.do(Action{Kind: Adopt, Node: id}) // a replica set is never empty, so its last node is exchanged
		kept++
	}
	if j.Info.Fenced { // until then, a replica outside the replica set may have a block that is yet to be committed
		j.deleteNonMembers()
	}
}

// mayLeaveEmpty reports whether a node can be removed from the replica set of an empty container.
func (j *evaluator) mayLeaveEmpty(r Replica) bool {
	switch r.condition() {
	case unsure: // the node has not reported yet, and may have blocks
		return false
	case dead:
		// Before the fence, a dead node may have a block that a writer will commit. A preserved container is never
		// fenced, so an administrator's decommissioning is enough there.
		if j.Info.Fenced {
			return !r.Node.maintained()
		}
		return j.Info.Preserved && r.Node.leaving()
	}
	return r.Node.leaving()
}

// orderWhenSettled marks the container as suspect. The replica gets its order only when that has lasted for a while,
// because a report may just be late.
func (j *evaluator) orderWhenSettled(kind Kind, r Replica) {
	j.Suspect = true
	if j.Settled && !r.Busy {
		j.do(Action{Kind: kind, Node: r.Node.ID})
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
	Suspect bool   // something looks wrong, and is repaired once it is Settled
	Actions []Action
	Spare   int // how many more replicas or shards can be lost

	LostWhileOpen bool // the container has data and is not closed yet, and a member is dead or has lost blocks

	Degraded bool        // the container is encoded, and a shard is lost or damaged
	Wanted   ompb.Scheme // the scheme that the container should have
	Waits    Wait        // what the conversion to Wanted waits for; "" if none is needed
	// NeedsFence says that only the missing fence keeps the container from being converted.
	NeedsFence bool
}
