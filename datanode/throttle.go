package datanode

import (
	"context"
	"maps"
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

// throttleRepair returns the throttle for the repair of a container, which also counts its bytes.
func (o *orders) throttleRepair(container uint64) func(context.Context, int) error {
	return func(ctx context.Context, n int) error {
		if err := o.throttle(ctx, n); err != nil {
			return err
		}
		o.mu.Lock()
		defer o.mu.Unlock()
		if _, isRunning := o.copied[container]; isRunning { // a call to a hanging disk can outlive its repair
			o.copied[container] += uint64(n)
		}
		return nil
	}
}

// countCopied includes the repair of a container in copiedBytes, until stop is called.
func (o *orders) countCopied(container uint64) (stop func()) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.copied[container] = 0
	return func() {
		o.mu.Lock()
		defer o.mu.Unlock()
		delete(o.copied, container)
	}
}

// copiedBytes returns how far the running repairs are, by container. No report shows a new log before it is complete.
func (o *orders) copiedBytes() map[uint64]uint64 {
	o.mu.Lock()
	defer o.mu.Unlock()
	return maps.Clone(o.copied)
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
