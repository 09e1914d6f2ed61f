// Orders that copy a replica, rebuild a shard, or repair one in place, and the sources that they read.

package planner

import (
	"slices"

	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/om/repair/evaluation"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// copy plans a further replica, and chooses its datanode unless the action names one.
func (p *plan) copy(container *evaluation.Container, action evaluation.Action) {
	if action.Node != "" {
		p.write(container, action)
		return
	}
	if hasTarget := p.writeElsewhere(container, action); !hasTarget {
		// The last resort is another attempt to repair the replica that the new one was meant to replace.
		p.repairAgain(container, action.Replaces)
	}
}

// rebuild plans to write a shard again, and chooses its datanode unless the action names one.
func (p *plan) rebuild(container *evaluation.Container, action evaluation.Action) {
	if action.Node != "" {
		p.write(container, action)
		return
	}

	if action.Safer {
		// The action only asks for a safer spread over machines and racks, and leaves open which shard moves.
		action = p.safestMove(container, action)
	}
	if hasTarget := p.writeElsewhere(container, action); hasTarget {
		return
	}

	// No other datanode can take the shard. The last resort is to rebuild it on its present datanode.
	shard := container.Shards[action.Shard]
	if shard.Sound() || !shard.NodeCanRewrite() {
		return // the shard is intact and was only to be moved, or its datanode cannot write it
	}
	action.Node = shard.Node.ID
	action.Replaces = "" // no node leaves the replica set
	p.write(container, action)
}

// safestMove finds the shard whose move to another datanode makes a container safest. It returns the action with that
// shard in Shard, and the shard's present node in Replaces. If no move helps, the action keeps the shard that it has.
func (p *plan) safestMove(container *evaluation.Container, action evaluation.Action) evaluation.Action {
	reason := p.reasonForAction(container, action)
	best := action
	best.Replaces = container.Info.Nodes[action.Shard]

	// The exposure rates how much of the container the loss of one machine or rack would destroy.
	leastExposure := container.Exposure(container.LivingDomains())
	for shard, holder := range container.Info.Nodes {
		move := action
		move.Shard = shard
		move.Replaces = holder
		target := p.chooseTarget(container, move, reason)
		if target == "" {
			continue
		}
		domainsAfter := append(container.DomainsWithout(holder), p.Datanodes[target].Domain)
		if exposure := container.Exposure(domainsAfter); exposure < leastExposure {
			best = move
			leastExposure = exposure
		}
	}
	return best
}

// reasonForAction returns why an action writes a new replica or shard. The reason decides how far the write may fill a
// disk: an optional improvement must leave ample space, whereas a repair may take more.
func (p *plan) reasonForAction(container *evaluation.Container, action evaluation.Action) writeReason {
	if onlyImprovesSpread := action.Safer; onlyImprovesSpread {
		// A better spread over machines and racks is optional, unless one failed machine would destroy the container.
		if dependsOnOneMachine(container, container.LivingDomains()) {
			return forRepair
		}
		return forImprovement
	}

	// Any other action makes up for a copy that is lost or is going away, so it is at least a repair. The state of the
	// container may give a more pressing reason. Reasons are ordered from the least to the most pressing.
	return max(forRepair, p.load.reasonToWrite(container))
}

// writeElsewhere chooses a datanode for the new replica or shard of an action, and plans the write. It reports whether
// it has found a datanode, even if the write cannot be ordered yet.
func (p *plan) writeElsewhere(container *evaluation.Container, action evaluation.Action) (hasTarget bool) {
	reason := p.reasonForAction(container, action) // the more pressing the reason, the fuller the target may be
	if p.isTrial && reason == forImprovement {
		// This plan only simulates whether the necessary work fits on the disks, so it leaves out optional moves.
		return false
	}
	action.Node = p.chooseTarget(container, action, reason)
	if action.Node == "" {
		return false
	}

	// There is no step if the datanodes are too busy in this round, or if there is no source to read from.
	if step := p.newCopy(container, action); step != nil {
		p.addWrite(step, reason, fillLimitOfCopy(reason, step.Node))
	}
	return true
}

// write plans the replica or shard of an action on a datanode that has had it before. That needs no decision about
// space, because the datanode only gets back what it has lost.
func (p *plan) write(c *evaluation.Container, a evaluation.Action) {
	if s := p.newCopy(c, a); s != nil {
		p.add(s)
	}
}

// newCopy returns the step that writes a replica (Copy) or a shard (Rebuild) to action.Node, or nil if that cannot be
// ordered now.
func (p *plan) newCopy(container *evaluation.Container, action evaluation.Action) *Step {
	action.Encoding = container.Info.Encoding
	step := &Step{
		Action:    action,
		Container: container.Info.Id,
		Sources:   p.sources(container, action),
		Bytes:     copyBytes(container),
	}

	// If the target has an old copy, only the difference has to be written.
	targetHasCopy := false
	for _, old := range allCopies(container) {
		if isTargetOf(action, old) && old.Report != nil {
			targetHasCopy = true
			step.Bytes -= min(step.Bytes, old.Report.UsedBytes)
		}
	}

	// A target with an old copy can do without sources: the step then just verifies that copy.
	if !mayHaveSource(step, targetHasCopy) || !p.mayOrder(step) {
		return nil
	}
	return step
}

// mayHaveSource reports whether a step that writes a replica or shard may have somewhere to get the data from:
// another datanode, an old copy on its target, or the backup.
func mayHaveSource(step *Step, targetHasCopy bool) bool {
	if len(step.Sources) > 0 {
		return true
	}
	if targetHasCopy {
		// The only copy is on the target already, so the step just verifies it. This happens when a datanode returns
		// with its old disk but a new id, and has to join the replica set again.
		return true
	}
	// A shard may yet come from the backup, which is added to step.Sources only later, by fetchFromBackup.
	writesShard := step.Kind != evaluation.Copy
	return writesShard
}

// repairAgain retries the failed repair of a node's replica, provided that the node still works and that there is
// another copy to read from.
func (p *plan) repairAgain(container *evaluation.Container, node string) {
	mayRetry := slices.ContainsFunc(container.Replicas, func(replica evaluation.Replica) bool {
		failedOnWorkingNode := replica.RepairFailed && replica.Node.Works()
		return replica.Node.ID == node && failedOnWorkingNode
	})
	if !mayRetry {
		return
	}
	if sources := p.sources(container, repairOf(container, node)); len(sources) > 0 {
		p.repairAllBlocks(container, node)
	}
}

// repair plans the comparison of a replica, or of some blocks of it, with om's list, and the replacement of blocks that
// are missing or damaged. It returns nil if that cannot be ordered now.
func (p *plan) repair(c *evaluation.Container, node string, locals []uint64) *Step {
	a := repairOf(c, node)
	return p.order(&Step{Action: a, Container: c.Info.Id, Sources: p.sources(c, a), Locals: locals})
}

// repairAllBlocks plans the repair of a datanode's whole replica or shard. It returns nil if that cannot be ordered
// now.
func (p *plan) repairAllBlocks(container *evaluation.Container, node string) *Step {
	return p.repair(container, node, nil)
}

// repairOf returns the repair of a datanode's replica or shard.
func repairOf(c *evaluation.Container, node string) evaluation.Action {
	a := evaluation.Action{Kind: evaluation.Repair, Node: node}
	if c.Info.Encoding != nil {
		a.Encoding = c.Info.Encoding
		a.Shard = slices.Index(c.Info.Nodes, node)
	}
	return a
}

// allCopies returns all shards and replicas of a container, also those that are no members of the replica set.
func allCopies(c *evaluation.Container) []evaluation.Shard {
	all := make([]evaluation.Shard, 0, len(c.Shards)+len(c.Strays)+len(c.Replicas))
	all = append(append(all, c.Shards...), c.Strays...)
	for _, r := range c.Replicas {
		all = append(all, evaluation.Shard{Replica: r})
	}
	return all
}

// isTargetOf reports whether an action writes or deletes this very replica or shard.
func isTargetOf(a evaluation.Action, held evaluation.Shard) bool {
	return held.Node.ID == a.Node && held.ID() == fleet.IDOf(a.Encoding, a.Shard)
}

// sources returns the replicas and shards that an action can read from, the best first.
func (p *plan) sources(container *evaluation.Container, action evaluation.Action) (list []Source) {
	copies := allCopies(container)
	slices.SortStableFunc(copies, func(a, b evaluation.Shard) int { return p.rank(a.Replica) - p.rank(b.Replica) })

	// Until om fences a container, writers may still commit blocks in it. A datanode that copies such a container
	// cannot rely on om's list of blocks, and gives up unless every source answers.
	allMustAnswer := !container.Info.Fenced

	for _, held := range copies {
		node, isRegistered := p.Datanodes[held.Node.ID]
		switch {
		case !isRegistered || held.Node.Health == fleet.Dead:
			// The node cannot be reached.
		case held.Report == nil:
			// The node should have a copy, but has not reported one.
		case allMustAnswer && isHandedOver(container, held):
			// The node is decommissioned and may be switched off at any time, which would fail the whole action.
			// Leaving it out loses nothing, because its successor has the same shard.
		case isTargetOf(action, held):
			// This is the copy that the action writes.
		default:
			list = append(list, Source{node.Address, held.ID()})
		}
	}
	return list
}

// isHandedOver reports whether a shard is on a decommissioned node, which may be switched off at any time, and a member
// of the replica set has a sound copy of that shard.
func isHandedOver(c *evaluation.Container, old evaluation.Shard) bool {
	return old.Node.State == ompb.Decommissioned && slices.ContainsFunc(c.Shards, func(sh evaluation.Shard) bool {
		isSameShardElsewhere := sh.ID() == old.ID() && sh.Node.ID != old.Node.ID
		return isSameShardElsewhere && sh.Sound()
	})
}

// rank rates a replica as the source of a transfer. Lower is better. Each penalty exceeds the sum of the smaller ones,
// so the most serious drawback decides, and the datanode's current load only breaks ties.
func (p *plan) rank(r evaluation.Replica) int {
	const (
		maxLoadPenalty       = 1000
		notClosedPenalty     = 2000
		damagedPenalty       = 4000
		unhealthyNodePenalty = 8000
		backupPenalty        = 16000
	)
	rank := min(p.load.transfersFrom[r.Node.ID], maxLoadPenalty)
	if r.Report.GetState() != dnpb.ContainerState_CLOSED {
		rank += notClosedPenalty
	}
	if r.Report.GetState() == dnpb.ContainerState_UNHEALTHY {
		rank += damagedPenalty
	}
	if r.Node.Health != fleet.Healthy {
		rank += unhealthyNodePenalty
	}
	if r.Node.ID == ompb.BackupNode {
		rank += backupPenalty
	}
	return rank
}
