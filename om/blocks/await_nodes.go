// An allocation waits briefly for datanodes whose heartbeats have not reached the leader yet.

package blocks

import (
	"context"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/fleet"
)

// fullStripeWait is how long after the beginning of a term allocations wait for the datanodes of a full stripe, if
// there are enough for a narrow one.
const fullStripeWait = time.Second

// awaitNodes waits, for at most Config.AllocateWait, until enough datanodes for a request have sent heartbeats.
//
// It fails with TooFewDatanodes if the cluster is too small for the request. Otherwise, running out of time is not an
// error: the caller goes on, and tries to allocate on the datanodes that are there.
func (m *Manager) awaitNodes(ctx context.Context, req allocRequest) error {
	// Normally, wait only for the fewest replicas with which a write succeeds.
	neededNodes := req.minReplicas
	isNewLeader := time.Since(m.leaderSince) < m.cfg.AllocateWait
	if isNewLeader {
		// Missing datanodes may simply not have reported yet, so wait for one per replica or shard. A small cluster
		// will never have one for every shard.
		stripeWidth := min(req.wanted.Shards(), len(m.alloc.cluster()))
		neededNodes = max(req.wantedReplicas, stripeWidth)
	}

	var timeout *time.Timer // created on demand, because most calls never wait
	for {
		changed := m.view.Changed() // subscribe before counting, so that no heartbeat is missed
		if m.haveEnoughNodesReported(req, neededNodes) {
			return nil
		}
		if !isNewLeader { // the datanodes have had time to register, so a cluster that is too small can fail at once
			if err := m.checkClusterSize(req); err != nil {
				return err
			}
		}

		if timeout == nil {
			timeout = time.NewTimer(m.maxWaitForNodes(req, neededNodes))
			defer timeout.Stop()
		}
		select {
		case <-changed:
		case <-timeout.C:
			return m.checkClusterSize(req)
		case <-ctx.Done():
			return ozerr.Wrap(ozerr.Timeout, ctx.Err(), "waiting for datanodes")
		case <-m.ending:
			return ozerr.New(ozerr.Unavailable, "the metadata server is shutting down")
		}
	}
}

// haveEnoughNodesReported reports whether a request that needs neededNodes datanodes can stop waiting for heartbeats.
func (m *Manager) haveEnoughNodesReported(req allocRequest, neededNodes int) bool {
	writableCount := m.view.Usable(req.excludedNodes, m.cfg.MinFree)
	if writableCount >= neededNodes {
		return true // the usual case; the more lenient test below would pass too
	}
	// The wait is only for datanodes that om has not heard from. Datanodes that are full, or that the client has
	// excluded, have reported too. The allocation itself deals with those.
	return m.countHealthyNodes() >= neededNodes
}

// countHealthyNodes returns how many datanodes are in service and send heartbeats, whether or not they have space.
func (m *Manager) countHealthyNodes() int {
	return m.view.Usable(nil /* exclude none */, fleet.EvenIfFull)
}

// maxWaitForNodes returns how long a request may wait for neededNodes datanodes to report. A result of zero or less
// means that the time is up already.
func (m *Manager) maxWaitForNodes(req allocRequest, neededNodes int) time.Duration {
	nodesForPlainReplicas := req.wantedReplicas
	waitsForFullStripe := neededNodes > nodesForPlainReplicas
	if waitsForFullStripe && m.countHealthyNodes() >= nodesForPlainReplicas {
		// The blocks could already be written safely, at worst as plain replicas. A full erasure coding stripe would
		// merely save space. So wait only briefly, for running datanodes that have not found the new leader yet.
		timeAsLeader := time.Since(m.leaderSince)
		return min(m.cfg.AllocateWait, fullStripeWait-timeAsLeader)
	}
	return m.cfg.AllocateWait
}

// checkClusterSize returns TooFewDatanodes if the registered datanodes cannot hold even the minimum number of replicas
// with which a write succeeds.
func (m *Manager) checkClusterSize(req allocRequest) error {
	registered := len(m.nodes.All())
	isStillStarting := registered == 0
	if isStillStarting || registered >= req.minReplicas {
		return nil
	}
	// The message asks for the full replication factor: with only the minimum, all blocks would stay under-replicated.
	return ozerr.New(ozerr.TooFewDatanodes, "replication %s needs %d datanodes, and the cluster has %d: "+
		"add datanodes, or use replication ONE", req.replication, req.wantedReplicas, registered)
}

// CheckThreeCopies returns TooFewDatanodes if a user may not choose replication THREE, because the store is set up for
// one copy and has fewer than three datanodes. A container never returns to one copy, so the choice could not be taken
// back. Datanodes count even while they are down, and a store whose default is THREE may still be starting.
func (m *Manager) CheckThreeCopies() error {
	registered := len(m.nodes.All())
	if m.cfg.Replication > 1 || registered >= 3 {
		return nil
	}
	return ozerr.New(ozerr.TooFewDatanodes, "replication THREE needs 3 datanodes or disks, and the store has %d: "+
		`use ONE, or add some first (in Compose, put OZONE_REPLICATION_FACTOR=3 into .env, and run "up -d")`,
		registered)
}
