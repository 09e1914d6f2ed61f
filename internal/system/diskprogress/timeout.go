package diskprogress

import (
	"context"
	"time"
)

// WithTimeout returns a context that expires once there has been no progress for the given timeout. Even steady
// progress does not keep the context alive beyond LongestWait.
//
// lastProgress returns when progress was last made. It is called only when the context is about to expire.
func WithTimeout(parent context.Context, timeout time.Duration,
	lastProgress func(context.Context) time.Time) (context.Context, context.CancelFunc) {
	hardDeadline := time.Now().Add(max(timeout, LongestWait))
	if deadline, ok := parent.Deadline(); ok && deadline.Before(hardDeadline) {
		hardDeadline = deadline
	}

	// The deadline of a standard context cannot be moved. So the expiry is really a cancellation, which the wrapper
	// extensible presents to the caller as DeadlineExceeded.
	cancelable, cancel := context.WithCancelCause(parent)
	ctx := &extensible{Context: parent, cancelable: cancelable, hardDeadline: hardDeadline}

	// Start watching only after the first timeout, so that quick operations need no goroutine.
	timer := time.AfterFunc(timeout, func() {
		if expired := ctx.awaitExpiry(timeout, lastProgress); expired {
			cancel(context.DeadlineExceeded)
		}
	})
	return ctx, func() {
		timer.Stop()
		cancel(nil)
	}
}

// extensible is a context that can expire before its deadline. Unlike a canceled context, it then has the error
// context.DeadlineExceeded, and so do the contexts that are derived from it.
type extensible struct {
	context.Context // has the values
	cancelable      context.Context
	hardDeadline    time.Time
}

// awaitExpiry waits until there has been no progress for the given timeout, or the hard deadline has passed. It returns
// false if the context is canceled first.
func (e *extensible) awaitExpiry(timeout time.Duration, lastProgress func(context.Context) time.Time) (expired bool) {
	for e.cancelable.Err() == nil {
		expiry := lastProgress(e.cancelable).Add(timeout)
		timeLeft := min(time.Until(expiry), time.Until(e.hardDeadline))
		if timeLeft <= 0 {
			return true
		}
		select {
		case <-e.cancelable.Done():
		case <-time.After(timeLeft):
		}
	}
	return false
}

func (e *extensible) Deadline() (time.Time, bool) { return e.hardDeadline, true }
func (e *extensible) Done() <-chan struct{}       { return e.cancelable.Done() }

func (e *extensible) Err() error {
	err := e.cancelable.Err()
	if err != nil && context.Cause(e.cancelable) == context.DeadlineExceeded {
		return context.DeadlineExceeded
	}
	return err
}

// AfterFunc saves package context a goroutine for each derived context.
func (e *extensible) AfterFunc(f func()) (stop func() bool) {
	return context.AfterFunc(e.cancelable, f)
}
