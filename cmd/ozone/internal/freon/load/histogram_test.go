package load

import (
	"math"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"
)

// TestHistogramModel compares the histogram, split over several and merged, with
// the sorted list of all durations.
func TestHistogramModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		durations := rapid.SliceOfN(rapid.Map(rapid.Int64Range(0, math.MaxInt64/4), func(n int64) time.Duration {
			return time.Duration(n >> (n % 50)) // all magnitudes
		}), 1, 200).Draw(t, "durations")
		var parts [3]Histogram
		for i, d := range durations {
			parts[i%3].Add(d)
		}
		var h Histogram
		for i := range parts {
			h.Merge(&parts[i])
		}
		slices.Sort(durations)
		switch {
		case h.count != uint64(len(durations)):
			t.Fatalf("h.count = %v, want %v", h.count, uint64(len(durations)))
		case h.min != durations[0]:
			t.Fatalf("h.min = %v, want %v", h.min, durations[0])
		case h.max != durations[len(durations)-1]:
			t.Fatalf("h.max = %v, want %v", h.max, durations[len(durations)-1])
		}
		q := rapid.Float64Range(0.001, 1).Draw(t, "q")
		exact := durations[int(math.Ceil(q*float64(len(durations))))-1]
		if got := h.Quantile(q); got < exact || float64(got) > float64(exact)*(1+1.0/subBuckets)+1 {
			t.Fatalf("quantile %g is %d, want %d", q, got, exact)
		}
	})
}

func TestBucketsAreContiguous(t *testing.T) {
	for b := 1; b < 58*subBuckets; b++ {
		first := upperBound(b-1) + 1
		if got := bucketOf(first); got != b {
			t.Fatalf("bucket of the lower bound %d: got %v, want %v", first, got, b)
		}
		if got := bucketOf(upperBound(b)); got != b {
			t.Fatalf("bucket of the upper bound %d: got %v, want %v", upperBound(b), got, b)
		}
	}
	if b := bucketOf(math.MaxInt64); b >= 64*subBuckets {
		t.Errorf("the longest duration falls into %d", b)
	}
}

func TestHistogramMoments(t *testing.T) {
	var h Histogram
	switch {
	case h.Mean() != 0:
		t.Errorf("empty histogram: h.Mean() = %v, want 0", h.Mean())
	case h.StdDev() != 0:
		t.Errorf("empty histogram: h.StdDev() = %v, want 0", h.StdDev())
	case h.Quantile(0.5) != 0:
		t.Errorf("empty histogram: h.Quantile(0.5) = %v, want 0", h.Quantile(0.5))
	}
	for _, ms := range []int{2, 4, 4, 4, 5, 5, 7, 9} {
		h.Add(time.Duration(ms) * time.Millisecond)
	}
	if got := h.Mean().Round(time.Microsecond); got != 5*time.Millisecond {
		t.Errorf("mean: got %v, want %v", got, 5*time.Millisecond)
	}
	if got := h.StdDev().Round(time.Microsecond); got != 2*time.Millisecond {
		t.Errorf("deviation: got %v, want %v", got, 2*time.Millisecond)
	}
}
