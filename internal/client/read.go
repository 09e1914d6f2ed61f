package client

import (
	"context"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

// Reader reads an object. WriteTo is faster than Read. A Reader returns io.EOF only after the
// last requested byte, and it verifies every byte that it returns. It is not safe for concurrent
// use. Always call Close.
type Reader interface {
	io.ReadCloser
	io.WriterTo
	// Ready waits for the first bytes, if there are any, and returns the error that Read would
	// return. A server calls it before it sends the response headers.
	Ready() error
}

// ReadObject returns a Reader of length stored bytes of an object, starting at offset. If length is negative or too
// large, the Reader continues to the end. The object must come from GetObject.
//
// ReadObject itself does no I/O, so all errors come from the Reader: ozerr.Unavailable if no replica can be reached,
// and ozerr.ChecksumMismatch if no replica is valid.
func (c *Client) ReadObject(ctx context.Context, object Object, offset, length int64) Reader {
	size := object.StoredSize()
	offset = min(max(offset, 0), size)
	if length < 0 || length > size-offset {
		length = size - offset
	}
	r := c.newObjectReader(ctx, object.blocks, offset, length)

	// Catch an object from a listing or from StatObject, which has a size but no blocks.
	if inBlocks := object.blocks.size(); inBlocks != uint64(size) && length > 0 {
		r.err = ozerr.New(ozerr.Internal, "object %q of %d stored bytes has blocks of %d", object.Key, size, inBlocks)
	}
	return r
}

// newObjectReader returns a reader of length bytes, starting at offset, of the object that consists of blocks.
func (c *Client) newObjectReader(ctx context.Context, blocks blockList, offset, length int64) *objectReader {
	// The list makes its own requests to om. Send them through c, even if another client has looked up the object.
	blocks.c = c
	r := &objectReader{
		c:      c,
		size:   length,
		pos:    uint64(offset),
		end:    uint64(offset + length),
		list:   blocks,                         // stays complete, to tell om which blocks are being read
		cursor: blockCursor{blockList: blocks}, // is consumed as the read advances
	}
	for i := range r.fetchers {
		r.fetchers[i] = fetcher{c: c, object: blocks} // needs the list to renew expired block tokens
	}
	r.ctx, r.cancel = context.WithCancel(ctx)
	return r
}

// objectReader is a Reader. read_ahead.go fetches its pieces.
type objectReader struct {
	c             *Client
	ctx           context.Context
	cancel        context.CancelFunc
	size          int64 // of the range
	list          blockList
	fetchers      [2]fetcher
	lastFetchDone [2]chan struct{} // closed when the latest piece of that fetcher has arrived
	wg            sync.WaitGroup

	mu       sync.Mutex      // excludes watchForPauses
	cursor   blockCursor     // at the block of pos
	pos, end uint64          // the range that is not in pending yet
	pending  []*pendingPiece // in order; the first one begins with the next byte for the caller
	unread   []byte          // of the first pending piece; empty if that piece has yet to be fetched
	err      error           // sticky

	// The speed of the caller.
	backgroundStarted bool      // watchForPauses is running
	filledAt          time.Time // when unread was last filled
	consumed          int       // bytes since then
	callerPaused      bool      // at some time since then
	readAheadOff      bool
	lastRead          time.Time
}

// nextPiece returns the piece of the object to fetch next, and advances r.pos past it. It returns false at the end of
// the requested range.
func (r *objectReader) nextPiece() (piece, bool) {
	if r.pos >= r.end {
		return piece{}, false
	}
	block, err := r.cursor.blockAt(r.ctx, r.pos, r.end)
	if err != nil {
		// Deliver the error as the last piece, so that the caller first gets all the bytes before it.
		r.pos = r.end
		return piece{err: err}, true
	}

	next := block.pieceAt(r.pos, r.end-r.pos, uint64(r.c.cfg.ChunkSize))
	r.pos += next.to - next.from
	return next, true
}

// pieceAt returns the range of the block to fetch in one request, beginning with the object's byte at objectOffset. The
// range has at most maxLength bytes.
func (b locatedBlock) pieceAt(objectOffset, maxLength, chunkSize uint64) piece {
	// An object may use just a section of a block. b.start is where that section appears in the object. All offsets
	// computed here are relative to the block.
	sectionStart := b.GetOffset()
	sectionEnd := sectionStart + b.GetLength()
	from := sectionStart + (objectOffset - b.start)

	// Datanodes round each read outwards to checksum boundaries. A chunk boundary is such a boundary, so ending there
	// keeps neighbouring pieces from transferring the same bytes twice.
	nextChunkStart := (from/chunkSize + 1) * chunkSize
	rangeEnd := min(from+maxLength, sectionEnd)
	to := min(rangeEnd, nextChunkStart)
	return piece{start: b.start, block: b.Block, replicas: b.replicas, from: from, to: to, rangeEnd: rangeEnd}
}

// advance makes sure that r.unread has bytes for the caller, by waiting for the next piece of the object if necessary.
// It returns io.EOF after the last piece. Any error is permanent. r.mu is held.
func (r *objectReader) advance() error {
	if len(r.unread) == 0 && r.err == nil {
		// Reading ahead is only worth its memory for a quick caller. Judge the caller by the previous piece, if any.
		if r.consumed > 0 {
			r.readAheadOff = isSlowCaller(r.consumed, time.Since(r.filledAt))
		}

		r.err = r.fillUnread()

		// Start the next measurement only now, so that the wait for the datanodes is not blamed on the caller.
		r.filledAt = time.Now()
		r.consumed = 0
		r.callerPaused = false
	}
	r.lastRead = time.Now() // shows freeIfPaused that the caller is active
	return r.err
}

// fillUnread waits for the next piece of the object, and points r.unread at its bytes. It returns io.EOF if no piece is
// left. r.mu is held.
func (r *objectReader) fillUnread() error {
	const first = 0 // the index in r.pending of the piece that the caller needs next
	if exists := r.ensurePending(first); !exists {
		return io.EOF
	}
	if err := r.fetchFirst(); err != nil {
		return err
	}
	r.unread = r.pending[first].chunk.data
	return nil
}

// consume marks the next n bytes of the current piece as read. It returns nil while the piece has unread bytes left.
// Otherwise it removes the piece from r.pending and returns it, and the caller must free the piece.
func (r *objectReader) consume(n int) (finished *pendingPiece) {
	current := r.pending[0]
	r.unread = r.unread[n:]
	r.consumed += n
	// When memory is short, a half-read piece may be evicted and fetched again. That fetch must skip these bytes.
	current.from += uint64(n)
	if len(r.unread) > 0 {
		return nil
	}

	r.unread = nil // an empty slice would still refer to the piece's memory
	r.pending = slices.Delete(r.pending, 0, 1)
	return current
}

// Ready waits until the first bytes have arrived, without consuming them. It lets a server find out that an object is
// unreadable before it sends the response headers.
func (r *objectReader) Ready() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	err := r.advance()
	if err == io.EOF {
		return nil // the range is empty, which is not a failure
	}
	return err
}

