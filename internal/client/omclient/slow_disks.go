package omclient

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/mini-ozone/mini-ozone/internal/system/diskprogress"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
)

// progress is what the oms have said about their slow disks.
type progress struct {
	last atomic.Pointer[time.Time]

	asking  ticks.Mutex // held while the oms are asked; guards the last round
	target  *OM
	askedAt time.Time
	result  time.Time
}

// SlowProgress returns when a slow disk for which a request was waiting last made progress, or the zero time.
func (c *Client) SlowProgress() time.Time {
	if last := c.progress.last.Load(); last != nil {
		return *last
	}
	return time.Time{}
}

// progressInterval is how often a waiting request asks for progress. The caller's patience depends on the responses,
// and may be little longer than one attempt.
func (c *Client) progressInterval() time.Duration { return c.opts.AttemptTimeout / 5 }

// attemptContext returns the context for one attempt at o. It normally ends after AttemptTimeout. That time starts
// anew while a slow disk of the oms makes progress, because a repeated request would wait for the log all over again.
func (c *Client) attemptContext(ctx context.Context, o *OM) (context.Context, context.CancelFunc) {
	// The callback runs after each progressInterval, and returns when the next interval begins: now, but no later than
	// lastInterval. The context ends when that last interval is over. Recent progress postpones it.
	lastInterval := time.Now().Add(c.opts.AttemptTimeout - c.progressInterval())
	return diskprogress.WithTimeout(ctx, c.progressInterval(), func(ctx context.Context) time.Time {
		if time.Since(c.lastDiskProgress(ctx, o)) < c.opts.Budget {
			lastInterval = time.Now().Add(c.opts.AttemptTimeout - c.progressInterval())
		}
		if time.Now().Before(lastInterval) {
			return time.Now()
		}
		return lastInterval
	})
}

// lastDiskProgress returns when a slow disk of any om last made progress, for a request that waits at o. Concurrent
// callers share one round of questions.
func (c *Client) lastDiskProgress(ctx context.Context, o *OM) time.Time {
	if c.opts.Progress != nil {
		return c.opts.Progress()
	}
	p := &c.progress
	if !c.addWorkUnlessClosed() {
		return time.Time{}
	}
	defer c.wg.Done()
	if p.asking.LockContext(ctx) != nil {
		return time.Time{}
	}
	defer p.asking.Unlock()
	hasRecentResult := p.target == o && time.Since(p.askedAt) < c.opts.SuspectAfter
	if !hasRecentResult {
		last := c.askForProgress(o)
		p.target = o
		p.askedAt = time.Now()
		p.result = last
		c.noteProgress(last)
	}
	return p.result
}

// watchElection asks for progress if o has refused a request during a change of leader, because votes have to be
// written too. named is the leader that o has named, or nil.
func (c *Client) watchElection(ctx context.Context, o, named *OM) {
	switch named {
	case nil:
		if last, err := o.slowProgress(); err == nil {
			c.noteProgress(last)
		}
	case o: // o is handing over its leadership, and waits for the disk of its successor
		c.lastDiskProgress(ctx, o) // also notes the progress
	}
}

func (c *Client) noteProgress(at time.Time) {
	if at.After(c.SlowProgress()) {
		c.progress.last.Store(&at)
	}
}

// askForProgress returns when a slow disk of any om last made progress. It asks all oms, because a leader also waits
// for the disks of its followers. It returns the zero time if the leader is silent, or is of a release that does not
// know the question.
func (c *Client) askForProgress(leader *OM) time.Time {
	own, err := leader.slowProgress()
	if err != nil {
		return time.Time{}
	}
	others := make([]time.Time, len(c.configured))
	var asked sync.WaitGroup
	for i, o := range c.configured {
		if o != leader {
			asked.Go(func() { others[i], _ = o.slowProgress() }) // an error means no progress
		}
	}
	asked.Wait()
	return slices.MaxFunc(append(others, own), time.Time.Compare)
}

// slowProgress asks this om. The response is an age, so the clocks need not agree.
func (o *OM) slowProgress() (time.Time, error) {
	ctx, cancel := context.WithTimeout(o.client.ctx, leaderTimeout)
	defer cancel()
	var age durationpb.Duration
	if err := o.rpc.Load().Call(ctx, "om.SlowProgress", &emptypb.Empty{}, &age); err != nil {
		return time.Time{}, err
	}
	return time.Now().Add(-age.AsDuration()), nil
}
