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

// bodySource splits a body into chunks, and marks the last one. A goroutine reads each chunk on request.
//
// Invariant: a chunk is requested either because the writer cannot continue without it, and is then covered by the
// upload's own memory, or in advance, and is then covered by an element of readAheadGrants.
type bodySource struct {
	c         *Client
	body      io.Reader
	shared    SharedReader // body, if it is one
	expected  int64        // bytes, see PutOptions.Size
	lookahead []byte       // read from body, but not in a chunk yet
	ended     bool         // body has returned io.EOF
	hashing   sync.WaitGroup

	delivered       int64 // bytes in the chunks that the writer has received
	requests        chan chunkRequest
	results         chan readResult
	readAheadGrants []*fairqueue.Grant
}

type chunkRequest struct {
	size        int
	isReadAhead bool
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

// readSmall tries to read the whole body into a single small chunk. If the body is too large for that, readSmall
// returns a nil chunk, and the caller must stream the body. No bytes are lost in that case.
func (s *bodySource) readSmall() (*chunk, error) {
	if s.expected > SmallBody {
		return nil, s.awaitFirstByte()
	}

	size := SmallBody
	if isSizeKnown := s.expected > 0; isSizeKnown {
		size = int(s.expected)
	}
	size += sizeSlack // encryption makes a body slightly longer than announced
	buffer := s.c.chunks.get(min(size, s.c.cfg.ChunkSize))
	length, err := s.fill(buffer, 0)
	buffer.data = buffer.mem[:length]
	buffer.last = s.ended
	if s.ended || err != nil {
		return buffer, err
	}

	// The body is large after all. Keep the bytes for the first streamed chunk, and stop trusting the announced size.
	const unknownSize = 0
	s.lookahead = buffer.data
	s.expected = unknownSize
	return nil, nil
}

// awaitFirstByte waits until the sender of a large body begins to send. It is called before the upload reserves its
// memory, so that a silent sender ties up none.
func (s *bodySource) awaitFirstByte() error {
	if s.shared == nil {
		// Waiting would defeat its purpose here. Unlike a SharedReader, a plain reader hashes and encrypts in buffers
		// of its own, and would fill them as soon as one byte is read.
		return nil
	}
	return s.peek()
}

// sizeSlack is by how much a body of less than a chunk may exceed its expected size, because it is encrypted.
const sizeSlack = 1 << 10

// chunkSize returns the usual size of the chunks, which is a whole number of checksum units.
func (s *bodySource) chunkSize() int {
	if s.expected <= 0 {
		return s.c.cfg.ChunkSize
	}
	units := (s.expected+sizeSlack)/checksumUnit + 1
	return int(min(units*checksumUnit, int64(s.c.cfg.ChunkSize)))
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
	s.requests = make(chan chunkRequest, s.c.cfg.Window+1)
	s.results = make(chan readResult, s.c.cfg.Window+1)
	stopReading := ticks.Go(ctx, s.run)
	return func() {
		stopReading()
		for _, grant := range s.readAheadGrants {
			grant.Release()
		}
	}
}

// requestChunk asks the reading goroutine for the next size bytes of the body, and returns the channel on which the
// chunk will arrive. If readAhead has already requested the next chunk, size is ignored.
func (s *bodySource) requestChunk(size int) <-chan readResult {
	// readAhead holds one grant of extra memory for each chunk that it has requested.
	if alreadyRequested := len(s.readAheadGrants) > 0; alreadyRequested {
		// The oldest of those chunks now becomes the current chunk, which the upload's own reservation covers.
		s.readAheadGrants[0].Release()
		s.readAheadGrants = s.readAheadGrants[1:]
	} else {
		s.requests <- chunkRequest{size: size}
	}
	return s.results
}

// readAhead requests up to Config.Window further chunks of the body, so that they are received while the writer stores
// latest, the chunk that has just arrived. Each chunk needs extra memory, which is borrowed only if it is spare.
func (s *bodySource) readAhead(latest readResult) {
	if latest.err != nil || latest.chunk.last {
		return
	}
	chunkSize := s.chunkSize()
	if atChunkBoundary := s.delivered%int64(chunkSize) == 0; !atChunkBoundary {
		return // the writer is reading fractions of a chunk to save memory, which reading ahead would defeat
	}
	if isSlowCaller(len(latest.chunk.data), latest.took) {
		return // the sender is the bottleneck, so there is nothing to gain
	}

	// A read ahead does not wait until an earlier chunk has been hashed and freed. So its grant covers two chunks.
	grantSize := 2 * chunkMemory(chunkSize)
	for len(s.readAheadGrants) < s.c.cfg.Window {
		grant := s.c.uploads.Borrow(grantSize)
		if grant == nil {
			return // no memory is spare
		}
		s.readAheadGrants = append(s.readAheadGrants, grant)
		s.requests <- chunkRequest{size: chunkSize, isReadAhead: true}
	}
}

// run reads one chunk of the body for each request in s.requests, and sends the chunk to s.results. It returns after
// the last chunk, after an error, or when ctx ends.
func (s *bodySource) run(ctx context.Context) {
	for ctx.Err() == nil {
		var request chunkRequest
		select {
		case request = <-s.requests:
		case <-ctx.Done():
			return
		}

		if !request.isReadAhead {
			// This chunk has no extra memory, and must fit into the upload's own reservation. Earlier chunks occupy
			// that reservation until they have been hashed in the background.
			s.hashing.Wait()
		}

		begun := time.Now()
		next, err := s.readChunk(request.size)
		done := err != nil || next.last // look now, because the writer may recycle the chunk once it is sent
		s.results <- readResult{chunk: next, took: time.Since(begun), err: err}
		if done {
			return
		}
	}
}

// readChunk reads the next size bytes of the body, or fewer if the body ends. The end of the body is not an error.
// Instead, the final chunk is marked as last, so that the writer can send the commit along with it.
func (s *bodySource) readChunk(size int) (*chunk, error) {
	next := s.c.chunks.get(size)

	// Begin with any bytes that were taken from the body earlier, and read the rest.
	alreadyRead := copy(next.mem, s.lookahead)
	length, err := s.fill(next, alreadyRead)
	next.data = next.mem[:length]

	// Even a full chunk may be the last. To find out, try to read one more byte, which becomes the new s.lookahead.
	if err == nil {
		err = s.peek()
	}
	next.last = len(s.lookahead) == 0
	return next, err
}

// peek reads the next byte into s.lookahead, if there is one.
func (s *bodySource) peek() error {
	one := &chunk{mem: make([]byte, 1)}
	n, err := s.fill(one, 0)
	s.lookahead = one.mem[:n]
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
