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
	Container   evaluation.Container
	Node        string   // a member of the container
	BadBlockIDs []uint64 // of the blocks
	Check       *Check   // of the container, if one is pending
}

// repairBadBlocks plans the repair of the bad blocks in one replica or shard. The repair may also be left to a later
// round, or be recorded as impossible in p.Irreparable.
func (p *plan) repairBadBlocks(damage Damage) {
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
	p.repair(container, damage.Node, damage.BadBlockIDs)
}

// awaitsBackup reports whether a datanode is due to repair its copy of a container from the backup, as part of this
// check. The check may be nil.
//
// The datanode's other repairs of the container must then wait. They all share one retry delay, so a repair that keeps
// failing on a lost block would starve the only step that can restore the block.
func (check *Check) awaitsBackup(container *evaluation.Container, node string) bool {
	if check == nil || check.Backup == nil {
		return false
	}
	canBeChecked := container.Info.State >= dnpb.ContainerState_CLOSED
	return canBeChecked && !check.Ordered[node]
}

// isBeyondRepair reports whether it is pointless to order a node to repair bad blocks. That is so if the node's whole
// replica or shard would have to be written again, and there is too little to read from.
func (p *plan) isBeyondRepair(container *evaluation.Container, node string) bool {
	sources := p.sources(container, repairOf(container, node))
	neededForRead := max(container.Scheme().Data, 1) // the number of data shards, or one replica
	if len(sources) >= neededForRead {
		return false
	}

	return slices.ContainsFunc(container.Members(), func(held evaluation.Replica) bool {
		return held.Node.ID == node && needsFullRewrite(container, held)
	})
}

// needsFullRewrite reports whether a replica or shard is in too bad a state for a repair of single blocks.
func needsFullRewrite(container *evaluation.Container, held evaluation.Replica) bool {
	if held.Report != nil {
		return held.Report.State == dnpb.ContainerState_UNHEALTHY
	}
	// The node does not report its copy. A shard then has to be rebuilt from the other shards, whereas a replica comes
	// back through an ordinary repair order.
	isShard := container.Info.Encoding != nil
	return isShard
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

	// The loop has skipped the dead nodes. If a backup is available, other nodes may be able to restore their copies.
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
// returns true if nothing is left to plan, and false if a later round has to try again.
func (p *plan) fetchFromBackup(container *evaluation.Container, check *Check) (done bool) {
	if !shouldFetchFromBackup(container) {
		return true
	}

	stepsBefore := len(p.Steps)
	p.recreateLostCopies(container)
	newSteps := p.Steps[stepsBefore:]
	for _, step := range newSteps {
		step.Check = check
		step.Sources = append(step.Sources, Source{Node: check.Backup})
	}
	// Stop further commits first. A slow writer could otherwise commit a block that the restored copies lack.
	fenceBeforeRestore(container, newSteps)

	// recreateLostCopies may have left out a copy because the datanode for it was busy.
	return !p.isAnyTargetBusy()
}

// shouldFetchFromBackup reports whether a container has to be restored from the backup, and safely can be.
func shouldFetchFromBackup(container *evaluation.Container) bool {
	// A restore begins by fencing the container against further commits, unless it is fenced already. That first step
	// is forbidden for a preserved container, which may hold blocks that om lost track of in a recovery.
	if !container.Info.Fenced && container.Info.Preserved {
		return false
	}
	if container.Arriving > 0 {
		return false // a new replica is being written already
	}
	return evaluation.Evaluate(*container).Health == evaluation.Missing
}

// fenceBeforeRestore makes om refuse further commits in a container before the steps restore it from the backup.
// Without that fence, a block could be lost:
//  1. A client writes the block to the container's datanodes, which then die.
//  2. The container is restored without the block, and the new copies are found to be complete.
//  3. The client commits the block.
//  4. The datanodes return, and their copies, the only ones with the block, are deleted as surplus.
func fenceBeforeRestore(container *evaluation.Container, steps []*Step) {
	if len(steps) > 0 && !container.Info.Fenced {
		steps[0].Fences = true // if the first step fails, the others are skipped
	}
}

// isAnyTargetBusy reports whether the limits on concurrent orders keep some datanode from taking a new copy.
func (p *plan) isAnyTargetBusy() bool {
	return slices.ContainsFunc(p.targets, func(node Datanode) bool {
		return !p.withinLimits(node.ID, noSource, fullShare)
	})
}

// recreateLostCopies plans where to write a container that is being restored from the backup. An erasure-coded
// container gets a new shard for each shard on a dead datanode. A replicated container gets one new replica, if all its
// datanodes are dead.
func (p *plan) recreateLostCopies(container *evaluation.Container) {
	for i, shard := range container.Shards {
		if shard.Node.Health == fleet.Dead && !slices.Contains(container.Rebuilding, i) {
			p.rebuild(container, evaluation.Action{Kind: evaluation.Rebuild, Shard: i, Replaces: shard.Node.ID})
		}
	}

	isAlive := func(r evaluation.Replica) bool { return r.Node.Health != fleet.Dead }
	isErasureCoded := container.Info.Encoding != nil
	if isErasureCoded || slices.ContainsFunc(container.Members(), isAlive) {
		return
	}
	// The new replica replaces none of the dead datanodes, because they may return with blocks that the backup lacks.
	action := evaluation.Action{Kind: evaluation.Copy, Replaces: ""}
	action.Node = p.chooseTarget(container, action, forUrgentRepair)
	if action.Node != "" {
		p.order(&Step{Action: action, Container: container.Info.Id, Bytes: copyBytes(container)})
	}
}
