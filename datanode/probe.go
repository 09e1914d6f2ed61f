package datanode

import (
	"context"
	"os"
	"sync"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// probe answers "dn.Probe", a health check. It tests the disks, and returns once a heartbeat has carried the findings
// to om's leader.
func (s *Server) probe(ctx context.Context, req *dnpb.ProbeRequest) (*dnpb.ProbeResponse, error) {
	if err := s.checkNode(req.GetNode()); err != nil {
		return nil, err
	}
	if err := s.store.ProbeDisks(ctx, req.GetWrite()); err != nil {
		return nil, err
	}
	if err := s.reportToLeader(ctx, req.GetTerm()); err != nil {
		return nil, err
	}
	hostname, _ := os.Hostname() // after an error, the response has no name
	return &dnpb.ProbeResponse{Hostname: hostname}, nil
}

// reportToLeader triggers heartbeats until om's leader in the given raft term knows the current state of this datanode.
func (s *Server) reportToLeader(ctx context.Context, leaderTerm uint64) error {
	// A heartbeat that is already on its way may be out of date. Only those that are built after this call count.
	probeNumber := s.probes.begin()
	for {
		isReported, leaderAnswered := s.probes.poll(probeNumber, leaderTerm)
		if isReported {
			return nil
		}
		s.heartbeatSoon()
		select {
		case <-leaderAnswered:
		case <-ctx.Done():
			return ozerr.Ended(ctx, "reporting to the leader")
		}
	}
}

// probes lets a probe wait for a heartbeat that was put together after the probe had begun.
type probes struct {
	mu             sync.Mutex
	begun          uint64        // the number of the latest probe
	lastReported   uint64        // the latest probe that a heartbeat has covered
	reportedInTerm uint64        // of the leader that has taken this heartbeat
	leaderAnswered chan struct{} // closed at the next response of a leader; nil: no probe waits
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

// poll reports whether the findings of a health probe have reached om's leader in the given raft term. If they have
// not, it also returns a channel that is closed when a leader next answers a heartbeat.
func (p *probes) poll(probeNumber, leaderTerm uint64) (isReported bool, leaderAnswered <-chan struct{}) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if probeNumber <= p.lastReported && p.reportedInTerm == leaderTerm {
		return true, nil
	}
	if p.leaderAnswered == nil { // all waiting probes share one channel
		p.leaderAnswered = make(chan struct{})
	}
	return false, p.leaderAnswered
}

// handleResponse wakes the health probes that are waiting for their findings to reach om's leader. Probes are numbered
// in order, and lastProbe is the last one that began before the heartbeat hb was built.
func (p *probes) handleResponse(lastProbe uint64, hb *dnpb.Heartbeat, response *dnpb.HeartbeatResponse) {
	if !response.GetLeader() {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()

	// One heartbeat is not always enough, for example if there are more bad blocks than it can carry.
	if leaderKnowsEverything(hb, response) {
		p.lastReported = lastProbe
		p.reportedInTerm = response.Term // each probe waits for the leader of a particular raft term
	}

	// Wake the probes in either case. Those that are not done will request another heartbeat.
	if p.leaderAnswered != nil {
		close(p.leaderAnswered)
		p.leaderAnswered = nil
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
