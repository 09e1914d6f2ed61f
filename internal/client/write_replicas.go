package client

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// overtime is how long the client waits for a call on a datanode after its deadline, before
// it abandons the call.
const overtime = 200 * time.Millisecond

// replicaError is a replica that did not take a write, and why.
type replicaError struct {
	node *commonpb.Node
	err  error
}

// stragglerFactor gives the other replicas at least four times as long as enough replicas
// needed. So no replica counts as a straggler if all are slow.
const stragglerFactor = 4

// outgoing is one write to the datanodes of a block.
type outgoing struct {
	to     func(*commonpb.Node) (*dnpb.WriteRequest, []byte)
	memory *chunk // holds the bytes; nil if there are none
	free   func() // to be called after replicate
}

// replicate sends one write to all nodes in parallel and returns those that acknowledged it and
// those that failed. When enough nodes have acknowledged, it waits for the others only for a
// limited time (StragglerAfter, stragglerFactor), because the write is safe without them. A
// datanode that makes no progress for WriteTimeout has failed. If its call does not return, the
// goroutine holds the memory until it does.
func (c *Client) replicate(ctx context.Context, nodes []*commonpb.Node, enough int,
	out outgoing) (acked []*commonpb.Node, failed []replicaError) {
	if len(nodes) > 1 { // a single call is waited for until its deadline
		var cancel context.CancelFunc
		ctx, cancel = context.WithCancel(ctx)
		defer cancel() // ends the calls of stragglers
	}
	results := make(chan writeResult, len(nodes))
	send := func(i int) {
		ch := out.memory
		req, data := out.to(nodes[i])
		if ch != nil {
			ch.hold()
		}
		c.start(func() {
			err := c.writeTo(ctx, nodes[i], req, data)
			if ch != nil {
				ch.release()
			}
			results <- writeResult{i, err}
		})
	}
	for i := range nodes {
		send(i)
	}
	begun := time.Now()
	errs := c.awaitWrites(ctx, begun, c.spinUps.begin(nodes), len(nodes), enough, results, send)
	for i, n := range nodes {
		switch {
		case errs[i] == errNoResponse && ctx.Err() != nil:
			failed = append(failed, replicaError{n, ozerr.Ended(ctx, "write to "+n.GetAddress())})
		case errs[i] == errNoResponse:
			failed = append(failed, replicaError{n, ozerr.New(ozerr.Timeout, "write to %s: not done after %v",
				n.GetAddress(), time.Since(begun).Round(time.Millisecond))})
		case errs[i] != nil:
			failed = append(failed, replicaError{n, errs[i]})
		default:
			acked = append(acked, n)
		}
	}
	c.spinUps.answered(acked)
	return acked, failed
}

// writeResult is the response of the node with the index i.
type writeResult struct {
	i   int
	err error
}

var errNoResponse = errors.New("no answer")

// awaitWrites returns the errors of n writes, and errNoResponse for those that it has not waited for. It sends
// a write again while its datanode answers ozerr.InProgress, as Attempt does. During spinUp, no write is late.
func (c *Client) awaitWrites(ctx context.Context, begun time.Time, spinUp time.Duration, n, enough int,
	results <-chan writeResult, send func(i int)) []error {
	errs := slices.Repeat([]error{errNoResponse}, n)
	ended, done := ctx.Done(), 0
	var patience <-chan time.Time
	late := time.NewTimer(max(c.cfg.WriteTimeout, spinUp) + overtime)
	defer late.Stop()
	for left := n; left > 0; {
		select {
		case r := <-results:
			spinsUp := errors.Is(r.err, context.DeadlineExceeded) && time.Since(begun) < spinUp
			if (spinsUp || errors.Is(r.err, ozerr.InProgress)) && ctx.Err() == nil {
				send(r.i)
				late.Reset(max(c.cfg.WriteTimeout, spinUp-time.Since(begun)) + overtime)
				continue
			}
			errs[r.i] = r.err
			left--
			if r.err != nil {
				continue
			}
			if done++; done == enough && left > 0 {
				took := time.Since(begun)
				patience = time.After(max(c.cfg.StragglerAfter, stragglerFactor*took, spinUp) - took)
			}
		case <-patience:
			left = 0
		case <-ended:
			ended = nil
			late.Reset(overtime)
		case <-late.C:
			left = 0
		}
	}
	return errs
}

// writeTo sends one write to one datanode. If the connection breaks, it retries once: a repeated
// write is harmless, but a failure would close the container. If the datanode is overloaded, it
// retries until the deadline.
func (c *Client) writeTo(ctx context.Context, n *commonpb.Node, req *dnpb.WriteRequest, data []byte) error {
	ctx, cancel := context.WithTimeout(ctx, c.cfg.WriteTimeout)
	defer cancel()
	node := c.nodes.Node(n)
	for retried := false; ; retried = true {
		err := node.Write(ctx, req, data)
		if !errors.Is(err, ozerr.Unavailable) || (retried && !isBusy(err)) || !ticks.Sleep(ctx, c.cfg.Hiccup) {
			return err
		}
	}
}

// isBusy reports whether a server refused a call because it has too many calls.
func isBusy(err error) bool {
	e, ok := errors.AsType[*ozerr.Error](err)
	return ok && e.Detail == ozerr.Busy
}
