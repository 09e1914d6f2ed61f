// Package planner turns what containers need into steps: it chooses targets, sources and the order, within the limits
// on orders and on space. Everything here is a pure function of values. Nothing reads a clock, a table or a report, and
// nothing is left to chance, so a dry run shows what a round would do. The cases are text files in testdata.
package planner

import (
	"cmp"
	"math"
	"slices"

	"github.com/mini-ozone/mini-ozone/om/repair/evaluation"
)

// Finding is a container that needs work, or is being worked on.
type Finding struct {
	Container evaluation.Container
	Verdict   evaluation.Verdict
	Deletions []evaluation.Action // those of the verdict whose grace period is over
	Check     *Check              // compare every replica or shard with om's list; nil: not now
}

// Request is the input of Plan, besides the cluster.
type Request struct {
	Findings []Finding
	Forecast Forecast // for these findings
	Damage   []Damage
	Balance  *Balance // nil: the balancer does not run

	OrdersPerNode        int     // heavy orders to one datanode, and from one datanode
	ClusterLimitFraction float64 // in the whole cluster, as a share of what all datanodes could take
	Unlimited            bool    // plan all steps that are necessary now, regardless of these two limits
}

// Result is what a round is going to do.
type Result struct {
	Steps       []*Step
	Checks      []CheckSteps
	Irreparable []Damage // bad blocks that lead to no step
	Balancing   Outcome
}

// plan is the state of one call of Plan or TryRepairs. Planned steps count towards the limits like running orders.
type plan struct {
	*Cluster
	Request
	Result
	load    *Load
	freeing map[string]bool // see nodesFreeingSpace

	// The trial of TryRepairs writes beyond all levels, to find out how much space is missing.
	isTrial bool
	writes  []trialWrite
	freed   map[string]uint64 // bytes that the trial has deleted, by datanode
}

func (c *Cluster) newPlan(r Request) *plan {
	return &plan{Cluster: c, Request: r, load: c.Running.clone(), freed: map[string]uint64{}}
}

// Plan decides which work the datanodes get next. It plans the most urgent work first: repairs of single blocks,
// repairs of whole containers, conversions to another redundancy scheme, and balancing. It modifies neither c nor r.
func (c *Cluster) Plan(r Request) Result {
	p := c.newPlan(r)
	p.freeing = nodesFreeingSpace(r.Findings)
	for _, d := range r.Damage {
		p.repairBadBlocks(d)
	}
	findings := mostUrgentFirst(r.Findings)
	for _, f := range findings {
		p.repairContainer(f)
	}
	for _, f := range findings { // after all repairs, which are more urgent
		p.convert(&f.Container, f.Verdict.Actions)
	}
	if r.Balance != nil {
		p.balance(r.Balance)
	}
	return p.Result
}

// mostUrgentFirst sorts findings so that the containers that can afford the fewest further losses (Verdict.Spare) come
// first. Ties go to the larger container, because small ones can still fit into the disk space that is left afterwards.
func mostUrgentFirst(findings []Finding) []*Finding {
	sorted := make([]*Finding, len(findings))
	sizes := make(map[*Finding]uint64, len(findings))
	for i := range findings {
		sorted[i] = &findings[i]
		sizes[sorted[i]] = copyBytes(&findings[i].Container)
	}
	slices.SortStableFunc(sorted, func(a, b *Finding) int {
		return cmp.Or(a.Verdict.Spare-b.Verdict.Spare, cmp.Compare(sizes[b], sizes[a]))
	})
	return sorted
}

// repairContainer plans a container's repairs, its deletions, and its check against om's list of blocks.
func (p *plan) repairContainer(finding *Finding) {
	container := &finding.Container
	for _, action := range finding.Verdict.Actions {
		if !finding.mustPostpone(action) {
			p.planAction(container, action)
		}
	}

	for _, deletion := range finding.Deletions { // those whose grace period is over
		isNodeBusy := p.load.IsTaken(container.Info.Id, deletion.Node) // with another order for this container
		if !isNodeBusy {
			p.add(&Step{Action: deletion, Container: container.Info.Id})
		}
	}

	if finding.Check != nil {
		p.planCheck(container, finding.Check)
	}
}

