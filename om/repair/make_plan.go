// This file hands the values of a round to the planner.

package repair

import (
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/diskspace"
	"github.com/mini-ozone/mini-ozone/om/repair/evaluation"
	"github.com/mini-ozone/mini-ozone/om/repair/planner"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// plan is what a round is going to do. Making a plan changes nothing, so a dry run can show it.
type plan struct {
	planner.Result
	obsoleteReports []replicaKey // reports of bad blocks on datanodes that are no members of the replica set
}

// makePlan decides which steps to take for the containers that need work, and for the reported bad blocks. It changes
// nothing. balancer is nil if none is running.
//
// The result normally respects the limits on how many orders datanodes may work on at once. With ignoreLimits, it has
// all the work that is necessary now.
func (s *survey) makePlan(assessed *assessment, balancer *balancer, ignoreLimits bool) (*plan, error) {
	balancing := balancer.request(s.at, assessed.movable) // accepts a nil balancer
	findings := s.findingsWithDueWork(assessed)
	badBlocks, obsoleteReports, err := s.findDamage()
	if err != nil {
		return nil, err
	}

	result := s.cluster.Plan(planner.Request{
		Findings:             findings,
		Damage:               badBlocks,
		Balance:              balancing,
		Forecast:             assessed.forecast, // whether all repairs together will fit on the disks
		OrdersPerNode:        s.cfg.Limit,
		ClusterLimitFraction: inflightFactor,
		Unlimited:            ignoreLimits,
	})
	return &plan{Result: result, obsoleteReports: obsoleteReports}, nil
}

// findingsWithDueWork returns the containers that need work, each with the deletions and the check that are due now.
// The planner cannot work those out for itself, because it has no clock and no memory.
func (s *survey) findingsWithDueWork(assessed *assessment) (findings []planner.Finding) {
	// A write that would pass BackfillFull waits for the deletions on its datanode, so those must not linger.
	var largestWrite uint64
	for _, finding := range assessed.work {
		largestWrite = max(largestWrite, finding.Container.ShardBytes(ompb.Scheme{}))
	}
	for _, finding := range assessed.work {
		id := finding.Container.Info.Id
		finding.Deletions = s.dueDeletions(assessed, finding, largestWrite)
		if assessed.toCheck[id] {
			finding.Check = s.damage.pendingCheck(id)
		}
		findings = append(findings, finding)
	}
	return findings
}

// dueDeletions returns the deletions of a container's surplus replicas and shards that have waited long enough.
func (s *survey) dueDeletions(assessed *assessment, finding planner.Finding,
	largestWrite uint64) (due []evaluation.Action) {
	for _, action := range finding.Verdict.Actions {
		isDeletion := action.Kind == evaluation.Delete || action.Kind == evaluation.Discard
		if !isDeletion {
			continue
		}
		// StaleAfter protects disks that were moved to a new datanode. For that long, the old datanode still looks
		// healthy, so om counts the same replica twice and takes the real one for surplus.
		minWait := s.cfg.StaleAfter
		if !s.isShortOfSpace(action.Node, largestWrite) {
			// Let clients finish reading from the old replica. Otherwise they have to ask om for the new one.
			minWait = max(minWait, s.cfg.DeleteGrace)
		}
		surplusSince := assessed.surplusSince[subjectOf(finding.Container.Info.Id, action)]
		if s.at.Sub(surplusSince) >= minWait {
			due = append(due, action)
		}
	}
	return due
}

// isShortOfSpace reports whether a datanode would be beyond the level BackfillFull with some more bytes.
func (m *Manager) isShortOfSpace(node string, more uint64) bool {
	return m.view.Status(node).Space(m.cfg.MinFree).AvailableBefore(diskspace.BackfillFull) < int64(more)
}

// findDamage describes the replicas and shards with reported bad blocks, so that the planner can repair them. obsolete
// lists those whose reports no longer matter, because the container is gone or the node has left its replica set.
func (s *survey) findDamage() (damage []planner.Damage, obsolete []replicaKey, _ error) {
	badBlocks := s.damage.queuedBadBlocks()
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
		// A pending check of the whole container may restore these blocks from the backup. If so, the planner waits.
		check := s.damage.pendingCheck(replica.container)
		damage = append(damage, planner.Damage{
			Container: container, Node: replica.node, BadBlockIDs: blockIDs, Check: check,
		})
	}
	return damage, obsolete, nil
}

// replicaOf returns the key of a step's order. A datanode has one order for a container at a time.
func replicaOf(s *planner.Step) replicaKey { return replicaKey{s.Container, s.Node} }

// targetOf returns the replica or the shard that a step is about.
func targetOf(s *planner.Step) heldKey { return subjectOf(s.Container, s.Action) }
