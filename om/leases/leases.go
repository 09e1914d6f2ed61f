// Package leases gives out job leases, so that only one gateway at a time does a job such as the backup, and keeps what
// the holders report. All of it is in the leader's memory, for one term.
//
// Invariant: at any time, at most one holder believes that it has the lease on a job. A holder counts the period from
// before it asked, and the leader from after it has confirmed that it leads. A new leader does not know the leases of
// its predecessor, so for one period it only renews them.
package leases

import (
	"cmp"
	"errors"
	"io/fs"
	"maps"
	"os"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/system/atomicfile"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Period is how long a job lease lasts.
const Period = 15 * time.Second

const (
	maxJobs    = 2000
	maxRequest = 16 << 10 // bytes
)

// Board holds the leases and reports of one term. It is safe for concurrent use.
type Board struct {
	termStart time.Time
	// An om without peers has this file while another process than its own may hold a lease. Without the file, its
	// own process need not wait after a start. It is "" for an om with peers.
	guestFile string

	mu             sync.Mutex
	hasGuestFile   bool
	guestLeasesEnd time.Time // when the last lease of another process ends
	jobs           map[string]*job
}

type job struct {
	holder     string
	leaseEnd   time.Time
	report     *ompb.JobReport // nil: none yet
	doneUpTo   time.Time       // everything before it is done; without isLagKnown, when the job was first seen
	isLagKnown bool
}

// New returns an empty table of job leases for a leader whose term begins now.
//
// Leases are kept only in memory, so a gateway in another process (a "guest") may still hold a lease that the new
// leader does not know. An om without peers can rule that out, because it keeps a marker file at the path guestFile
// while guests hold leases. An om with peers passes "".
func New(now time.Time, guestFile string) *Board {
	board := &Board{termStart: now, guestFile: guestFile, jobs: map[string]*job{}}
	if guestFile != "" {
		if _, err := os.Stat(guestFile); errors.Is(err, fs.ErrNotExist) {
			return board // no guest has a lease
		}
		board.hasGuestFile = true // also the safe assumption if Stat has failed for another reason
	}
	board.guestLeasesEnd = now.Add(Period) // by then, any unknown lease has expired
	return board
}

// Lease grants, renews or releases the lease on a job, and keeps the progress report that comes with the request. An
// empty JobLease means that the sender does not have the lease.
//
// Only the raft leader may grant leases. The caller must have confirmed this om's leadership after the request arrived.
func (b *Board) Lease(now time.Time, req *ompb.LeaseJob) (*ompb.JobLease, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	entry := b.jobs[req.Job]

	hasNames := req.Job != "" && req.Holder != ""
	isValid := hasNames && proto.Size(req) <= maxRequest
	tooManyJobs := entry == nil && len(b.jobs) >= maxJobs
	if !isValid || tooManyJobs {
		return nil, ozerr.New(ozerr.InvalidArgument, "a job needs a name, a holder and a short report, "+
			"and there can be at most %d jobs", maxJobs)
	}

	if entry == nil {
		entry = &job{doneUpTo: now} // until a new job reports progress, its lag is measured from now
	}
	if entry.holder != req.Holder && b.mayHaveOtherHolder(now, entry, req) {
		return &ompb.JobLease{}, nil
	}

	// A holder outside om's own process (a "guest") survives a restart of om. Note on disk that there is such a holder
	// before granting the lease, so that the restarted om waits for the lease to expire.
	if err := b.updateGuestFile(now, req); err != nil {
		return nil, ozerr.Wrap(ozerr.Unavailable, err, "record the lease on job %s", req.Job)
	}
	b.jobs[req.Job] = entry
	entry.recordReport(now, req.Report)

	if req.Release {
		entry.holder = ""
		entry.leaseEnd = now
		return &ompb.JobLease{}, nil
	}
	entry.holder = req.Holder
	entry.leaseEnd = now.Add(Period)
	return &ompb.JobLease{PeriodNs: int64(Period)}, nil
}

// mayHaveOtherHolder reports whether somebody other than the sender of req may have the lease on a job. The caller has
// checked that the sender is not the holder on record.
func (b *Board) mayHaveOtherHolder(now time.Time, entry *job, req *ompb.LeaseJob) bool {
	hasKnownHolder := now.Before(entry.leaseEnd)
	return hasKnownHolder || b.mayHaveUnknownHolder(now, req)
}

// mayHaveUnknownHolder reports whether somebody other than the sender of req may still have a lease from before this
// leader's term. Leases are kept only in memory, so a new or restarted leader has no record of them.
func (b *Board) mayHaveUnknownHolder(now time.Time, req *ompb.LeaseJob) bool {
	if !now.Before(b.termStart.Add(Period)) {
		return false // all such leases have expired
	}
	if req.Held {
		return false // the sender itself has the old lease, and is renewing it
	}
	if req.OwnProcess {
		// The sender is the gateway inside om's own process. Any lease that this gateway had died with the previous
		// process. So only a gateway in another process (a "guest") can be a rival.
		return now.Before(b.guestLeasesEnd)
	}
	return true
}

// updateGuestFile maintains a marker file, which tells om after a restart that a guest may still hold a lease. A guest
// is any process other than om's own. Call it before granting r: a guest's request creates the file, and a request from
// om's own process removes it once all leases of guests have expired.
func (b *Board) updateGuestFile(now time.Time, r *ompb.LeaseJob) error {
	if b.guestFile == "" {
		return nil
	}
	switch {
	case !r.OwnProcess:
		if !b.hasGuestFile {
			if _, err := atomicfile.CreateFile(b.guestFile, nil); err != nil {
				return err
			}
		}
		b.hasGuestFile = true
		b.guestLeasesEnd = now.Add(Period)
	case b.hasGuestFile && now.After(b.guestLeasesEnd):
		b.hasGuestFile = false
		_ = os.Remove(b.guestFile) // if it stays, the next start waits for one period
	}
	return nil
}

// recordReport keeps the latest progress report of the job, if there is one.
//
// report.AgeNs is the job's lag: five minutes mean that all work older than five minutes is done. The lag is stored as
// a point in time, so that a job which stops reporting it is seen to fall further and further behind.
func (j *job) recordReport(now time.Time, report *ompb.JobReport) {
	if report == nil {
		return
	}
	j.report = report
	if report.AgeNs != nil {
		lag := time.Duration(report.GetAgeNs())
		j.doneUpTo = now.Add(-lag)
		j.isLagKnown = true
	}
}

// Expect makes a job appear in Status even if no gateway works on it. r stands in for the job's report until a holder
// sends a real one. Until then, the job's lag is measured from the start of this leader's term.
func (b *Board) Expect(name string, r *ompb.JobReport) {
	b.mu.Lock()
	defer b.mu.Unlock()
	j := cmp.Or(b.jobs[name], &job{doneUpTo: b.termStart})
	b.jobs[name] = j
	j.report = cmp.Or(j.report, r)
}

// Forget removes a job, unless somebody has its lease.
func (b *Board) Forget(now time.Time, name string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if j := b.jobs[name]; j != nil && !now.Before(j.leaseEnd) {
		delete(b.jobs, name)
	}
}

// Status returns the status of each job that has a report, sorted by name.
func (b *Board) Status(now time.Time) (all []*ompb.JobStatus) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(b.jobs)) {
		if entry := b.jobs[name]; entry.report != nil {
			all = append(all, entry.status(name, now))
		}
	}
	return all
}

// status returns the job's last report with an up-to-date age, and whether the job is running or late. The age says how
// far the job is behind: five minutes mean that all work older than five minutes is done.
func (j *job) status(name string, now time.Time) *ompb.JobStatus {
	report := proto.CloneOf(j.report)
	ageNs := int64(now.Sub(j.doneUpTo))

	// If the job has never said how far it is behind, ageNs is merely the time since the job was first seen. That is
	// enough to detect a late job, but would be misleading in the report.
	if j.isLagKnown {
		report.AgeNs = &ageNs
	}
	return &ompb.JobStatus{Job: name, Report: report, Running: now.Before(j.leaseEnd), Late: ageNs > report.LateAfterNs}
}
