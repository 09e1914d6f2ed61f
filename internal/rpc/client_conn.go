package rpc

import (
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
)

// clientConn is a client's connection and the calls on it.
type clientConn struct {
	*link
	client *Client
	calls  sync.Pool // *call

	mu      sync.Mutex
	last    uint64
	pending map[uint64]*call // waiting for a response; nil after the connection is lost
	lost    error
}

// call is a running call. The goroutine that removes it from pending is responsible for it:
// the reader then sends on done, and a caller that gives up does not wait for that.
type call struct {
	buf  []byte        // the caller's memory for the payload
	done chan struct{} // capacity 1
	sent chan struct{} // capacity 1: the request's payload is no longer used

	// Set before done.
	response frame
	payload  []byte
	err      error
}

// newClientConn starts the goroutines of a connection: one writes, one pings a silent server, and one reads.
func newClientConn(c *Client, nc net.Conn) *clientConn {
	cc := &clientConn{link: newLink(nc, &c.pool), client: c, pending: map[uint64]*call{}}
	withoutTLS := c.secure == nil
	if withoutTLS {
		hello := cc.pool.get(prefaceLen)
		copy(hello.b, preface(modeOpen))
		_ = cc.send(outgoing{head: hello}) // the preface precedes all calls; with TLS, the handshake has sent it
	}
	c.wg.Go(cc.writeLoop)
	c.wg.Go(func() { cc.watch(c.opts.PingEvery, c.opts.PingTimeout, withPings) })
	c.wg.Go(func() {
		cc.fail(cc.readLoop(withoutTLS))
		cc.failPendingCalls()
	})
	return cc
}

// readLoop handles the frames of the server until the connection fails. Without TLS, it first reads the server's
// preface. With TLS, the handshake has done that.
func (cc *clientConn) readLoop(withoutTLS bool) error {
	if withoutTLS {
		if err := expectPreface(cc.in, modeOpen); err != nil {
			return err
		}
	}
	for {
		f, err := cc.next()
		if err != nil {
			return err
		}
		switch f.kind {
		case kindResponse:
			err = cc.deliver(f)
		case kindPong:
			f.content.free()
			if f.call != 0 { // the server is still receiving the payload of that call
				cc.client.noteSlowTransfer()
			}
		default:
			f.content.free()
			err = ozerr.New(ozerr.InvalidRequest, "a server sent a frame of kind %d", f.kind)
		}
		if err != nil {
			return err
		}
	}
}

// deliver passes a response to its call. An error means that the connection is lost.
func (cc *clientConn) deliver(f frame) error {
	c := cc.remove(f.call)
	if c == nil { // the caller gave up
		f.content.free()
		_, err := io.CopyN(io.Discard, cc.payload(), int64(f.header.payloadLen))
		return err
	}
	c.response = f
	var err error
	if n := f.header.payloadLen; n > 0 {
		if cap(c.buf) >= n {
			c.payload = c.buf[:n]
		} else {
			c.payload = make([]byte, n)
		}
		if _, err = io.ReadFull(cc.payload(), c.payload); err != nil {
			c.err = cc.unavailable(err)
		}
	}
	c.done <- struct{}{}
	return err
}

// failPendingCalls fails the remaining calls when the connection is lost.
func (cc *clientConn) failPendingCalls() {
	cc.mu.Lock()
	calls := cc.pending
	cc.pending = nil
	cc.lost = cc.unavailable(cc.closedErr())
	cc.mu.Unlock()
	for _, c := range calls {
		c.err = cc.lost
		c.done <- struct{}{}
	}
}

// unavailable returns the error for the calls on a connection that was lost because of err.
// AdminKeyRefused stays as it is, because a retry would fail too.
func (cc *clientConn) unavailable(err error) error {
	if errors.Is(err, ozerr.AdminKeyRefused) {
		return ozerr.Wrap(ozerr.AdminKeyRefused, err, "connection to %s", cc.client.addr)
	}
	return &ozerr.Error{
		Code: ozerr.Unavailable, Message: "connection to " + cc.client.addr + ": " + err.Error(), Err: err,
	}
}

