// What a writer with an unfinished block does while it waits for a slow body.

package client

import (
	"context"
	"time"

	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

const (
	// probeEvery is how often a waiting writer asks whether a datanode of its block is stopping. Such a datanode
	// waits only some seconds for the commit.
	probeEvery = time.Second
	// slowStripe is how long a block waits for its next stripe. Then it ends, because a container that is closing
	// drops a block after half a minute without a write.
	slowStripe = 10 * time.Second
)

// idleAt returns when idle is due if nothing is written until then; zero: never.
func (w *writer) idleAt() time.Time {
	if b := w.cur; b != nil && b.off > 0 {
		return b.contacted.Add(probeEvery)
	}
	return time.Time{}
}

// idle ends the open block if it cannot wait any longer for its next bytes.
func (w *writer) idle() error {
	if b := w.cur; (b.striped() && time.Since(b.written) >= slowStripe) || w.probe(b) {
		return w.interrupt()
	}
	return nil
}

// probe reports whether a datanode of b is stopping. It ignores other failures, which may be over at the next write.
func (w *writer) probe(b *openBlock) bool {
	ctx, cancel := context.WithTimeout(w.ctx, probeEvery)
	defer cancel()
	to := func(n *commonpb.Node) (*dnpb.WriteRequest, []byte) {
		return &dnpb.WriteRequest{Block: b.id, Shard: b.shardOf(n), Token: b.token, Probe: true}, nil
	}
	_, lost := w.c.replicate(ctx, b.replicas, len(b.replicas), outgoing{to: to})
	b.contacted = time.Now()
	return stopping(lost)
}
