package simnet

import (
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// stallLimit is the real time for which the simulated clock may stand still.
const stallLimit = 90 * time.Second

// Run calls test on a simulated clock, which jumps ahead whenever all goroutines of the test are waiting.
//
// A goroutine that waits for a sync.Mutex does not count as waiting. So the clock stops for good if the holder of that
// mutex waits for the network or a timer. Run then panics and names the goroutine; such a lock must be a ticks.Mutex.
func Run(t *testing.T, test func(*testing.T)) {
	t.Helper()
	var seconds atomic.Int64
	done := make(chan struct{})
	defer close(done)
	go watch(&seconds, done)
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC))) // terms and ids are made from the date
		// The timer counts the simulated seconds for watch, which runs on the real clock.
		var timer atomic.Pointer[time.Timer]
		timer.Store(time.AfterFunc(time.Second, func() {
			seconds.Add(1)
			timer.Load().Reset(time.Second)
		}))
		t.Cleanup(func() {
			time.Sleep(time.Minute + time.Second/2) // some goroutines of hashicorp/raft end only after a pause
			timer.Load().Stop()
		})
		test(t)
	})
}

// watch panics if the simulated seconds stop growing while a goroutine waits for a mutex.
func watch(seconds *atomic.Int64, done <-chan struct{}) {
	last := int64(-1)
	for {
		select {
		case <-done:
			return
		case <-time.After(stallLimit):
		}
		if now := seconds.Load(); now != last {
			last = now
			continue
		}
		stacks := make([]byte, 64<<20)
		stacks = stacks[:runtime.Stack(stacks, true)]
		for stack := range strings.SplitSeq(string(stacks), "\n\n") {
			// After a long wait, the first line is like "goroutine 7 [sync.Mutex.Lock, 2 minutes]:".
			state, _, _ := strings.Cut(stack, "\n")
			if strings.Contains(state, "Mutex") && strings.Contains(state, "minutes") {
				panic("the simulated clock stands still, because this goroutine waits for a mutex:\n" + stack)
			}
		}
	}
}
