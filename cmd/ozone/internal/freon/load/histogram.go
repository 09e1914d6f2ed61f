package load

import (
	"math"
	"math/bits"
	"time"
)

// Histogram counts durations in buckets whose width is at most 1/32 of their
// values, so quantiles are accurate to about 3 %. It always needs 16 KiB. The zero value is
// empty. It is not safe for concurrent use: each worker has its own, and Merge joins them.
type Histogram struct {
	buckets  [64 * subBuckets]uint64
	count    uint64
	sum      float64 // seconds
	squares  float64
	min, max time.Duration
}

const (
	subBits    = 5
	subBuckets = 1 << subBits
)

// Add counts one duration.
func (h *Histogram) Add(d time.Duration) {
	d = max(d, 0)
	h.buckets[bucketOf(d)]++
	if h.count == 0 || d < h.min {
		h.min = d
	}
	h.max = max(h.max, d)
	h.count++
	h.sum += d.Seconds()
	h.squares += d.Seconds() * d.Seconds()
}

// Merge adds the durations of other.
func (h *Histogram) Merge(other *Histogram) {
	if other.count == 0 {
		return
	}
	for i, n := range other.buckets {
		h.buckets[i] += n
	}
	if h.count == 0 || other.min < h.min {
		h.min = other.min
	}
	h.max = max(h.max, other.max)
	h.count += other.count
	h.sum += other.sum
	h.squares += other.squares
}

// Mean returns the average, or 0 if there is no duration.
func (h *Histogram) Mean() time.Duration {
	if h.count == 0 {
		return 0
	}
	return seconds(h.sum / float64(h.count))
}

// StdDev returns the standard deviation, or 0 if there is no duration.
func (h *Histogram) StdDev() time.Duration {
	if h.count == 0 {
		return 0
	}
	mean := h.sum / float64(h.count)
	return seconds(math.Sqrt(max(0, h.squares/float64(h.count)-mean*mean)))
}

// Quantile returns the duration that the fraction q of all durations does not exceed.
func (h *Histogram) Quantile(q float64) time.Duration {
	if h.count == 0 {
		return 0
	}
	rank := uint64(math.Ceil(q * float64(h.count)))
	var seen uint64
	for i, n := range h.buckets {
		seen += n
		if n > 0 && seen >= rank {
			// The bound of a bucket may lie outside the durations that were measured.
			return min(max(upperBound(i), h.min), h.max)
		}
	}
	return h.max
}

// bucketOf returns the bucket of a value. Values below subBuckets have one bucket each; above
// that, each power of two is divided into subBuckets.
func bucketOf(d time.Duration) int {
	v := uint64(d)
	if v < subBuckets {
		return int(v)
	}
	// The highest bit selects a group of buckets, and the subBits bits below it one bucket of the group. For example,
	// 32 to 63 have a bucket each, and 64 and 65 share the first bucket of the next group.
	shift := bits.Len64(v) - 1 - subBits
	group := shift + 1
	inGroup := int(v>>shift) - subBuckets // the subtraction removes the highest bit
	return group*subBuckets + inGroup
}

// upperBound returns the largest duration that falls into a bucket of the histogram.
//
// Buckets come in groups of subBuckets (32). Group 0 covers 0-31 ns and group 1 covers 32-63 ns, both in steps of 1 ns.
// From there on, the start and the step double with each group: 64-127 ns in steps of 2 ns, and so on.
func upperBound(bucket int) time.Duration {
	if bucket < subBuckets {
		return time.Duration(bucket)
	}
	group := bucket / subBuckets
	inGroup := bucket % subBuckets
	step := uint64(1) << (group - 1)
	groupStart := subBuckets * step
	startOfNext := groupStart + uint64(inGroup+1)*step
	return time.Duration(min(startOfNext-1, math.MaxInt64))
}

func seconds(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }
