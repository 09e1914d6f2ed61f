package omclient

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

var errLevelTooLow = ozerr.Because(ozerr.NotFinalized, ozerr.New(ozerr.Unavailable,
	"the cluster's feature level is too low: run `ozone admin om finalize` with the program of the previous release"))

// Submit sends req to the leader and returns its response. If the connection is lost, or the om is down, slow or not
// the leader, Submit retries with back-off until ctx ends. A ctx without a deadline is limited to Options.Budget.
//
// When the time is up, the error is ozerr.Unavailable, or ozerr.Timeout if no om has answered. It is then unknown
// whether a mutating request took effect.
func (c *Client) Submit(ctx context.Context, req *ompb.Request) (*ompb.Response, error) {
	if _, ok := ctx.Deadline(); !ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, c.opts.Budget)
		defer cancel()
	}

	policy := retryPolicy{repeatable: mayRepeat(req), omCount: len(c.configured)}
	backoff := ticks.Backoff{First: c.opts.MinBackoff, Longest: c.opts.MaxBackoff}
	target := c.leader.Load()
	began := time.Now()
	var errToReport error // if the time runs out
	for attempt := 1; ; attempt++ {
		resp, err := c.try(ctx, target, req)
		if err == nil {
			c.leader.Store(target)
			// A new client picks its cluster provisionally, and settles on it once it has served requests for a while.
			c.finalizeClusterIfProven()
			// The previous release still serves a group that nobody has finalized, and ignores premises there. Every
			// decision begins with one of these reads, and so does the check of a gateway's health.
			readsBuckets := req.GetGetBucket() != nil || req.GetGetKey() != nil || req.GetListBuckets() != nil
			if readsBuckets && resp.FeatureLevel < ompb.LowestServedLevel {
				return nil, errLevelTooLow
			}
			return resp, nil
		}
		if retry := policy.recordFailure(target, err); !retry {
			return nil, err
		}
		if ctx.Err() != nil { // this attempt was cut short, so prefer the error of an earlier attempt
			return nil, giveUp(ctx, cmp.Or(errToReport, err))
		}
		// NotLeader is the answer of a running om, which says more than a later failure to reach another om.
		if !errors.Is(errToReport, ozerr.NotLeader) || errors.Is(err, ozerr.NotLeader) {
			errToReport = err
		}

		next, isHintedLeader := c.retryTarget(ctx, target, err, began)
		target = next
		if isHintedLeader && attempt == 1 {
			continue // the first redirect to the leader needs no back-off
		}
		if half := backoff.Next() / 2; !ticks.Sleep(ctx, half+rand.N(half+1)) {
			return nil, giveUp(ctx, errToReport)
		}
	}
}

// retryTarget chooses the om for the next attempt of a request. If err, the error of the last attempt, names a leader,
// it chooses that leader. Otherwise it moves on from the failed om to the next in turn. began is the time of the
// request's first attempt.
func (c *Client) retryTarget(ctx context.Context, failed *OM, err error,
	began time.Time) (target *OM, isHintedLeader bool) {
	leader := c.hintedLeader(err)

	// If an election drags on, find out whether a slow disk is the cause. Callers then extend their timeouts.
	if errors.Is(err, ozerr.NotLeader) && time.Since(began) > c.progressInterval() {
		c.checkElectionDisks(ctx, failed, leader)
	}

	if leader != nil {
		return leader, true
	}
	return c.next(failed), false
}

// retryPolicy decides which failed attempts of one request are retried.
type retryPolicy struct {
	repeatable  bool  // see mayRepeat
	omCount     int   // how many oms are configured
	keyRefusers []*OM // the oms that have refused the admin key so far
}

// recordFailure takes note that an attempt at om has failed with err, and decides whether to retry the request.
func (p *retryPolicy) recordFailure(om *OM, err error) (retry bool) {
	if wantsRetry(err, p.repeatable) {
		return true
	}
	if !errors.Is(err, ozerr.AdminKeyRefused) {
		return false
	}

	// The om that refuses our admin key may itself have the wrong key, and one such machine must not fail everybody's
	// requests. Keep trying as long as the remaining oms are a majority, and so can have a leader.
	if !slices.Contains(p.keyRefusers, om) {
		p.keyRefusers = append(p.keyRefusers, om)
	}
	return 2*len(p.keyRefusers) < p.omCount
}

// mayRepeat reports whether a request whose outcome is unknown may be sent again, because om
// recognises the repetition, or because the request changes nothing.
func mayRepeat(req *ompb.Request) bool {
	if s := req.GetGetSecret(); s != nil && s.Action == ompb.GetSecret_VERIFY {
		return true
	}
	return req.GetClientId() != "" || req.Operation().Idempotent()
}

// wantsRetry reports whether to send a request again after an error. A request that is not repeatable is sent again
// only if it cannot have taken effect.
func wantsRetry(err error, repeatable bool) bool {
	switch ozerr.CodeOf(err) {
	case ozerr.NotLeader:
		return true
	case ozerr.Unavailable, ozerr.Timeout:
		return repeatable || neverSent(err)
	}
	return false
}

// neverSent reports whether a request failed because there was no connection.
func neverSent(err error) bool {
	var failed *net.OpError
	return errors.As(err, &failed) && failed.Op == "dial"
}

// giveUp returns the error for a request whose ctx has ended before any attempt succeeded. attemptErr is the error of
// one of those attempts.
func giveUp(ctx context.Context, attemptErr error) error {
	if errors.Is(ctx.Err(), context.Canceled) {
		return &ozerr.Error{Code: ozerr.Canceled,
			Message: "request to the metadata server was canceled", Err: ctx.Err()}
	}

	code := ozerr.CodeOf(attemptErr)
	var response *ozerr.Error
	if code == ozerr.NotLeader && errors.As(attemptErr, &response) {
		// An om has answered, but no leader was found. To the caller, that means that the service is unavailable.
		return &ozerr.Error{Code: ozerr.Unavailable, Message: response.Message, Err: attemptErr}
	}
	return &ozerr.Error{Code: code,
		Message: fmt.Sprintf("no answer from the metadata server in time: %v", attemptErr), Err: attemptErr}
}

// hintedLeader returns the om that an error names as the leader, or nil. If that om is not configured, the client adds
// it to c.all. It learns at most maxHints oms in this way.
func (c *Client) hintedLeader(err error) *OM {
	var e *ozerr.Error
	if !errors.As(err, &e) {
		return nil
	}
	mayNameLeader := e.Code == ozerr.NotLeader || e.Code == ozerr.Unavailable
	hasAddress := e.Detail != "" && e.Detail != ozerr.Busy // any other detail is the leader's address
	if !mayNameLeader || !hasAddress {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, o := range c.all {
		if o.addr == e.Detail {
			return o
		}
	}
	if c.closed || len(c.all) >= len(c.configured)+maxHints {
		return nil
	}
	o := c.newOM(e.Detail)
	c.all = append(c.all, o)
	return o
}

// next returns the om to try after failed: the next one in turn, or the leader that another
// request has found in the meantime.
func (c *Client) next(failed *OM) *OM {
	next := c.configured[(slices.Index(c.configured, failed)+1)%len(c.configured)]
	if c.leader.CompareAndSwap(failed, next) {
		return next
	}
	return c.leader.Load()
}
