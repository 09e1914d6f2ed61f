package status

import (
	"slices"
	"sync"
	"time"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

const (
	initialSampleStep = 10 * time.Second   // between the first samples
	minObservation    = time.Hour          // shorter periods are not representative
	maxSampleAge      = 7 * 24 * time.Hour // older samples are forgotten
	growthWarmUp      = 10 * time.Minute   // after a start, some datanodes may not have reported yet
	maxSamples        = 1024
)

// Growth measures how fast the datanodes fill up. The zero value is ready.
type Growth struct {
	mu      sync.Mutex
	samples []sample // the oldest first
	step    time.Duration
}

type sample struct {
	at   time.Time
	used uint64
}

// Add records a sample of the used bytes, at most once per g.step, and forgets expired samples. To bound the memory, it
// halves the resolution whenever there are too many samples: it drops every second one, and doubles g.step.
func (g *Growth) Add(now time.Time, used uint64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.step = max(g.step, initialSampleStep) // a new Growth has no step yet
	if n := len(g.samples); n > 0 && now.Sub(g.samples[n-1].at) < g.step {
		return
	}
	for len(g.samples) > 0 && now.Sub(g.samples[0].at) > maxSampleAge {
		g.samples = g.samples[1:]
	}
	g.samples = append(g.samples, sample{now, used})
	if len(g.samples) > maxSamples {
		g.samples = everyNth(2, g.samples)
		g.step *= 2
	}
}

// everyNth returns the last sample and every n-th one before it.
func everyNth(n int, all []sample) []sample {
	kept := make([]sample, 0, len(all)/n+1)
	for i := (len(all) - 1) % n; i < len(all); i += n {
		kept = append(kept, all[i])
	}
	return kept
}

// Samples returns at most n measurements of the last week, the oldest first.
func (g *Growth) Samples(n int) []*ompb.SpaceSample {
	g.mu.Lock()
	defer g.mu.Unlock()
	if len(g.samples) == 0 {
		return nil
	}
	var out []*ompb.SpaceSample
	stride := (len(g.samples) + n - 1) / n // rounded up
	for _, s := range everyNth(stride, g.samples) {
		out = append(out, &ompb.SpaceSample{TimeNs: s.at.UnixNano(), UsedBytes: s.used})
	}
	return out
}

// Rate returns the growth of the used space in bytes per second. It is 0 if that is unknown, or if the use shrinks.
func (g *Growth) Rate() float64 {
	g.mu.Lock()
	defer g.mu.Unlock()

	// Skip the first samples after a start, which lack the datanodes that had not reported yet.
	isAfterWarmUp := func(s sample) bool { return s.at.Sub(g.samples[0].at) >= growthWarmUp }
	start := slices.IndexFunc(g.samples, isAfterWarmUp)
	if start < 0 {
		return 0
	}
	samples := g.samples[start:]
	first := samples[0]
	last := samples[len(samples)-1]

	period := last.at.Sub(first.at)
	if observed := growthWarmUp + period; observed < minObservation {
		return 0
	}

	// A single jump, such as a weekly dump or a rebuild, is no trend. So leave out the steepest seventh of the period,
	// which is one day of a week.
	jumpBytes, jumpDuration := largestRise(samples, period/7)
	if last.used <= first.used+jumpBytes { // nothing has grown apart from the jump
		return 0
	}
	return float64(last.used-first.used-jumpBytes) / (period - jumpDuration).Seconds()
}

// largestRise returns by how many bytes the use has grown at most within a time, and how long that growth took.
func largestRise(samples []sample, within time.Duration) (bytes uint64, took time.Duration) {
	for i, from := range samples {
		for _, to := range samples[i+1:] {
			if to.at.Sub(from.at) > within {
				break
			}
			if to.used > from.used+bytes {
				bytes = to.used - from.used
				took = to.at.Sub(from.at)
			}
		}
	}
	return bytes, took
}
