package omclient

import (
	"context"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// leaderTimeout bounds a request to an om for the current leader.
const leaderTimeout = 500 * time.Millisecond

// try sends req to the om o once.
//
// A frozen leader never answers, even after the other oms have replaced it. So if there is no response within
// SuspectAfter, watchForNewLeader starts polling them. If they have a new leader, try fails with Unavailable, and the
// error's Detail is that leader's address. Otherwise o is merely slow, and try waits: a retry would add to its load.
func (c *Client) try(ctx context.Context, o *OM, req *ompb.Request) (*ompb.Response, error) {
	ctx, cancel := c.attemptContext(ctx, o)
	defer cancel()
	if len(c.configured) == 1 { // there is no other om to ask
		return o.Submit(ctx, req)
	}
	ctx, abandon := context.WithCancelCause(ctx)
	defer abandon(nil)
	intendedWait := time.Duration(req.GetRelayTargetTest().GetWaitMs()) * time.Millisecond
	watch := time.AfterFunc(intendedWait+c.opts.SuspectAfter, func() { c.watchForNewLeader(ctx, o, abandon) })
	defer watch.Stop()
	resp, err := o.Submit(ctx, req)
	if cause, abandoned := context.Cause(ctx).(*ozerr.Error); abandoned && err != nil {
		return nil, cause
	}
	return resp, err
}

// watchForNewLeader asks the other oms for the leader until ctx ends. If they follow another leader than
// o, it abandons the attempt.
func (c *Client) watchForNewLeader(ctx context.Context, o *OM, abandon context.CancelCauseFunc) {
	if !c.addWorkUnlessClosed() {
		return
	}
	defer c.wg.Done()
	for ctx.Err() == nil {
		if addr := c.askOthersForLeader(ctx, o); addr != "" && addr != o.addr {
			abandon(&ozerr.Error{Code: ozerr.Unavailable, Detail: addr,
				Message: "the metadata server at " + o.addr + " does not answer, and the others follow " + addr})
			return
		}
		if !ticks.Sleep(ctx, c.opts.SuspectAfter/2) {
			return
		}
	}
}

// addWorkUnlessClosed registers a goroutine for which Close waits. It returns false if Close has been called.
func (c *Client) addWorkUnlessClosed() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return false
	}
	c.wg.Add(1)
	return true
}

// askOthersForLeader asks all oms except o whom they follow, and returns that leader's address, or "". If they
// disagree, the newest term wins. Concurrent callers share one round of requests.
func (c *Client) askOthersForLeader(ctx context.Context, o *OM) string {
	if c.asking.LockContext(ctx) != nil {
		return ""
	}
	defer c.asking.Unlock()
	if c.answered.target == o && time.Since(c.answered.askedAt) < c.opts.SuspectAfter/2 {
		return c.answered.leader // another caller has just asked the same question
	}
	ctx, cancel := context.WithTimeout(ctx, leaderTimeout)
	defer cancel()
	responses := make(chan *ompb.GroupInfo, len(c.configured))
	asked := 0
	for _, other := range c.configured {
		if other == o {
			continue
		}
		asked++
		go func() { // ends with leaderTimeout at the latest; the loop below waits for it
			resp, _ := other.Submit(ctx, ompb.New(&ompb.GetGroup{}))
			responses <- resp.GetGroup() // nil with an error
		}()
	}
	var term uint64
	leader := ""
	for range asked {
		info := <-responses
		if info.GetLeader() == "" || info.Term < term {
			continue
		}
		if addr := addressOf(info); addr != "" {
			term = info.Term
			leader = addr
		}
	}
	c.answered.target = o
	c.answered.askedAt = time.Now()
	c.answered.leader = leader
	return leader
}

// addressOf returns the address of the leader in info, "" if it has none.
func addressOf(info *ompb.GroupInfo) string {
	for _, r := range info.Members {
		if r.Id == info.Leader {
			return r.Address
		}
	}
	return ""
}
