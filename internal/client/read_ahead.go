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
	if !r.backgroundStarted { // the download is just beginning
		isOnlyPiece := !r.hasMorePieces()
		if isOnlyPiece && first.widenedSize() <= SmallBody {
			// Fast path: such a small download needs neither a memory reservation nor goroutines.
			idleFetcher := &r.fetchers[0]
			first.chunk, err = idleFetcher.fetchRenewing(r.ctx, first.piece)
			return err
		}
		r.startBackgroundTasks()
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

// hasMorePieces reports whether some of the requested range has yet to be added to r.pending.
func (r *objectReader) hasMorePieces() bool { return r.pos < r.end }

// startBackgroundTasks starts the goroutines that accompany a long download until the reader is closed.
func (r *objectReader) startBackgroundTasks() {
	r.backgroundStarted = true
	r.wg.Go(r.watchForPauses)
	r.wg.Go(func() { r.list.keep(r.ctx) }) // asks om to keep the blocks even if the object is deleted
}

// startFirst starts fetching the first pending piece. The caller cannot continue without this piece, so if there is no
// memory to spare, startFirst queues for memory along with the other transfers.
func (r *objectReader) startFirst() (err error) {
	first := r.pending[0]
	if started := r.startInSpareMemory(first); started {
		return nil
	}

	if r.readAheadOff && r.callerPaused {
		// The caller is too slow for reading ahead, and has even paused. It will probably pause again, and its unread
		// bytes will then be evicted. Fetch as few as possible.
		r.splitFirst()
	}
	first.memory, err = r.c.inTransit.Acquire(r.ctx, classOf(r.ctx, r.size), r.c.memoryToFetch(first.piece))
	if err != nil {
		return ozerr.Ended(r.ctx, "waiting for memory")
	}
	r.startFetch(first)
	return nil
}

// readAhead starts fetching up to Config.Window pieces beyond the one that the caller needs next. It stops at the first
// piece that gets no memory.
func (r *objectReader) readAhead() {
	for i := 1; i <= r.c.cfg.Window; i++ {
		if exists := r.ensurePending(i); !exists {
			return
		}
		if alreadyStarted := r.pending[i].done != nil; alreadyStarted {
			continue
		}
		if started := r.startInSpareMemory(r.pending[i]); !started {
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

// startInSpareMemory starts fetching a piece into memory that no other transfer needs. It returns false if there is no
// such memory, or if reading ahead is turned off because the caller is slow.
func (r *objectReader) startInSpareMemory(p *pendingPiece) bool {
	if r.readAheadOff {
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
		pending.memory.ShrinkTo(chunkMemory(pending.widenedSize()))
	})
}

// memoryToFetch estimates the memory needed to fetch a piece: a buffer for the result and, if the block is
// erasure-coded, scratch buffers for the bytes that arrive from the shards.
func (c *Client) memoryToFetch(wanted piece) int64 {
	buffer := chunkMemory(wanted.widenedSize())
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

// freeIfPaused frees the download's buffers if the caller has stopped reading while other transfers are waiting for
// memory. r.mu is held.
func (r *objectReader) freeIfPaused() {
	if time.Since(r.lastRead) < pauseAfter {
		return
	}
	r.callerPaused = true // remembered for choosing the size of the next fetch
	r.closeIdleShortCircuit()

	if r.c.inTransit.Stats().Waiting == 0 {
		return // nobody needs the memory
	}
	r.readAheadOff = true // reading ahead would take the memory right back
	r.evictFetchedPieces()
}

// evictFetchedPieces frees the buffers of the pieces that have arrived, but that the caller has not consumed yet. The
// pieces stay in the queue r.pending, and are fetched again when the caller continues. r.mu is held.
func (r *objectReader) evictFetchedPieces() {
	for _, queued := range r.pending {
		select {
		case <-queued.done: // its fetch has ended
			queued.free()
			r.unread = nil // may point into the buffer that was just freed
		default: // its fetch has not begun, or is still using the buffer
		}
	}
}
