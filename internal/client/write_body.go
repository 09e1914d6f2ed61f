package client

import (
	"context"
	"errors"
	"io"
	"sync"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

// SharedReader is a body that still reads the bytes that it has returned, for example to hash
// them while they are being stored.
type SharedReader interface {
	// ReadShared is like Read. After a call of hold, p does not change until the returned
	// release function is called. io.EOF means that all bytes were read. PutOptions.Finish reports
	// whether they are right.
	ReadShared(p []byte, hold func() (release func())) (n int, err error)
}

// bodySource splits a body into chunks, and marks the last one. The caller of next reads the
// first chunk, which is enough for a small object. For the others, a goroutine reads ahead.
type bodySource struct {
	ctx     context.Context
	body    io.Reader
	shared  SharedReader // body, if it is one
	pool    *chunkPool
	size    chunkSize
	ahead   int
	out     chan readResult // nil until the goroutine runs
	stopped chan struct{}
	wg      sync.WaitGroup
}

type readResult struct {
	chunk *chunk
	err   error
}

func newBodySource(ctx context.Context, body io.Reader, pool *chunkPool, ahead int) *bodySource {
	shared, _ := body.(SharedReader)
	return &bodySource{
		ctx:     ctx,
		body:    body,
		shared:  shared,
		pool:    pool,
		size:    chunkSize{pool: pool},
		ahead:   ahead,
		stopped: make(chan struct{}),
	}
}

// errIdle means that the next chunk has not come in time.
var errIdle = errors.New("the body is slow")

// next returns the next chunk, which the caller must release. io.EOF means that the body is
// empty. It returns errIdle at the time idleAt, unless that is zero. Do not call next after a chunk with last set.
func (s *bodySource) next(idleAt time.Time) (*chunk, error) {
	if s.out == nil {
		first, err := s.first()
		if err != nil || first.last {
			return first, err
		}
		s.out = make(chan readResult, max(s.ahead-1, 0))
		s.wg.Go(func() { s.run(first) })
	}
	var idle <-chan time.Time
	if !idleAt.IsZero() {
		idle = time.After(time.Until(idleAt))
	}
	select {
	case r := <-s.out:
		return r.chunk, r.err
	case <-idle:
		return nil, errIdle
	case <-s.ctx.Done():
		return nil, ozerr.Ended(s.ctx, "reading the body")
	}
}

// first reads the first chunk, into a small buffer if it fits.
func (s *bodySource) first() (*chunk, error) {
	c := s.pool.get(s.pool.smallSize)
	n, eof, err := s.fill(c, 0)
	if err == nil && !eof {
		small := c
		c = s.pool.get(s.pool.size)
		copy(c.mem, small.mem)
		small.release()
		var more int
		more, eof, err = s.fill(c, n)
		n += more
	}
	switch {
	case err != nil:
		c.release()
		return nil, err
	case n == 0:
		c.release()
		return nil, io.EOF
	}
	c.data, c.last = c.mem[:n], eof
	return c, nil
}

// run sends held and the following chunks. It sends each chunk only when it knows whether
// another one follows.
func (s *bodySource) run(held *chunk) {
	for {
		next := s.pool.get(s.size.next(len(held.data)))
		begun := time.Now()
		n, eof, err := s.fill(next, 0)
		s.size.slow = time.Since(begun) > slowChunk
		if err != nil {
			next.release()
			held.release()
			s.send(readResult{err: err})
			return
		}
		if n == 0 {
			next.release()
			held.last = true
			s.send(readResult{chunk: held})
			return
		}
		if !s.send(readResult{chunk: held}) {
			next.release()
			return
		}
		next.data, next.last = next.mem[:n], eof
		held = next
		if eof {
			s.send(readResult{chunk: held})
			return
		}
	}
}

func (s *bodySource) send(r readResult) bool {
	select {
	case s.out <- r:
		return true
	case <-s.stopped:
		if r.chunk != nil {
			r.chunk.release()
		}
		return false
	}
}

// stop stops the goroutine, and waits until the body is no longer read.
func (s *bodySource) stop() {
	close(s.stopped)
	s.wg.Wait()
	s.size.end()
}

// fill reads into c's memory, from offset from on, until it is full or the body ends. Only
// io.EOF itself is the end. A truncated body returns io.ErrUnexpectedEOF, which io.ReadFull
// would hide.
func (s *bodySource) fill(c *chunk, from int) (n int, eof bool, err error) {
	b := c.mem[from:]
	for empty := 0; n < len(b); {
		m, err := s.read(c, b[n:])
		n += m
		switch {
		case err == io.EOF:
			return n, true, nil
		case err != nil:
			return n, false, err
		case m > 0:
			empty = 0
		default:
			if empty++; empty == 100 {
				return n, false, io.ErrNoProgress
			}
		}
	}
	return n, false, nil
}

// read reads into p, a slice of c's memory.
func (s *bodySource) read(c *chunk, p []byte) (int, error) {
	if s.shared != nil {
		return s.shared.ReadShared(p, c.share)
	}
	return s.body.Read(p)
}
