// Orders that copy a replica, rebuild a shard, or repair one in place, and the sources that they read.

package planner

import (
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/diskspace"
	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/om/repair/evaluation"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// copy plans a further replica. If there is no datanode for it, a replica whose repairs have failed is tried once more.
func (p *plan) copy(c *evaluation.Container, a evaluation.Action) {
	if a.Node != "" {
		p.write(c, a)
	} else if !p.writeElsewhere(c, a) {
		p.repairAgain(c, a.Replaces)
	}
}

// rebuild plans to write a shard again. If no other datanode can take the shard, its own is tried once more.
func (p *plan) rebuild(c *evaluation.Container, a evaluation.Action) {
	if a.Node != "" {
		p.write(c, a)
		return
	}
	if a.Safer {
		a = p.safestMove(c, a)
	}
	if hasTarget := p.writeElsewhere(c, a); hasTarget {
		return
	}
	own := c.Shards[a.Shard]
	if own.Sound() || !own.TakesShard() {
		return // the shard was only to be moved, or its datanode cannot write it
	}
	a.Node = own.Node.ID
	a.Replaces = ""
	p.write(c, a)
}

// safestMove chooses the shard of an action with Safer: the one whose move makes the container safest.
func (p *plan) safestMove(c *evaluation.Container, a evaluation.Action) evaluation.Action {
	why := p.needFor(c, a)
	best := a
	best.Replaces = c.Info.Nodes[a.Shard]
	least := c.Exposure(c.DomainsWithout("")) // the exposure without any move
	for shard, holder := range c.Info.Nodes {
		move := a
		move.Shard = shard
		move.Replaces = holder
		to := p.chooseTarget(c, move, why)
		if to == "" {
			continue
		}
		domainsAfter := append(c.DomainsWithout(holder), p.Datanodes[to].Domain)
		if exposure := c.Exposure(domainsAfter); exposure < least {
			best = move
			least = exposure
		}
	}
	return best
}

// needFor returns why a container needs the replica or shard of an action.
func (p *plan) needFor(c *evaluation.Container, a evaluation.Action) need {
	switch {
	case !a.Safer:
		return max(p.load.needOf(c), repair) // a replacement is at least as important as a repair
	case dependsOnOneMachine(c, c.DomainsWithout("")):
		return repair
	}
	return improvement
}

// writeElsewhere plans the replica or shard of an action on the best target, and reports whether there is one.
func (p *plan) writeElsewhere(c *evaluation.Container, a evaluation.Action) bool {
	why := p.needFor(c, a)
	if p.isTrial && why == improvement {
		return false // the forecast is only about repairs and removals
	}
	a.Node = p.chooseTarget(c, a, why)
	if a.Node == "" {
		return false
	}
	// The step is nil if it cannot be ordered now. The target exists all the same, so the result is true.
	if s := p.newCopy(c, a); s != nil {
		p.noteWrite(s, why, func(f Forecast) diskspace.Work { return f.copyWork(why, s.Node) })
		p.add(s)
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

// newCopy returns the step that writes the replica or shard of an action to its Node, or nil if that cannot be ordered.
func (p *plan) newCopy(c *evaluation.Container, a evaluation.Action) *Step {
	a.Encoding = c.Info.Encoding
	s := &Step{Action: a, Container: c.Info.Id, Sources: p.sources(c, a), Bytes: copyBytes(c)}
	// The target may hold the replica or shard already, and then fewer bytes are to be written. Such a replica needs no
	// source: after a datanode has returned under a new id, it may be the only one, and is just compared with om's
	// list.
	isHeld := false
	for _, old := range allCopies(c) {
		if isTargetOf(a, old) && old.Report != nil {
			isHeld = true
			s.Bytes -= min(s.Bytes, old.Report.UsedBytes)
		}
	}
	needsSource := a.Kind == evaluation.Copy && !isHeld
	lacksSource := needsSource && len(s.Sources) == 0
	if lacksSource || !p.mayOrder(s) {
		return nil
	}
	return s
}

// repairAgain plans another repair of a replica whose repairs have failed.
func (p *plan) repairAgain(c *evaluation.Container, node string) {
	hasFailed := slices.ContainsFunc(c.Replicas, func(r evaluation.Replica) bool {
		mayRetry := r.RepairFailed && r.Node.Works()
		return r.Node.ID == node && mayRetry
	})
	if hasFailed && len(p.sources(c, repairOf(c, node))) > 0 {
		p.repair(c, node, nil)
	}
}

// repair plans the comparison of a replica, or of some blocks of it, with om's list, and the replacement of blocks that
// are missing or damaged. It returns nil if that cannot be ordered now.
func (p *plan) repair(c *evaluation.Container, node string, locals []uint64) *Step {
	a := repairOf(c, node)
	return p.order(&Step{Action: a, Container: c.Info.Id, Sources: p.sources(c, a), Locals: locals})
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
func (p *plan) sources(c *evaluation.Container, a evaluation.Action) (list []Source) {
	all := allCopies(c)
	slices.SortStableFunc(all, func(x, y evaluation.Shard) int { return p.rank(x.Replica) - p.rank(y.Replica) })
	for _, from := range all {
		n, isRegistered := p.Datanodes[from.Node.ID]
		isReachable := isRegistered && from.Node.Health != fleet.Dead
		if from.Report == nil || !isReachable {
			continue
		}
		if !c.Info.Fenced && isHandedOver(c, from) {
			// This shard is on a decommissioned node, which may be switched off, and a member has the same shard.
			// Listing it would be a risk: before the fence, an order fails unless every source answers.
			continue
		}
		if !isTargetOf(a, from) {
			list = append(list, Source{n.Address, from.ID()})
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

// rank is lower for a better source. Each drawback outweighs all that come before it: more orders that read from the
// datanode, a log that is not closed, a damaged log, a stale datanode, and the backup.
func (p *plan) rank(r evaluation.Replica) int {
	rank := min(p.load.from[r.Node.ID], 1000)
	if r.Report.GetState() != dnpb.ContainerState_CLOSED {
		rank += 2000
	}
	if r.Report.GetState() == dnpb.ContainerState_UNHEALTHY {
		rank += 4000
	}
	if r.Node.Health != fleet.Healthy {
		rank += 8000
	}
	if r.Node.ID == ompb.BackupNode {
		rank += 16000
	}
	return rank
}
