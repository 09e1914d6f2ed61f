// Package ticks waits, and repeats work at an interval.
package ticks

import (
	"context"
	"iter"
	"sync"
	"time"
)

// Every yields the current time once per interval until ctx is done. If the loop body is too slow, ticks are skipped.
//
// All ticks but the first are aligned to the clock: with an interval of one second, they fall on whole seconds. This
// lets the loops of an idle process wake up together, which matters because a wake-up costs more than their work.
func Every(ctx context.Context, interval time.Duration) iter.Seq[time.Time] {
	return EveryOrWoken(ctx, interval, nil)
}

// EveryOrWoken is like Every, but also yields whenever wake receives a value.
func EveryOrWoken(ctx context.Context, interval time.Duration, wake <-chan struct{}) iter.Seq[time.Time] {
	return func(yield func(time.Time) bool) {
		timer := time.NewTimer(interval)
		defer timer.Stop()
		for {
			select {
			case now := <-timer.C:
				timer.Reset(AlignedInterval(interval))
				if !yield(now) {
					return
				}
			case <-wake:
				if !yield(time.Now()) {
					return
				}
			case <-ctx.Done():
				return
			}
		}
	}
}

// AlignedInterval returns the time until the multiple of interval on the clock that is nearest to one interval from
// now.
func AlignedInterval(interval time.Duration) time.Duration {
	now := time.Now()
	return now.Round(interval).Add(interval).Sub(now)
}

// UntilNext returns the time until the next multiple of interval on the clock, which is at most interval. A loop that
// waits this long shares its wake-ups with the loops of Every.
func UntilNext(interval time.Duration) time.Duration {
	now := time.Now()
	return now.Truncate(interval).Add(interval).Sub(now)
}

// Go runs f in a goroutine. stop cancels the context of f, and waits until f has returned.
func Go(ctx context.Context, f func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() { f(ctx) })
	return func() {
		cancel()
		running.Wait()
	}
}

// Start calls f at each interval until stop is called. stop waits for the last call to end.
func Start(interval time.Duration, f func(now time.Time)) (stop func()) {
	return Go(context.Background(), func(ctx context.Context) {
		for now := range Every(ctx, interval) {
			f(now)
		}
	})
}

// Sleep waits for d. It returns false if ctx ends first.
func Sleep(ctx context.Context, d time.Duration) bool { return Wait(ctx, d, nil) }

// Wait waits for d, or until wake receives a value. It returns false if ctx ends first.
func Wait(ctx context.Context, d time.Duration, wake <-chan struct{}) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
	case <-wake:
	case <-ctx.Done():
		return false
	}
	return true
}
