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
	if err := s.set.ProbeDisks(ctx, req.GetWrite()); err != nil {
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

// pending returns nil if the leader of the term has received a heartbeat that was built after the probe with this
// number began. Otherwise it returns a channel that is closed at a leader's next response, when the caller should ask
// again.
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

// handleResponse wakes the waiting probes when the leader has answered the heartbeat hb. A probe waits until the
// leader knows the current state of this datanode. Probes are numbered, and number is the last one that began before hb
// was built. If hb has told the leader everything, the probes up to that number are done.
func (p *probes) handleResponse(number uint64, hb *dnpb.Heartbeat, response *dnpb.HeartbeatResponse) {
	if !response.GetLeader() {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	// The first heartbeat to a new leader still has the old term, and lacks the damage that only the old leader was
	// told. A full list of bad blocks may have left some out.
	knowsAllDamage := hb.ReportedTerm == response.Term && len(hb.BadBlocks) < maxBadSent
	if knowsAllDamage && !response.WantFullReport {
		p.reported = number
		p.term = response.Term
	}
	if p.next != nil {
		close(p.next)
		p.next = nil
	}
}
