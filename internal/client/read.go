package client

import (
	"context"
	"io"
	"sync"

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
	r := &objectReader{c: c, size: chunkSize{pool: c.chunks}, list: o.blocks, cursor: blockCursor{blockList: o.blocks}}
	for i := range r.fetchers {
		r.fetchers[i] = fetcher{c: c, object: o.blocks}
	}
	r.ctx, r.cancel = context.WithCancel(ctx)
	off = max(off, 0)
	size := o.StoredSize()
	r.pos = uint64(min(off, size))
	r.end = uint64(size)
	if n >= 0 && n < size-min(off, size) {
		r.end = r.pos + uint64(n)
	}
	if total := r.list.size(); total != uint64(size) && r.pos < r.end {
		r.err = ozerr.New(ozerr.Internal, "object %q of %d stored bytes has blocks of %d", o.Key, size, total)
	}
	return r
}

// objectReader is a Reader. A single piece is read when it is needed. If there are more, a
// goroutine reads ahead.
type objectReader struct {
	c        *Client
	ctx      context.Context
	cancel   context.CancelFunc
	size     chunkSize // of a piece
	list     blockList
	fetchers [2]fetcher // only readAhead uses the second one

	cursor   blockCursor // at the block of pos
	pos, end uint64      // the range that is still to be fetched
	piece    int         // bytes of the last piece

	ahead chan *pendingPiece // nil until the goroutine runs
	wg    sync.WaitGroup

	cur  *chunk // the chunk that is being returned
	rest []byte // of cur
	err  error  // sticky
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
	from := b.GetOffset() + r.pos - b.start // in the stored block
	last := min(b.GetOffset()+b.GetLength(), from+r.end-r.pos)
	p := piece{start: b.start, block: b.Block, replicas: b.replicas, from: from}
	size := uint64(r.size.next(r.piece))
	p.to = min(last, from/size*size+size) // aligned, so that no unit is read twice
	r.piece = int(p.to - from)
	r.pos += p.to - from
	return p, true
}

// advance waits for the next bytes in rest, or sets err.
func (r *objectReader) advance() {
	for len(r.rest) == 0 && r.err == nil {
		if r.cur != nil {
			r.cur.release()
			r.cur = nil
		}
		r.cur, r.err = r.next()
		if r.err == nil {
			r.rest = r.cur.data
		}
	}
}

// next returns the next chunk, or io.EOF after the last.
func (r *objectReader) next() (*chunk, error) {
	if r.ahead == nil {
		p, ok := r.nextPiece()
		if !ok {
			return nil, io.EOF
		}
		if r.pos == r.end {
			return r.fetchers[0].fetchRenewing(r.ctx, p)
		}
		r.ahead = make(chan *pendingPiece, r.c.cfg.Window)
		r.wg.Go(func() { r.readAhead(p) })
		r.wg.Go(func() { r.list.keep(r.ctx) })
	}
	return r.awaitPiece()
}

// Ready implements Reader.
func (r *objectReader) Ready() error {
	r.advance()
	if r.err == io.EOF {
		return nil
	}
	return r.err
}

// Read implements io.Reader.
func (r *objectReader) Read(p []byte) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	r.advance()
	if r.err != nil {
		return 0, r.err
	}
	n := copy(p, r.rest)
	r.rest = r.rest[n:]
	return n, nil
}

// WriteTo implements io.WriterTo. It passes the chunks to w without a copy.
func (r *objectReader) WriteTo(w io.Writer) (int64, error) {
	var written int64
	for {
		r.advance()
		if r.err == io.EOF {
			return written, nil
		}
		if r.err != nil {
			return written, r.err
		}
		n, err := w.Write(r.rest)
		written += int64(n)
		r.rest = r.rest[n:]
		if err != nil {
			return written, err
		}
	}
}

// Close stops reading ahead and frees the memory. It always returns nil.
func (r *objectReader) Close() error {
	r.cancel()
	r.wg.Wait()
	r.size.end()
	for i := range r.fetchers {
		r.fetchers[i].closeLocal()
	}
	if r.cur != nil {
		r.cur.release()
		r.cur, r.rest = nil, nil
	}
	if r.err == nil || r.err == io.EOF {
		r.err = errReaderClosed
	}
	return nil
}

var errReaderClosed = ozerr.New(ozerr.InvalidRequest, "the reader is closed")