// Read implements io.Reader.
func (r *objectReader) Read(p []byte) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := r.advance(); err != nil {
		return 0, err
	}
	return r.copyTo(p), nil
}

func (r *objectReader) copyTo(p []byte) int {
	n := copy(p, r.unread)
	if ended := r.consume(n); ended != nil {
		ended.free()
	}
	return n
}

// WriteTo implements io.WriterTo.
func (r *objectReader) WriteTo(w io.Writer) (written int64, err error) {
	for {
		data, release, err := r.lend()
		if err == io.EOF {
			return written, nil
		}
		if err != nil {
			return written, err
		}
		n, err := w.Write(data)
		release()
		written += int64(n)
		if err != nil {
			return written, err
		}
	}
}

// sliceSize is how many bytes of a download are out of reach while a slow client receives them: one TLS record.
const sliceSize = 16 << 10

// lend returns the next bytes of the object, without copying them if possible. The bytes stay valid until the caller
// calls release, which can take very long if they are being sent over a slow connection.
func (r *objectReader) lend() (data []byte, release func(), err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := r.advance(); err != nil {
		return nil, nil, err
	}

	// The object is fetched in pieces. r.pending[0] is now the current piece, and r.unread is what is left of it.
	if r.pending[0].holdsScarceMemory() {
		// The piece uses memory for which other transfers have to queue, so a slow connection must not tie it up. Lend
		// a copy of a few bytes instead.
		buffer := r.c.chunks.get(sliceSize)
		n := r.copyTo(buffer.mem)
		return buffer.mem[:n], buffer.release, nil
	}

	// Lend the whole rest of the piece. The reader moves on, and leaves it to the caller to free the piece.
	data = r.unread
	finishedPiece := r.consume(len(data)) // not nil, because all its bytes are consumed
	return data, finishedPiece.free, nil
}

// Close stops reading ahead and frees the memory. It always returns nil.
func (r *objectReader) Close() error {
	r.cancel()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.wg.Wait()
	for _, p := range r.pending {
		p.free()
	}
	r.pending = nil
	r.unread = nil
	r.err = errReaderClosed
	return nil
}

var errReaderClosed = ozerr.New(ozerr.InvalidRequest, "the reader is closed")
