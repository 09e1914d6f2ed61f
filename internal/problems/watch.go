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
	mu      sync.Mutex
	present []*ompb.Problem
	story   story
}

// NewWatch returns a Watch that has seen no status yet.
func NewWatch(log zerolog.Logger) *Watch { return &Watch{story: story{log: log}} }

// Run calls look regularly until ctx ends, and logs the changes of the status. If look cannot get the status, it must
// return one with a problem such as StatusUnknown.
func (w *Watch) Run(ctx context.Context, look func(context.Context) *ompb.ClusterStatus) {
	for pause := beginsAfter; ticks.Sleep(ctx, pause); {
		limited, cancel := context.WithTimeout(ctx, lookTimeout)
		status := look(limited)
		cancel()
		if ctx.Err() != nil {
			return
		}
		pause = lookEvery + time.Duration(status.Datanodes)*pausePerDatanode
		// A new problem is logged once it has lasted for beginsAfter, so the next look comes then.
		if hasNews := w.Observe(status); hasNews {
			pause = beginsAfter
		}
	}
}

// Observe updates the log and the metric of problems from a status. It reports whether a problem or some work is too
// young to be logged, so that the caller looks again soon. Servers also call Observe with each status that they show
// to a user. The metric thus has every problem that the user sees.
func (w *Watch) Observe(status *ompb.ClusterStatus) (hasNews bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	current := slices.Clone(status.Problems)
	// A status without a leader, for example, cannot list the other problems. They have not ended, so they are kept.
	isPartial := slices.ContainsFunc(current, hidesOthers)
	for _, earlier := range w.present {
		mayGoOn := isPartial && !hidesOthers(earlier)
		if mayGoOn && find(current, Kind(earlier.Kind)) == nil {
			current = append(current, earlier)
		}
	}
	w.present = Arrange(current...)
	safety := status.Safety.GetSummary()
	hasNews = w.story.tell(time.Now(), w.present, safety)
	if isPartial { // such a status lists no work either, which must not be logged as ended
		return hasNews
	}
	hasNewWork := w.story.tellWork(time.Now(), status.Work, safety)
	return hasNews || hasNewWork
}

// hidesOthers reports whether a status with this problem lacks the others, which therefore have not ended.
func hidesOthers(p *ompb.Problem) bool {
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
