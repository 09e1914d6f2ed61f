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
	obsoleteReports []replicaKey // reports of bad blocks on datanodes that are no members of the replica set
}

// plan asks the planner what to do about the findings of an assessment and about the reported bad blocks. It changes
// nothing. balancer is nil if none is running.
//
// A plan normally respects the limits on how many orders datanodes may work on at once. With ignoreLimits, it has all
// the work that is necessary now.
func (s *survey) plan(assessed *assessment, balancer *balancer, ignoreLimits bool) (*plan, error) {
	movableContainers := assessed.offers
	request := planner.Request{
		Forecast:             assessed.forecast,
		Balance:              balancer.request(s.at, movableContainers),
		OrdersPerNode:        s.cfg.Limit,
		ClusterLimitFraction: s.cfg.InflightFactor,
		Unlimited:            ignoreLimits,
	}

	// The planner has no clock and no memory, so tell it which deletions and checks are due.
	for _, finding := range assessed.work {
		id := finding.Container.Info.Id
		finding.Deletions = s.dueDeletions(assessed, finding)
		if assessed.toCheck[id] {
			finding.Check = s.damage.pendingCheck(id)
		}
		request.Findings = append(request.Findings, finding)
	}

	badBlocks, obsoleteReports, err := s.findDamage()
	if err != nil {
		return nil, err
	}
	request.Damage = badBlocks
	return &plan{Result: s.cluster.Plan(request), obsoleteReports: obsoleteReports}, nil
}

// dueDeletions returns the deletions of a container's surplus replicas and shards that have waited long enough.
func (s *survey) dueDeletions(assessed *assessment, finding planner.Finding) (due []evaluation.Action) {
	// DeleteGrace lets clients finish reading from the old replica.
	//
	// StaleAfter protects disks that were moved to a new datanode. For that long, the old datanode still looks healthy,
	// so om counts the same replica twice and takes the real one for surplus.
	minWait := max(s.cfg.DeleteGrace, s.cfg.StaleAfter)

	for _, action := range finding.Verdict.Actions {
		isDeletion := action.Kind == evaluation.Delete || action.Kind == evaluation.Discard
		if !isDeletion {
			continue
		}
		surplusSince := assessed.surplusSince[subjectOf(finding.Container.Info.Id, action)]
		if s.at.Sub(surplusSince) >= minWait {
			due = append(due, action)
		}
	}
	return due
}

// findDamage describes the replicas and shards with reported bad blocks, so that the planner can repair them. obsolete
// lists those whose reports no longer matter, because the container is gone or the node has left its replica set.
func (s *survey) findDamage() (damage []planner.Damage, obsolete []replicaKey, _ error) {
	badBlocks := s.damage.noted()
	for _, replica := range sortedReplicas(badBlocks) {
		if s.load.IsTaken(replica.container, replica.node) {
			continue // the replica is busy with other work, so its bad blocks wait for a later round
		}
		container, exists, err := s.find(replica.container)
		if err != nil {
			return nil, nil, err
		}
		if !exists || !slices.Contains(container.Info.Nodes, replica.node) {
			obsolete = append(obsolete, replica)
			continue
		}

		blockIDs := badBlocks[replica]
		if len(blockIDs) > maxBlocksPerRepair {
			blockIDs = blockIDs[:maxBlocksPerRepair]
		}
		check := s.damage.pendingCheck(replica.container)
		damage = append(damage, planner.Damage{
			Container: container, Node: replica.node, Locals: blockIDs, Check: check,
		})
	}
	return damage, obsolete, nil
}

// replicaOf returns the key of a step's order. A datanode has one order for a container at a time.
func replicaOf(s *planner.Step) replicaKey { return replicaKey{s.Container, s.Node} }

// targetOf returns the replica or the shard that a step is about.
func targetOf(s *planner.Step) heldKey { return subjectOf(s.Container, s.Action) }
