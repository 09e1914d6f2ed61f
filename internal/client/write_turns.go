// This file lets long uploads take turns with the uploads that wait for memory.

package client

import (
	"context"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
)

// uploadTurn is the least time for which an upload keeps its reservation. Most uploads end within their first turn.
const uploadTurn = 2 * time.Second

// turnIsOver reports whether the upload should yield its reservation now. It can do so only between two stripes, when
// it holds no chunk. A slow upload has given up its reservation already.
func (w *writer) turnIsOver(source *bodySource) bool {
	holdsChunks := w.waitingBytes != 0 || len(source.readAheadGrants) > 0
	if w.memory.slow || holdsChunks {
		return false
	}
	return time.Since(w.memory.since) >= uploadTurn && w.c.uploads.Stats().Waiting > 0
}

// awaitNextTurn pauses a long upload, so that waiting uploads can use its buffer memory for a while. It returns when
// the upload has the memory back.
func (w *writer) awaitNextTurn(source *bodySource) error {
	source.hashing.Wait() // chunks that are still being hashed occupy the memory

	// Yield blocks, so it runs in the background while this goroutine looks after the open block.
	resumed := make(chan error, 1)
	stopWaiting := ticks.Go(w.ctx, func(ctx context.Context) {
		keep := source.overhead() // the body's reader holds this much even during the pause
		resumed <- w.memory.reserved.Yield(ctx, keep)
	})
	defer stopWaiting()

	for {
		select {
		case err := <-resumed:
			if err != nil {
				return ozerr.Ended(w.ctx, "waiting for memory")
			}
			w.memory.since = time.Now()
			return nil
		case blockID := <-w.keepAlive.mustEnd:
			// The block must be committed now: a datanode is stopping, the container is closing, or the block's token
			// is about to expire.
			if err := w.endBlockIfOpen(blockID); err != nil {
				return err
			}
		}
	}
}
