// Package load repeats an operation from several goroutines, and reports the latencies in the format of Ozone's
// freon. Run measures the time of the whole Task, so a Task does nothing except its operation.
package load

import (
	"context"
	"crypto/rand"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ticks"
)

// Task performs operation number n and returns the number of object bytes that it read or
// wrote. It is called from several goroutines, once for each n.
type Task func(ctx context.Context, n int64) (bytes int64, err error)

// Options are the amount of load.
type Options struct {
	Tests     int64         // number of operations
	Duration  time.Duration // if set: how long to run, instead of Tests
	Threads   int           // number of concurrent operations
	FailAtEnd bool          // continue after a failure
	// Progress, if set, is called a few times a second, by one goroutine at a time, with the number of
	// finished operations, including failed ones, and the time since the start.
	Progress func(done int64, elapsed time.Duration)
}

// progressInterval is the time between two calls of Options.Progress.
const progressInterval = 200 * time.Millisecond

// RandomPrefix returns a unique prefix for names: ten lower-case letters and digits that
// begin with a letter.
func RandomPrefix() string { return "f" + strings.ToLower(rand.Text()[:9]) }

// Run repeats task and returns when every started operation has ended. It stops early when
// ctx ends and, unless FailAtEnd is set, after a failure.
func Run(ctx context.Context, o Options, name string, task Task) Report {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	r := &run{options: o, task: task, stop: stop}
	if o.Duration > 0 {
		r.end = time.Now().Add(o.Duration)
	}
	start := time.Now()
	endProgress := r.showProgress(start)
	var workers sync.WaitGroup
	for range o.Threads {
		workers.Go(func() { r.work(ctx) })
	}
	workers.Wait()
	endProgress()
	r.report.Name = name
	r.report.Elapsed = time.Since(start)
	if r.report.Err == nil {
		r.report.Err = context.Cause(ctx) // interrupted
	}
	return r.report
}

// run is the state of one call of Run.
type run struct {
	options Options
	task    Task
	stop    context.CancelCauseFunc
	end     time.Time // zero: only Tests limits the run
	next    atomic.Int64
	done    atomic.Int64

	mu     sync.Mutex
	report Report
}

// work performs operations until the run ends.
func (r *run) work(ctx context.Context) {
	var mine Report // merged only at the end, so that workers do not wait for each other
	for ctx.Err() == nil {
		n := r.next.Add(1) - 1
		if r.over(n) {
			break
		}
		began := time.Now()
		bytes, err := r.task(ctx, n)
		r.done.Add(1)
		if err != nil {
			if ctx.Err() != nil { // the operation was interrupted
				break
			}
			mine.fail(err)
			if !r.options.FailAtEnd {
				r.stop(err)
			}
			continue
		}
		mine.Latency.Add(time.Since(began))
		mine.Bytes += bytes
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.report.merge(&mine)
}

// over reports whether the run ends before operation number n.
func (r *run) over(n int64) bool {
	if r.end.IsZero() {
		return n >= r.options.Tests
	}
	return !time.Now().Before(r.end)
}

// showProgress calls Progress until the returned function is called.
func (r *run) showProgress(start time.Time) func() {
	if r.options.Progress == nil {
		return func() {}
	}
	report := func(time.Time) { r.options.Progress(r.done.Load(), time.Since(start)) }
	stop := ticks.Start(progressInterval, report)
	return func() {
		stop()
		report(time.Now())
	}
}
