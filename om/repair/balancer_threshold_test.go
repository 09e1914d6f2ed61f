package repair

import (
	"math"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func TestBalancerRefusesInvalidThresholds(t *testing.T) {
	testenv.Medium(t)
	for _, threshold := range []float64{-0.1, 1, math.NaN()} {
		if _, err := newBalancer(&Config{}, &ompb.Balancer{Threshold: threshold}); err == nil {
			t.Errorf("%g is accepted", threshold)
		}
	}
}
