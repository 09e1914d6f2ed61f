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

	OrdersPerNode int     // heavy orders to one datanode, and from one datanode
	OrdersInAll   float64 // in the whole cluster, as a share of what all datanodes could take
	Unlimited     bool    // plan all steps that are necessary now, regardless of these two limits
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

// Plan returns the steps for a request. It changes neither the cluster nor the request.
func (c *Cluster) Plan(r Request) Result {
	p := c.newPlan(r)
	p.freeing = nodesFreeingSpace(r.Findings)
	for _, d := range r.Damage {
		p.replaceBlocks(d)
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

// mostUrgentFirst orders findings by how many more replicas or shards their containers can lose. Among equal ones the
// largest come first, because small ones still fit into the gaps that those leave.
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

// repairContainer plans everything that a container needs, except for a conversion.
func (p *plan) repairContainer(f *Finding) {
	c := &f.Container
	for _, a := range f.Verdict.Actions {
		if isConversion(c, a) || isDeletion(a) {
			continue // conversions follow all repairs, and f.Deletions has the deletions that are due
		}
		// A check that reads from the backup goes first. A repair without the backup would keep failing, and delay it.
		repairsMember := a.Kind == evaluation.Repair && isMember(c, a.Node)
		yieldsToCheck := repairsMember && f.Check.awaitsBackup(c, a.Node)
		if !yieldsToCheck {
			p.act(c, a)
		}
	}
	for _, a := range f.Deletions {
		if !p.load.IsTaken(c.Info.Id, a.Node) {
			p.add(&Step{Action: a, Container: c.Info.Id})
		}
	}
	if f.Check != nil {
		p.check(c, f.Check)
	}
}

func isDeletion(a evaluation.Action) bool {
	return a.Kind == evaluation.Delete || a.Kind == evaluation.Discard
}

func isMember(c *evaluation.Container, node string) bool { return slices.Contains(c.Info.Nodes, node) }

// act turns one action into a step of the plan, and chooses the datanodes that the action leaves open.
func (p *plan) act(c *evaluation.Container, a evaluation.Action) {
	s := &Step{Action: a, Container: c.Info.Id}
	switch a.Kind {
	case evaluation.Copy:
		p.copy(c, a)
	case evaluation.Rebuild:
		p.rebuild(c, a)
	case evaluation.Repair:
		p.repair(c, a.Node, nil) // nil: all blocks
	case evaluation.Adopt:
		// The action names the node that leaves an empty container. The step also needs a node to take its place.
		s.Replaces = a.Node
		// Nothing is written, so even the fullest disks will do. With urgent, chooseTarget accepts them.
		s.Node = p.chooseTarget(c, s.Action, urgent)
		if s.Node != "" {
			p.add(s)
		}
	case evaluation.Switch:
		s.Before = c.Info.Nodes
		s.Nodes = p.fillGaps(a.Nodes)
		if s.Nodes != nil {
			p.add(s)
		}
	default:
		p.add(s)
	}
}

func (p *plan) add(s *Step) *Step {
	p.Steps = append(p.Steps, s)
	p.load.Add(s)
	return s
}

// order adds a heavy step and returns it, unless the step exceeds the limits or its replica has another order. Repairs
// of single blocks have no limits, because they move few bytes.
func (p *plan) order(s *Step) *Step {
	if !p.mayOrder(s) {
		return nil
	}
	return p.add(s)
}

func (p *plan) mayOrder(s *Step) bool {
	isWithinLimits := s.Locals != nil || p.withinLimits(s.Node, s.FirstSource(), 1)
	return isWithinLimits && !p.load.IsTaken(s.Container, s.Node)
}

// withinLimits reports whether the limits allow one more order that copies from source to target. If source is "", no
// limit of a source applies. share is the part of the limits that this kind of order may use.
func (p *plan) withinLimits(target, source string, share float64) bool {
	if p.Unlimited {
		return true
	}
	ofAllNodes := float64(p.OrdersPerNode * len(p.targets))
	// OrdersInAll is a fraction of what all datanodes together could take.
	clusterLimit := max(1, int(math.Ceil(p.OrdersInAll*ofAllNodes*share)))
	if p.load.heavy >= clusterLimit { // the copies, rebuilds and repairs that are running or planned
		return false
	}
	isSourceFree := source == "" || p.load.from[source] < p.OrdersPerNode
	return isSourceFree && p.load.to[target] < p.OrdersPerNode
}
