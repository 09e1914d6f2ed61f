package loadchart

import (
	"slices"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

func TestIdleStepReadsNothingAndLosesNothing(t *testing.T) {
	registry := prometheus.NewRegistry()
	sent := promauto.With(registry).NewCounter(prometheus.CounterOpts{Name: "ozone_s3g_sent_bytes_total"})
	h := New(registry)
	sent.Add(5)
	h.Add()
	sent.Add(7)
	h.AddIdle()
	h.Add()
	if got := h.Hour().Sent; !slices.Equal(got, []uint64{5, 0, 7}) {
		t.Errorf("sent: %v", got)
	}
}
