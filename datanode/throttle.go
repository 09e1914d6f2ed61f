package datanode

import (
	"context"
	"time"

	"golang.org/x/time/rate"

	"github.com/mini-ozone/mini-ozone/datanode/erasure"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
)

// limiter returns a limiter for copied bytes; 0 means no limit.
func limiter(bytesPerSecond int64) *rate.Limiter {
	if bytesPerSecond == 0 {
		return rate.NewLimiter(rate.Inf, 0)
	}
	return rate.NewLimiter(rate.Limit(bytesPerSecond), fetchStep)
}

// throttle waits until n more bytes may be copied.
func (o *orders) throttle(ctx context.Context, n int) error {
	o.mu.Lock()
	o.lastCopy = time.Now()
	o.mu.Unlock()
	return ozerr.Wrap(ozerr.Timeout, o.rate.WaitN(ctx, n), "waiting to copy")
}

// copyingWithin is how long after the last copied bytes a copy counts as running.
const copyingWithin = time.Minute

// copying reports whether repairs make progress. While they do, om waits longer for orders,
// because a slow disk may be busy.
func (o *orders) copying() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return !o.lastCopy.IsZero() && time.Since(o.lastCopy) < copyingWithin
}

const (
	// yieldFactor is how many times as long as a step has taken the work pauses for clients. So it takes a
	// tenth of the time.
	yieldFactor = 9
	// maxYield bounds a pause, so that work on slow disks ends too.
	maxYield = time.Second
)

// paced returns the throttle for encoding or rebuilding one container. Besides the limit for all copies, it
// pauses after each step during which this datanode or one with a shard has served a client; others is
// Group.Served. So the work runs at full speed while there are few requests.
func (o *orders) paced(others func() uint64) erasure.Throttle {
	served := func() uint64 { return o.s.Served() + others() }
	began, requests := time.Now(), served()
	return func(ctx context.Context, n int) error {
		ended := time.Now()
		yield := time.Duration(0)
		if served() != requests {
			yield = min(yieldFactor*ended.Sub(began), maxYield)
		}
		for ; n > 0; n -= fetchStep {
			if err := o.throttle(ctx, min(n, fetchStep)); err != nil {
				return err
			}
		}
		if rest := yield - time.Since(ended); rest > 0 && !ticks.Sleep(ctx, rest) {
			return ozerr.Ended(ctx, "waiting for clients")
		}
		began, requests = time.Now(), served()
		return nil
	}
}
