// Package tasks runs the background work of om's leader. A task does its work in batches, and runs until none is left:
// a limit bounds a batch, never a rate.
package tasks

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
)

const (
	batchTimeout = 30 * time.Second
	retryAfter   = time.Minute // or after the task's interval, if that is shorter
	lateAfter    = time.Hour
)

// ErrNotYet is the error of a batch that has to wait for something else. It is tried again soon, and is not late.
var ErrNotYet = errors.New("the task cannot run yet")

// Task is one kind of background work.
type Task struct {
	Name string
	// Lane groups the tasks that must not run at the same time. They take turns between batches.
	Lane string
	// Every is the time from the beginning of one run to the next. The first one begins with the leader's term.
	Every time.Duration
	// Due can ask for a run before that time. last is the beginning of the previous one. It may be nil.
	Due func(last time.Time) bool
	// Batch does a part of the work, and reports whether there is more to do at once.
	Batch func(ctx context.Context) (more bool, err error)
	// Long means that a batch has no deadline, and that the task is late only after a day.
	Long bool
	// Oldest returns for how long the oldest item has been due. If it is nil, that is the age of the unfinished run.
	Oldest func() time.Duration

	lastRunTerm uint64 // of the last run
	batchBegan  time.Time
	nextBatchAt time.Time
	runBeganNs  atomic.Int64 // the beginning of the unfinished run, in Unix nanoseconds; 0: there is none
}

// Runner runs tasks while this om leads.
type Runner struct {
	tasks   []*Task
	leading func() (term uint64, ok bool)
	log     zerolog.Logger
	wake    map[string]chan struct{} // by lane
}

// New returns a Runner, and registers the metric of each task. Run starts it.
func New(tasks []*Task, leading func() (uint64, bool), log zerolog.Logger, registry prometheus.Registerer) *Runner {
	r := &Runner{tasks, leading, log, map[string]chan struct{}{}}
	for _, t := range tasks {
		r.wake[t.Lane] = make(chan struct{}, 1)
		registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "ozone_om_task_backlog_seconds", ConstLabels: prometheus.Labels{"task": t.Name},
			Help: "For how long the oldest work of a background task has been due (leader).",
		}, func() float64 { return r.backlog(t).Seconds() }))
	}
	return r
}

// Wake has a lane look for due tasks now, instead of at the end of the interval.
func (r *Runner) Wake(lane string) {
	select {
	case r.wake[lane] <- struct{}{}:
	default: // it is about to look anyway
	}
}

// Run looks for due tasks at an interval, until ctx ends. The tasks of one lane take turns, and the lanes run in
// parallel.
func (r *Runner) Run(ctx context.Context, interval time.Duration) {
	lanes := map[string][]*Task{}
	for _, t := range r.tasks {
		lanes[t.Lane] = append(lanes[t.Lane], t)
	}
	var running sync.WaitGroup
	for name, lane := range lanes {
		running.Go(func() {
			for range ticks.EveryOrWoken(ctx, interval, r.wake[name]) {
				// Only the tasks that have more to do go on at once. The others get their turn once in an interval, or
				// else their cost would be multiplied by the number of batches of their neighbours.
				lastFullRound := time.Now()
				unfinished := r.round(ctx, lane)
				for len(unfinished) > 0 && ctx.Err() == nil {
					if time.Since(lastFullRound) >= interval {
						lastFullRound = time.Now()
						unfinished = lane
					}
					unfinished = r.round(ctx, unfinished)
				}
			}
		})
	}
	running.Wait()
}

// round runs a batch of each due task, and returns the tasks that have more to do.
func (r *Runner) round(ctx context.Context, lane []*Task) (unfinished []*Task) {
	for _, t := range lane {
		term, leads := r.leading()
		if !leads {
			t.clearBacklogTimer() // only a leader has work with which it could fall behind
		} else if t.isDue(term) {
			t.lastRunTerm = term
			if hasMore := r.batch(ctx, t); hasMore {
				unfinished = append(unfinished, t)
			}
		}
	}
	return unfinished
}

// isDue reports whether the task should run now. Each task runs at the beginning of a leader's term.
func (t *Task) isDue(term uint64) bool {
	if term != t.lastRunTerm || !time.Now().Before(t.nextBatchAt) {
		return true
	}
	return t.Due != nil && t.Due(t.batchBegan)
}

// batch runs one batch of a task, schedules the next one, and reports whether that should follow at once.
//
// It also keeps the task's backlog timer running for as long as work is left over. The timer reveals tasks that fall
// behind.
func (r *Runner) batch(ctx context.Context, task *Task) bool {
	if !task.Long {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, batchTimeout)
		defer cancel()
	}
	task.batchBegan = time.Now()
	task.startBacklogTimer()

	more, err := task.Batch(ctx)
	switch {
	case errors.Is(err, ozerr.NotLeader), errors.Is(err, ErrNotYet):
		// The task is not allowed to work now, which does not count as falling behind. Try again at the next tick.
		task.nextBatchAt = task.batchBegan
		task.clearBacklogTimer()
	case err != nil:
		task.nextBatchAt = task.batchBegan.Add(task.retryDelay())
		if isShuttingDown := errors.Is(ctx.Err(), context.Canceled); !isShuttingDown {
			r.log.Warn().Err(err).Str("task", task.Name).Msg("background task failed, will retry")
		}
	case more:
		task.nextBatchAt = task.batchBegan
		return true
	default: // all work is done
		task.nextBatchAt = task.batchBegan.Add(task.Every)
		task.clearBacklogTimer()
	}
	return false
}

// startBacklogTimer notes that the task has had work to do since the current batch began. If an earlier batch has left
// work over, the earlier time stays.
func (t *Task) startBacklogTimer() { t.runBeganNs.CompareAndSwap(0, t.batchBegan.UnixNano()) }

// clearBacklogTimer notes that no work is waiting for the task.
func (t *Task) clearBacklogTimer() { t.runBeganNs.Store(0) }

// retryDelay returns the time from the start of the batch that has just failed to the next attempt.
func (t *Task) retryDelay() time.Duration {
	// A slow batch that keeps failing should take only a tenth of om's time.
	batchDuration := time.Since(t.batchBegan)
	delay := max(retryAfter, 10*batchDuration)

	// But a failure never makes the task wait longer than its normal interval.
	return min(delay, t.Every)
}

// backlog returns how long a task's work has been waiting: since its unfinished run began, or since its oldest item
// became due, whichever is longer. It is 0 on an om that does not lead.
func (r *Runner) backlog(t *Task) (age time.Duration) {
	if _, leads := r.leading(); !leads {
		return 0
	}
	beganNs := t.runBeganNs.Load()
	if hasUnfinishedRun := beganNs != 0; hasUnfinishedRun {
		age = time.Since(time.Unix(0, beganNs))
	}
	if t.Oldest != nil {
		age = max(age, t.Oldest())
	}
	return age
}

// Late describes the tasks that have fallen behind.
func (r *Runner) Late() (late []string) {
	for _, t := range r.tasks {
		limit := lateAfter
		// Long tasks get a further day. So do tasks that report their oldest item, because an item can rightly wait
		// that long: a download can keep a deleted block for a day.
		if t.Long || t.Oldest != nil {
			limit += 24 * time.Hour
		}
		if age := r.backlog(t); age > limit {
			late = append(late, fmt.Sprintf("%s: %v", t.Name, age.Round(time.Minute)))
		}
	}
	return late
}
