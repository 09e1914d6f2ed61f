// Package evaluation decides what is wrong with a container's replicas and what to do about it.
// Evaluate is a pure function of the container's row in the log, the reports of datanodes, and
// their state. It never gives up a replica before the others are known to be sufficient.
//
// Terms:
//
//   - A replica is present if its node is not dead and reports it CLOSED or QUASI_CLOSED.
//   - A replica is sound if its node is healthy, it is CLOSED, and either all present replicas (at
//     least two) have the same content, or it was reconciled with om's list and has not changed
//     since ("verified"). Majorities do not count.
//   - If a node has not reported to this om yet, its replica is neither present nor missing. Nothing
//     is done about it or because of it.
//   - A shard of an encoded container is sound if a healthy node reports it without damage. It is a stray
//     if the log does not name its node for it, or has another generation.
package evaluation

import (
	"cmp"
	"slices"

	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// condition of one replica.
type condition int

const (
	unsure   condition = iota // its node lives and has not reported to this om yet
	dead                      // its node is dead
	lacking                   // its node lives and does not have it
	damaged                   // UNHEALTHY
	unclosed                  // still OPEN or CLOSING
	present                   // CLOSED or QUASI_CLOSED
)

func (r Replica) condition() condition {
	switch {
	case r.Node.Health == fleet.Dead:
		return dead
	case r.Report == nil && r.Node.Known:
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
	same    bool // all present replicas, at least two, have the same content
	alone   bool // there is only one present replica
	members []Replica
	others  []Replica // living nodes that report it without being members
	sources int       // living nodes that report it, members or not
	blocks  bool      // one of them has blocks

	sound         int // members in service
	present       int // members in service, without those being repaired
	repairing     int // members in service to be repaired in place
	inMaintenance int // members in maintenance that will return
}

// Evaluate returns the health of a container and what to do. The next call may return the same
// actions again: the caller knows which are running (Busy, Arriving).
func Evaluate(c Container) Verdict {
	j := &evaluator{Container: &c}
	j.survey()
	switch {
	case c.Info.Encoding != nil:
		j.evaluateEncoded()
	case c.Info.State == dnpb.ContainerState_OPEN, c.Info.State == dnpb.ContainerState_CLOSING:
		j.evaluateOpen()
	default:
		j.evaluateClosed()
	}
	j.convert()
	return j.Verdict
}

func (j *evaluator) do(a Action) { j.Actions = append(j.Actions, a) }

func (j *evaluator) survey() {
	agree, compared := true, 0
	var first *dnpb.ContainerReport
	for _, r := range j.Replicas {
		at := r.condition()
		if r.Member {
			j.members = append(j.members, r)
		} else if at != dead && r.Report != nil {
			j.others = append(j.others, r)
		}
		if at == dead || r.Report == nil {
			continue
		}
		j.sources++
		j.blocks = j.blocks || r.Report.Blocks > 0
		if at == present && r.Member {
			if first == nil {
				first = r.Report
			}
			compared++
			agree = agree && r.Report.Content == first.Content && r.Report.Blocks == first.Blocks
		}
	}
	j.same, j.alone = agree && compared > 1, compared == 1
	for _, r := range j.members {
		j.count(r)
	}
}

func (j *evaluator) count(r Replica) {
	at := r.condition()
	switch {
	case r.Node.maintained():
		if at == present || at == dead || at == unsure {
			j.inMaintenance++
		}
	case !r.Node.inService():
	case at == present, at == unclosed, at == unsure:
		j.present++
		if j.isSound(r) {
			j.sound++
		}
	case j.repairable(r):
		j.repairing++
	}
}

func (j *evaluator) isSound(r Replica) bool {
	return r.condition() == present && r.Node.Health == fleet.Healthy &&
		r.Report.State == dnpb.ContainerState_CLOSED && (j.same || r.Verified)
}

// repairable reports whether the replica can be repaired in place.
func (j *evaluator) repairable(r Replica) bool {
	at := r.condition()
	return (at == damaged || at == lacking) && !r.RepairFailed && r.Node.Health == fleet.Healthy && !r.Node.leaving()
}

// evaluateOpen closes an open container if a member has lost it, because only closed containers can
// be repaired. Package blocks handles those that are closing.
func (j *evaluator) evaluateOpen() {
	lost, away := j.Incomplete, 0
	for _, r := range j.members {
		switch r.condition() {
		case lacking:
			lost = lost || j.blocks || j.Listed
		case damaged:
			lost = true
		case dead:
			away++
		}
	}
	if away == len(j.members) && j.sources == 0 && j.Listed {
		j.Health = Missing
	}
	if (lost || away > 0) && j.Info.State == dnpb.ContainerState_OPEN {
		if j.Suspect = true; j.Settled || away > 0 || j.Incomplete {
			j.do(Action{Kind: Close})
		}
	}
}

func (j *evaluator) evaluateClosed() {
	j.repairMembers()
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
	if need > 0 {
		j.copies(need)
		return
	}
	j.tidy()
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

// repairMembers repairs replicas in place.
func (j *evaluator) repairMembers() {
	if j.sound >= j.Factor { // the others are removed
		j.repairDiffering()
		return
	}
	for _, r := range j.members {
		at := r.condition()
		switch {
		case at == unclosed:
			if j.Suspect = true; j.Settled && !r.Busy {
				j.do(Action{Kind: Close, Node: r.Node.ID})
			}
		case j.repairable(r) && !r.Busy && j.sourcesBut(r) > 0 && (at == damaged || j.Listed || j.blocks):
			if j.Suspect = true; j.Settled || at == damaged {
				j.do(Action{Kind: Repair, Node: r.Node.ID})
			}
		}
	}
	j.repairDiffering()
}

// repairDiffering reconciles replicas with om's list if their contents differ, if a surplus replica or
// shard can then be removed, or if a single replica has to replace others.
func (j *evaluator) repairDiffering() {
	doubt := (!j.same && !j.alone) ||
		(j.alone && j.present >= j.Factor && len(j.members)+len(j.others) > 1) ||
		(j.sound >= j.Factor && slices.ContainsFunc(j.others, func(o Replica) bool { return !j.covered(o) })) ||
		slices.ContainsFunc(j.Strays, func(p Shard) bool { return p.readable() && (j.alone || !j.coversShard(p)) })
	for _, r := range j.members {
		closed := r.Report.GetState() == dnpb.ContainerState_CLOSED
		if r.condition() != present || (closed && (r.Verified || !doubt)) {
			continue
		}
		if j.Suspect = true; j.Settled && !r.Busy {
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
			a.Node, returned = returned[0], returned[1:]
		}
		if len(going) > 0 {
			a.Replaces, going = going[0], going[1:]
		}
		j.do(a)
	}
}

// tidy removes surplus members if the others are sufficient.
func (j *evaluator) tidy() {
	if j.sound < j.Factor {
		return
	}
	dropped := false
	for _, r := range j.members {
		at := r.condition()
		useless := at == dead || at == lacking || at == damaged || r.Node.leaving()
		if useless && !r.Node.maintained() {
			dropped = true
			j.do(Action{Kind: Remove, Node: r.Node.ID})
		}
	}
	switch {
	case dropped || j.Arriving > 0:
		return
	case j.sound > j.Factor:
		j.Health = OverReplicated
		if j.sound == j.present && j.inMaintenance == 0 {
			j.do(Action{Kind: Remove, Node: j.surplus()})
		}
	case j.misplaced():
		j.Health = MisReplicated
		j.do(Action{Kind: Copy, Safer: true})
	}
	j.removeSurplus()
}

// removeSurplus deletes replicas on nodes that are not members, if the members certainly hold all of
// their blocks. Replicas of preserved containers and those on nodes that leave service are kept.
func (j *evaluator) removeSurplus() {
	if j.Info.Preserved {
		return
	}
	for _, r := range j.others {
		if r.Node.inService() && !r.Busy && j.covered(r) {
			j.do(Action{Kind: Delete, Node: r.Node.ID})
		}
	}
}

// covered reports whether each member is known to have all blocks that om lists, or has the same
// content as o.
func (j *evaluator) covered(o Replica) bool {
	for _, r := range j.members {
		if r.condition() == present && !r.Verified &&
			(r.Report.Content != o.Report.Content || r.Report.Blocks != o.Report.Blocks) {
			return false
		}
	}
	return true
}

// surplus returns the member to remove: one without which the others are safest, and of those the one on
// the node with the least free space.
func (j *evaluator) surplus() string {
	var list []Replica
	var places []fleet.Place
	for _, r := range j.members {
		if r.Node.inService() && j.isSound(r) {
			list, places = append(list, r), append(places, r.Node.Place)
		}
	}
	best, least := 0, 0
	for i, r := range list {
		others := fleet.Exposure(slices.Delete(slices.Clone(places), i, i+1))
		fuller := cmp.Or(cmp.Compare(r.Node.Free, list[best].Node.Free), cmp.Compare(r.Node.ID, list[best].Node.ID)) < 0
		if i == 0 || others < least || (others == least && fuller) {
			best, least = i, others
		}
	}
	return list[best].Node.ID
}

// misplaced reports whether another place for one of the replicas would make the container safer.
func (j *evaluator) misplaced() bool {
	places := make([]fleet.Place, 0, len(j.members))
	for _, r := range j.members {
		if !r.Node.leaving() {
			places = append(places, r.Node.Place)
		}
	}
	return fleet.Exposure(places) > 0 && slices.ContainsFunc(j.Places,
		func(p fleet.Place) bool { return fleet.Safer(places, p) })
}

// evaluateEmpty handles containers without blocks. Nothing has to be copied, so a node that leaves is
// only removed from the replica set. Unless the container is fenced, a dead node may still have a
// block that a writer will commit. After the fence, datanodes quarantine what they have.
func (j *evaluator) evaluateEmpty() {
	j.Actions = nil
	kept := 0
	var going []string
	for _, r := range j.members {
		switch {
		case r.Node.leaving() && r.condition() != unsure && (r.condition() != dead || j.Info.Fenced),
			r.condition() == dead && !r.Node.maintained() && j.Info.Fenced:
			going = append(going, r.Node.ID)
		default:
			kept++
		}
		order := Action{Node: r.Node.ID}
		switch at := r.condition(); {
		case at == unclosed:
			order.Kind = Close
		case (at == present || at == damaged) && r.Report.Blocks > 0 && !r.Verified && r.Node.inService():
			order.Kind = Repair
		default:
			continue
		}
		if j.Suspect = true; j.Settled && !r.Busy {
			j.do(order)
		}
	}
	for _, id := range going {
		if kept > 0 {
			j.do(Action{Kind: Remove, Node: id})
			continue
		}
		j.do(Action{Kind: Adopt, Node: id})
		kept++
	}
	if j.Info.Fenced {
		j.removeSurplus()
	}
}
