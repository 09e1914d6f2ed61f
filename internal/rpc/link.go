package rpc

import (
	"bufio"
	"io"
	"net"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/crc32c"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

const (
	readBuffer  = 64 << 10
	writeBuffer = 64 << 10
	// copyPayload is the size up to which payloads are copied to the buffer of other frames, to
	// share their system call. Larger ones are written without a copy.
	copyPayload = 16 << 10
)

// outgoing is a queued frame.
type outgoing struct {
	call    uint64
	head    *buffer // header, names and message; owned by the link
	payload []byte
	sent    func() // may be nil; called once when payload is no longer used, written or not
}

func (o *outgoing) finish() {
	o.head.free()
	if o.sent != nil {
		o.sent()
	}
}

// frame is a received frame whose payload has not been read yet.
type frame struct {
	header
	body *buffer // names and message
}

func (f *frame) methodName() []byte { return f.body.b[:f.methodLen] }
func (f *frame) requestIDOf() string {
	return string(f.body.b[f.methodLen : f.methodLen+f.header.requestIDLen])
}
func (f *frame) messageBytes() []byte { return f.body.b[f.methodLen+f.header.requestIDLen:] }

// link is one side of a connection. One goroutine reads (next, then the payload), another runs
// writeLoop, and any may send. It ends by fail.
type link struct {
	raw  net.Conn // to close it
	conn net.Conn // raw, or a secure connection over it
	in   *bufio.Reader
	pool *pool

	lastSignal time.Time // see payloadReader

	reads  atomic.Uint64 // successful reads from conn, which show that the peer is alive
	wake   chan struct{} // capacity 1: the queue is not empty
	broken chan struct{} // closed by fail

	mu    sync.Mutex
	queue []outgoing
	err   error // why the link broke
}

func newLink(conn net.Conn, p *pool) *link {
	l := &link{raw: conn, conn: conn, pool: p, wake: make(chan struct{}, 1), broken: make(chan struct{})}
	l.in = bufio.NewReaderSize((*countedReader)(l), readBuffer)
	return l
}

// countedReader counts the reads of a link's connection.
type countedReader link

func (r *countedReader) Read(p []byte) (int, error) {
	n, err := r.conn.Read(p)
	if n > 0 {
		r.reads.Add(1)
	}
	return n, err
}

// fail closes the link with the reason err. Only the first call has an effect.
func (l *link) fail(err error) {
	l.mu.Lock()
	if l.err != nil {
		l.mu.Unlock()
		return
	}
	l.err = err
	dropped := l.queue
	l.queue = nil
	l.mu.Unlock()
	close(l.broken)
	_ = l.raw.Close() // the link is lost already; err says why
	for i := range dropped {
		dropped[i].finish()
	}
}

// closedErr returns why the link is closed, nil while it works.
func (l *link) closedErr() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.err
}

// encode encodes everything of a frame but the payload, whose length it needs.
func (l *link) encode(h header, method, requestID string, m proto.Message, payloadLen int) (*buffer, error) {
	opt := proto.MarshalOptions{}
	if m != nil {
		h.messageLen = opt.Size(m)
		opt.UseCachedSize = true
	}
	h.methodLen = len(method)
	h.requestIDLen = len(requestID)
	h.payloadLen = payloadLen
	switch {
	case h.messageLen > MaxMessage:
		return nil, ozerr.New(ozerr.InvalidArgument, "message of %d bytes is above the limit %d",
			h.messageLen, MaxMessage)
	case payloadLen > MaxPayload:
		return nil, ozerr.New(ozerr.InvalidArgument, "payload of %d bytes is above the limit %d",
			payloadLen, MaxPayload)
	case h.methodLen > maxName || h.requestIDLen > maxName:
		return nil, ozerr.New(ozerr.InvalidArgument, "method name or request id above %d bytes", maxName)
	}
	buf := l.pool.get(headerLen + h.bodyLen())
	b := append(buf.b[:headerLen], method...)
	b = append(b, requestID...)
	if m != nil {
		var err error
		if b, err = opt.MarshalAppend(b, m); err != nil {
			buf.free()
			return nil, ozerr.Wrap(ozerr.Internal, err, "encode message")
		}
	}
	if len(b) != headerLen+h.bodyLen() {
		buf.free()
		return nil, ozerr.New(ozerr.Internal, "message changed while it was encoded")
	}
	h.bodyCRC = crc32c.Sum(b[headerLen:])
	h.put(b)
	buf.b = b
	return buf, nil
}

// signal sends a frame without content.
func (l *link) signal(k kind, call uint64) {
	head, err := l.encode(header{kind: k, call: call}, "", "", nil, 0)
	if err == nil {
		_ = l.send(outgoing{head: head}) // a broken link needs no signals
	}
}

// send queues a frame, and wakes the goroutine that writes the queue to the connection. If the link is closed, send
// releases the frame's buffers instead, and returns the error that closed the link.
func (l *link) send(o outgoing) error {
	l.mu.Lock()
	if err := l.err; err != nil {
		l.mu.Unlock()
		o.finish()
		return err
	}
	l.queue = append(l.queue, o)
	l.mu.Unlock()
	select {
	case l.wake <- struct{}{}:
	default:
	}
	return nil
}

