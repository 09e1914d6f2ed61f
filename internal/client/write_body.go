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

// CopyReader is a body that knows whether its bytes are read from the store, as in a copy, and not sent by a client.
type CopyReader interface{ FromStore() bool }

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
		// Streaming begins by reserving memory. Hold that off until data arrive, so that a silent sender ties up none.
		return nil, s.awaitFirstByte()
	}

	size := SmallBody
	if isSizeKnown := s.expected > 0; isSizeKnown {
		size = int(s.expected)
	}
	size += sizeSlack // encryption makes a body slightly longer than announced
	buffer := s.c.chunks.get(min(size, s.c.cfg.ChunkSize))
	length, err := s.fill(buffer, 0 /* offset */) // reads until the buffer is full, or sets s.ended at EOF
	buffer.data = buffer.mem[:length]
	buffer.last = s.ended
	if s.ended || err != nil {
		return buffer, err
	}

	// The body is large after all, so stop trusting the announced size. The bytes read so far will begin the first
	// streamed chunk. They still live in the buffer, which is therefore left to the garbage collector, not released.
	const unknownSize = 0
	s.lookahead = buffer.data
	s.expected = unknownSize
	return nil, nil
}

// awaitFirstByte waits until the sender begins to send the body, provided that the wait takes no memory. It is called
// before the upload has reserved any.
func (s *bodySource) awaitFirstByte() error {
	hasOwnBuffers := s.overhead() > 0 // for hashing and encryption
	if hasOwnBuffers {
		return nil // reading even one byte would fill those buffers
	}
	// The first byte of a copy would fetch a whole piece of its source. While the copy waits, that piece would take the
	// memory from running copies, which would then count as slow senders, and fetch each piece several times.
	if source, ok := s.body.(CopyReader); ok && source.FromStore() {
		return nil
	}
	return s.peek()
}

// sizeSlack is by how much a body of less than a chunk may exceed its expected size, because it is encrypted.
const sizeSlack = 1 << 10

// chunkSize returns the size of the chunks in which the body is read. That is the configured size, unless the whole
// body is known to fit into a smaller chunk.
func (s *bodySource) chunkSize() int {
	if isSizeKnown := s.expected > 0; !isSizeKnown {
		return s.c.cfg.ChunkSize
	}
	bodySize := s.expected + sizeSlack // encryption makes a body slightly longer than announced
	units := bodySize/checksumUnit + 1 // round up, because a chunk consists of whole checksum units
	return int(min(units*checksumUnit, int64(s.c.cfg.ChunkSize)))
}

// memoryFor returns how many bytes of memory the upload must reserve: enough for the chunks of one write, plus the
// buffers of the body's own reader. With erasure coding, a write takes stripeSize bytes of the body. With replication,
// stripeSize is 0, and a write takes a single chunk.
func (s *bodySource) memoryFor(stripeSize int) int64 {
	chunkSize := int64(s.chunkSize())
	chunksPerWrite := int64(1)
	if stripeSize > 0 {
		writeSize := int64(stripeSize)
		if bodySize := s.expected; bodySize > 0 { // the size is known, and may be less than a stripe
			writeSize = min(writeSize, bodySize)
		}
		chunksPerWrite = (writeSize + chunkSize - 1) / chunkSize // rounded up
	}
	return chunksPerWrite*chunkMemory(int(chunkSize)) + s.overhead()
}

// overhead returns the memory that the body itself holds.
func (s *bodySource) overhead() int64 {
	if s.shared == nil {
		return unsharedOverhead
	}
	return 0
}

// start starts the goroutine that reads chunks of the body on request. stop waits for the goroutine to end, and gives
// back the memory that was borrowed for reading ahead.
func (s *bodySource) start(ctx context.Context) (stop func()) {
	// Sends must never block. So the channels hold all chunks that are read ahead, plus the chunk that is needed now.
	maxReadAhead := s.c.cfg.Window
	s.requests = make(chan chunkRequest, maxReadAhead+1)
	s.results = make(chan readResult, maxReadAhead+1)

	stopReading := ticks.Go(ctx, s.run)
	return func() {
		stopReading()
		for _, borrowed := range s.readAheadGrants {
			borrowed.Release()
		}
	}
}

// requestChunk asks the reading goroutine for the next size bytes of the body, and returns the channel on which the
// chunk will arrive. If readAhead has already requested the next chunk, size is ignored.
func (s *bodySource) requestChunk(size int) <-chan readResult {
	// An upload has memory of its own for the chunk that it needs now. For each chunk that was requested ahead of need,
	// it has borrowed extra memory, which is recorded in s.readAheadGrants.
	if alreadyRequested := len(s.readAheadGrants) > 0; alreadyRequested {
		// The oldest of those chunks is now the needed chunk, so its borrowed memory can be returned.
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

	// Borrow enough for two chunks each time: the chunk to be read, and an earlier chunk that has been stored but may
	// still be in memory, because it is being hashed in the background.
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
			// Earlier chunks stay in memory until they have been hashed in the background. Wait for that, to keep the
			// upload within its memory limit. A read-ahead need not wait, because it has borrowed additional memory.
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

	// Even a full chunk may be the last. To find out, try to read one more byte, as the new s.lookahead.
	if err == nil {
		err = s.peek()
	}
	bodyHasMore := len(s.lookahead) > 0 // meaningless after an error
	next.last = !bodyHasMore
	return next, err
}

// peek reads the next byte into s.lookahead, if there is one.
func (s *bodySource) peek() error {
	one := &chunk{mem: make([]byte, 1)}
	n, err := s.fill(one, 0 /* offset */)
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

// read reads from the body into dst, which is a slice of the pooled chunk owner.
func (s *bodySource) read(owner *chunk, dst []byte) (int, error) {
	if s.shared == nil {
		return s.body.Read(dst)
	}
	// A SharedReader goes on hashing dst after it has returned. It uses the callback to keep dst intact until then.
	return s.shared.ReadShared(dst, func() (release func()) { return s.holdForHashing(owner) })
}

// holdForHashing keeps a chunk from being reused while it is hashed in the background, and makes s.hashing wait for the
// chunk. release must be called when the hashing is done.
func (s *bodySource) holdForHashing(buffer *chunk) (release func()) {
	buffer.hold()
	s.hashing.Add(1)
	return func() {
		buffer.release()
		s.hashing.Done()
	}
}
