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
	holdsChunks := w.waitingBytes != 0 || len(source.borrowed) > 0
	if w.memory.slow || holdsChunks {
		return false
	}
	return time.Since(w.memory.since) >= uploadTurn && w.c.uploads.Stats().Waiting > 0
}

// awaitNextTurn lets other uploads use the reservation, and returns when the upload has it again. Meanwhile, it commits
// the open block if that cannot wait.
func (w *writer) awaitNextTurn(source *bodySource) error {
	source.hashing.Wait() // until the memory of the earlier chunks is free
	resumed := make(chan error, 1)
	stopWaiting := ticks.Go(w.ctx, func(ctx context.Context) {
		resumed <- w.memory.reserved.Yield(ctx, source.overhead())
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
		case id := <-w.alive.mustEnd:
			if err := w.endBlockIfOpen(id); err != nil {
				return err
			}
		}
	}
}
