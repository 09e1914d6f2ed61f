package datanode

import (
	"context"
	"os"
	"sync"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// probe answers "dn.Probe". It checks the disks, and returns once the leader has received an up-to-date heartbeat.
func (s *Server) probe(ctx context.Context, req *dnpb.ProbeRequest) (*dnpb.ProbeResponse, error) {
	if err := s.checkNode(req.GetNode()); err != nil {
		return nil, err
	}
	if err := s.store.ProbeDisks(ctx, req.GetWrite()); err != nil {
		return nil, err
	}
	number := s.probes.begin()
	for {
		next := s.probes.pending(number, req.GetTerm())
		if next == nil { // the leader has the heartbeat
			hostname, _ := os.Hostname() // after an error, the response has no name
			return &dnpb.ProbeResponse{Hostname: hostname}, nil
		}
		s.heartbeatSoon()
		select {
		case <-next:
		case <-ctx.Done():
			return nil, ozerr.Ended(ctx, "reporting to the leader")
		}
	}
}

// probes lets a probe wait for a heartbeat that was put together after the probe had begun.
type probes struct {
	mu       sync.Mutex
	begun    uint64        // the number of the latest probe
	reported uint64        // the latest probe that a heartbeat has covered
	term     uint64        // of the leader that has taken this heartbeat
	next     chan struct{} // closed at the next response of a leader; nil: no probe waits
}

// begin returns the number of a new probe.
func (p *probes) begin() uint64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.begun++
	return p.begun
}

// latest returns the number of the last probe that has begun.
func (p *probes) latest() uint64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.begun
}

// pending returns nil if the probe with this number is done. Otherwise it returns a channel on which the caller should
// wait before asking again. The channel is closed when a leader next answers a heartbeat.
//
// A probe is a health check by om. It is done once the leader of the given term has received a fresh heartbeat. Probes
// are numbered in order, and p.reported is the last one for which such a heartbeat has arrived.
func (p *probes) pending(number, term uint64) <-chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.reported >= number && p.term == term {
		return nil
	}
	if p.next == nil {
		p.next = make(chan struct{})
	}
	return p.next
}

// handleResponse wakes the waiting probes when the leader has answered the heartbeat hb.
//
// A probe is a health check that waits until the leader knows the current state of this datanode. Probes are numbered
// in the order in which they begin. Those up to lastProbe began before hb was built, so they are done if hb has told
// the leader everything.
func (p *probes) handleResponse(lastProbe uint64, hb *dnpb.Heartbeat, response *dnpb.HeartbeatResponse) {
	if !response.GetLeader() {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if leaderKnowsEverything(hb, response) {
		p.reported = lastProbe
		p.term = response.Term
	}
	if p.next != nil {
		close(p.next)
		p.next = nil
	}
}

// leaderKnowsEverything reports whether the leader has a complete picture of this datanode after receiving hb.
func leaderKnowsEverything(hb *dnpb.Heartbeat, response *dnpb.HeartbeatResponse) bool {
	if hb.ReportedTerm != response.Term {
		return false // hb was built for the previous leader, and omits the damage that was already reported there
	}
	if len(hb.BadBlocks) >= maxBadSent {
		return false // there may be more bad blocks than fit into one heartbeat
	}
	return !response.WantFullReport
}
