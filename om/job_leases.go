package om

import (
	"context"
	"path/filepath"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/jobs"
	"github.com/mini-ozone/mini-ozone/om/raftnode"
	"github.com/mini-ozone/mini-ozone/om/state"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// newJobBoard returns the job leases of a term that begins now.
func (s *Server) newJobBoard() *jobs.Board {
	if len(s.cfg.Peers) > 1 {
		return jobs.New(time.Now(), "")
	}
	return jobs.New(time.Now(), filepath.Join(s.cfg.Dir, "job-guests"))
}

// leaseJob answers LeaseJob. An om that has been deposed without noticing it must not give out leases.
func (s *Server) leaseJob(ctx context.Context, t *leaderState, req *ompb.LeaseJob) (*ompb.Response, error) {
	if err := s.node.ReadIndex(ctx); err != nil {
		return nil, err
	}
	if s.currentTerm() != t {
		return nil, ozerr.New(ozerr.NotLeader, "leadership changed")
	}
	if paused, err := raftnode.Read(s.node, state.Paused); paused || err != nil {
		return &ompb.Response{}, err
	}
	lease, err := t.jobs.Lease(time.Now(), req)
	return &ompb.Response{Result: &ompb.Response_JobLease{JobLease: lease}}, err
}

// jobStatus returns how far the jobs are; nothing if this om does not lead.
func (s *Server) jobStatus() []*ompb.JobStatus {
	if s.currentTerm() == nil {
		return nil
	}
	return s.withReplications(s.reportedJobs())
}

func (s *Server) reportedJobs() []*ompb.JobStatus {
	if t := s.currentTerm(); t != nil {
		return t.jobs.Status(time.Now())
	}
	return nil
}
