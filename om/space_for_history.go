package om

import (
	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/om/history"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// newHistory returns the service for undo windows, snapshots and forks. The state must be open.
func (s *Server) newHistory() *history.Service {
	if err := s.foreignUse.Load(s.foreignUseFile()); err != nil {
		s.log.Warn().Err(err).Msg("all files of other programs count as new, so eviction may wait for 15 minutes")
	}
	return history.New(s.cfg.History, s.log, s.node, &s.member.Clocks, s.freeSpace, s.metrics.registry)
}

// freeSpace measures the space on om's disk and on the datanodes. These figures decide whether past versions have to be
// evicted. The result's Capacity is 0 if the space on the datanodes is unknown.
func (s *Server) freeSpace() (result history.Space) {
	takenByOtherPrograms := s.sampleMetadataDisk()
	result.Metadata, result.MetadataFull = s.space.freeBeyondReserve(takenByOtherPrograms)
	leader := s.currentTerm()
	if leader == nil {
		return result
	}

	// Count the freed bytes that the datanodes have yet to delete before reading their free space. In the other order,
	// a block that is deleted in between would be in neither figure.
	result.Coming = leader.blocks.BytesAwaitingDeletion()
	nodes, allHaveReported := s.datanodesInService(leader)
	if !allHaveReported {
		return result // partial figures would mislead, because the datanodes that have reported may be the full ones
	}
	s.addDatanodeSpace(&result, leader, nodes)
	return result
}

// datanodesInService returns the state of the datanodes that are in service and not dead. It returns nil and false if
// one of them has not sent a heartbeat yet.
func (s *Server) datanodesInService(leader *leaderState) (nodes []fleet.Status, allHaveReported bool) {
	for _, info := range leader.nodes.All() {
		node := s.view.Status(info.Node.Id)
		if node.Health == fleet.Dead || info.State() != ompb.InService {
			continue
		}
		if node.Seen.IsZero() {
			return nil, false
		}
		nodes = append(nodes, node)
	}
	return nodes, true
}

// addDatanodeSpace fills in how much space the nodes have, and who is using it up. All figures are bytes of objects,
// without replicas and parity.
func (s *Server) addDatanodeSpace(result *history.Space, leader *leaderState, nodes []fleet.Status) {
	estimate := leader.blocks.Usable(nodes, nil /* default redundancy */)
	result.Capacity = estimate.Capacity
	result.Free = estimate.Free
	result.Margin = estimate.Margin // what full disks must get back before they accept uploads again

	// Other programs may use the same disks. Foreign is the space that they have held for long.
	nodesWithoutRecentUse, lastingFraction := s.sampleDatanodeDisks(nodes)
	result.Foreign = uint64(lastingFraction * float64(estimate.Capacity))

	// Taken is the space that other programs have taken recently, and may soon give back.
	freeWithoutRecentUse := leader.blocks.Usable(nodesWithoutRecentUse, nil /* default redundancy */).Free
	if freeWithoutRecentUse > result.Free {
		result.Taken = freeWithoutRecentUse - result.Free
	}

	// Written is what the store itself has written in the last seconds. The disks show only the sum of all writers.
	writtenByAll := leader.blocks.RecentlyWritten(estimate.Usable)
	if writtenByAll > result.Taken {
		result.Written = writtenByAll - result.Taken
	}
}

// expectedSpace returns an upper bound on the bytes that may become free soon. A writer that finds the disks full uses
// it to decide whether to wait or to fail. arrivalIndex is the raft index at which the writer began to wait. If it is
// 0, only the blocks that are already freed count.
func (s *Server) expectedSpace(leader *leaderState, arrivalIndex uint64) uint64 {
	if leader.lastCheck.Load().GetDeletionsStopped() {
		return 0
	}

	// When space is short, om evicts past versions in the background. Ask whether the eviction has caught up with the
	// writer's arrival before measuring, so that the measurement includes all that was evicted.
	isEvictionDone := s.history.HasExamined(arrivalIndex)
	measured := s.freeSpace()

	if !measured.IsShort() {
		return 0 // without a shortage, freed blocks stay on the disks for minutes, which is too long to wait
	}
	if measured.Free == 0 && !isEvictionDone {
		return measured.Capacity // nobody knows yet how much the eviction will free, so the only bound is everything
	}
	return measured.Coming // freed, but not yet deleted by the datanodes
}

// withReclaimable raises the free space of each of the nodes by what the store could reclaim there on demand, and
// returns nodes. Reclaimable are freed blocks that await their deletion, and past versions that may be evicted.
//
// om does not know which nodes have these blocks, so it assumes an even spread: if a tenth of all stored data is
// reclaimable, so is a tenth of the data on each node.
func (s *Server) withReclaimable(leader *leaderState, nodes []fleet.Status) []fleet.Status {
	awaitingDeletion := leader.blocks.BytesAwaitingDeletion()
	reclaimableBytes := awaitingDeletion + s.history.Evictable()
	if reclaimableBytes == 0 || leader.lastCheck.Load().GetDeletionsStopped() {
		return nodes
	}
	use, err := s.measureUse(leader)
	if err != nil {
		return nodes // without an estimate, count only the space that is really free
	}

	storedBytes := use.Datanodes.Blocks // without replicas and parity, like reclaimableBytes
	// The used space of a node has live bytes, and dead bytes that deleted blocks have left behind.
	liveBytes := use.Datanodes.Live
	deadBytes := use.Datanodes.Dead
	if storedBytes == 0 || liveBytes == 0 {
		return nodes
	}
	reclaimableShare := min(float64(reclaimableBytes)/float64(storedBytes), 1)
	liveShare := float64(liveBytes) / float64(liveBytes+deadBytes)
	for i, node := range nodes {
		nodes[i].Remaining += uint64(reclaimableShare * liveShare * float64(node.Used))
	}
	return nodes
}
