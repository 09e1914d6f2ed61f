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
	client   *Client
	callPool sync.Pool // *call

	mu      sync.Mutex
	last    uint64
	pending map[uint64]*call // waiting for a response; nil after the connection is lost
	lost    error
}

// call is a running call. The goroutine that removes it from pending is responsible for it:
// the reader then sends on done, and a caller that gives up does not wait for that.
type call struct {
	buf             []byte        // the caller's memory for the payload
	done            chan struct{} // capacity 1
	payloadReleased chan struct{} // capacity 1: the request's payload is no longer used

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
			f.body.free()
			if f.call != 0 { // the server is still receiving the payload of that call
				cc.client.noteSlowTransfer()
			}
		default:
			f.body.free()
			err = ozerr.New(ozerr.InvalidRequest, "a server sent a frame of kind %d", f.kind)
		}
		if err != nil {
			return err
		}
	}
}

// deliver passes a response to its call. An error means that the connection is lost.
func (cc *clientConn) deliver(f frame) error {
	c := cc.claim(f.call)
	if c == nil { // the caller gave up
		f.body.free()
		_, err := io.CopyN(io.Discard, cc.responsePayload(), int64(f.header.payloadLen))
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
		if _, err = io.ReadFull(cc.responsePayload(), c.payload); err != nil {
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

// claim removes a call from the pending calls, which makes this goroutine responsible for ending it. It returns nil if
// another goroutine has claimed the call first.
func (cc *clientConn) claim(id uint64) *call {
	cc.mu.Lock()
	defer cc.mu.Unlock()
	c := cc.pending[id]
	delete(cc.pending, id)
	return c
}

// do sends one request on this connection, waits for the response, and decodes it into resp. reqPayload holds raw bytes
// to send along. The result is the raw payload of the response, which is read into respBuf if it fits.
func (cc *clientConn) do(ctx context.Context, method string, req proto.Message, reqPayload []byte, resp proto.Message,
	respBuf []byte) ([]byte, error) {
	var timeLeft time.Duration // 0 tells the server that there is no deadline
	if deadline, ok := ctx.Deadline(); ok {
		timeLeft = time.Until(deadline)
	}
	if ctx.Err() != nil {
		return nil, ozerr.Ended(ctx, method)
	}

	pending := cc.newCall(respBuf)
	id, err := cc.add(pending)
	if err != nil {
		return nil, err
	}
	traceIDs, flags := identifiers(ctx)
	frameHeader := header{kind: kindCall, flags: flags, call: id, timeLeft: timeLeft}
	encoded, err := cc.encode(frameHeader, method, traceIDs, req, len(reqPayload))
	if err != nil {
		cc.abandon(pending, id)
		return nil, err
	}

	request := outgoing{call: id, head: encoded, payload: reqPayload}
	hasPayload := len(reqPayload) > 0
	if hasPayload { // the payload is not copied, so await must know when the connection is done with it
		request.sent = func() { pending.payloadReleased <- struct{}{} }
	}
	_ = cc.send(request) // if the connection is closed, await returns the error
	if err := cc.await(ctx, pending, id, method, hasPayload); err != nil {
		return nil, err
	}

	respPayload, err := pending.result(resp)
	cc.recycle(pending)
	return respPayload, err
}

// newCall returns the state for a new call, from the pool if possible. respBuf is for the payload of the response.
func (cc *clientConn) newCall(respBuf []byte) *call {
	fresh, _ := cc.callPool.Get().(*call)
	if fresh == nil {
		fresh = &call{done: make(chan struct{}, 1), payloadReleased: make(chan struct{}, 1)}
	}
	fresh.buf = respBuf
	return fresh
}

// recycle resets a finished call and returns it to the pool. Its channels are empty by now, and are kept for reuse.
func (cc *clientConn) recycle(finished *call) {
	*finished = call{done: finished.done, payloadReleased: finished.payloadReleased}
	cc.callPool.Put(finished)
}

// abandon unregisters a call, so that any response to it is discarded. If the call is already being completed, with a
// response or with a connection error, abandon waits for that instead and returns false.
func (cc *clientConn) abandon(pending *call, id uint64) (abandoned bool) {
	if cc.claim(id) != nil {
		return true
	}
	// The connection's reading goroutine has claimed the call first, and may be writing into the caller's buffer.
	<-pending.done
	return false
}

// await waits until a call has its response, the connection is lost, or ctx ends. It returns nil only if there is a
// response. In every case, the connection no longer uses the caller's buffers when await returns.
func (cc *clientConn) await(ctx context.Context, pending *call, id uint64, method string, hasPayload bool) error {
	var err error
	select {
	case <-pending.done:
		err = pending.err
	case <-ctx.Done():
		if cc.abandon(pending, id) {
			err = ozerr.Ended(ctx, method+" on "+cc.client.addr)
			cc.cancelRequest(id)
		} else { // too late: the call has completed after all
			err = pending.err
		}
	}

	if hasPayload {
		<-pending.payloadReleased // the connection may still be sending the payload of the request
	}
	return err
}

// cancelRequest takes the request of a call out of the send queue. If the request has already left the queue, it asks
// the server to cancel the call.
func (cc *clientConn) cancelRequest(id uint64) {
	if wasQueued := cc.withdraw(id); !wasQueued {
		cc.signal(kindCancel, id)
	}
}

// result decodes the response and frees it.
func (c *call) result(resp proto.Message) ([]byte, error) {
	defer c.response.body.free()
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
