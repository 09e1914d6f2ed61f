// Repairs of single blocks, and comparisons of whole containers with om's list of blocks.

package planner

import (
	"slices"

	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/om/repair/evaluation"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// checkShare is the share of the limits on orders that regular checks can use. The rest stays free for repairs.
const checkShare = 0.25

// Check is a comparison of a container's members with om's list of blocks. It can take several rounds.
type Check struct {
	Ordered map[string]bool // the datanodes that have got their order
	Urgent  bool            // a replica is known to be incomplete
	Backup  *commonpb.Node  // a further source, if set
}

// CheckSteps is the part of a check that is planned now.
type CheckSteps struct {
	Container uint64
	Check     *Check
	Steps     []*Step
	More      bool // other datanodes have to wait
}

// Damage is the bad blocks of one replica or shard.
type Damage struct {
	Container evaluation.Container
	Node      string   // a member of the container
	Locals    []uint64 // of the blocks
	Check     *Check   // of the container, if one is pending
}

// replaceBlocks plans the repair of the bad blocks in one replica or shard. The repair may also be left to a later
// round, or be recorded as impossible in p.Irreparable.
func (p *plan) replaceBlocks(damage Damage) {
	container := &damage.Container
	if p.Datanodes[damage.Node].Health == fleet.Dead {
		return // either the datanode comes back, or its whole copy is replaced
	}
	if damage.Check.awaitsBackup(container, damage.Node) {
		return // the datanode is about to be repaired from the backup, which may restore these blocks too
	}
	if p.isBeyondRepair(container, damage.Node) {
		p.Irreparable = append(p.Irreparable, damage)
		return
	}
	// The order is useful even if there is no other copy to read from. The datanode then verifies the blocks, and
	// reports which of them are lost.
	p.repair(container, damage.Node, damage.Locals)
}

// awaitsBackup reports whether a datanode's other repairs must let a check that reads from the backup go first. They
// all share one retry delay, so the failing repair of a lost block would starve the only step that can restore the
// block. The check may be nil.
func (check *Check) awaitsBackup(c *evaluation.Container, node string) bool {
	if check == nil || check.Backup == nil {
		return false
	}
	return !check.Ordered[node] && c.Info.State >= dnpb.ContainerState_CLOSED
}

// isBeyondRepair reports whether a node's replica or shard is damaged as a whole, or its shard is gone, while there are
// too few sources to write it again.
func (p *plan) isBeyondRepair(c *evaluation.Container, node string) bool {
	if len(p.sources(c, repairOf(c, node))) >= max(c.Scheme().Data, 1) {
		return false
	}
	return slices.ContainsFunc(c.Members(), func(r evaluation.Replica) bool {
		isGone := r.Report == nil && c.Info.Encoding != nil
		isLost := isGone || r.Report.GetState() == dnpb.ContainerState_UNHEALTHY
		return r.Node.ID == node && isLost
	})
}

// planCheck plans this round's part of a check, and adds it to p.Checks. In a check, each living node of the replica
// set compares its copy of the container with om's list of blocks. Even a sole replica is compared, because that
// removes the blocks that were never committed.
func (p *plan) planCheck(container *evaluation.Container, check *Check) {
	planned := CheckSteps{Container: container.Info.Id, Check: check}
	for _, member := range container.Members() {
		if check.Ordered[member.Node.ID] || member.Node.Health == fleet.Dead {
			continue
		}
		if step := p.planComparison(container, member, check); step != nil {
			planned.Steps = append(planned.Steps, step)
		} else {
			planned.More = true // this node gets its order in a later round
		}
	}

	// If so many nodes are dead that the container is unreadable, other nodes have to fetch it from the backup.
	if check.Backup != nil {
		if done := p.fetchFromBackup(container, check); !done {
			planned.More = true
		}
	}
	p.Checks = append(p.Checks, planned)
}

// planComparison plans the order that makes one datanode compare its replica or shard with om's list of blocks, as part
// of a check. It returns nil if the order has to wait for other orders.
func (p *plan) planComparison(container *evaluation.Container, replica evaluation.Replica, check *Check) *Step {
	// Only so many orders may run at once. Routine checks get a small share of them, so as not to crowd out repairs.
	share := checkShare
	if check.Urgent {
		share = fullShare
	}
	if replica.Busy || !p.withinLimits(replica.Node.ID, noSource, share) {
		return nil
	}

	// To a datanode, a comparison and a repair are the same order: compare with om's list, and fetch what is missing.
	step := p.repairAllBlocks(container, replica.Node.ID)
	if step == nil {
		return nil
	}
	step.Check = check
	if check.Backup != nil {
		step.Sources = append(step.Sources, Source{Node: check.Backup})
	}
	return step
}

// fetchFromBackup plans to restore a container from the backup, if too many of its datanodes have died to read it. It
// returns false if a later round has to try again.
//
// The first step fences the container, which makes om refuse further commits in it. Without the fence, a slow writer
// could commit a block that only the dead datanodes have. The restored copies would already count as complete, so the
// block would be deleted with the old copies when those datanodes return.
func (p *plan) fetchFromBackup(container *evaluation.Container, check *Check) (done bool) {
	switch {
	case container.Info.Preserved && !container.Info.Fenced:
		return true // a container that is preserved after a recovery of om must not be fenced
	case container.Arriving > 0:
		return true // a new replica is being written already
	case evaluation.Evaluate(*container).Health != evaluation.Missing:
		return true // the container can be read without the backup
	}

	firstNewStep := len(p.Steps)
	p.recreateLostCopies(container)
	for i, step := range p.Steps[firstNewStep:] {
		step.Fences = i == 0 && !container.Info.Fenced // if the first step fails, the others are skipped
		step.Check = check
		step.Sources = append(step.Sources, Source{Node: check.Backup})
	}

	// If any datanode can take no further order, a step may have been left out for that reason.
	isAtLimit := func(node Datanode) bool { return !p.withinLimits(node.ID, noSource, fullShare) }
	return !slices.ContainsFunc(p.targets, isAtLimit)
}

// recreateLostCopies plans a new shard for each shard on a dead datanode. A replicated container gets one new replica,
// if all its datanodes are dead. The caller adds the backup as a source to these steps.
func (p *plan) recreateLostCopies(container *evaluation.Container) {
	for i, shard := range container.Shards {
		if shard.Node.Health == fleet.Dead && !slices.Contains(container.Rebuilding, i) {
			p.rebuild(container, evaluation.Action{Kind: evaluation.Rebuild, Shard: i, Replaces: shard.Node.ID})
		}
	}

	isAlive := func(r evaluation.Replica) bool { return r.Node.Health != fleet.Dead }
	if container.Info.Encoding != nil || slices.ContainsFunc(container.Members(), isAlive) {
		return
	}
	// The new replica replaces none of the dead datanodes, because they may return with blocks that the backup lacks.
	action := evaluation.Action{Kind: evaluation.Copy, Replaces: ""}
	action.Node = p.chooseTarget(container, action, urgent)
	if action.Node != "" {
		p.order(&Step{Action: action, Container: container.Info.Id, Bytes: copyBytes(container)})
	}
}
