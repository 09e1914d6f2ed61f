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

// readAhead fetches first and all later pieces, until a piece fails or the reader is closed. In a large transfer of
// stripes, the fetchers take turns, so that the network and the datanodes stay busy between two pieces.
//
// Invariant: r.ahead receives the pieces in order, and each fetcher works on one piece at a time.
func (r *objectReader) readAhead(first piece) {
	defer close(r.ahead)
	var latest [len(r.fetchers)]*pendingPiece
	turn := 0
	for p, more := first, true; more; p, more = r.nextPiece() {
		if r.size.large && p.encoded() {
			turn = (turn + 1) % len(r.fetchers)
		}
		if previous := latest[turn]; previous != nil {
			if <-previous.done; previous.err != nil {
				return
			}
			if previous.took > r.c.cfg.HedgeAfter/2 { // on a congested link, large pieces would be requested twice
				r.size.backOff()
			}
		}
		f, pending := &r.fetchers[turn], &pendingPiece{done: make(chan struct{})}
		select {
		case r.ahead <- pending:
		case <-r.ctx.Done():
			return
		}
		latest[turn] = pending
		r.wg.Go(func() { r.fetchInto(pending, f, p) })
	}
}

func (r *objectReader) fetchInto(pending *pendingPiece, f *fetcher, p piece) {
	defer close(pending.done)
	begun := time.Now()
	pending.chunk, pending.err = f.fetchRenewing(r.ctx, p)
	pending.took = time.Since(begun)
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
