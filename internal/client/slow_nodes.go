// This file connects the client to package outlier, which finds the datanodes that are far slower than the others.

package client

import (
	"context"
	"errors"
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/outlier"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
)

// Outliers returns the detector of slow datanodes, so that other users of the same disks can share it.
func (c *Client) Outliers() *outlier.Watch { return c.health.outliers }

// watchedNodes implements outlier.Nodes.
type watchedNodes struct{ c *Client }

// find returns the datanode with an id, at the address that calls have last used.
func (p watchedNodes) find(id string) Blocks {
	for _, d := range []direction{writing, reading} {
		if known, ok := p.c.peers.Load(peerKey{id, d}); ok {
			return p.c.nodes.Node(known.(*peer).node.Load())
		}
	}
	return p.c.nodes.Node(&commonpb.Node{Id: id}) // a datanode in this process needs no address
}

func (p watchedNodes) IsRemote(id string) bool {
	node, ok := p.find(id).(interface{ Local() bool })
	return ok && !node.Local()
}

func (p watchedNodes) Test(ctx context.Context, id string) error {
	if node, ok := p.find(id).(TestedBlocks); ok {
		return node.TestSpeed(ctx, outlier.TestBytes)
	}
	return nil
}

// errNodeSlow means that a block was given up before its first bytes were stored, because a datanode has become slow.
var errNodeSlow = errors.New("a datanode is far slower than the others")

// hasQuickerLease reports whether a datanode of l has become slow since l was granted, and the next lease has fewer
// slow datanodes.
func (w *writer) hasQuickerLease(ctx context.Context, l *lease) bool {
	slow := w.c.Outliers().Slow()
	slowReplicas := countAmong(l.replicas, slow)
	if slowReplicas == 0 || slices.Equal(l.knownSlow, slow) {
		return false
	}
	next, err := w.c.leases.peek(ctx, w.kind)
	return err == nil && countAmong(next.replicas, slow) < slowReplicas
}

// leaveSlowNodes ends the open block if there is a quicker lease. The bytes so far keep all their copies.
func (w *writer) leaveSlowNodes() error {
	if w.cur == nil {
		return nil
	}
	slow := w.c.Outliers().Slow()
	if w.hasQuickerLease(w.ctx, &w.cur.lease) {
		return w.endBlockEarly()
	}
	w.cur.knownSlow = slow // the next chunks need not ask om again
	return nil
}

// untilQuickerLease returns the context for a write of n bytes to b. The context lets the writer escape from a slow
// datanode: it ends with errNodeSlow once a lease on quicker datanodes is available. That applies only to a large
// first write of a block. Later, the writer no longer has all bytes to start the block again elsewhere.
func (w *writer) untilQuickerLease(b *openBlock, n int) (_ context.Context, stop func()) {
	if b.off > 0 || n <= SmallBody {
		return w.ctx, func() {}
	}
	ctx, cancel := context.WithCancelCause(w.ctx)
	wait := ticks.Go(ctx, func(ctx context.Context) {
		for ticks.Sleep(ctx, probeEvery) {
			if w.hasQuickerLease(ctx, &b.lease) {
				cancel(errNodeSlow)
			}
		}
	})
	return ctx, func() {
		cancel(nil)
		wait()
	}
}

// countAmong returns how many of the nodes have one of the ids.
func countAmong(nodes []*commonpb.Node, ids []string) (count int) {
	for _, n := range nodes {
		if slices.Contains(ids, n.GetId()) {
			count++
		}
	}
	return count
}
