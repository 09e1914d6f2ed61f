// This file fetches the next pieces of an object while the caller consumes the current piece.

package client

import (
	"io"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

// pendingPiece is a piece that is being fetched. The other fields are valid once done is closed.
type pendingPiece struct {
	done chan struct{}
	readResult
	took time.Duration
}

// readAhead fetches p and all later pieces, until a piece fails or the reader is closed. While a large transfer of
// stripes is quick, the fetchers take turns, so that the network and the datanodes stay busy between two pieces.
//
// Invariant: r.ahead receives the pieces in order, and each fetcher works on one piece at a time.
func (r *objectReader) readAhead(p piece) {
	defer close(r.ahead)
	var latest [len(r.fetchers)]*pendingPiece
	turn, quick := 0, false
	for more := true; more; p, more = r.nextPiece() {
		latest[turn] = &pendingPiece{done: make(chan struct{})}
		select {
		case r.ahead <- latest[turn]:
			r.startFetch(&r.fetchers[turn], p, latest[turn])
		case <-r.ctx.Done():
			return
		}
		if quick && r.size.large && p.encoded() {
			turn = (turn + 1) % len(r.fetchers)
		}
		if previous := latest[turn]; previous != nil {
			if <-previous.done; previous.err != nil {
				return
			}
			quick = previous.took < r.c.cfg.HedgeAfter/quickFraction
		}
		r.size.slow = !quick && !p.encoded() // a large piece of stripes is many small calls, on several disks
	}
}

func (r *objectReader) startFetch(f *fetcher, p piece, result *pendingPiece) {
	r.wg.Go(func() {
		defer close(result.done)
		begun := time.Now()
		result.chunk, result.err = f.fetchRenewing(r.ctx, p)
		result.took = time.Since(begun)
	})
}

// awaitPiece returns the next piece from readAhead, or io.EOF after the last one. Every fetch ends soon after r.ctx.
func (r *objectReader) awaitPiece() (*chunk, error) {
	pending, more := <-r.ahead
	switch {
	case r.ctx.Err() != nil: // readAhead may have stopped before the end
		return nil, ozerr.Ended(r.ctx, "reading")
	case !more:
		return nil, io.EOF
	}
	<-pending.done
	return pending.chunk, pending.err
}
