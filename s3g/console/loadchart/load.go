// Package loadchart keeps the load of a gateway in the last day, for the charts of the console. It is in
// memory, so it begins when the gateway starts.
package loadchart

import (
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
)

const (
	// Step is the interval at which Add or AddIdle must be called.
	Step    = 10 * time.Second
	dayStep = 5 * time.Minute
)

// Load holds a value for each step, the oldest first.
type Load struct {
	Seconds        int      // of a step
	Requests       []uint64 // that ended in the step
	Received, Sent []uint64 // bytes
	Median, Slow   []uint64 // µs within which 50% and 99% of the requests ended; 0: there were none
}

// History reads the metrics of a gateway. It is safe for concurrent use. nil has no history.
type History struct {
	metrics prometheus.Gatherer
	without []string

	mu         sync.Mutex
	stepsAdded int
	hour, day  period
}

// period is the load of a period until now.
type period struct {
	maxSteps int    // steps that it keeps
	previous totals // at the end of the last step
	load     Load
}

// New returns a history that begins now. It ignores the operations in without.
func New(metrics prometheus.Gatherer, without ...string) *History {
	h := &History{metrics: metrics, without: without}
	start := h.totals()
	h.hour = period{int(time.Hour / Step), start, Load{Seconds: int(Step / time.Second)}}
	h.day = period{int(24 * time.Hour / dayStep), start, Load{Seconds: int(dayStep / time.Second)}}
	return h
}

// Add ends a step.
func (h *History) Add() {
	now := h.totals()
	h.mu.Lock()
	defer h.mu.Unlock()
	h.add(now)
}

// AddIdle ends a step in which no request has ended. Reading the metrics would make most of an idle store's garbage.
func (h *History) AddIdle() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.add(h.hour.previous)
}

func (h *History) add(now totals) {
	h.hour.add(now)
	h.stepsAdded++
	if h.stepsAdded%int(dayStep/Step) == 0 {
		h.day.add(now)
	}
}

// add appends one point to each chart. The points show the traffic and the request latencies since the previous call;
// now has the cumulative counters. A full chart drops its oldest point.
func (p *period) add(now totals) {
	times := now.latenciesSince(p.previous)
	push := func(values *[]uint64, next uint64) {
		*values = append(*values, next)
		if len(*values) > p.maxSteps {
			*values = slices.Delete(*values, 0, 1)
		}
	}
	push(&p.load.Requests, now.requests-p.previous.requests)
	push(&p.load.Received, now.received-p.previous.received)
	push(&p.load.Sent, now.sent-p.previous.sent)
	push(&p.load.Median, times.quantile(0.5))
	push(&p.load.Slow, times.quantile(0.99))
	p.previous = now
}

// Hour returns the load of the last hour, nil for a nil History.
func (h *History) Hour() *Load {
	if h == nil {
		return nil
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.hour.copy()
}

// Day returns the load of the last day. During the gateway's first hour, it returns the hour's chart, which covers the
// same time in finer steps.
func (h *History) Day() *Load {
	if h == nil {
		return nil
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.stepsAdded <= h.hour.maxSteps {
		return h.hour.copy()
	}
	return h.day.copy()
}

func (p *period) copy() *Load {
	l := p.load
	for _, values := range []*[]uint64{&l.Requests, &l.Received, &l.Sent, &l.Median, &l.Slow} {
		*values = slices.Clone(*values)
	}
	return &l
}

// totals are values of counters since the start.
type totals struct {
	requests, received, sent uint64
	times                    times
}

// times counts requests by the time that they took.
type times []bucket

// bucket counts the requests that took at most a given number of seconds.
type bucket struct {
	seconds float64
	count   uint64
}

func (h *History) totals() (t totals) {
	families, _ := h.metrics.Gather() // with an error it returns what could be read
	for _, f := range families {
		switch f.GetName() {
		case "ozone_s3g_received_bytes_total":
			t.received = uint64(f.Metric[0].GetCounter().GetValue())
		case "ozone_s3g_sent_bytes_total":
			t.sent = uint64(f.Metric[0].GetCounter().GetValue())
		case "ozone_s3g_request_seconds":
			for _, m := range f.Metric {
				if !h.ignored(m) {
					t.requests += m.GetHistogram().GetSampleCount()
					t.times = t.times.add(m.GetHistogram())
				}
			}
		}
	}
	return t
}

func (h *History) ignored(m *dto.Metric) bool {
	return slices.ContainsFunc(m.Label, func(l *dto.LabelPair) bool { return slices.Contains(h.without, l.GetValue()) })
}

// add adds a Prometheus histogram of request durations to t, and returns the sum. The counts are cumulative.
func (t times) add(h *dto.Histogram) times {
	buckets := h.GetBucket()
	if t == nil {
		t = make(times, len(buckets))
	}
	last := len(buckets) - 1
	for i, b := range buckets[:last] {
		t[i].seconds = b.GetUpperBound()
		t[i].count += b.GetCumulativeCount()
	}
	t[last].seconds = buckets[last].GetUpperBound()
	// The last bucket gets the total, so that it includes the requests that were slower than every bound.
	t[last].count += h.GetSampleCount()
	return t
}

// latenciesSince returns the times of the requests after before.
func (t totals) latenciesSince(before totals) times {
	diff := slices.Clone(t.times)
	for i := range before.times {
		diff[i].count -= before.times[i].count
	}
	return diff
}

// quantile estimates a quantile of the request durations in µs; q = 0.5 gives the median. It interpolates linearly
// within a bucket of the histogram. Without requests, the result is 0.
func (t times) quantile(q float64) uint64 {
	if len(t) == 0 || t[len(t)-1].count == 0 {
		return 0
	}
	// The counts are cumulative, so the last bucket has all requests.
	rank := q * float64(t[len(t)-1].count)
	below := bucket{}
	for _, b := range t {
		if float64(b.count) >= rank {
			part := (rank - float64(below.count)) / float64(b.count-below.count)
			return uint64((below.seconds + part*(b.seconds-below.seconds)) * 1e6)
		}
		below = b
	}
	return uint64(below.seconds * 1e6)
}
