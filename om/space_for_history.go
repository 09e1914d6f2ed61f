package om

import (
	"time"

	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/om/history"
	"github.com/mini-ozone/mini-ozone/om/status"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// newHistory returns the service for undo windows, snapshots and forks. The state must be open.
func (s *Server) newHistory() *history.Service {
	if err := s.foreignUse.Load(s.foreignUseFile()); err != nil {
		s.log.Warn().Err(err).Msg("all files of other programs count as new, so eviction may wait for 15 minutes")
	}
	cfg := s.cfg.History
	cfg.YoungIsThrowaway = s.cfg.leniency().youngIsThrowaway
	cfg.IgnoresMassChanges = s.cfg.leniency().ignoresMassChanges
	return history.New(cfg, s.log, s.node, &s.member.Clocks, s.freeSpace, s.metrics.registry)
}

// freeSpace measures the space on om's disk and on the datanodes. These figures decide whether past versions have to be
// evicted. The result's Capacity is 0 if the space on the datanodes is unknown.
func (s *Server) freeSpace() (result history.Space) {
	// Space that other programs have only just taken may soon come back, whereas an eviction is final. So that space
	// still counts as free.
	recentlyTakenByOthers := s.sampleMetadataDisk()
	result.Metadata, result.MetadataFull = s.space.freeBeyondReserve(recentlyTakenByOthers)
	leader := s.currentTerm()
	if leader == nil {
		return result
	}

	// When a datanode deletes a block, the bytes move from AwaitingDeletion to Free. Read the two figures in that
	// order, or a block that is deleted in between would be in neither.
	result.AwaitingDeletion = leader.blocks.BytesAwaitingDeletion()
	nodes, anyIsAbsent, allHaveReported := s.datanodesInService(leader)
	if !allHaveReported {
		return result // partial figures would mislead, because the datanodes that have reported may be the full ones
	}
	s.addDatanodeSpace(&result, leader, nodes)
	result.WriterWaits = leader.blocks.WriterHasWaited()
	result.BeforeAbsence = s.absences.Note(time.Now(), result, anyIsAbsent)
	return result
}

// datanodesInService returns the state of the datanodes that are in service and answer, unless one of them has not
// sent a heartbeat yet. anyIsAbsent says that their figures lack a disk which has not been removed for good.
func (s *Server) datanodesInService(leader *leaderState) (nodes []fleet.Status, anyIsAbsent, allHaveReported bool) {
	for _, info := range leader.nodes.All() {
		node := s.view.Status(info.Node.Id)
		anyIsAbsent = anyIsAbsent || node.LacksDisk(info.State())
		if info.State() != ompb.InService {
			continue
		}
		if node.Seen.IsZero() && node.Health != fleet.Dead {
			return nil, false, false
		}
		if node.Health == fleet.Healthy {
			nodes = append(nodes, node)
		}
	}
	return nodes, anyIsAbsent, true
}

// addDatanodeSpace fills in how much space the nodes have, and who is using it up. All figures are bytes of objects,
// without replicas and parity.
func (s *Server) addDatanodeSpace(result *history.Space, leader *leaderState, nodes []fleet.Status) {
	current := leader.blocks.Usable(nodes, nil /* default redundancy */)
	result.Capacity = current.Capacity
	result.Free = current.Free
	result.Margin = current.Margin // what full disks must get back before they accept uploads again

	// Other programs share the disks. What they have held for long is kept apart from what they may soon give back.
	heldByOthers, recentlyTakenByOthers := s.spaceOfOtherPrograms(leader, nodes, current)
	result.Foreign = heldByOthers
	result.Taken = recentlyTakenByOthers

	// Recent writes are inferred from how the free space has fallen since earlier measurements. That includes the
	// writes of other programs, so subtract those to get the store's own.
	freeAndCapacity := current.Usable
	writtenByAll := leader.blocks.RecentlyWritten(freeAndCapacity)
	if writtenByAll > recentlyTakenByOthers {
		result.Written = writtenByAll - recentlyTakenByOthers
	}
}

// spaceOfOtherPrograms returns how much space for objects the store loses to other programs on the disks of the nodes.
// It tells apart what these programs have held for long, and what they have taken recently and may soon give back.
// current is the space that the nodes have now.
func (s *Server) spaceOfOtherPrograms(leader *leaderState, nodes []fleet.Status,
	current fleet.Usable) (heldForLong, takenRecently uint64) {
	// nodesIfGivenBack are the same nodes, with the recently taken space counted as free.
	nodesIfGivenBack, fractionHeldForLong := s.sampleDatanodeDisks(nodes)
	heldForLong = uint64(fractionHeldForLong * float64(current.Capacity))

	freeIfGivenBack := leader.blocks.Usable(nodesIfGivenBack, nil /* default redundancy */).Free
	if freeIfGivenBack > current.Free {
		takenRecently = freeIfGivenBack - current.Free
	}
	return heldForLong, takenRecently
}

// expectedSpace estimates how many bytes may become free soon. A writer that cannot get blocks uses the estimate to
// decide whether to wait or to fail. arrivalIndex is the raft index at which the writer began to wait.
//
// Space becomes free in two background steps: om evicts past versions, and the datanodes then delete their blocks.
// Normally only the bytes that have passed the first step count.
func (s *Server) expectedSpace(leader *leaderState, arrivalIndex uint64) uint64 {
	if leader.lastCheck.Load().GetDeletionsStopped() {
		return 0 // a check has found errors in the metadata, so no blocks are being deleted
	}

	// Has the eviction dealt with all past versions from before the writer's arrival? Ask before measuring, so that the
	// measurement includes all that was evicted.
	isEvictionDone := s.history.HasExamined(arrivalIndex)
	measured := s.freeSpace()

	if !measured.IsShort() {
		// Deletions are hurried only if the store as a whole is short of space. Otherwise they take minutes, which is
		// too long to wait.
		return 0
	}
	mayEvictMore := !isEvictionDone || (measured.WriterWaits && s.history.Evictable() > 0)
	if measured.Free == 0 && mayEvictMore {
		// With no space left at all, the eviction will free what it can. Nobody knows yet how much that is, so keep the
		// writer waiting with the highest possible figure.
		return measured.Capacity
	}
	return measured.AwaitingDeletion
}

// isFreeingSpace reports whether the store is short of space, and blocks that await their deletion will soon free some.
func (s *Server) isFreeingSpace(leader *leaderState) bool {
	const ignoreFutureEvictions = 0 // no past version is older than this raft index, so none is waited for
	return leader.blocks.IsFreeing(s.expectedSpace(leader, ignoreFutureEvictions))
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
		return nodes // there is nothing to delete, or a failed check of the metadata forbids deletions
	}
	use, err := s.measureUse(leader)
	if err != nil {
		return nodes // without an estimate, count only the space that is really free
	}

	share := shareOfUsedSpace(reclaimableBytes, use)
	for i, node := range nodes {
		nodes[i].Remaining += uint64(share * float64(node.Used))
	}
	return nodes
}

// shareOfUsedSpace estimates which fraction of the datanodes' used disk space is taken by blocks with a total size of
// blockBytes.
//
// Only part of the used space holds live blocks. The rest is dead space, which deleted blocks have left behind. So if
// the given blocks are 10% of all blocks, and 80% of the used space is live, the result is 8%.
func shareOfUsedSpace(blockBytes uint64, use status.Space) float64 {
	allBlockBytes := use.Datanodes.BlockBytes // without replicas and parity, like blockBytes
	liveSpace := use.Datanodes.LiveBytes
	usedSpace := liveSpace + use.Datanodes.DeadBytes
	if allBlockBytes == 0 || liveSpace == 0 {
		return 0
	}
	shareOfBlocks := min(float64(blockBytes)/float64(allBlockBytes), 1)
	liveShare := float64(liveSpace) / float64(usedSpace)
	return shareOfBlocks * liveShare
}
