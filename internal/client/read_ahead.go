// This file decides which pieces of a download are in memory.
//
// Invariant: only the first piece waits for its memory. Later pieces are read ahead in spare memory, and only for
// a quick caller. While a caller pauses and others wait for memory, the caller's pieces are dropped, and are fetched
// again when the caller continues. So a slow download holds almost nothing.

package client

import (
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/fairqueue"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
)

// pauseAfter is the time without a read after which a caller counts as pausing.
const pauseAfter = 100 * time.Millisecond

// pendingPiece is a piece that the caller has not consumed yet.
type pendingPiece struct {
	piece
	memory   *fairqueue.Grant
	done     chan struct{} // nil if the piece is not in memory; closed when the fields below are valid
	chunk    *chunk
	fetchErr error
}

// drop frees the memory of a piece that is not being fetched.
func (p *pendingPiece) drop() {
	if p.chunk != nil {
		p.chunk.release()
	}
	p.memory.Release()
	*p = pendingPiece{piece: p.piece}
}

// ensurePending makes sure that r.pending[i] exists, by adding the next piece if necessary. It returns false if the
// range has no further piece.
func (r *objectReader) ensurePending(i int) bool {
	if i == len(r.pending) {
		if p, more := r.nextPiece(); more {
			r.pending = append(r.pending, &pendingPiece{piece: p})
		}
	}
	return i < len(r.pending)
}

// fetchFirst returns when the first pending piece is in memory.
func (r *objectReader) fetchFirst() (err error) {
	first := r.pending[0]
	// r.watched is false until a piece is fetched in the background, and r.pos is the end of the pending pieces.
	isOnlyPiece := !r.watched && r.pos == r.end
	if isOnlyPiece && first.payloadSize() <= SmallBody { // needs neither a queue nor a goroutine
		first.chunk, err = r.fetchers[0].fetchRenewing(r.ctx, first.piece)
		return err
	}
	if !r.watched {
		r.watched = true
		r.wg.Go(r.watch)                       // frees memory while the caller pauses
		r.wg.Go(func() { r.list.keep(r.ctx) }) // keeps the blocks even if the object is deleted
	}
	// A piece that was not read ahead, and finds no spare memory, has to queue for its memory.
	if first.done == nil && !r.startInSpareMemory(first) {
		if r.slow && r.paused { // most of a large piece would be dropped at the caller's next pause
			r.splitFirst()
		}
		first.memory, err = r.c.inTransit.Acquire(r.ctx, classOf(r.ctx, r.size), r.c.memoryToFetch(first.piece))
		if err != nil {
			return ozerr.Ended(r.ctx, "waiting for memory")
		}
		r.start(first)
	}
	r.readAhead()
	<-first.done
	if r.ctx.Err() != nil { // every fetch ends soon after r.ctx
		return ozerr.Ended(r.ctx, "reading")
	}
	return first.fetchErr
}

func (r *objectReader) readAhead() {
	for i := 1; i <= r.c.cfg.Window && r.ensurePending(i); i++ {
		if p := r.pending[i]; p.done == nil && !r.startInSpareMemory(p) {
			return
		}
	}
}

// splitFirst ends the first piece with its first checksum unit, which is the least that can be verified.
func (r *objectReader) splitFirst() {
	first := r.pending[0]
	rest := &pendingPiece{piece: r.pending[0].piece}
	if end := first.from/usualUnit*usualUnit + usualUnit; end < first.to {
		first.to = end
		rest.from = end
		r.pending = slices.Insert(r.pending, 1, rest)
	}
}

// startInSpareMemory begins to fetch a piece if the caller is quick and memory is spare. It reports whether it did.
func (r *objectReader) startInSpareMemory(p *pendingPiece) bool {
	if r.slow {
		return false
	}
	if p.memory = r.c.inTransit.Borrow(r.c.memoryToFetch(p.piece)); p.memory != nil {
		r.start(p)
	}
	return p.memory != nil
}

// start fetches a piece in the background. Each fetcher works on one piece at a time. For stripes, the fetchers take
// turns, because neighbouring pieces are on different disks.
func (r *objectReader) start(p *pendingPiece) {
	turn := 0
	if p.encoded() {
		turn = int(p.from/uint64(r.c.cfg.ChunkSize)) % len(r.fetchers)
	}
	previous := r.fetching[turn]
	done := make(chan struct{})
	p.done = done
	r.fetching[turn] = done
	r.wg.Go(func() {
		defer close(done)
		if previous != nil {
			<-previous
		}
		p.chunk, p.fetchErr = r.fetchers[turn].fetchRenewing(r.ctx, p.piece)
		p.memory.Shrink(chunkMemory(p.payloadSize())) // the ranges of shards are no longer needed
	})
}

// memoryToFetch returns the memory for a piece, and for the ranges of shards from which the piece is copied or decoded.
func (c *Client) memoryToFetch(p piece) int64 {
	memory := chunkMemory(p.payloadSize())
	switch {
	case !p.encoded():
		return memory
	case slices.ContainsFunc(p.replicas.GetNodes(), c.health.isSlow): // decoding needs a range of Data shards
		return memory * int64(1+p.replicas.GetEncoding().GetData())
	}
	return 2 * memory // the cells, and the chunk in which they are joined
}

// watch looks for pauses of the caller until the reader is closed.
func (r *objectReader) watch() {
	for ticks.Sleep(r.ctx, pauseAfter) {
		if r.mu.TryLock() { // otherwise the caller is reading
			r.dropIfPaused()
			r.mu.Unlock()
		}
	}
}

// dropIfPaused frees the pieces that have arrived, if the caller pauses while other transfers wait for memory. They are
// fetched again when the caller continues. r.mu is held.
func (r *objectReader) dropIfPaused() {
	if time.Since(r.lastRead) < pauseAfter {
		return
	}
	r.paused = true
	if r.c.inTransit.Stats().Waiting == 0 {
		return
	}
	r.slow = true // stops reading ahead
	for _, p := range r.pending {
		select {
		case <-p.done:
			p.drop()
			r.rest = nil
		default:
		}
	}
}
