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

// ReadObject returns a Reader of n stored bytes of an object from offset off. If n is negative
// or too large, it reads to the end. The object must come from GetObject. ReadObject itself
// reads nothing. The Reader returns ozerr.Unavailable if no replica can be reached, and
// ozerr.ChecksumMismatch if none is valid.
func (c *Client) ReadObject(ctx context.Context, o Object, off, n int64) Reader {
	o.blocks.c = c
	r := &objectReader{c: c, list: o.blocks, cursor: blockCursor{blockList: o.blocks}}
	for i := range r.fetchers {
		r.fetchers[i] = fetcher{c: c, object: o.blocks}
	}
	r.ctx, r.cancel = context.WithCancel(ctx)
	size := o.StoredSize()
	off = min(max(off, 0), size)
	r.pos = uint64(off)
	r.end = uint64(size)
	if n >= 0 && n < size-off {
		r.end = r.pos + uint64(n)
	}
	r.size = int64(r.end - r.pos)
	// An object from a listing or from StatObject has no blocks. The first read returns this error.
	if total := r.list.size(); total != uint64(size) && r.pos < r.end {
		r.err = ozerr.New(ozerr.Internal, "object %q of %d stored bytes has blocks of %d", o.Key, size, total)
	}
	return r
}

// objectReader is a Reader. read_ahead.go fetches its pieces.
type objectReader struct {
	c        *Client
	ctx      context.Context
	cancel   context.CancelFunc
	size     int64 // of the range
	list     blockList
	fetchers [2]fetcher
	fetching [2]chan struct{} // closed when the latest piece of that fetcher has arrived
	wg       sync.WaitGroup

	mu       sync.Mutex      // excludes watch
	cursor   blockCursor     // at the block of pos
	pos, end uint64          // the range that is not in pending yet
	pending  []*pendingPiece // in order; the first one begins with the next byte for the caller
	rest     []byte          // of the first pending piece; empty if that piece has yet to be fetched
	err      error           // sticky

	// The speed of the caller.
	watched  bool      // watch is running
	filledAt time.Time // when rest was last filled
	consumed int       // bytes since then
	paused   bool      // at some time since then
	slow     bool
	lastRead time.Time
}

// nextPiece returns the next piece to fetch, or false if there is none.
func (r *objectReader) nextPiece() (piece, bool) {
	if r.pos >= r.end {
		return piece{}, false
	}
	b, err := r.cursor.blockAt(r.ctx, r.pos, r.end)
	if err != nil {
		r.pos = r.end
		return piece{err: err}, true
	}
	// r.pos and b.start are offsets in the object, whereas from and end are offsets in the block. The object uses the
	// block from b.Offset on.
	from := b.GetOffset() + r.pos - b.start
	end := min(b.GetOffset()+b.GetLength(), from+r.end-r.pos)
	p := piece{start: b.start, block: b.Block, replicas: b.replicas, from: from}
	size := uint64(r.c.cfg.ChunkSize)
	nextChunkStart := (from/size + 1) * size
	p.to = min(end, nextChunkStart) // aligned, so that no unit is read twice
	r.pos += p.to - from
	return p, true
}

// advance fills r.rest with the next piece if it is empty, and returns io.EOF after the last piece. r.mu is held.
func (r *objectReader) advance() error {
	if len(r.rest) == 0 && r.err == nil {
		if r.consumed > 0 { // the previous piece shows whether reading ahead is worth its memory
			r.slow = isSlowCaller(r.consumed, time.Since(r.filledAt))
		}
		if hasPiece := r.ensurePending(0); hasPiece {
			r.err = r.fetchFirst()
		} else {
			r.err = io.EOF
		}
		if r.err == nil {
			r.rest = r.pending[0].chunk.data
		}
		r.filledAt = time.Now()
		r.consumed = 0
		r.paused = false
	}
	r.lastRead = time.Now()
	return r.err
}

// consume removes n bytes from rest. If that ends a piece, consume returns the piece, which the caller must drop.
func (r *objectReader) consume(n int) (ended *pendingPiece) {
	first := r.pending[0]
	first.from += uint64(n) // if the piece is dropped during a pause, only its rest is fetched again
	r.consumed += n
	if r.rest = r.rest[n:]; len(r.rest) > 0 {
		return nil
	}
	r.rest = nil
	r.pending = slices.Delete(r.pending, 0, 1)
	return first
}

// Ready implements Reader.
func (r *objectReader) Ready() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := r.advance(); err != io.EOF {
		return err
	}
	return nil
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
	n := copy(p, r.rest)
	if ended := r.consume(n); ended != nil {
		ended.drop()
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

// lend returns the next bytes. The caller may keep them as long as it likes, and then calls release. A slow caller must
// not hold memory for which other transfers queue. So lend hands over a whole piece only if its memory is outside that
// queue, and otherwise a short copy.
func (r *objectReader) lend() (data []byte, release func(), err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := r.advance(); err != nil {
		return nil, nil, err
	}
	first := r.pending[0]
	if first.memory.Borrowed() || first.memory == nil { // spare memory, or a small object that is in no queue
		data = r.rest
		ended := r.consume(len(data))
		return data, ended.drop, nil
	}
	ch := r.c.chunks.get(sliceSize)
	n := r.copyTo(ch.mem)
	return ch.mem[:n], ch.release, nil
}

// Close stops reading ahead and frees the memory. It always returns nil.
func (r *objectReader) Close() error {
	r.cancel()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.wg.Wait()
	for _, p := range r.pending {
		p.drop()
	}
	r.pending = nil
	r.rest = nil
	r.err = errReaderClosed
	return nil
}

var errReaderClosed = ozerr.New(ozerr.InvalidRequest, "the reader is closed")
