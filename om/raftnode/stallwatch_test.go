package raftnode

import (
	"testing"
	"time"
)

// stallWatch detects a write that hangs. A pause of the process during a write (SIGSTOP, or a
// paused machine) does not count. Found by integration/lin: oms ended after a pause, and when their
// clock was set during a write.
func TestAPauseIsNoStall(t *testing.T) {
	const tick = 250 * time.Millisecond
	w := stallWatch{interval: tick}
	now := time.Minute
	looks := func(n int, write int64) (elapsed time.Duration) {
		for range n {
			now += tick
			elapsed = w.advance(now, write)
		}
		return elapsed
	}
	if elapsed := looks(5, 0); elapsed != 0 {
		t.Errorf("no write: %s", elapsed)
	}
	if elapsed := looks(41, 7); elapsed != 40*tick {
		t.Errorf("a write that hangs: %s", elapsed)
	}
	if elapsed := looks(1, 8); elapsed != 0 {
		t.Errorf("the next write: %s", elapsed)
	}
	now += time.Hour
	if elapsed := looks(2, 8); elapsed > 3*tick {
		t.Errorf("a write, and a pause of an hour: %s", elapsed)
	}
}