// mustPostpone reports whether an action for the finding's container has to be left out of the planner's first pass,
// which restores lost redundancy.
func (f *Finding) mustPostpone(action evaluation.Action) bool {
	switch {
	case isConversion(&f.Container, action):
		return true // conversions come after the repairs of all containers
	case isDeletion(action):
		return true // a deletion has a grace period, after which it appears in f.Deletions
	case action.Kind == evaluation.Repair && isMember(&f.Container, action.Node):
		// If the node is about to fetch lost blocks from the backup, keep it free for that. An ordinary repair could
		// not find those blocks.
		return f.Check.awaitsBackup(&f.Container, action.Node)
	default:
		return false
	}
}

func isDeletion(a evaluation.Action) bool {
	return a.Kind == evaluation.Delete || a.Kind == evaluation.Discard
}

func isMember(c *evaluation.Container, node string) bool { return slices.Contains(c.Info.Nodes, node) }

// planAction turns one action into a step of the plan, and chooses the datanodes that the action leaves open. It adds
// no step if the action is not possible now.
func (p *plan) planAction(container *evaluation.Container, action evaluation.Action) {
	switch action.Kind {
	case evaluation.Copy:
		p.copy(container, action)
	case evaluation.Rebuild:
		p.rebuild(container, action)
	case evaluation.Repair:
		p.repairAllBlocks(container, action.Node)
	case evaluation.Adopt:
		p.planAdoption(container, action)
	case evaluation.Switch:
		p.planSwitch(container, action)
	default: // the other kinds leave nothing to choose
		p.add(&Step{Action: action, Container: container.Info.Id})
	}
}

// planAdoption chooses a datanode to take over an empty container from action.Node, and plans that change of the
// replica set. In the resulting step, Node is the new datanode and Replaces is the old one.
func (p *plan) planAdoption(container *evaluation.Container, action evaluation.Action) {
	step := &Step{Action: action, Container: container.Info.Id}
	step.Replaces = action.Node
	// Nothing is written, so even the fullest disks will do. chooseTarget accepts those only for urgent work.
	step.Node = p.chooseTarget(container, step.Action, forUrgentRepair)
	if step.Node != "" {
		p.add(step)
	}
}

// planSwitch plans to replace a container's whole replica set with action.Nodes. That list has a gap ("") for each
// shard that no datanode holds. The metadata must name a datanode for every shard, so the gaps are filled first.
func (p *plan) planSwitch(container *evaluation.Container, action evaluation.Action) {
	action.Nodes = p.fillGaps(action.Nodes)
	if action.Nodes == nil {
		return // the cluster has fewer datanodes than the container has shards
	}
	p.add(&Step{Action: action, Container: container.Info.Id, Before: container.Info.Nodes})
}

func (p *plan) add(s *Step) *Step {
	p.Steps = append(p.Steps, s)
	p.load.Add(s)
	return s
}

// order adds a step that copies data, and returns it. It returns nil if the step cannot be ordered in this round.
func (p *plan) order(s *Step) *Step {
	if !p.mayOrder(s) {
		return nil
	}
	return p.add(s)
}

// mayOrder reports whether a step that copies data can be ordered in this round. The step must be within the limits on
// concurrent orders, and its datanode must have no other order for the container.
func (p *plan) mayOrder(step *Step) bool {
	repairsSingleBlocks := step.Locals != nil // exempt from the limits, because it moves few bytes
	isWithinLimits := repairsSingleBlocks || p.withinLimits(step.Node, step.FirstSource(), fullShare)
	return isWithinLimits && !p.load.IsTaken(step.Container, step.Node)
}

// Arguments of withinLimits.
const (
	noSource  = ""  // do not check the limit of a source
	fullShare = 1.0 // the order may use the whole limit of the cluster
)

// withinLimits reports whether one more order may copy data from source to target. The number of such orders, running
// or planned, is limited for the whole cluster, for each source and for each target. share is the fraction of the
// cluster's limit that this kind of order may use.
func (p *plan) withinLimits(target, source string, share float64) bool {
	if p.Unlimited {
		return true
	}

	sumOfNodeLimits := float64(p.OrdersPerNode * len(p.targets))
	clusterLimit := p.ClusterLimitFraction * sumOfNodeLimits
	limitForKind := max(1, int(math.Ceil(clusterLimit*share)))
	if p.load.transfers >= limitForKind { // copies, rebuilds and repairs all count
		return false
	}

	isSourceFree := source == noSource || p.load.transfersFrom[source] < p.OrdersPerNode
	return isSourceFree && p.load.transfersTo[target] < p.OrdersPerNode
}
