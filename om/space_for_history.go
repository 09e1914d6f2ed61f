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

// freeSpace returns the space on om's disk, and on the datanodes that can get new blocks. The eviction of history goes
// by these figures.
func (s *Server) freeSpace() (r history.Space) {
	r.Metadata, r.MetadataFull = s.space.spare(s.takenOfMetadataDisk())
	t := s.currentTerm()
	if t == nil {
		return r
	}
	// The bytes that are about to be freed are read before the free space. In the other order, a block that is deleted
	// in between would be in neither figure.
	r.Coming = t.blocks.Coming()
	var nodes []fleet.Status
	for _, info := range t.nodes.All() {
		n := s.view.Status(info.Node.Id)
		switch {
		case n.Health == fleet.Dead || info.State() != ompb.InService:
			continue
		case n.Seen.IsZero():
			// The space stays unknown until this datanode has reported, because the others may be the full ones.
			return r
		default:
			nodes = append(nodes, n)
		}
	}
	usable := t.blocks.Usable(nodes, nil)
	r.Capacity = usable.Capacity
	r.Free = usable.Free
	r.Margin = usable.Margin
	// Foreign is what other programs have had on the disks for a while, and Taken is what they have taken lately.
	undisturbed, foreign := s.withoutForeignUse(nodes)
	r.Foreign = uint64(foreign * float64(usable.Capacity))
	freeIfUndisturbed := t.blocks.Usable(undisturbed, nil).Free
	r.Taken = max(freeIfUndisturbed, r.Free) - r.Free
	// The disks do not say who has written, so what other programs have taken is subtracted.
	writtenByAll := t.blocks.Written(usable.Usable)
	r.Written = max(writtenByAll, r.Taken) - r.Taken
	return r
}

// expectedSpace returns how many bytes may become free soon. That tells a writer on full disks whether to wait.
// arrival is the raft index at which the writer began to wait. If arrival is 0, only blocks that are freed count.
func (s *Server) expectedSpace(t *leaderState, arrival uint64) uint64 {
	if t.lastCheck.Load().GetDeletionsStopped() {
		return 0
	}
	// isExamined says that the eviction of history has run since the writer arrived, and has nothing more to evict. It
	// is read before the free space, so that the figures include what was evicted.
	isExamined := s.history.HasExamined(arrival)
	switch r := s.freeSpace(); {
	case !r.IsShort(): // without a shortage, freed blocks stay for minutes, which is too long to wait
		return 0
	case r.Free == 0 && !isExamined: // the next eviction of history could free any amount
		return r.Capacity
	default:
		return r.Coming // freed, but not yet deleted by the datanodes
	}
}

// withReclaimable adds the freed blocks and the history that may be evicted to the free space of the nodes. Where these
// blocks are is not known, so each node gets a part in proportion to the blocks that it has.
func (s *Server) withReclaimable(t *leaderState, nodes []fleet.Status) []fleet.Status {
	reclaimable := t.blocks.Coming() + s.history.Evictable()
	if reclaimable == 0 || t.lastCheck.Load().GetDeletionsStopped() {
		return nodes
	}
	use, err := s.measureUse(t)
	if err != nil {
		return nodes
	}
	stored := use.Datanodes
	if stored.Blocks == 0 || stored.Live == 0 {
		return nodes
	}
	// Of a node's used bytes, liveShare belongs to blocks that have not been deleted, and reclaimableShare of those can
	// be freed. Both shares are averages of the whole store.
	reclaimableShare := min(float64(reclaimable)/float64(stored.Blocks), 1)
	liveShare := float64(stored.Live) / float64(stored.Live+stored.Dead)
	for i, n := range nodes {
		nodes[i].Remaining += uint64(reclaimableShare * liveShare * float64(n.Used))
	}
	return nodes
}
