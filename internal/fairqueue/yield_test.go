package fairqueue

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// workInTurns yields a grant after each second, and returns the longest pause.
func workInTurns(ctx context.Context, grant *Grant, turns int, keep int64) (longest time.Duration) {
	defer grant.Release()
	for range turns {
		time.Sleep(time.Second)
		began := time.Now()
		if grant.Yield(ctx, keep) != nil {
			break
		}
		longest = max(longest, time.Since(began))
	}
	return longest
}

func TestALongLineIsRefusedAndDoesNotProlongPauses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := New(1000)
		var all sync.WaitGroup
		for range 100 {
			all.Go(func() {
				grant, err := q.Admit(t.Context(), Class{}, 200)
				if errors.Is(err, ErrBusy) {
					return
				}
				if pause := workInTurns(t.Context(), grant, 200, 1); pause == 0 || pause > 5*time.Second {
					t.Errorf("want pauses of a few turns, got %v", pause)
				}
			})
		}
		all.Wait()
		s := q.Stats()
		if s.Refused != 85 {
			t.Errorf("%d requests were refused, want 85: all but three running and twelve paused ones", s.Refused)
		}
		if s.Used != 0 {
			t.Errorf("used units: got %v, want 0", s.Used)
		}
	})
}

// Together, the requests would keep many times the capacity. Some of them are canceled. synctest detects a deadlock.
func TestPausedGrantsDoNotBlockEachOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := New(1000)
		var all sync.WaitGroup
		for i := range 200 {
			all.Go(func() {
				grant, _ := q.Acquire(t.Context(), Class{User: fmt.Sprint(i % 23)}, int64(60+i%7*60))
				if used := q.Stats().Used; used > 1000 {
					t.Errorf("%d units are used", used)
				}
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				if i%5 == 0 {
					time.AfterFunc(2*time.Second, cancel)
				}
				workInTurns(ctx, grant, 10, 50)
			})
		}
		all.Wait()
		switch {
		case q.used != 0:
			t.Errorf("used units: got %d, want 0", q.used)
		case q.keptByPaused != 0:
			t.Errorf("kept units: got %d, want 0", q.keptByPaused)
		case len(q.classes) != 0:
			t.Errorf("classes: got %d, want 0", len(q.classes))
		}
	})
}

// Without turns, the queue would move every 30 seconds.
func TestTurnsGetNobodyRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := New(1000)
		var all sync.WaitGroup
		for range 20 {
			all.Go(func() {
				if grant, err := q.Admit(t.Context(), Class{}, 200); err != nil {
					t.Error(err)
				} else {
					workInTurns(t.Context(), grant, 30, 1)
				}
			})
		}
		all.Wait()
	})
}

func TestNobodyYieldsToSlowClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := New(1000)
		quick, _ := q.Acquire(t.Context(), Class{}, 300)
		other, _ := q.Acquire(t.Context(), Class{}, 300)
		defer other.Release()
		for range 100 {
			go func() { _, _ = q.Acquire(t.Context(), Class{Small: true, Slow: true}, 10) }() // until the test ends
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		workInTurns(ctx, quick, 3, 1)
		if ctx.Err() != nil {
			t.Error("the work waits for the slow clients")
		}
	})
}
