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

// free frees the memory of a piece that is not being fetched.
func (p *pendingPiece) free() {
	if p.chunk != nil {
		p.chunk.release()
	}
	p.memory.Release()
	*p = pendingPiece{piece: p.piece}
}

// holdsScarceMemory reports whether the piece occupies memory for which transfers have to queue.
func (p *pendingPiece) holdsScarceMemory() bool {
	if p.memory == nil { // small reads are exempt from the memory budget
		return false
	}
	return !p.memory.Borrowed() // only memory that nobody else needs can be borrowed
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

// fetchFirst blocks until the first pending piece, which the caller needs next, is in memory. It also starts reading
// ahead.
func (r *objectReader) fetchFirst() (err error) {
	first := r.pending[0]
	if !r.backgroundStarted { // this is the very first piece of the read
		isLastPiece := r.pos == r.end
		if isLastPiece && first.payloadSize() <= SmallBody {
			// Fast path: such a small read needs neither a memory reservation nor background work.
			first.chunk, err = r.fetchers[0].fetchRenewing(r.ctx, first.piece)
			return err
		}
		r.backgroundStarted = true
		r.wg.Go(r.watchForPauses)
		r.wg.Go(func() { r.list.keep(r.ctx) }) // has om keep the blocks even if the object is deleted
	}

	if wasReadAhead := first.done != nil; !wasReadAhead {
		if err := r.startFirst(); err != nil {
			return err
		}
	}
	r.readAhead()

	<-first.done // no select is needed, because every fetch ends soon after r.ctx
	if r.ctx.Err() != nil {
		return ozerr.Ended(r.ctx, "reading")
	}
	return first.fetchErr
}

// startFirst starts fetching the first pending piece. The caller cannot continue without this piece, so if there is no
// memory to spare, startFirst queues for memory along with the other transfers.
func (r *objectReader) startFirst() (err error) {
	first := r.pending[0]
	if started := r.startInSpareMemory(first); started {
		return nil
	}

	if r.callerIsSlow && r.callerPaused {
		// This caller will probably pause again, and its unread bytes will then be evicted. Fetch as few as possible.
		r.splitFirst()
	}
	first.memory, err = r.c.inTransit.Acquire(r.ctx, classOf(r.ctx, r.size), r.c.memoryToFetch(first.piece))
	if err != nil {
		return ozerr.Ended(r.ctx, "waiting for memory")
	}
	r.startFetch(first)
	return nil
}

func (r *objectReader) readAhead() {
	for i := 1; i <= r.c.cfg.Window && r.ensurePending(i); i++ {
		if p := r.pending[i]; p.done == nil && !r.startInSpareMemory(p) {
			return
		}
	}
}

// splitFirst splits the first pending piece in two, so that the next fetch needs as little memory as possible. The cut
// is at the next multiple of checksumUnit, because bytes can only be verified in whole units. A piece that lies within
// a single unit is left alone.
func (r *objectReader) splitFirst() {
	first := r.pending[0]
	cut := (first.from/checksumUnit + 1) * checksumUnit
	if cut >= first.to {
		return
	}
	second := &pendingPiece{piece: first.piece}
	first.to = cut
	second.from = cut
	r.pending = slices.Insert(r.pending, 1, second)
}

// startInSpareMemory begins to fetch a piece if the caller is quick and memory is spare. It reports whether it did.
func (r *objectReader) startInSpareMemory(p *pendingPiece) bool {
	if r.callerIsSlow {
		return false
	}
	if p.memory = r.c.inTransit.Borrow(r.c.memoryToFetch(p.piece)); p.memory != nil {
		r.startFetch(p)
	}
	return p.memory != nil
}

// startFetch fetches a piece in the background, and closes pending.done when the result is stored in pending. The
// memory for the fetch must already be reserved in pending.memory.
func (r *objectReader) startFetch(pending *pendingPiece) {
	// Neighbouring pieces of an erasure-coded block are on different disks. They alternate between the fetchers, so
	// that they are read in parallel. All other pieces use the first fetcher.
	fetcherIndex := 0
	if pending.encoded() {
		pieceNumber := int(pending.from / uint64(r.c.cfg.ChunkSize))
		fetcherIndex = pieceNumber % len(r.fetchers)
	}

	// A fetcher handles one piece at a time, so each fetch waits for the previous fetch of the same fetcher.
	previousDone := r.lastFetchDone[fetcherIndex]
	done := make(chan struct{})
	r.lastFetchDone[fetcherIndex] = done
	pending.done = done

	r.wg.Go(func() {
		defer close(done)
		if previousDone != nil {
			<-previousDone
		}
		pending.chunk, pending.fetchErr = r.fetchers[fetcherIndex].fetchRenewing(r.ctx, pending.piece)
		// The reservation may include scratch space for erasure decoding. From now on, only the result takes memory.
		pending.memory.ShrinkTo(chunkMemory(pending.payloadSize()))
	})
}

// memoryToFetch estimates the memory needed to fetch a piece: a buffer for the result and, if the block is
// erasure-coded, scratch buffers for the bytes that arrive from the shards.
func (c *Client) memoryToFetch(wanted piece) int64 {
	buffer := chunkMemory(wanted.payloadSize())
	if !wanted.encoded() {
		return buffer
	}

	// Normally the bytes are received once, and are copied into the result.
	scratchBuffers := int64(1)
	if slices.ContainsFunc(wanted.replicas.GetNodes(), c.health.isSlow) {
		// Reads avoid a slow or failed datanode by reconstructing its bytes from other shards. With a 4+2 scheme,
		// that takes the same number of bytes from each of 4 shards.
		scratchBuffers = int64(wanted.replicas.GetEncoding().GetData())
	}
	return buffer + scratchBuffers*buffer
}

// watchForPauses periodically checks whether the caller has stopped reading, so that a stalled download does not sit on
// buffers that other transfers need. It runs until the reader is closed.
func (r *objectReader) watchForPauses() {
	for ticks.Sleep(r.ctx, pauseAfter) {
		if !r.mu.TryLock() {
			continue // the caller is in the middle of a read, so it has not paused
		}
		r.freeIfPaused()
		r.mu.Unlock()
	}
}

// freeIfPaused evicts the buffered pieces of the object if the caller has stopped reading while other transfers are
// waiting for memory. The pieces stay in r.pending, and are fetched again when the caller continues. r.mu is held.
func (r *objectReader) freeIfPaused() {
	if time.Since(r.lastRead) < pauseAfter {
		return
	}
	r.callerPaused = true // startFirst fetches smaller pieces for a caller that tends to pause

	if r.c.inTransit.Stats().Waiting == 0 {
		return // nobody needs the memory
	}
	r.callerIsSlow = true // turns off read-ahead, which would take the memory right back
	for _, pending := range r.pending {
		select {
		case <-pending.done:
			pending.free()
			r.unread = nil // may point into the buffer that was just freed
		default: // not fetched yet, so there is nothing that can be freed
		}
	}
}
