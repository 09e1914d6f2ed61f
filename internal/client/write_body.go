package client

import (
	"context"
	"io"
	"sync"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/fairqueue"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
)

// SharedReader is a body that still reads the bytes that it has returned, for example to hash
// them while they are being stored.
type SharedReader interface {
	// ReadShared is like Read. After a call of hold, p does not change until the returned
	// release function is called, which must not wait for further reads. io.EOF means that all bytes were read.
	// PutOptions.Finish reports whether they are right.
	ReadShared(p []byte, hold func() (release func())) (n int, err error)
}

// unsharedOverhead is the memory of a body that is not a SharedReader, in which it is hashed and encrypted.
const unsharedOverhead = 256 << 10

// bodySource splits a body into chunks, and marks the last one. A goroutine reads each chunk on order.
//
// Invariant: a chunk is ordered either because the writer cannot continue without it, and is then covered by the
// upload's own memory, or in advance, and is then covered by an element of borrowed.
type bodySource struct {
	c        *Client
	body     io.Reader
	shared   SharedReader // body, if it is one
	expected int64        // bytes, see PutOptions.Size
	carry    []byte       // read from body, but not in a chunk yet
	ended    bool         // body has returned io.EOF
	hashing  sync.WaitGroup

	delivered int64 // bytes in the chunks that the writer has received
	orders    chan chunkOrder
	results   chan readResult
	borrowed  []*fairqueue.Grant
}

type chunkOrder struct {
	size      int
	inAdvance bool
}

type readResult struct {
	chunk *chunk
	took  time.Duration
	err   error
}

func (c *Client) newBodySource(body io.Reader, expected int64) *bodySource {
	shared, _ := body.(SharedReader)
	return &bodySource{c: c, body: body, shared: shared, expected: expected}
}

// readSmall returns the whole body if it is small, and otherwise nil. It waits for the beginning of a large body, so
// that a silent sender holds no memory.
func (s *bodySource) readSmall() (*chunk, error) {
	if s.expected > SmallBody {
		// A body that is no SharedReader is hashed and encrypted in buffers of its own. Reading even one byte would
		// fill them before their memory is reserved.
		if s.shared == nil {
			return nil, nil
		}
		return nil, s.peek()
	}
	size := SmallBody
	if s.expected > 0 {
		size = int(s.expected)
	}
	ch := s.c.chunks.get(min(size+sizeSlack, s.c.cfg.ChunkSize))
	n, err := s.fill(ch, 0)
	ch.data = ch.mem[:n]
	ch.last = s.ended
	if ch.last || err != nil {
		return ch, err
	}
	// The body is large after all. These bytes begin its first chunk, and its size is unknown.
	s.carry = ch.data
	s.expected = 0
	return nil, nil
}

// sizeSlack is by how much a body of less than a chunk may exceed its expected size, because it is encrypted.
const sizeSlack = 1 << 10

// chunkSize returns the usual size of the chunks, which is a whole number of checksum units.
func (s *bodySource) chunkSize() int {
	if s.expected <= 0 {
		return s.c.cfg.ChunkSize
	}
	units := (s.expected+sizeSlack)/usualUnit + 1
	return int(min(units*usualUnit, int64(s.c.cfg.ChunkSize)))
}

// memoryFor returns the memory that collecting a stripe takes. The size of a stripe is 0 for replicas.
func (s *bodySource) memoryFor(stripe int) int64 {
	size := int64(s.chunkSize())
	need := int64(max(stripe, 1)) // replicas need one chunk
	if s.expected > 0 {
		need = min(need, s.expected)
	}
	chunks := (need + size - 1) / size
	return chunks*chunkMemory(int(size)) + s.overhead()
}

// overhead returns the memory that the body itself holds.
func (s *bodySource) overhead() int64 {
	if s.shared == nil {
		return unsharedOverhead
	}
	return 0
}

