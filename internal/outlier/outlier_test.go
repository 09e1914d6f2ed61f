package outlier

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

const ms = time.Millisecond

// store has the nodes a, b and c, which serve one call at a time. Only the speed of a differs.
type store struct {
	*Watch
	remote   string
	kind     Kind
	testTime atomic.Int64 // of a, in nanoseconds
	tested   atomic.Int32
	hasMoved atomic.Bool // the tests do not reach a
}

func (s *store) IsRemote(id string) bool { return id == s.remote }

func (s *store) Test(_ context.Context, id string) error {
	s.tested.Add(1)
	if id == "a" && s.hasMoved.Load() {
		return syscall.ECONNREFUSED
	}
	if id == "a" {
		time.Sleep(time.Duration(s.testTime.Load()))
	}
	return nil
}

func withStore(t *testing.T, test func(*store)) {
	synctest.Test(t, func(*testing.T) {
		s := &store{kind: Writes}
		s.Watch = New(s)
		defer s.Close()
		test(s)
	})
}

// load lets eight writers send each MiB to all nodes for some time, and returns the slow nodes.
func (s *store) load(length, ofA, ofOthers time.Duration) string {
	end := time.Now().Add(length)
	turns := map[string]chan bool{"a": make(chan bool, 1), "b": make(chan bool, 1), "c": make(chan bool, 1)}
	var writers sync.WaitGroup
	for range 8 {
		writers.Go(func() {
			for time.Now().Before(end) {
				var calls sync.WaitGroup
				for id, takes := range map[string]time.Duration{"a": ofA, "b": ofOthers, "c": ofOthers} {
					calls.Go(func() {
						defer s.Begin(Source{id, s.kind}).End(1<<20, true)
						turns[id] <- true
						time.Sleep(takes)
						<-turns[id]
					})
				}
				calls.Wait()
			}
		})
	}
	writers.Wait()
	return strings.Join(s.Slow(), " ")
}

func TestWhoIsSlow(t *testing.T) {
	for name, c := range map[string]struct {
		a, others    time.Duration
		remote, want string
	}{
		"a dying disk":                 {a: 2000 * ms, others: 10 * ms, want: "a"},
		"a tenth of the link":          {a: 85 * ms, others: 9 * ms, want: "a"},
		"all are slow":                 {a: 2000 * ms, others: 2000 * ms},
		"half as fast, with the queue": {a: 200 * ms, others: 100 * ms},
		"a hard disk beside SSDs":      {a: 15 * ms, others: ms},
		"the only node behind a link":  {a: 200 * ms, others: ms, remote: "a"},
	} {
		withStore(t, func(s *store) {
			s.remote = c.remote
			s.testTime.Store(int64(8 * c.a)) // behind the queue
			s.load(10*time.Second, 10*ms, 10*ms)
			if got := s.load(30*time.Second, c.a, c.others); got != c.want {
				t.Errorf("%s: %q is slow, want %q", name, got, c.want)
			}
		})
	}
}

// On a full link, calls take so long that a node often completes none for a while.
func TestLongCallsOfEqualMembersAreNotSlow(t *testing.T) {
	withStore(t, func(s *store) {
		var callers sync.WaitGroup
		for _, id := range []string{"a", "b", "c"} {
			callers.Go(func() {
				for range 30 {
					call := s.Begin(Source{id, Reads})
					time.Sleep(45 * time.Second)
					call.End(1<<20, true)
				}
			})
			time.Sleep(15 * time.Second)
		}
		callers.Wait()
		if slow := s.Slow(); len(slow) > 0 {
			t.Errorf("%v are slow, want none", slow)
		}
		if tests := s.tested.Load(); tests > 0 {
			t.Errorf("got %d tests, want none", tests)
		}
	})
}

