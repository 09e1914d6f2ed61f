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

// replaceBlocks plans the repair of bad blocks, which comes before all other work.
func (p *plan) replaceBlocks(d Damage) {
	c := &d.Container
	// The first two cases plan nothing, and the blocks wait for a later round.
	switch {
	case p.Datanodes[d.Node].Health == fleet.Dead: // the datanode may come back; if not, it is replaced
	case d.Check.awaitsBackup(c, d.Node): // the check goes first, and may restore the blocks
	case p.isBeyondRepair(c, d.Node):
		p.Irreparable = append(p.Irreparable, d)
	default: // without sources, the datanode only verifies the blocks and reports those that are lost
		p.repair(c, d.Node, d.Locals)
	}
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

// check plans the comparison of every member of the replica set with om's list, as far as the limits allow. A single
// replica is compared too, to remove blocks that were never committed.
func (p *plan) check(c *evaluation.Container, check *Check) {
	planned := CheckSteps{Container: c.Info.Id, Check: check}
	shareOfLimits := checkShare // a regular check leaves most of the limits on orders to repairs
	if check.Urgent {
		shareOfLimits = 1
	}
	for _, member := range c.Members() {
		if check.Ordered[member.Node.ID] || member.Node.Health == fleet.Dead {
			continue
		}
		var s *Step
		if !member.Busy && p.withinLimits(member.Node.ID, "", shareOfLimits) {
			s = p.repair(c, member.Node.ID, nil)
		}
		if s == nil {
			planned.More = true // this replica or shard gets its order in a later round
			continue
		}
		s.Check = check
		if check.Backup != nil {
			s.Sources = append(s.Sources, Source{Node: check.Backup})
		}
		planned.Steps = append(planned.Steps, s)
	}
	// Dead members were skipped above. If the container is lost with them, other nodes fetch it from the backup.
	if check.Backup != nil {
		done := p.fetchFromBackup(c, check)
		planned.More = planned.More || !done
	}
	p.Checks = append(p.Checks, planned)
}

// fetchFromBackup plans to read a container from the backup, because its datanodes have died. It returns false if that
// has to wait for other orders.
//
// Invariant: the container is fenced before the first order. Otherwise a writer could commit a block that only the dead
// datanodes have after the new replicas or shards were found complete, and the block would be deleted when those
// datanodes return.
func (p *plan) fetchFromBackup(c *evaluation.Container, check *Check) bool {
	// There is nothing to plan or to wait for if the container can never be fenced, is being copied already, or can be
	// read without the backup.
	neverFenced := c.Info.Preserved && !c.Info.Fenced
	if neverFenced || c.Arriving > 0 {
		return true
	}
	if evaluation.Evaluate(*c).Health != evaluation.Missing {
		return true
	}
	firstNewStep := len(p.Steps)
	p.recreateLostCopies(c)
	// If any datanode is at its limit of orders, a step may have been left out, so a later round has to try again.
	isLimited := slices.ContainsFunc(p.targets, func(n Datanode) bool { return !p.withinLimits(n.ID, "", 1) })
	// The steps that were just planned get the backup as a source.
	for i, s := range p.Steps[firstNewStep:] {
		s.Fences = i == 0 && !c.Info.Fenced // the first step fences; if it fails, the others are skipped
		s.Check = check
		s.Sources = append(s.Sources, Source{Node: check.Backup})
	}
	return !isLimited
}

// recreateLostCopies plans a new shard for each shard on a dead datanode. A replicated container gets one new replica,
// if all its datanodes are dead. The caller adds the backup as a source.
func (p *plan) recreateLostCopies(c *evaluation.Container) {
	for i, shard := range c.Shards {
		if shard.Node.Health == fleet.Dead && !slices.Contains(c.Rebuilding, i) {
			p.rebuild(c, evaluation.Action{Kind: evaluation.Rebuild, Shard: i, Replaces: shard.Node.ID})
		}
	}
	isAlive := func(r evaluation.Replica) bool { return r.Node.Health != fleet.Dead }
	if c.Info.Encoding == nil && !slices.ContainsFunc(c.Members(), isAlive) {
		a := evaluation.Action{Kind: evaluation.Copy} // the dead members stay, because the backup may lack blocks
		a.Node = p.chooseTarget(c, a, urgent)
		if a.Node != "" {
			p.order(&Step{Action: a, Container: c.Info.Id, Bytes: copyBytes(c)})
		}
	}
}
