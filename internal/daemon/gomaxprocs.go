package daemon

import (
	"context"
	"os"
	"runtime"
	"time"

	"golang.org/x/sys/unix"

	"github.com/mini-ozone/mini-ozone/internal/ticks"
)

// spareProcs is the number of threads that can wait for disks while all processors stay busy:
// fdatasync and pwrite of the log and of a container.
const spareProcs = 4

// SpareProcs raises GOMAXPROCS above the number of processors. A thread in a disk call keeps its
// scheduler slot until the runtime's monitor takes it back, which takes about as long as an
// fdatasync. With one slot for each processor, processors would be idle in the meantime.
// GOMAXPROCS in the environment takes precedence. Call SpareProcs once, from main.
func SpareProcs() {
	if os.Getenv("GOMAXPROCS") == "" {
		runtime.GOMAXPROCS(runtime.GOMAXPROCS(0) + spareProcs)
	}
}

const (
	loadEvery = 100 * time.Millisecond
	calmTicks = 5 // in a row, before a server gets a single slot

	// After idleTicks in a row with almost no work, the load is looked at less often.
	idleTicks = 100
	idleEvery = 500 * time.Millisecond
)

// loaded is a Service that knows its load.
type loaded interface {
	// Running returns how many requests are in progress.
	Running() int
}

// adaptSlots adapts GOMAXPROCS, the number of scheduler slots, to the load of svc until stop is
// called. With more than one slot, the runtime wakes a thread whenever a goroutine becomes ready,
// because another processor may run it sooner. For a server that handles one small request at a
// time, this costs time and has no benefit. GOMAXPROCS in the environment takes precedence.
func adaptSlots(svc Service) (stop func()) {
	l, ok := svc.(loaded)
	if !ok || os.Getenv("GOMAXPROCS") != "" {
		return func() {}
	}
	s := slots{all: runtime.GOMAXPROCS(0)}
	now, last, used := s.all, time.Now(), processorTime()
	return ticks.Go(context.Background(), func(ctx context.Context) {
		defer runtime.GOMAXPROCS(s.all)
		for wait, idle := loadEvery, 0; ticks.Sleep(ctx, wait); {
			t, u := time.Now(), processorTime()
			n := s.next(l.Running(), u-used, t.Sub(last)-wait)
			if idle++; u-used > wait/20 {
				idle = 0
			}
			if last, used, wait = t, u, loadEvery; idle >= idleTicks {
				wait = idleEvery
			}
			if n != now { // each call stops all goroutines for a moment
				runtime.GOMAXPROCS(n)
				now = n
			}
		}
	})
}

// slots determines the number of scheduler slots of a server.
type slots struct {
	all  int // for a busy server
	calm int // ticks in a row in which one slot was enough
}

// next returns the number of slots after a tick. running is how many requests are in progress, and
// used is the processor time since the last tick. late is how long the tick had to wait for a slot,
// because a disk call holds one for up to 20 ms.
func (s *slots) next(running int, used, late time.Duration) int {
	if running > 1 || used > loadEvery*9/10 || late > loadEvery/10 {
		s.calm = 0
		return s.all
	}
	if s.calm++; s.calm < calmTicks {
		return s.all
	}
	return 1
}

// processorTime returns the processor time that the process has used so far.
func processorTime() time.Duration {
	var r unix.Rusage
	if unix.Getrusage(unix.RUSAGE_SELF, &r) != nil {
		return 0
	}
	return time.Duration(r.Utime.Nano() + r.Stime.Nano())
}
