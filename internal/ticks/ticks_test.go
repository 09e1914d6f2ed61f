package ticks

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		wake := make(chan struct{}, 1)
		wake <- struct{}{}
		for _, step := range []struct {
			d, took time.Duration
			ok      bool
		}{{time.Hour, 0, true}, {3 * time.Second, 3 * time.Second, true}, {time.Hour, 7 * time.Second, false}} {
			begun := time.Now()
			if ok := Wait(ctx, step.d, wake); ok != step.ok {
				t.Errorf("Wait(%v): got %v, want %v", step.d, ok, step.ok)
			}
			if took := time.Since(begun); took != step.took {
				t.Errorf("Wait(%v) took %v, want %v", step.d, took, step.took)
			}
		}
	})
}

// TestStart: stop waits for the last call, and no other one follows.
func TestStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		calls := 0
		stop := Start(time.Second, func(time.Time) {
			time.Sleep(100 * time.Millisecond)
			calls++
		})
		time.Sleep(3*time.Second + time.Millisecond)
		stop()
		time.Sleep(time.Minute)
		if calls != 3 {
			t.Errorf("%d calls in three seconds", calls)
		}
	})
}

func TestLoopsShareTheirTicks(t *testing.T) {
	for _, late := range []time.Duration{300 * time.Millisecond, 700 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			time.Sleep(late)
			ctx, cancel := context.WithTimeout(t.Context(), 4*time.Second)
			defer cancel()
			var last time.Time
			for last = range Every(ctx, time.Second) {
			}
			if last.IsZero() {
				t.Errorf("a loop that began after %v never ticked", late)
			}
			if last.Nanosecond() != 0 {
				t.Errorf("a loop that began after %v still ticks at %v, want a whole second", late, last)
			}
		})
	}
}
