// This file hands the values of a round to the planner.

package repair

import (
	"slices"

	"github.com/mini-ozone/mini-ozone/om/repair/evaluation"
	"github.com/mini-ozone/mini-ozone/om/repair/planner"
)

// plan is what a round is going to do. Making a plan changes nothing, so a dry run can show it.
type plan struct {
	planner.Result
	stale []replicaKey // reports of bad blocks on datanodes that are no members of the replica set
}

// plan returns the steps that follow from an assessment. bal is the running balancer, or nil. With unlimited, the plan
// has all steps that are necessary now, and not only those within the limits on orders.
func (s *survey) plan(a *assessment, bal *balancer, unlimited bool) (*plan, error) {
	request := planner.Request{
		Forecast:      a.forecast,
		Balance:       bal.request(s.at, a.offers),
		OrdersPerNode: s.cfg.Limit,
		OrdersInAll:   s.cfg.InflightFactor,
		Unlimited:     unlimited,
	}
	for _, f := range a.work {
		id := f.Container.Info.Id
		f.Deletions = s.dueDeletions(a, f)
		if a.toCheck[id] {
			f.Check = s.damage.pendingCheck(id)
		}
		request.Findings = append(request.Findings, f)
	}
	p := &plan{}
	var err error
	if request.Damage, p.stale, err = s.findDamage(); err != nil {
		return nil, err
	}
	p.Result = s.cluster.Plan(request)
	return p, nil
}

// dueDeletions returns the deletions of a finding that have waited long enough. Clients may still be reading an old
// replica. Also, a member of the replica set may only seem to be alive: if its disks have moved to a new datanode, the
// surplus replica is really the member's replica.
func (s *survey) dueDeletions(a *assessment, f planner.Finding) (due []evaluation.Action) {
	for _, action := range f.Verdict.Actions {
		deletes := action.Kind == evaluation.Delete || action.Kind == evaluation.Discard
		since := a.surplus[subjectOf(f.Container.Info.Id, action)]
		if deletes && s.at.Sub(since) >= max(s.cfg.DeleteGrace, s.cfg.StaleAfter) {
			due = append(due, action)
		}
	}
	return due
}

// findDamage describes the replicas or shards with bad blocks, except those that are busy with another order. stale
// lists the reports that are obsolete, because the container is gone or the node has left its replica set.
func (s *survey) findDamage() (damage []planner.Damage, stale []replicaKey, _ error) {
	bad := s.damage.noted()
	for _, at := range inOrder(bad) {
		if s.load.IsTaken(at.container, at.node) {
			continue
		}
		c, known, err := s.find(at.container)
		if err != nil {
			return nil, nil, err
		}
		if !known || !slices.Contains(c.Info.Nodes, at.node) {
			stale = append(stale, at)
			continue
		}
		locals := bad[at][:min(len(bad[at]), maxBadOrdered)]
		check := s.damage.pendingCheck(at.container)
		damage = append(damage, planner.Damage{Container: c, Node: at.node, Locals: locals, Check: check})
	}
	return damage, stale, nil
}

// replicaOf returns the key of a step's order. A datanode has one order for a container at a time.
func replicaOf(s *planner.Step) replicaKey { return replicaKey{s.Container, s.Node} }

// heldBy returns the replica or the shard that a step is about.
func heldBy(s *planner.Step) heldKey { return subjectOf(s.Container, s.Action) }
