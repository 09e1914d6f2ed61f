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

	mu         sync.Mutex
	hasFile    bool
	guestUntil time.Time // when the last lease of another process ends
	jobs       map[string]*job
}

type job struct {
	holder      string
	leaseEnd    time.Time
	report      *ompb.JobReport // nil: none yet
	doneUpTo    time.Time       // everything before it is done; without wasComplete, when the job was first seen
	wasComplete bool
}

// New returns the board of a term that begins now. For guestFile, see Board.
func New(now time.Time, guestFile string) *Board {
	b := &Board{began: now, guestFile: guestFile, jobs: map[string]*job{}}
	// Only the certain absence of the file proves that no other process has a lease from before this start.
	if _, err := os.Stat(guestFile); guestFile == "" || !errors.Is(err, fs.ErrNotExist) {
		b.hasFile = guestFile != ""
		b.guestUntil = now.Add(Period)
	}
	return b
}

// Lease grants, renews or releases the lease on a job, and keeps the holder's report. The caller must have confirmed,
// after the request arrived, that it leads.
func (b *Board) Lease(now time.Time, r *ompb.LeaseJob) (*ompb.JobLease, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	j := b.jobs[r.Job]
	hasNames := r.Job != "" && r.Holder != ""
	isValid := hasNames && proto.Size(r) <= maxRequest
	tooManyJobs := j == nil && len(b.jobs) >= maxJobs
	if !isValid || tooManyJobs {
		return nil, ozerr.New(ozerr.InvalidArgument, "a job needs a name, a holder and a short report, "+
			"and there can be at most %d jobs", maxJobs)
	}
	j = cmp.Or(j, &job{doneUpTo: now})
	if j.holder != r.Holder && b.mayHaveHolder(now, j, r) {
		return &ompb.JobLease{}, nil // without a period, this is a refusal
	}
	// A lease of another process is noted on disk first, so that om still respects it after a restart.
	if err := b.noteGuests(now, r); err != nil {
		return nil, ozerr.Wrap(ozerr.Unavailable, err, "record the lease on job %s", r.Job)
	}
	b.jobs[r.Job] = j
	j.note(now, r.Report)
	if r.Release {
		j.holder = ""
		j.leaseEnd = now
		return &ompb.JobLease{}, nil
	}
	j.holder = r.Holder
	j.leaseEnd = now.Add(Period)
	return &ompb.JobLease{PeriodNs: int64(Period)}, nil
}

// mayHaveHolder reports whether somebody other than the sender of r may have the lease on a job.
func (b *Board) mayHaveHolder(now time.Time, j *job, r *ompb.LeaseJob) bool {
	if now.Before(j.leaseEnd) {
		return true
	}
	// The leases of the previous leader are unknown, and last for one period. Their holders may renew them.
	inFirstPeriod := now.Before(b.began.Add(Period))
	// r.Held says that the sender is such a holder.
	if !inFirstPeriod || r.Held {
		return false
	}
	// The earlier leases of om's own process have ended with its restart. So that process waits only while another one
	// (a guest) may still have a lease.
	return !r.OwnProcess || now.Before(b.guestUntil)
}

// noteGuests creates or removes the guest file before r is granted. A guest is any process other than om's own. After a
// restart, the file tells om that a guest may still have a lease.
func (b *Board) noteGuests(now time.Time, r *ompb.LeaseJob) error {
	if b.guestFile == "" {
		return nil
	}
	switch {
	case !r.OwnProcess:
		if !b.hasFile {
			if _, err := atomicfile.CreateFile(b.guestFile, nil); err != nil {
				return err
			}
		}
		b.hasFile = true
		b.guestUntil = now.Add(Period)
	case b.hasFile && now.After(b.guestUntil):
		b.hasFile = false
		_ = os.Remove(b.guestFile) // if it stays, the next start waits for one period
	}
	return nil
}

// note keeps a holder's report. The age in a report says how far the job lags: everything older is done. Without an
// age, the last one goes on growing.
func (j *job) note(now time.Time, r *ompb.JobReport) {
	if r == nil {
		return
	}
	j.report = r
	if r.AgeNs != nil {
		j.doneUpTo = now.Add(-time.Duration(r.GetAgeNs()))
		j.wasComplete = true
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
		if j.wasComplete {
			r.AgeNs = &age
		}
		running := now.Before(j.leaseEnd)
		late := age > r.LateAfterNs
		all = append(all, &ompb.JobStatus{Job: name, Report: r, Running: running, Late: late})
	}
	return all
}
