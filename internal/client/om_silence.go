package client

import (
	"context"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/system/diskprogress"
)

// omContext returns the context for a request to om whose caller has set no deadline. The context expires after
// Config.OMTimeout without progress of the disks for which om is waiting.
func (c *Client) omContext(parent context.Context) (context.Context, context.CancelFunc) {
	if c.cfg.OMProgress == nil {
		return context.WithTimeout(parent, c.cfg.OMTimeout)
	}
	running, end := context.WithCancelCause(parent)
	ctx := &extensible{Context: parent, running: running, latest: time.Now().Add(diskprogress.LongestWait)}
	timer := time.AfterFunc(c.cfg.OMTimeout, func() {
		for running.Err() == nil {
			left := min(time.Until(c.cfg.OMProgress().Add(c.cfg.OMTimeout)), time.Until(ctx.latest))
			if left <= 0 {
				end(context.DeadlineExceeded)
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