// start starts the goroutine that reads the body. stop waits until the body is no longer read.
func (s *bodySource) start(ctx context.Context) (stop func()) {
	s.orders = make(chan chunkOrder, s.c.cfg.Window+1)
	s.results = make(chan readResult, s.c.cfg.Window+1)
	stopReading := ticks.Go(ctx, s.run)
	return func() {
		stopReading()
		for _, grant := range s.borrowed {
			grant.Release()
		}
	}
}

// order returns the channel of the next chunk. The chunk has this size, unless it was ordered in advance.
func (s *bodySource) order(size int) <-chan readResult {
	if len(s.borrowed) == 0 {
		s.orders <- chunkOrder{size: size}
	} else {
		// The chunk was ordered in advance. From now on, the upload's own memory covers it.
		s.borrowed[0].Release()
		s.borrowed = s.borrowed[1:]
	}
	return s.results
}

// readAhead orders the chunks after r in advance, if the sender is quick and there is spare memory.
func (s *bodySource) readAhead(r readResult) {
	if r.err != nil || r.chunk.last {
		return
	}
	inUnits := s.delivered%int64(s.chunkSize()) != 0 // the writer reads less than whole chunks to save memory
	if inUnits || isSlowCaller(len(r.chunk.data), r.took) {
		return
	}
	for len(s.borrowed) < s.c.cfg.Window {
		grant := s.c.uploads.Borrow(2 * chunkMemory(s.chunkSize())) // an earlier chunk may still be being hashed
		if grant == nil {
			return
		}
		s.borrowed = append(s.borrowed, grant)
		s.orders <- chunkOrder{size: s.chunkSize(), inAdvance: true}
	}
}

// run reads one chunk of the body for each request in s.orders, and sends the chunk to s.results.
func (s *bodySource) run(ctx context.Context) {
	for ctx.Err() == nil {
		var order chunkOrder
		select {
		case order = <-s.orders:
			if !order.inAdvance { // only a chunk that is read ahead has additional memory
				s.hashing.Wait() // until the memory of the earlier chunks is free
			}
		case <-ctx.Done():
			return
		}
		begun := time.Now()
		ch, err := s.readChunk(order.size)
		done := err != nil || ch.last // the chunk belongs to the writer once it is sent
		s.results <- readResult{ch, time.Since(begun), err}
		if done {
			return
		}
	}
}

// readChunk reads a chunk and one more byte, because the last chunk must be known as such: it carries the commit.
func (s *bodySource) readChunk(size int) (*chunk, error) {
	ch := s.c.chunks.get(size)
	// s.carry has the bytes that were read beyond the previous chunk. peek replaces them by the byte after this chunk.
	n, err := s.fill(ch, copy(ch.mem, s.carry))
	if err == nil {
		err = s.peek()
	}
	ch.data = ch.mem[:n]
	ch.last = len(s.carry) == 0
	return ch, err
}

// peek reads the next byte into carry, if there is one.
func (s *bodySource) peek() error {
	one := &chunk{mem: make([]byte, 1)}
	n, err := s.fill(one, 0)
	s.carry = one.mem[:n]
	return err
}

// fill reads into c's memory, from offset n on, until it is full or the body ends, and returns the new offset. Only
// io.EOF itself is the end. A truncated body returns io.ErrUnexpectedEOF, which io.ReadFull would hide.
func (s *bodySource) fill(c *chunk, n int) (int, error) {
	const maxEmptyReads = 100 // in a row, as in package bufio
	for empty := 0; n < len(c.mem) && !s.ended; {
		m, err := s.read(c, c.mem[n:])
		n += m
		switch {
		case err == io.EOF:
			s.ended = true
		case err != nil:
			return n, err
		case m > 0:
			empty = 0
		default:
			empty++
			if empty == maxEmptyReads {
				return n, io.ErrNoProgress
			}
		}
	}
	return n, nil
}

// read reads into p, a slice of c's memory. A SharedReader holds the chunk until it has hashed those bytes.
func (s *bodySource) read(c *chunk, p []byte) (int, error) {
	if s.shared == nil {
		return s.body.Read(p)
	}
	return s.shared.ReadShared(p, func() (release func()) {
		c.hold()
		s.hashing.Add(1)
		return func() {
			c.release()
			s.hashing.Done()
		}
	})
}