// add registers a call that waits for its response, and returns its new id. It fails if the connection is lost.
func (cc *clientConn) add(c *call) (uint64, error) {
	cc.mu.Lock()
	defer cc.mu.Unlock()
	if cc.lost != nil {
		return 0, cc.lost
	}
	cc.last++
	cc.pending[cc.last] = c
	return cc.last, nil
}

func (cc *clientConn) remove(id uint64) *call {
	cc.mu.Lock()
	defer cc.mu.Unlock()
	c := cc.pending[id]
	delete(cc.pending, id)
	return c
}

// do makes one call on this connection. in is the payload of the request. The result is the payload of the response, in
// buf if that is large enough.
func (cc *clientConn) do(ctx context.Context, method string, req proto.Message, in []byte, resp proto.Message,
	buf []byte) ([]byte, error) {
	var left time.Duration
	if deadline, ok := ctx.Deadline(); ok {
		left = time.Until(deadline)
	}
	if ctx.Err() != nil {
		return nil, ozerr.Ended(ctx, method)
	}
	c, _ := cc.calls.Get().(*call)
	if c == nil {
		c = &call{done: make(chan struct{}, 1), sent: make(chan struct{}, 1)}
	}
	c.buf = buf
	id, err := cc.add(c)
	if err != nil {
		return nil, err
	}
	ids, flags := identifiers(ctx) // the request id, and the span if the call is traced
	h := header{kind: kindCall, flags: flags, call: id, timeLeft: left}
	head, err := cc.encode(h, method, ids, req, len(in))
	if err != nil {
		if cc.remove(id) == nil {
			<-c.done // the connection was lost meanwhile, and failPendingCalls has taken the call
		}
		return nil, err
	}
	out := outgoing{call: id, head: head, payload: in}
	if len(in) > 0 {
		out.sent = func() { c.sent <- struct{}{} }
	}
	_ = cc.send(out) // a closed link fails all its calls
	err = cc.await(ctx, c, id, method, len(in) > 0)
	if err != nil {
		return nil, err
	}
	payload, err := c.result(resp)
	*c = call{done: c.done, sent: c.sent} // only the channels are reused
	cc.calls.Put(c)
	return payload, err
}

// await returns when the call has ended and its memory is no longer used. An error means
// that there is no response.
func (cc *clientConn) await(ctx context.Context, c *call, id uint64, method string, hasPayload bool) error {
	var gaveUp error
	select {
	case <-c.done:
	case <-ctx.Done():
		if cc.remove(id) == nil {
			<-c.done // too late to give up: the reader has taken the call, and may be filling the caller's buffer
			break
		}
		gaveUp = ozerr.Ended(ctx, method+" on "+cc.client.addr)
		if !cc.withdraw(id) { // the request has left the queue, so the server must be told
			cc.signal(kindCancel, id)
		}
	}
	if hasPayload {
		<-c.sent // until then, the writer may use the caller's payload
	}
	if gaveUp != nil {
		return gaveUp
	}
	return c.err
}

// result decodes the response and frees it.
func (c *call) result(resp proto.Message) ([]byte, error) {
	defer c.response.content.free()
	if c.response.flags&flagError != 0 {
		var e commonpb.Error
		if err := proto.Unmarshal(c.response.messageBytes(), &e); err != nil {
			return nil, ozerr.Wrap(ozerr.Internal, err, "decode error response")
		}
		if err := ozerr.FromProto(&e); err != nil {
			return nil, err
		}
		return nil, ozerr.New(ozerr.Internal, "the server sent an error without a code")
	}
	if resp != nil {
		if err := proto.Unmarshal(c.response.messageBytes(), resp); err != nil {
			return nil, ozerr.Wrap(ozerr.Internal, err, "decode response")
		}
	}
	return c.payload, nil
}
