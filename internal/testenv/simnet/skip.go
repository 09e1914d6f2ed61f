// Idle servers poll many times a second, so even a simulated day of them costs minutes. testing/synctest stops at every
// timer, and has no way to leave any out. So Skip changes the due times in the runtime's own heap of timers.

package simnet

import (
	"slices"
	"testing/synctest"
	"time"
	"unsafe"
)

const (
	// idleFor is how far away the next timer must be before a skip. Then no message is under way on a working link.
	idleFor = 10 * latency
	// Overdue is the time after a skip by which every timer has fired that was due during the skip.
	Overdue = time.Second
)

// Skip waits until all is idle, and then lets d pass on the simulated clock without running any goroutine. A timer
// that was due within Overdue keeps the time that it had left. Any other timer that was due meanwhile fires when
// Overdue has passed, and a ticker does so only once. The read deadlines in the networks move with the clock.
//
// The race detector does not see how the runtime guards its timers, so a test that skips calls testenv.WithoutRace.
func Skip(d time.Duration, networks ...*Network) {
	timers := simulatedTimers()
	synctest.Wait()
	for timers.anyDueBy(time.Now().Add(idleFor).UnixNano()) {
		synctest.Sleep(idleFor)
	}
	for _, n := range networks {
		n.postponeDeadlines(d)
	}
	timers.postpone(time.Now().Add(Overdue).UnixNano(), int64(d))
	time.Sleep(d)
}

func (n *Network) postponeDeadlines(d time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for p := range n.pipes {
		if p.deadline.After(time.Now()) {
			p.deadline = p.deadline.Add(d)
		}
	}
}

// runtimeTimer has the layout of the beginning of the type timer in Go's runtime/time.go.
type runtimeTimer struct {
	_     uintptr
	_     [3]uint32
	when  int64 // Unix nanoseconds; 0: stopped
	_     int64
	_     [4]uintptr
	owner *runtimeTimers
}

// runtimeTimers has the layout of the runtime's type timers.
type runtimeTimers struct {
	_                          uintptr
	heap                       []heapEntry
	length                     uint32
	_                          int32
	_                          uintptr
	earliest, earliestModified int64 // 0: none
}

type heapEntry struct {
	timer *runtimeTimer
	when  int64
}

// simulatedTimers returns the timers of the caller's simulated clock. It panics if the runtime has another layout.
func simulatedTimers() *runtimeTimers {
	synctest.Wait()
	probe := time.AfterFunc(time.Hour, func() {})
	defer probe.Stop()
	// The runtime keeps its own timer directly behind the fields of a time.Timer.
	t := (*runtimeTimer)(unsafe.Add(unsafe.Pointer(probe), unsafe.Sizeof(time.Timer{})))
	if !t.hasKnownLayout(time.Now().Add(time.Hour)) {
		panic("the timers of this Go have changed: adapt runtimeTimer and runtimeTimers to runtime/time.go")
	}
	return t.owner
}

// hasKnownLayout reports whether the fields of a running timer and of its owner have the values that they must have.
func (t *runtimeTimer) hasKnownLayout(due time.Time) bool {
	if t.when != due.UnixNano() || t.owner == nil {
		return false
	}
	heap := t.owner.heap
	if int(t.owner.length) != len(heap) {
		return false
	}
	return slices.Contains(heap, heapEntry{t, t.when}) && t.owner.earliest == heap[0].when
}

func (ts *runtimeTimers) anyDueBy(limit int64) bool {
	for _, entry := range ts.heap {
		if entry.timer.when != 0 && entry.timer.when <= limit {
			return true
		}
	}
	return false
}

// postpone delays the timers that are due up to horizon by some nanoseconds. Later timers fire at horizon+by at the
// earliest. It needs no lock, because all other goroutines of the clock are waiting.
//
// Invariant: no timer overtakes another, so the heap stays in order.
func (ts *runtimeTimers) postpone(horizon, by int64) {
	later := func(when int64) int64 {
		if when == 0 { // not running
			return 0
		}
		return max(when, min(when, horizon)+by)
	}
	for i, entry := range ts.heap {
		ts.heap[i].when = later(entry.when)
		entry.timer.when = later(entry.timer.when)
	}
	ts.earliest = later(ts.earliest)
	ts.earliestModified = later(ts.earliestModified)
}
