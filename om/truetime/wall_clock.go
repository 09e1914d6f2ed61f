package truetime

import (
	"slices"
	"time"
)

// wallClock is a running clock, represented by the time in Unix nanoseconds that it showed when the monotonic clock was
// at zero. That number is constant unless the clock jumps or drifts. So clocks can be compared even if they were read
// at different times: a < b means that a is behind b.
type wallClock int64

// clockShowing returns the clock that shows unixNano at the monotonic time elapsed.
func clockShowing(unixNano int64, elapsed time.Duration) wallClock {
	return wallClock(unixNano - int64(elapsed))
}

// timeAt returns what the clock shows at the monotonic time elapsed.
func (w wallClock) timeAt(elapsed time.Duration) time.Time {
	return time.Unix(0, int64(w)+int64(elapsed))
}

// aheadOf returns how far the clock is ahead of another one, negative if it is behind.
func (w wallClock) aheadOf(other wallClock) time.Duration { return time.Duration(w - other) }

// add returns a clock that is ahead of w by offset.
func (w wallClock) add(offset time.Duration) wallClock { return w + wallClock(offset) }

// clockRange is a range of clocks, including both ends.
type clockRange struct{ earliest, latest wallClock }

// clamp returns the clock in the range that is closest to the given one.
func (r clockRange) clamp(clock wallClock) wallClock { return min(max(clock, r.earliest), r.latest) }

// majorityRange returns the range of clocks that no majority considers too early or too late. With an odd number of
// clocks, that is just their median. With an even number, it is the range between the two in the middle. The clocks are
// own and others, which must be sorted.
func majorityRange(others []wallClock, own wallClock) clockRange {
	ownPosition, _ := slices.BinarySearch(others, own)
	// nth returns an element of the list that inserting own would give, without allocating that list.
	nth := func(n int) wallClock {
		switch {
		case n < ownPosition:
			return others[n]
		case n == ownPosition:
			return own
		}
		return others[n-1]
	}
	count := len(others) + 1
	return clockRange{earliest: nth((count - 1) / 2), latest: nth(count / 2)}
}
