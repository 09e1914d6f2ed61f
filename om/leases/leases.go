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
	began time.Time
	// An om without peers has this file while another process than its own may hold a lease. Without the file, its
	// own process need not wait after a start. It is "" for an om with peers.
	guestFile string

	mu           sync.Mutex
	hasGuestFile bool
	guestUntil   time.Time // when the last lease of another process ends
	jobs         map[string]*job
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
	board := &Board{began: now, guestFile: guestFile, jobs: map[string]*job{}}
	if guestFile != "" {
		if _, err := os.Stat(guestFile); errors.Is(err, fs.ErrNotExist) {
			return board // no guest has a lease
		}
		board.hasGuestFile = true // also the safe assumption if Stat has failed for another reason
	}
	board.guestUntil = now.Add(Period) // by then, any unknown lease has expired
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
	if now.Before(entry.leaseEnd) {
		return true
	}

	// There may also be a lease from before this leader's term, of which it has no record.
	oldLeasesEnd := b.began.Add(Period)
	switch {
	case !now.Before(oldLeasesEnd):
		return false
	case req.Held:
		return false // the sender itself has that lease, and is renewing it
	case req.OwnProcess:
		// The sender runs in the same process as om, so its predecessor ended when om restarted. That leaves holders in
		// other processes, whose leases are over by guestUntil.
		return now.Before(b.guestUntil)
	default:
		return true
	}
}

// updateGuestFile creates or removes the guest file before r is granted. A guest is any process other than om's own.
// After a restart, the file tells om that a guest may still have a lease.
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
		b.guestUntil = now.Add(Period)
	case b.hasGuestFile && now.After(b.guestUntil):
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

// Expect gives a job a report, unless a holder has sent one in this term.
func (b *Board) Expect(name string, r *ompb.JobReport) {
	b.mu.Lock()
	defer b.mu.Unlock()
	j := cmp.Or(b.jobs[name], &job{doneUpTo: b.began})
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

// Status returns the jobs that have been reported, by name.
func (b *Board) Status(now time.Time) (all []*ompb.JobStatus) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(b.jobs)) {
		j := b.jobs[name]
		if j.report == nil {
			continue
		}
		// The job has done everything before j.doneUpTo. If it has never been complete, j.doneUpTo is when it was first
		// seen: that can make the job late, but is not reported as its age.
		age := int64(now.Sub(j.doneUpTo))
		r := proto.CloneOf(j.report)
		if j.isLagKnown {
			r.AgeNs = &age
		}
		running := now.Before(j.leaseEnd)
		late := age > r.LateAfterNs
		all = append(all, &ompb.JobStatus{Job: name, Report: r, Running: running, Late: late})
	}
	return all
}