// withdraw removes the frame of a call from the send queue, and reports whether the frame was still there.
func (l *link) withdraw(callID uint64) bool {
	l.mu.Lock()
	for i := range l.queue {
		if l.queue[i].call == callID {
			unsent := l.queue[i]
			l.queue = slices.Delete(l.queue, i, i+1)
			l.mu.Unlock()
			unsent.finish()
			return true
		}
	}
	l.mu.Unlock()
	return false
}

// take waits for frames, and removes a batch of them from the queue. The batch reuses the slice spare. ok is false when
// the link is closed.
//
// A large payload ends the batch, because it takes long to write. The frames behind it stay in the queue, where a
// canceled call can still withdraw them.
func (l *link) take(spare []outgoing) (batch []outgoing, ok bool) {
	for {
		l.mu.Lock()
		isOpen := l.err == nil
		if isOpen && len(l.queue) > 0 {
			n := 1
			for n < len(l.queue) && len(l.queue[n-1].payload) < bulkBytes {
				n++
			}
			batch = append(spare[:0], l.queue[:n]...)
			l.queue = slices.Delete(l.queue, 0, n)
			l.mu.Unlock()
			return batch, true
		}
		l.mu.Unlock()
		select {
		case <-l.wake:
			// The first frame has arrived. Let other goroutines queue their frames too, so that one write sends them
			// all.
			runtime.Gosched()
		case <-l.broken:
			return nil, false
		}
	}
}

// writeLoop writes the queued frames until the link is closed. Frames that were queued
// during one write leave together in the next.
func (l *link) writeLoop() {
	w := frameWriter{conn: l.conn, buf: make([]byte, 0, writeBuffer)}
	var batch []outgoing
	for {
		var ok bool
		if batch, ok = l.take(batch); !ok {
			return
		}
		err := w.writeAll(batch)
		clear(batch) // the reused slice must not keep the payloads alive
		if err != nil {
			l.fail(err)
			return
		}
	}
}

// frameWriter combines small frames into one write.
type frameWriter struct {
	conn net.Conn
	buf  []byte
}

// writeAll writes the batch. It finishes each frame when the kernel has it, or when an
// error has ended the link.
func (w *frameWriter) writeAll(batch []outgoing) error {
	finished := 0
	finish := func(end int) {
		for ; finished < end; finished++ {
			batch[finished].finish()
		}
	}
	defer finish(len(batch))
	for i := range batch {
		if err := w.add(&batch[i]); err != nil {
			return err
		}
		if len(w.buf) == 0 { // all frames so far are written
			finish(i + 1)
		}
	}
	return w.flush()
}

func (w *frameWriter) add(o *outgoing) error {
	if err := w.write(o.head.b, len(o.head.b) <= writeBuffer); err != nil || len(o.payload) == 0 {
		return err
	}
	return w.write(o.payload, len(o.payload) <= copyPayload)
}

// write adds b to the buffer if it is small. Otherwise it writes the buffer and b in one system call, without copying
// b.
func (w *frameWriter) write(b []byte, small bool) error {
	if small {
		if len(w.buf)+len(b) > cap(w.buf) {
			if err := w.flush(); err != nil {
				return err
			}
		}
		w.buf = append(w.buf, b...)
		return nil
	}
	vec := net.Buffers{w.buf, b}
	if len(w.buf) == 0 {
		vec = vec[1:]
	}
	_, err := vec.WriteTo(w.conn)
	w.buf = w.buf[:0]
	return err
}

func (w *frameWriter) flush() error {
	if len(w.buf) == 0 {
		return nil
	}
	_, err := w.conn.Write(w.buf)
	w.buf = w.buf[:0]
	return err
}

// next reads the next frame from the connection. A frame has three parts: a fixed header, a body with the method name
// and the message, and an optional payload of raw bytes. next reads only the first two. The caller must read or skip
// the payload, and free the body.
func (l *link) next() (frame, error) {
	rawHeader, err := l.in.Peek(headerLen)
	if err == io.EOF && len(rawHeader) > 0 { // the stream has ended in the middle of a header
		return frame{}, io.ErrUnexpectedEOF
	}
	if err != nil {
		return frame{}, err
	}
	parsed, err := parseHeader(rawHeader)
	if err != nil {
		return frame{}, err
	}
	_, _ = l.in.Discard(headerLen) // cannot fail after Peek

	body := l.pool.get(parsed.bodyLen())
	if err := l.read(body.b); err != nil {
		body.free()
		return frame{}, err
	}
	if crc32c.Sum(body.b) != parsed.bodyCRC {
		body.free()
		return frame{}, ozerr.New(ozerr.ChecksumMismatch, "frame content is damaged")
	}
	return frame{header: parsed, body: body}, nil
}

func (l *link) read(dst []byte) error {
	_, err := io.ReadFull(l.in, dst)
	return err
}
