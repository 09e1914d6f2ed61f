package loadchart

import (
	"slices"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
)

func TestHistory(t *testing.T) {
	reg := prometheus.NewRegistry()
	seconds := prometheus.NewHistogramVec(prometheus.HistogramOpts{Name: "ozone_s3g_request_seconds", Buckets: []float64{0.001, 0.002, 0.004}}, []string{"operation"})
	sent := prometheus.NewCounter(prometheus.CounterOpts{Name: "ozone_s3g_sent_bytes_total"})
	reg.MustRegister(seconds, sent)
	seconds.WithLabelValues("GetObject").Observe(0.003) // before the history
	h := New(reg, "GetClusterStatus")
	h.Add()
	for range 99 {
		seconds.WithLabelValues("GetObject").Observe(0.0005)
	}
	seconds.WithLabelValues("PutObject").Observe(0.003)
	seconds.WithLabelValues("GetClusterStatus").Observe(0.003)
	sent.Add(5000)
	h.Add()
	l := h.Hour()
	for name, c := range map[string]struct{ got, want []uint64 }{
		"requests": {l.Requests, []uint64{0, 100}}, "sent": {l.Sent, []uint64{0, 5000}}, "received": {l.Received, []uint64{0, 0}},
		"median": {l.Median, []uint64{0, 505}}, "slow": {l.Slow, []uint64{0, 1000}},
	} {
		if !slices.Equal(c.got, c.want) {
			t.Errorf("%s: %d, want %d", name, c.got, c.want)
		}
	}
	seconds.WithLabelValues("GetObject").Observe(60)
	h.Add()
	if l := h.Hour(); l.Slow[2] != 3980 {
		t.Errorf("a request that is slower than all buckets: %d", l.Slow)
	}
	if day := h.Day(); len(day.Requests) != 3 {
		t.Errorf("the first hour of the day: %v", day)
	}
	const hour, day = 360, 288 // steps
	for range hour {
		h.Add()
	}
	if l := h.Hour(); len(l.Requests) != hour {
		t.Errorf("%d steps are kept, want %d", len(l.Requests), hour)
	} else if l.Requests[0] != 0 {
		t.Errorf("requests in the oldest step = %v, want 0", l.Requests[0])
	}
	daily := h.Day()
	if got := daily.Seconds; got != 300 {
		t.Errorf("seconds in a step of the day: got %v, want 300", got)
	}
	if got := len(daily.Requests); got != 12 {
		t.Fatalf("steps of the day after an hour: got %v, want 12", got)
	}
	if got := daily.Requests[0]; got != 101 {
		t.Errorf("requests in the first step: got %v, want 101", got)
	}
	if got := daily.Median[0]; got != 510 {
		t.Errorf("median of the first step: got %v, want 510", got)
	}
	if got := daily.Requests[1]; got != 0 {
		t.Errorf("requests in the second step: got %v, want 0", got)
	}
	for range day * 30 {
		h.Add()
	}
	if l := h.Day(); len(l.Requests) != day {
		t.Errorf("%d steps of the day are kept, want %d", len(l.Requests), day)
	} else if l.Requests[0] != 0 {
		t.Errorf("requests in the oldest step of the day = %v, want 0", l.Requests[0])
	}
}
