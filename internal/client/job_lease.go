package client

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/shorttext"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// JobReport describes the progress of a job, for the status, the metrics and the alerts.
type JobReport struct {
	Title           string        // of the kind of job, such as "Backup"
	Text            string        // what the status says besides the fields below
	Complete        time.Time     // everything before it is done; zero: unknown, or nothing is complete yet
	LateAfter       time.Duration // the status warns when Complete is older
	Keep            time.Duration // for how long a backup keeps its restore points
	Waiting, Failed uint64        // items; the status warns if any have failed
	Error           string        // the last one, if it still matters
	Heartbeat       uint64        // differs in each report while the holder intends to continue; 0 while it stops
}

// JobStatus is the last report of a job.
type JobStatus struct {
	Job string
	JobReport
	Running bool // somebody has its lease
	Late    bool
}

// ErrJobLeaseLost says that work was stopped because its lease could not be renewed.
var ErrJobLeaseLost = errors.New("the lease on the job could not be renewed")

const (
	askForJobEvery = time.Second
	jobRenewals    = 5    // in each period; the work is stopped one such step before the period ends
	maxReportText  = 1000 // bytes
)

// RunWithLease runs work while holding om's exclusive lease on a job, so that only one process does the job at a time.
// It waits for the lease, also while om is unavailable, calls work once, and releases the lease. report supplies the
// job's progress for om. It is called every few seconds, concurrently with work, and once more at the end.
//
// If the lease cannot be renewed, the context of work is canceled some seconds before om may give the lease to another
// process, and the result is ErrJobLeaseLost. Otherwise the result is the error of work, or om's refusal of the lease.
func (c *Client) RunWithLease(ctx context.Context, job string, report func() JobReport,
	work func(context.Context) error) error {
	lease := &jobLease{c: c, job: job, report: report}
	period, err := lease.acquire(ctx)
	if err != nil {
		return err
	}

	lease.Context, lease.cancel = context.WithCancelCause(ctx)
	// Keep renewing until work has returned, even if ctx is canceled earlier.
	stopRenewing := ticks.Go(context.WithoutCancel(ctx), func(ctx context.Context) {
		lease.renew(ctx, period/jobRenewals)
	})
	err = work(lease) // as a context, the lease also ends when it expires
	stopRenewing()

	lease.cancel(nil) // keeps an earlier cause
	if errors.Is(context.Cause(lease.Context), ErrJobLeaseLost) {
		return ErrJobLeaseLost
	}
	lease.release(ctx)
	return err
}

// jobLease is one tenure of a job, and the context of its work.
type jobLease struct {
	context.Context
	cancel      context.CancelCauseFunc
	c           *Client
	job, holder string
	report      func() JobReport
	until       atomic.Pointer[time.Time] // when the work must stop
}

// Err implements context.Context. It checks the clock itself, so that even a process that was frozen notices at once
// that the lease has expired.
func (l *jobLease) Err() error {
	if time.Now().After(*l.until.Load()) {
		l.cancel(ErrJobLeaseLost)
	}
	return l.Context.Err()
}

// acquire polls om until it grants the lease, and returns how long the lease is valid. It gives up if ctx ends, or if
// om rejects the request for a reason that waiting cannot cure.
func (l *jobLease) acquire(ctx context.Context) (period time.Duration, err error) {
	// The lease period starts when the request is sent. A very late answer would bring a lease that has almost
	// expired, so it is better to time out and ask again.
	const requestTimeout = 3 * askForJobEvery

	l.holder = rand.Text() // identifies this holder to om
	for {
		requestCtx, cancel := context.WithTimeout(ctx, requestTimeout)
		period, err = l.ask(requestCtx, &ompb.LeaseJob{})
		cancel()
		if granted := period > 0; granted {
			return period, nil
		}
		if isAnyOf(err, ozerr.InvalidArgument, ozerr.InvalidRequest, ozerr.NotSupported, ozerr.PermissionDenied) {
			return 0, fmt.Errorf("ask for the job %s: %w", l.job, err)
		}

		// Another process has the lease, or om is unavailable.
		if !ticks.Sleep(ctx, askForJobEvery) {
			return 0, ctx.Err()
		}
	}
}

// release makes one brief attempt to give the lease back to om, even if ctx is canceled.
func (l *jobLease) release(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), askForJobEvery)
	defer cancel()
	_, _ = l.ask(ctx, &ompb.LeaseJob{Held: true, Release: true}) // after a failure, the lease simply expires
}

