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

// Submit sends req to the leader and returns its response. If the connection is lost, or the om
// is down, slow or not the leader, it retries with back-off until ctx ends (after
// Options.Budget, if ctx has no deadline). Then the error is ozerr.Unavailable, or ozerr.Timeout
// if no om has answered. In this case, it is unknown whether a mutating request took effect.
func (c *Client) Submit(ctx context.Context, req *ompb.Request) (*ompb.Response, error) {
	if _, ok := ctx.Deadline(); !ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, c.opts.Budget)
		defer cancel()
	}
	repeatable := mayRepeat(req)
	target := c.leader.Load()
	began := time.Now()
	var last error
	var refusers keyRefusers
	backoff := ticks.Backoff{First: c.opts.MinBackoff, Longest: c.opts.MaxBackoff}
	for hops := 0; ; {
		resp, err := c.try(ctx, target, req)
		if err == nil {
			c.leader.Store(target)
			c.served()
			return resp, nil
		}
		// A refused admin key is final only if at least half of the oms refuse it: a single om may have a wrong key.
		if !wantsRetry(err, repeatable) && !refusers.areMinority(c, target, err) {
			return nil, err
		}
		if ctx.Err() != nil {
			return nil, giveUp(ctx, last, err)
		}
		if !errors.Is(last, ozerr.NotLeader) || errors.Is(err, ozerr.NotLeader) {
			last = err // the response of an om says more than a failed connection to another one
		}
		leader := c.hintedLeader(err)
		if errors.Is(err, ozerr.NotLeader) && time.Since(began) > c.progressInterval() {
			c.watchElection(ctx, target, leader) // callers wait longer if a slow disk delays the election
		}
		if leader != nil {
			target = leader
		} else {
			target = c.next(target)
		}
		hops++
		if leader != nil && hops == 1 {
			continue // the first hint is followed at once, further ones after a pause
		}
		half := backoff.Next() / 2
		withJitter := half + rand.N(half+1)
		if !ticks.Sleep(ctx, withJitter) {
			return nil, giveUp(ctx, last, err)
		}
	}
}

// keyRefusers are the oms that have refused the admin key during one request.
type keyRefusers []*OM

// areMinority notes an om if err is such a refusal, and then reports whether the other oms can still have a leader.
// So one machine with a wrong key does not fail the requests of all machines.
func (r *keyRefusers) areMinority(c *Client, om *OM, err error) bool {
	if !errors.Is(err, ozerr.AdminKeyRefused) {
		return false
	}
	if !slices.Contains(*r, om) {
		*r = append(*r, om)
	}
	return 2*len(*r) < len(c.configured)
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

// giveUp returns the error for the caller when ctx has ended. It reports last, the most telling error of the earlier
// attempts. If there is none, it reports err, the error of the final attempt. NotLeader becomes Unavailable.
func giveUp(ctx context.Context, last, err error) error {
	if errors.Is(ctx.Err(), context.Canceled) {
		return &ozerr.Error{Code: ozerr.Canceled,
			Message: "request to the metadata server was canceled", Err: ctx.Err()}
	}
	last = cmp.Or(last, err)
	code := ozerr.CodeOf(last)
	var response *ozerr.Error
	if code == ozerr.NotLeader && errors.As(last, &response) {
		return &ozerr.Error{Code: ozerr.Unavailable, Message: response.Message, Err: last}
	}
	return &ozerr.Error{Code: code,
		Message: fmt.Sprintf("no answer from the metadata server in time: %v", last), Err: last}
}

// hintedLeader returns the om that an error names as the leader, or nil. It adds an unknown om to c.all, up to
// maxHints of them.
func (c *Client) hintedLeader(err error) *OM {
	var e *ozerr.Error
	if !errors.As(err, &e) {
		return nil
	}
	mayNameLeader := e.Code == ozerr.NotLeader || e.Code == ozerr.Unavailable
	hasAddress := e.Detail != "" && e.Detail != ozerr.Busy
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
