package sim

import (
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

// In Go 1.26, all timers of a synctest bubble share one context of the race detector, which crashes if two threads fire
// timers at the same moment. The detector also finds races on one processor, because it tracks synchronization.
func TestMain(m *testing.M) {
	if testenv.Race {
		runtime.GOMAXPROCS(1)
	}
	testenv.CheapPasswords()
	m.Run()
}

// TestMain can be deleted when this test passes under the race detector without it.
func TestTimersThatAreDueTogetherDoNotCrashTheRaceDetector(t *testing.T) {
	testenv.Medium(t)
	synctest.Test(t, func(*testing.T) {
		var waiters sync.WaitGroup
		for range 4 {
			waiters.Go(func() {
				for range 100_000 {
					<-time.After(0)
				}
			})
		}
		waiters.Wait()
	})
}