// renew renews the lease until ctx is done. If the lease is lost, renew cancels the work.
// step is the time between two renewals.
func (l *jobLease) renew(ctx context.Context, step time.Duration) {
	untilExpiry := func() time.Duration { return time.Until(*l.until.Load()) }
	wait := step
	for ticks.Sleep(ctx, min(wait, untilExpiry())) {
		left := untilExpiry()
		if left <= 0 {
			l.cancel(ErrJobLeaseLost)
			return
		}
		limited, cancel := context.WithTimeout(ctx, min(left, step))
		period, err := l.ask(limited, &ompb.LeaseJob{Held: true})
		cancel()
		wait = step
		if err != nil {
			wait = step / 10 // retry soon, because the lease is running out
		} else if period == 0 { // om has refused
			l.cancel(ErrJobLeaseLost)
			return
		}
	}
}

// ask sends om a request to acquire, renew or release the lease, together with the job's current progress. If om grants
// the lease, ask moves the deadline of the work, and returns how long the lease is valid. Otherwise it returns 0.
func (l *jobLease) ask(ctx context.Context, op *ompb.LeaseJob) (time.Duration, error) {
	op.Report = jobReportTo(l.report())
	op.Job = l.job
	op.Holder = l.holder
	// After a restart, om waits for old leases to expire, because their holders may still be working. A holder that
	// runs in om's own process cannot have survived the restart, so tell om if this is such a holder.
	op.OwnProcess = l.c.cfg.OwnsOM

	sentAt := time.Now()
	resp, err := l.c.submit(ctx, ompb.New(op))
	if err != nil {
		return 0, err
	}

	period := time.Duration(resp.GetJobLease().GetPeriodNs())
	if period > 0 {
		// The work must end before om can give the job away. So count from the request rather than the response, and
		// stop one renewal interval early.
		renewalInterval := period / jobRenewals
		deadline := sentAt.Add(period - renewalInterval)
		l.until.Store(&deadline)
	}
	return period, nil
}

// jobReportTo converts a report to its protobuf form, and shortens overlong texts.
func jobReportTo(report JobReport) *ompb.JobReport {
	message := &ompb.JobReport{
		Title:       report.Title,
		Text:        shorttext.Cut(report.Text, maxReportText, ""),
		LateAfterNs: int64(report.LateAfter),
		KeepNs:      int64(report.Keep),
		Waiting:     report.Waiting,
		Failed:      report.Failed,
		Error:       shorttext.Cut(report.Error, maxReportText, ""),
		Heartbeat:   report.Heartbeat,
	}
	// Send an age instead of a date, so that our clock need not agree with om's.
	if completeUpTo := report.Complete; !completeUpTo.IsZero() {
		message.AgeNs = new(int64(time.Since(completeUpTo)))
	}
	return message
}

// jobStatusFrom converts the status of a background job from its wire format.
func jobStatusFrom(status *ompb.JobStatus) JobStatus {
	report := status.GetReport()
	out := JobStatus{Job: status.Job, Running: status.Running, Late: status.Late, JobReport: JobReport{
		Title: report.GetTitle(), Text: report.GetText(), LateAfter: time.Duration(report.GetLateAfterNs()),
		Waiting: report.GetWaiting(), Failed: report.GetFailed(), Error: report.GetError(),
		Heartbeat: report.GetHeartbeat(),
	}}
	if report != nil && report.AgeNs != nil {
		// The job has dealt with everything that is older than AgeNs. Turn that age into the time up to which the job's
		// work is complete.
		out.Complete = time.Now().Add(-time.Duration(report.GetAgeNs()))
	}
	return out
}

// Summary returns one line about the job.
func (j JobStatus) Summary() string {
	parts := []string{"nothing is known to be complete"}
	if !j.Complete.IsZero() {
		parts[0] = fmt.Sprintf("complete up to %s ago", time.Since(j.Complete).Round(time.Second))
	}
	if j.Waiting > 0 {
		parts = append(parts, fmt.Sprintf("%d waiting", j.Waiting))
	}
	if j.Failed > 0 {
		parts = append(parts, fmt.Sprintf("%d failed", j.Failed))
	}
	for _, more := range []string{j.Text, j.Error} {
		if more != "" {
			parts = append(parts, more)
		}
	}
	return strings.Join(parts, "; ")
}
