// This file keeps an unfinished block open while its writer waits: for a slow body, for memory or for a slow datanode.

package client

import (
	"context"
	"errors"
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

// startKeepAlive starts the goroutine that keeps the writer's block open on the datanodes while no bytes are written.
func (w *writer) startKeepAlive() (stop func()) {
	w.keepAlive.mustEnd = make(chan *commonpb.BlockID)
	return ticks.Go(w.ctx, func(ctx context.Context) { w.keepAlive.run(ctx, w.c) })
}

// track tells the keep-alive goroutine that block is being written to. The goroutine gets a copy, because the writer
// goes on changing the original.
func (k *keepAlive) track(block *openBlock) { k.block.Store(new(*block)) }

// untrack tells the keep-alive goroutine that no block is open.
func (k *keepAlive) untrack() { k.block.Store(nil) }

// run keeps the writer's unfinished block open, until ctx ends. Datanodes give up on a block that stays idle for too
// long, so run sends them probes (empty writes) while the writer is not writing.
//
// If the block cannot stay open any longer, run sends its id to k.mustEnd, which asks the writer to commit the block.
func (k *keepAlive) run(ctx context.Context, client *Client) {
	for {
		before := k.block.Load()
		if !ticks.Sleep(ctx, probeEvery) {
			return
		}
		block := k.block.Load()
		isIdle := block != nil && block == before // every write stores a new pointer
		if !isIdle {
			continue
		}

		canStayOpen := client.probe(ctx, block)
		if !canStayOpen || block.tokenExpiresSoon() {
			select {
			case k.mustEnd <- block.id:
			default: // the writer is busy; if the block stays idle, the next round asks again
			}
		}
	}
}

// probe tells the datanodes of an unfinished block that its writer is still alive. It reports whether the block can
// stay open, which is the case unless a datanode is shutting down or the container is closing.
func (c *Client) probe(ctx context.Context, block *openBlock) (canStayOpen bool) {
	ctx, cancel := context.WithTimeout(ctx, probeEvery)
	defer cancel()

	// Call the datanodes directly, without the progress tracking of normal calls. Even a datanode with a hanging disk
	// can answer a probe, so the answer must not count as progress.
	results := make(chan writeResult, len(block.replicas))
	for i, node := range block.replicas {
		req := &dnpb.WriteRequest{Block: block.id, Shard: block.shardOf(node), Token: block.token, Probe: true}
		c.start(func() { results <- writeResult{i, c.nodes.Node(node).Write(ctx, req, nil)} })
	}

	for _, err := range awaitWrites(ctx, len(block.replicas), results) {
		if errors.Is(err, ozerr.NodeStopping) || errors.Is(err, ozerr.ContainerClosed) {
			return false
		}
	}
	return true // any other failure may be over by the next write
}

// nextChunk returns the next chunk of the body. When buffer memory is short, long uploads take turns using it, so
// nextChunk may first pause this upload in favour of others.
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
	return w.receiveChunk(source, size)
}

// receiveChunk requests the next size bytes of the body, and waits for them. The sender can take arbitrarily long, so
// receiveChunk looks after the upload's memory and its open block in the meantime.
func (w *writer) receiveChunk(source *bodySource, size int) (*chunk, error) {
	arrived := source.requestChunk(size)
	overdue := w.whenSlow(size)
	w.memory.wasOverdue = false
	for {
		select {
		case result := <-arrived:
			source.delivered += int64(len(result.chunk.data))
			if !w.memory.slow { // an upload that had to give up memory for being slow must not take more
				source.readAhead(result)
			}
			return result.chunk, result.err

		case <-overdue:
			w.memory.wasOverdue = true
			// The sender is slow. If other uploads are waiting for memory, give up most of this upload's share.
			if err := w.giveWay(source, size); err != nil {
				return nil, err
			}
			overdue = w.whenSlow(size)

		case blockID := <-w.keepAlive.mustEnd:
			// The block must be committed now: a datanode is stopping, the container is closing, or the block's token
			// is about to expire.
			if err := w.endBlockIfOpen(blockID); err != nil {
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
