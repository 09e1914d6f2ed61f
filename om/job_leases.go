package om

import (
	"context"
	"path/filepath"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/leases"
	"github.com/mini-ozone/mini-ozone/om/raftnode"
	"github.com/mini-ozone/mini-ozone/om/state"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// newJobBoard returns the job leases of a term that begins now.
func (s *Server) newJobBoard() *leases.Board {
	if len(s.cfg.Peers) > 1 {
		return leases.New(time.Now(), "")
	}
	return leases.New(time.Now(), filepath.Join(s.cfg.Dir, "job-guests"))
}

// leaseJob answers LeaseJob. An om that has been deposed without noticing it must not give out leases.
func (s *Server) leaseJob(ctx context.Context, t *leaderState, req *ompb.LeaseJob) (*ompb.Response, error) {
	if err := s.node.ReadIndex(ctx); err != nil {
		return nil, err
	}
	if s.currentTerm() != t {
		return nil, ozerr.New(ozerr.NotLeader, "leadership changed")
	}
	if paused, err := raftnode.Read(s.node, state.Paused); paused || err != nil { // paused after a restore
		return &ompb.Response{}, err
	}
	lease, err := t.jobs.Lease(time.Now(), req)
	resp := &ompb.Response{Result: &ompb.Response_JobLease{JobLease: lease}}
	if err != nil {
		return resp, err
	}
	runsBackup := req.Job == ompb.BackupJob && lease.GetPeriodNs() > 0 // the lease was granted
	if runsBackup && !s.backupNeeds().GetContinuous() {
		// Record that a backup is expected, so that the status reports its absence even after a restart.
		// If this fails, the next renewal tries again.
		_, _ = s.node.Change(ctx, ompb.New(&ompb.ExpectBackup{Continuous: true}))
	}
	return resp, nil
}

// backupNeeds returns nil if om has not recorded any, or the store is paused.
func (s *Server) backupNeeds() *ompb.BackupNeeds {
	needs, _ := raftnode.Read(s.node, func(tx *table.Txn) *ompb.BackupNeeds { // fails only during shutdown
		if state.Paused(tx) {
			return nil
		}
		return table.Backup.Get(tx, nil)
	})
	return needs
}

// jobStatus returns the progress of the jobs, or nil if this om does not lead. Job reports are kept only in memory. The
// tables record whether a backup is expected, so that a stopped backup is still reported after a restart.
func (s *Server) jobStatus() []*ompb.JobStatus {
	t := s.currentTerm()
	if t == nil {
		return nil
	}
	if needs := s.backupNeeds(); needs.GetContinuous() {
		t.jobs.Expect(ompb.BackupJob, &ompb.JobReport{Title: "Backup", LateAfterNs: int64(2 * leases.Period),
			Error: `no gateway has begun the backup yet; if this lasts, ` +
				`start the store with OZONE_BACKUP_TO again, or run "ozone backup forget"`})
	} else if needs != nil { // the tables say that no continuous backup is expected
		t.jobs.Forget(time.Now(), ompb.BackupJob)
	}
	return s.withReplications(t.jobs.Status(time.Now()))
}

func (s *Server) reportedJobs() []*ompb.JobStatus {
	if t := s.currentTerm(); t != nil {
		return t.jobs.Status(time.Now())
	}
	return nil
}
