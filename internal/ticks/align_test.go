package ticks

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestPausesEndOnTheClock(t *testing.T) {
	const ms = time.Millisecond
	for _, c := range []struct{ past, next, about time.Duration }{
		{0, 1000 * ms, 1000 * ms},
		{300 * ms, 700 * ms, 700 * ms},
		{900 * ms, 100 * ms, 1100 * ms},
	} {
		synctest.Test(t, func(t *testing.T) { // the clock begins at midnight
			time.Sleep(c.past)
			next, about := UntilNext(time.Second), AlignedInterval(time.Second)
			if next != c.next {
				t.Errorf("UntilNext at %v past a second: got %v, want %v", c.past, next, c.next)
			}
			if about != c.about {
				t.Errorf("AlignedInterval at %v past a second: got %v, want %v", c.past, about, c.about)
			}
		})
	}
}
