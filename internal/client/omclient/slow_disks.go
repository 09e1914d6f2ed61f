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

// attemptContext returns the context for one attempt to send a request to target. The context normally expires after
// AttemptTimeout. The deadline is pushed back while the oms report a disk that is slow but working, because a retry
// would only have to wait for the same disk all over again.
func (c *Client) attemptContext(ctx context.Context, target *OM) (context.Context, context.CancelFunc) {
	deadline := time.Now().Add(c.opts.AttemptTimeout)
	pollInterval := c.progressInterval()

	// renew is called whenever the context is about to expire, and returns the new expiry. Short extensions thus serve
	// to poll the disks. The context ends when a poll at the deadline finds no reason to move the deadline.
	renew := func(ctx context.Context) (expiry time.Time) {
		if c.isSlowDiskWorking(ctx, target) {
			deadline = time.Now().Add(c.opts.AttemptTimeout)
		}
		nextPoll := time.Now().Add(pollInterval)
		if nextPoll.After(deadline) {
			return deadline
		}
		return nextPoll
	}
	return withRenewableTimeout(ctx, pollInterval, renew)
}

// withRenewableTimeout returns a context that is first due to expire after timeout. Whenever it is due, renew is asked
// for a new expiry. The context ends if that time has already passed.
func withRenewableTimeout(ctx context.Context, timeout time.Duration,
	renew func(context.Context) (expiry time.Time)) (context.Context, context.CancelFunc) {
	// diskprogress.WithTimeout asks when the timeout has restarted, rather than when it expires.
	restartedAt := func(ctx context.Context) time.Time { return renew(ctx).Add(-timeout) }
	return diskprogress.WithTimeout(ctx, timeout, restartedAt)
}

// isSlowDiskWorking reports whether a request to target may be waiting for a disk that is slow but still makes
// progress. Progress no longer counts once it is older than Options.Budget, the default timeout of a whole request.
func (c *Client) isSlowDiskWorking(ctx context.Context, target *OM) bool {
	lastProgress := c.refreshDiskProgress(ctx, target)
	return time.Since(lastProgress) < c.opts.Budget
}

// refreshDiskProgress returns when a slow disk of leader or of its followers last made progress, or the zero time if no
// progress is known. If it has to ask the oms, it also records their answer for SlowProgress.
func (c *Client) refreshDiskProgress(ctx context.Context, leader *OM) time.Time {
	if c.opts.Progress != nil { // this process writes om's log itself, so there is no need to ask
		return c.opts.Progress()
	}
	if !c.addWorkUnlessClosed() { // adds to c.wg, so that Close waits for this call
		return time.Time{}
	}
	defer c.wg.Done()

	// A slow disk delays many requests at once. One of them asks, and the others reuse its result for a short while.
	cache := &c.progress
	if cache.asking.LockContext(ctx) != nil {
		return time.Time{}
	}
	defer cache.asking.Unlock()
	if cache.target == leader && time.Since(cache.askedAt) < c.opts.SuspectAfter {
		return cache.result
	}

	lastProgress := c.askForProgress(leader)
	cache.target = leader
	cache.askedAt = time.Now()
	cache.result = lastProgress

	// The cache has only the last answer, which may be zero. SlowProgress reports the latest progress ever seen.
	c.noteProgress(lastProgress)
	return lastProgress
}

// checkElectionDisks finds out whether a slow disk is holding up a change of leader, which can happen because oms must
// write their votes to disk. It records the disk's last progress for SlowProgress, by which the users of this client
// extend their timeouts.
//
// om has just answered NotLeader. hintedLeader is the leader that it named in that answer, if any.
func (c *Client) checkElectionDisks(ctx context.Context, om, hintedLeader *OM) {
	switch hintedLeader {
	case nil:
		// An election is under way. Ask om about its own disk. Without an answer, there is no progress to record.
		if lastProgress, err := om.fetchDiskProgress(); err == nil {
			c.noteProgress(lastProgress)
		}
	case om:
		// om is handing over its leadership, and waits for the disk of its successor. So ask all oms.
		c.refreshDiskProgress(ctx, om)
	default:
		// Another om already leads, so there is no election to wait for.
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
	own, err := leader.fetchDiskProgress()
	if err != nil {
		return time.Time{}
	}
	others := make([]time.Time, len(c.configured))
	var asked sync.WaitGroup
	for i, o := range c.configured {
		if o != leader {
			asked.Go(func() { others[i], _ = o.fetchDiskProgress() }) // an error means no progress
		}
	}
	asked.Wait()
	return slices.MaxFunc(append(others, own), time.Time.Compare)
}

// fetchDiskProgress asks this om when its disk last made progress on a slow write, and returns that time by the local
// clock. The om answers with how long ago that was, so the two clocks need not agree.
func (o *OM) fetchDiskProgress() (time.Time, error) {
	ctx, cancel := context.WithTimeout(o.client.ctx, leaderTimeout)
	defer cancel()
	var age durationpb.Duration
	if err := o.rpc.Load().Call(ctx, "om.SlowProgress", &emptypb.Empty{}, &age); err != nil {
		return time.Time{}, err
	}
	return time.Now().Add(-age.AsDuration()), nil
}
