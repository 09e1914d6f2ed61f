// This file looks after an unfinished block while its writer waits for a slow body.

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
	// maxBlockIdle is how long a block waits for its next bytes. After that, the block is committed, because
	// a container that is closing drops a block after half a minute without a write.
	maxBlockIdle = 10 * time.Second
)

// idleAt returns when to call idle if nothing is written in the meantime. The zero time means never.
func (w *writer) idleAt() time.Time {
	if b := w.cur; b != nil && b.off > 0 {
		return b.contacted.Add(probeEvery)
	}
	return time.Time{}
}

// idle commits the open block if it cannot wait any longer for its next bytes.
func (w *writer) idle() error {
	if b := w.cur; time.Since(b.written) >= maxBlockIdle || w.probe(b) {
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
