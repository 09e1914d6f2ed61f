package om

import (
	"time"

	"github.com/mini-ozone/mini-ozone/om/blocks"
	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/om/history"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// newHistory returns the service for undo windows, snapshots and forks. The state must be open.
func (s *Server) newHistory() *history.Service {
	cfg := s.cfg.History
	cfg.Settle = blocks.ShortGrace + 5*time.Second // for a round of the collector, and for a heartbeat
	return history.New(cfg, s.log, s.node, &s.member.Clocks, s.freeSpace, s.metrics.registry)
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
	room := t.blocks.Room(nodes, nil)
	r.Capacity, r.Free, r.Least = room.Capacity, room.Free, room.Reserved
	return r
}
