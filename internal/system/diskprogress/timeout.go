package diskprogress

import (
	"context"
	"time"
)

// WithTimeout returns a context whose timeout is extended while there is progress. It expires when the last progress is
// longer ago than silence. Progress extends it to at most LongestWait. The function progress returns the time of the
// last progress, and is called only when the time is up.
func WithTimeout(parent context.Context, silence time.Duration,
	progress func(context.Context) time.Time) (context.Context, context.CancelFunc) {
	running, end := context.WithCancelCause(parent)
	ctx := &extensible{Context: parent, running: running, latest: time.Now().Add(max(silence, LongestWait))}
	if deadline, ok := parent.Deadline(); ok && deadline.Before(ctx.latest) {
		ctx.latest = deadline
	}
	// Work that ends within the first silence needs no goroutine. After that, each progress moves the expiry.
	timer := time.AfterFunc(silence, func() {
		for running.Err() == nil {
			expiry := progress(running).Add(silence)
			left := min(time.Until(expiry), time.Until(ctx.latest))
			if left <= 0 {
				end(context.DeadlineExceeded)
				return
			}
			select {
			case <-running.Done():
			case <-time.After(left):
			}
		}
	})
	return ctx, func() {
		timer.Stop()
		end(nil)
	}
}

// extensible is a context that can expire before its deadline. Unlike a canceled context, it then has the error
// context.DeadlineExceeded, and so do the contexts that are derived from it.
type extensible struct {
	context.Context // has the values
	running         context.Context
	latest          time.Time
}

func (e *extensible) Deadline() (time.Time, bool) { return e.latest, true }
func (e *extensible) Done() <-chan struct{}       { return e.running.Done() }

func (e *extensible) Err() error {
	err := e.running.Err()
	if err != nil && context.Cause(e.running) == context.DeadlineExceeded {
		return context.DeadlineExceeded
	}
	return err
}

// AfterFunc saves package context a goroutine for each derived context.
func (e *extensible) AfterFunc(f func()) (stop func() bool) { return context.AfterFunc(e.running, f) }
