package datanode

import (
	"context"
	"time"

	"golang.org/x/time/rate"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

// limiter returns a limiter for copied bytes; 0 means no limit.
func limiter(bytesPerSecond int64) *rate.Limiter {
	if bytesPerSecond == 0 {
		return rate.NewLimiter(rate.Inf, 0)
	}
	return rate.NewLimiter(rate.Limit(bytesPerSecond), fetchChunkSize)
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
