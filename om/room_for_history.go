package om

import (
	"path/filepath"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/system/dirsize"
	"github.com/mini-ozone/mini-ozone/om/blocks"
	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/om/history"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// newHistory returns the service for undo windows, snapshots and forks. The state must be open.
func (s *Server) newHistory() *history.Service {
	cfg := s.cfg.History
	cfg.Settle = blocks.ShortGrace + 5*time.Second // for a round of the collector, and for a heartbeat
	return history.New(cfg, s.log, s.node, &s.member.Clocks, s.roomForHistory, s.metrics.registry)
}

// freeSpace returns the room on om's disk, and on the datanodes that can get new blocks.
func (s *Server) freeSpace() (r history.Room) {
	r.Metadata, r.MetadataFull = s.space.spare()
	t := s.currentTerm()
	if t == nil {
		return r
	}
	var nodes []fleet.Status
	for _, info := range t.nodes.All() {
		n := s.view.Status(info.Node.Id)
		switch {
		case n.Health == fleet.Dead || info.State() != ompb.InService:
		case n.Seen.IsZero(): // the others may be the full ones
			return r
		default:
			nodes = append(nodes, n)
		}
	}
	usable := t.blocks.Usable(nodes, nil)
	r.Capacity = usable.Capacity
	r.Free = usable.Free
	r.Least = usable.Margin
	return r
}

// roomForHistory is freeSpace with the causes of a shortage. They are judged last, so that they cover the figures.
func (s *Server) roomForHistory() history.Room {
	r := s.freeSpace()
	s.noteForeignUse()
	r.Taken, r.MetadataTaken = s.foreignUse.data.Recent(), s.foreignUse.metadata.Recent()
	return r
}

// noteForeignUse records the free space. om may share a disk with datanodes, so its files count there too.
func (s *Server) noteForeignUse() {
	nodes := s.view.Nodes()
	own := func() uint64 {
		bytes := s.ownBytes()
		for _, n := range nodes {
			for _, disk := range n.Disks {
				bytes += disk.Used
			}
		}
		return bytes
	}
	capacity, free := fleet.Space(nodes)
	s.foreignUse.data.Note(time.Now(), capacity, free, own)
	capacity, free, _ = s.space.figures()
	s.foreignUse.metadata.Note(time.Now(), capacity, free, s.ownBytes)
}

// ownBytes returns the size of om's files. om's directory may be a whole disk, with files of other programs too.
func (s *Server) ownBytes() (bytes uint64) {
	for _, folder := range []string{"log", "table", "snapshot", "backup"} {
		bytes += dirsize.Of(filepath.Join(s.cfg.Dir, folder))
	}
	return bytes
}
