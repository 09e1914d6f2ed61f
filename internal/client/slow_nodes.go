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

// find returns a connection to the datanode with the given id. It takes the address from the latest write to that
// datanode or, if there has been no write, from the latest read.
func (p watchedNodes) find(id string) Blocks {
	for _, dir := range []direction{writing, reading} {
		if known, ok := p.c.peers.Load(peerKey{id, dir}); ok {
			return p.c.nodes.Node(known.(*peer).node.Load())
		}
	}
	// No address is known. The id alone is enough only for a datanode that runs in this process.
	return p.c.nodes.Node(&commonpb.Node{Id: id})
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

// hasQuickerLease reports whether the upload would gain from moving to a new block: the current block lease includes
// slow datanodes, and the next lease from om includes fewer of them.
func (w *writer) hasQuickerLease(ctx context.Context, current *lease) bool {
	slowNodes := w.c.Outliers().Slow()
	slowReplicas := countAmong(current.replicas, slowNodes)
	if slowReplicas == 0 {
		return false
	}
	if slices.Equal(current.slowNodesConsidered, slowNodes) {
		return false // om has already been told about exactly these slow datanodes, and had nothing better
	}

	next, err := w.c.leases.peek(ctx, w.kind)
	if err != nil {
		return false // a slow lease is better than none
	}
	return countAmong(next.replicas, slowNodes) < slowReplicas
}

// leaveSlowNodes ends the open block early if some of its datanodes are slow, and om offers a lease (the right to write
// a new block) on quicker datanodes. The upload then continues in a new block.
func (w *writer) leaveSlowNodes() error {
	block := w.cur
	if block == nil {
		return nil
	}

	slowBeforeLooking := w.c.Outliers().Slow() // a datanode that turns slow from now on deserves another look
	if w.hasQuickerLease(w.ctx, &block.lease) {
		return w.endBlockEarly()
	}
	// Looking can cost a request to om, so do not look again until the list of slow datanodes changes.
	block.lease.slowNodesConsidered = slowBeforeLooking
	return nil
}

// cancelOnQuickerLease returns a context that lets a write of n bytes to b escape from a slow datanode. The context
// ends with errNodeSlow as soon as a lease for a block on quicker datanodes is available. Call stop after the write.
//
// Small writes are not watched. Neither are writes after the first of a block, because the writer then no longer has
// all the bytes to start the block again elsewhere.
func (w *writer) cancelOnQuickerLease(b *openBlock, n int) (_ context.Context, stop func()) {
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
