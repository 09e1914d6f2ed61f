package problems

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

const (
	// lookEvery is the pause between two looks at the status. Each look probes all datanodes, so the pause grows by
	// pausePerDatanode for each of them.
	lookEvery        = 20 * time.Second
	pausePerDatanode = 100 * time.Millisecond
	lookTimeout      = time.Minute
)

// Watch exports the problems of the latest status as the metric ozone_problem, and tells their story in the log. It is
// safe for concurrent use.
type Watch struct {
	mu        sync.Mutex
	present   []*ompb.Problem
	statusLog statusLog
}

// NewWatch returns a Watch that has seen no status yet.
func NewWatch(log zerolog.Logger) *Watch { return &Watch{statusLog: statusLog{log: log}} }

// Run polls getStatus until ctx ends, and logs the changes of the status. If getStatus fails, it must return a status
// with a problem such as StatusUnknown.
func (w *Watch) Run(ctx context.Context, getStatus func(context.Context) *ompb.ClusterStatus) {
	for pause := beginsAfter; ticks.Sleep(ctx, pause); {
		limitedCtx, cancel := context.WithTimeout(ctx, lookTimeout)
		status := getStatus(limitedCtx)
		cancel()
		if ctx.Err() != nil {
			return
		}
		pause = lookEvery + time.Duration(status.Datanodes)*pausePerDatanode
		// A new problem is logged once it has lasted for beginsAfter, so poll again after that time.
		if hasUnlogged := w.Observe(status); hasUnlogged {
			pause = beginsAfter
		}
	}
}

// Observe takes in a new status of the cluster. It updates the problems that the metric exports, and logs the problems
// and the background work that have begun or ended. Servers call it periodically, and with each status that they show
// to a user, so that the metric has every problem that the user sees.
//
// New problems and work are logged only once they have lasted a few seconds. hasUnlogged reports that some are still
// waiting for that, so the caller should check again soon.
func (w *Watch) Observe(status *ompb.ClusterStatus) (hasUnlogged bool) {
	w.mu.Lock()
	defer w.mu.Unlock()

	// During some outages, such as when om has no leader, the status shows little but the outage itself. Problems and
	// work that are missing from such a partial status must not be logged as ended.
	current := slices.Clone(status.Problems)
	isPartial := slices.ContainsFunc(current, hidesOtherProblems)
	if isPartial {
		current = carryOver(current, w.present)
	}
	w.present = Arrange(current...)

	safety := status.Safety.GetSummary()
	hasUnloggedProblem := w.statusLog.logProblems(time.Now(), w.present, safety)
	if isPartial {
		return hasUnloggedProblem
	}
	hasUnloggedWork := w.statusLog.logWork(time.Now(), status.Work, safety)
	return hasUnloggedProblem || hasUnloggedWork
}

// carryOver adds to current, the problems seen during an outage, the previous problems that the outage may hide.
//
// During an outage, such as the loss of om's leader, the status shows little but the outage itself. A disk that had
// failed before is then missing from current, although nobody has repaired it.
func carryOver(current, previous []*ompb.Problem) []*ompb.Problem {
	for _, problem := range previous {
		if isOutage := hidesOtherProblems(problem); isOutage {
			continue // the outage that current shows replaces any earlier outage
		}
		if find(current, Kind(problem.Kind)) == nil {
			current = append(current, problem)
		}
	}
	return current
}

// hidesOtherProblems reports whether p is an outage during which the status cannot show the cluster's other problems.
func hidesOtherProblems(p *ompb.Problem) bool {
	return slices.Contains([]Kind{StatusUnknown, MetadataUnavailable, MetadataNotFollowed}, Kind(p.Kind))
}

func metricOfProblems() *prometheus.Desc {
	return prometheus.NewDesc("ozone_problem",
		"1 for each problem in the status. The cause is the kind from which the problem follows, if any.",
		[]string{"kind", "severity", "cause"}, nil)
}

// Describe implements prometheus.Collector.
func (w *Watch) Describe(to chan<- *prometheus.Desc) { to <- metricOfProblems() }

// Collect implements prometheus.Collector.
func (w *Watch) Collect(to chan<- prometheus.Metric) {
	w.mu.Lock()
	present := w.present
	w.mu.Unlock()
	for _, p := range present {
		severity := strings.ToLower(p.Severity.String())
		to <- prometheus.MustNewConstMetric(metricOfProblems(), prometheus.GaugeValue, 1, p.Kind, severity, p.Cause)
	}
}