func TestSlowReadsCountOnlyIfATestAgrees(t *testing.T) {
	for testTime, want := range map[time.Duration]string{ms: "", time.Second: "a"} {
		withStore(t, func(s *store) {
			s.kind = Reads
			s.testTime.Store(int64(testTime))
			if got := s.load(30*time.Second, time.Second, ms); got != want {
				t.Errorf("with tests of %v, %q is slow, want %q", testTime, got, want)
			}
		})
	}
}

func TestOnePauseIsNotSlow(t *testing.T) {
	withStore(t, func(s *store) {
		s.load(ms, 800*ms, ms)
		time.Sleep(15 * time.Second)
		if s.IsSlow("a") {
			t.Error("a is slow after a pause of six seconds")
		}
	})
}

func TestSlowMemberReturnsOnlyAfterTests(t *testing.T) {
	withStore(t, func(s *store) {
		wantAfter := func(d time.Duration, want, when string) {
			if got := s.load(d, 50*ms, 50*ms); got != want {
				t.Errorf("%s: %q is slow, want %q", when, got, want)
			}
		}
		s.testTime.Store(int64(time.Second))
		s.load(20*time.Second, time.Second, ms)
		wantAfter(2*time.Minute, "a", "while the tests are slow")

		time.Sleep(2 * time.Minute)
		before := s.tested.Load()
		for range 100 {
			s.Begin(Source{"b", Reads}).End(1, true)
			time.Sleep(10 * time.Second)
		}
		if after := s.tested.Load(); after != before {
			t.Errorf("%d tests woke the disks of a store without writes, want none", after-before)
		}

		s.testTime.Store(0)
		wantAfter(40*time.Second, "", "after quick tests")
		s.load(30*time.Second, time.Second, ms)
		wantAfter(time.Minute, "a", "soon after a relapse")
		wantAfter(2*time.Minute, "", "long after a relapse")
	})
}

func TestNoMemberStaysOutForGood(t *testing.T) {
	for name, mend := range map[string]func(*store){
		"at another address":      func(s *store) { s.hasMoved.Store(true) },
		"a hard disk beside SSDs": func(s *store) { s.testTime.Store(int64(100 * ms)) },
	} {
		withStore(t, func(s *store) {
			s.testTime.Store(int64(time.Second))
			before := s.load(20*time.Second, time.Second, ms)
			mend(s)
			after := s.load(time.Minute, 50*ms, 50*ms)
			if before != "a" {
				t.Errorf("%s: %q was slow, want a", name, before)
			}
			if after != "" {
				t.Errorf("%s: %q is still slow, want none", name, after)
			}
		})
	}
}

func TestQueueOfSmallReadsIsNotSlow(t *testing.T) {
	withStore(t, func(s *store) {
		var readers sync.WaitGroup
		for range 16 {
			readers.Go(func() {
				for range 200 {
					s.Begin(Source{"b", Reads}).End(4096, true)
					read := s.Begin(Source{"a", Reads})
					time.Sleep(16 * 10 * ms)
					read.End(4096, true)
				}
			})
		}
		readers.Wait()
		if s.IsSlow("a") {
			t.Error("a disk with 100 reads a second is slow")
		}
		if tests := s.tested.Load(); tests > 0 {
			t.Errorf("got %d tests, want none", tests)
		}
	})
}

// Many small writes keep every node busy all the time, however long each of them takes.
func TestDelayOfSmallWritesCountsIfATestAgrees(t *testing.T) {
	for testTime, want := range map[time.Duration]string{ms: "", time.Second: "a"} {
		withStore(t, func(s *store) {
			s.testTime.Store(int64(testTime))
			var calls sync.WaitGroup
			for range 400 {
				for id, takes := range map[string]time.Duration{"a": 1100 * ms, "b": 100 * ms, "c": 100 * ms} {
					calls.Go(func() {
						defer s.Begin(Source{id, Writes}).End(16<<10, true)
						time.Sleep(takes)
					})
				}
				time.Sleep(50 * ms)
			}
			calls.Wait()
			if got := strings.Join(s.Slow(), " "); got != want {
				t.Errorf("with tests of %v, %q is slow, want %q", testTime, got, want)
			}
		})
	}
}
