package om

import (
	"context"
	"path/filepath"
	"time"

	"github.com/mini-ozone/mini-ozone/om/leases"
	"github.com/mini-ozone/mini-ozone/om/state"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// newJobBoard returns the job leases of a term that begins now. An om without peers notes in a file whether gateways in
// other processes hold leases. If none do, it need not wait for old leases to expire after a restart.
func (s *Server) newJobBoard() *leases.Board {
	if len(s.cfg.Peers) > 1 {
		return leases.New(time.Now(), "")
	}
	return leases.New(time.Now(), filepath.Join(s.cfg.Dir, "job-guests"))
}

// leaseJob grants, renews or releases a lease, which is a gateway's exclusive right to run a job such as the backup. A
// response without a lease period tells the gateway that it must not run the job.
func (s *Server) leaseJob(ctx context.Context, leader *leaderState, req *ompb.LeaseJob) (*ompb.Response, error) {
	// A leader that has been deposed without noticing could give the job to a second gateway.
	if err := s.confirmLeadership(ctx, leader); err != nil {
		return nil, err
	}
	// A store that was restored from a backup runs no jobs until an operator resumes it.
	if paused, err := s.node.Read(state.Paused); paused || err != nil {
		return &ompb.Response{}, err
	}

	lease, err := leader.jobs.Lease(time.Now(), req)
	resp := &ompb.Response{Result: &ompb.Response_JobLease{JobLease: lease}}
	if err != nil {
		return resp, err
	}
	isGranted := lease.GetPeriodNs() > 0
	if isGranted && req.Job == ompb.BackupJob {
		s.expectContinuousBackup(ctx) // from now on, the status warns if the backup stops
	}
	return resp, nil
}

// expectContinuousBackup records in the tables that the store has a continuous backup. The status can then warn if that
// backup stops, even after a restart of om.
func (s *Server) expectContinuousBackup(ctx context.Context) {
	if isRecorded := s.backupNeeds().GetContinuous(); isRecorded {
		return
	}
	// If this fails, the next renewal of the backup job's lease tries again.
	_, _ = s.node.Change(ctx, ompb.New(&ompb.ExpectBackup{Continuous: true}))
}

// backupNeeds returns what the store expects of its backup, for example that a continuous backup is running. It returns
// nil if no expectations have been recorded.
func (s *Server) backupNeeds() *ompb.BackupNeeds {
	needs, _ := s.node.Read(func(tx *table.Txn) *ompb.BackupNeeds { // fails only during shutdown
		if state.Paused(tx) {
			return nil // a restored store runs no jobs until an operator resumes it, so no backup can be expected
		}
		return table.Backup.Get(tx, nil)
	})
	return needs
}

// refreshJobStatus brings the list of the jobs that gateways run up to date, and returns the progress of each job. It
// returns nil if this om does not lead.
func (s *Server) refreshJobStatus() []*ompb.JobStatus {
	leader := s.currentTerm()
	if leader == nil {
		return nil
	}
	s.reconcileBackupJob(leader.jobs)
	return s.withReplications(leader.jobs.Status(time.Now()))
}

// reconcileBackupJob adds the backup job to jobs or removes it, depending on whether the tables say that a continuous
// backup is expected. Jobs are kept only in memory, so a restart of om would otherwise hide a backup that has stopped.
func (s *Server) reconcileBackupJob(jobs *leases.Board) {
	needs := s.backupNeeds()
	if needs == nil { // nothing is known either way
		return
	}
	if !needs.Continuous {
		jobs.Forget(time.Now(), ompb.BackupJob)
		return
	}
	// This report is shown until a gateway sends a real one.
	jobs.Expect(ompb.BackupJob, &ompb.JobReport{Title: "Backup", LateAfterNs: int64(2 * leases.Period),
		Error: `no gateway has begun the backup yet; if this lasts, ` +
			`start the store with OZONE_BACKUP_TO again, or run "ozone backup forget"`})
}

func (s *Server) reportedJobs() []*ompb.JobStatus {
	if t := s.currentTerm(); t != nil {
		return t.jobs.Status(time.Now())
	}
	return nil
}
