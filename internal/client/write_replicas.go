package client

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/fairqueue"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// cancelGrace is how long a canceled write waits for its calls, so that its block is released after their commits.
const cancelGrace = 200 * time.Millisecond

// replicaError is a replica that did not take a write, and why.
type replicaError struct {
	node *commonpb.Node
	err  error
}

// outgoing is one write to the datanodes of a block.
type outgoing struct {
	to     func(*commonpb.Node) (*dnpb.WriteRequest, []byte)
	chunks []*chunk         // hold the bytes
	memory *fairqueue.Grant // of the chunks that were made for this write
}

// replicate sends one write to all nodes in parallel, and waits for each node that makes progress, however slowly. It
// returns the nodes that acknowledged the write and those that failed. It takes ownership of the memory in out.
func (c *Client) replicate(ctx context.Context, nodes []*commonpb.Node,
	out outgoing) (acked []*commonpb.Node, failed []replicaError) {
	defer out.memory.Release()
	results := make(chan writeResult, len(nodes))
	for i, n := range nodes {
		req, data := out.to(n)
		c.newCall(n, writing, len(data)).start(ctx,
			func(ctx context.Context) error { return c.writeTo(ctx, n, req, data) },
			func(err error) { results <- writeResult{i, err} })
	}
	for i, err := range awaitWrites(ctx, len(nodes), results) {
		if err != nil {
			failed = append(failed, replicaError{nodes[i], err})
		} else {
			acked = append(acked, nodes[i])
		}
	}
	// Recycle the buffers only if all calls have succeeded. A failed call may still be reading them, so in that case
	// they are left to the garbage collector.
	if len(failed) == 0 {
		for _, ch := range out.chunks {
			ch.release()
		}
	}
	return acked, failed
}

// writeResult is the response of the node with the index i.
type writeResult struct {
	i   int
	err error
}

var errWriteCanceled error = ozerr.New(ozerr.Canceled, "the write was canceled")

// awaitWrites returns the errors of n writes. Once ctx has ended, it waits only for cancelGrace, and the writes that
// are still running get errWriteCanceled.
func awaitWrites(ctx context.Context, n int, results <-chan writeResult) []error {
	errs := slices.Repeat([]error{errWriteCanceled}, n)
	canceled := ctx.Done()
	var grace <-chan time.Time
	for n > 0 {
		select {
		case r := <-results:
			errs[r.i] = r.err
			n--
		case <-canceled:
			canceled = nil
			grace = time.After(cancelGrace)
		case <-grace:
			return errs
		}
	}
	return errs
}

// writeTo sends one write to one datanode. If the connection breaks, it retries once: a repeated
// write is harmless, but a failure would close the container.
func (c *Client) writeTo(ctx context.Context, n *commonpb.Node, req *dnpb.WriteRequest, data []byte) error {
	node := c.nodes.Node(n)
	err := node.Write(ctx, req, data)
	connectionBroke := errors.Is(err, ozerr.Unavailable) && !isBusy(err)
	if connectionBroke && ticks.Sleep(ctx, c.cfg.RetryPause) {
		return node.Write(ctx, req, data)
	}
	return err
}
