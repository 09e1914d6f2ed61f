// This file keeps an unfinished block open while its writer waits: for a slow body, for memory or for a slow datanode.

package client

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// probeEvery is how often a waiting writer tells the datanodes of its block that it is alive. A datanode that is
// stopping waits only some seconds for the commit.
const probeEvery = time.Second

// keepAlive probes the datanodes of a writer's open block.
type keepAlive struct {
	block   atomic.Pointer[openBlock] // a copy from the last write; nil if no block has unfinished bytes
	mustEnd chan *commonpb.BlockID    // receives a block that cannot wait for its next bytes
}

// run probes the block whenever it has not grown for a while, until ctx ends.
// It sends the id of a block that cannot stay open to k.mustEnd, so that the writer commits the block.
func (k *keepAlive) run(ctx context.Context, c *Client) {
	for {
		before := k.block.Load()
		if !ticks.Sleep(ctx, probeEvery) {
			return
		}
		b := k.block.Load()
		isIdle := b != nil && b == before // each write stores a new copy
		if !isIdle {
			continue
		}
		if !c.probe(ctx, b) || b.tokenExpiresSoon() {
			select {
			case k.mustEnd <- b.id:
			default: // the writer is not waiting for its body or its turn
			}
		}
	}
}

// probe reports whether b can stay open: no datanode is stopping, and the container is not closing. It ignores other
// failures, which may be over at the next write. An answer to a probe does not show that a disk works, so probe
// bypasses newCall, which would count the answer as progress.
func (c *Client) probe(ctx context.Context, b *openBlock) bool {
	ctx, cancel := context.WithTimeout(ctx, probeEvery)
	defer cancel()
	results := make(chan writeResult, len(b.replicas))
	for i, n := range b.replicas {
		req := &dnpb.WriteRequest{Block: b.id, Shard: b.shardOf(n), Token: b.token, Probe: true}
		c.start(func() { results <- writeResult{i, c.nodes.Node(n).Write(ctx, req, nil)} })
	}
	return !slices.ContainsFunc(awaitWrites(ctx, len(b.replicas), results), func(err error) bool {
		return errors.Is(err, ozerr.NodeStopping) || errors.Is(err, ozerr.ContainerClosed)
	})
}

// nextChunk waits for the next chunk of the body. Meanwhile, it commits the open block if that cannot wait, and gives
// way to other uploads if its turn is over or the sender is slow.
func (w *writer) nextChunk(source *bodySource) (*chunk, error) {
	if w.turnIsOver(source) {
		if err := w.awaitNextTurn(source); err != nil {
			return nil, err
		}
	}
	size, err := w.nextChunkSize(source)
	if err != nil {
		return nil, err
	}
	ready := source.order(size)
	overdue := w.whenSlow(size)
	for {
		select {
		case r := <-ready:
			source.delivered += int64(len(r.chunk.data))
			if !w.memory.slow {
				source.readAhead(r)
			}
			return r.chunk, r.err
		case <-overdue:
			if err := w.giveWay(source, size); err != nil {
				return nil, err
			}
			overdue = w.whenSlow(size)
		case id := <-w.alive.mustEnd:
			if err := w.endBlockIfOpen(id); err != nil {
				return nil, err
			}
		case <-w.ctx.Done():
			return nil, ozerr.Ended(w.ctx, "reading the body")
		}
	}
}

// endBlockIfOpen commits a block that cannot wait for its next bytes, unless the block has ended already.
func (w *writer) endBlockIfOpen(id *commonpb.BlockID) error {
	if w.cur == nil || w.cur.id != id {
		return nil
	}
	return w.endBlockEarly()
}
