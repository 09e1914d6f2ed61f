package rpc

import (
	"context"
	"io"
	"sync"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

// serverConn is a server's connection with its calls.
type serverConn struct {
	*link
	server *Server
	ctx    context.Context // the server's, with the connection's end for ConnClosed

	mu      sync.Mutex
	cancels map[uint64]context.CancelFunc // of the running calls; nil after the link is lost
}

// run performs the handshake, and then serves the connection until it ends.
func (sc *serverConn) run() error {
	if err := sc.greet(); err != nil {
		return err
	}
	sc.server.wg.Go(sc.writeLoop)
	sc.server.wg.Go(sc.closeWhenIdle)
	return sc.readLoop()
}

// closeWhenIdle closes the connection once the client has been silent for Server.Idle.
func (sc *serverConn) closeWhenIdle() {
	// watch tolerates a silence of pingAfter + timeout. A server sends no pings, so it simply splits its limit in two.
	pingAfter := sc.server.Idle / 2
	timeout := sc.server.Idle / 2
	sc.watch(pingAfter, timeout, withoutPings)
}

// greet runs the handshake. If the server has a key, the client must prove the same key, and sc.conn becomes a TLS
// connection.
func (sc *serverConn) greet() error {
	s := sc.server
	if s.secure == nil {
		return greetOpen(sc.conn, min(secureTimeout, s.Idle))
	}
	nc, err := s.secure.Server(sc.conn)
	if err != nil {
		return err
	}
	sc.conn = nc
	return nil
}

// readLoop handles the frames of the client until the connection fails.
func (sc *serverConn) readLoop() error {
	for {
		f, err := sc.next()
		if err != nil {
			return err
		}
		switch f.kind {
		case kindCall:
			err = sc.receive(f)
		case kindCancel:
			f.body.free()
			sc.cancel(f.call)
			sc.withdraw(f.call) // drops the response, if that is queued already
		case kindPing:
			f.body.free()
			sc.signal(kindPong, f.call)
		default:
			f.body.free()
			err = ozerr.New(ozerr.InvalidRequest, "a client sent a frame of kind %d", f.kind)
		}
		if err != nil {
			return err
		}
	}
}

// receive reads the rest of a call and starts or refuses it. An error means that the
// connection is lost.
func (sc *serverConn) receive(f frame) error {
	if err := sc.server.beginCall(); err != nil {
		return sc.refuse(f, err)
	}
	n := f.header.payloadLen
	if n == 0 {
		sc.start(f, nil)
		return nil
	}
	// The payload stays in the network until the server has memory for it.
	ctx, cancel := context.WithTimeout(sc.server.ctx, sc.server.PayloadWait)
	err := sc.server.payloadMemory.Acquire(ctx, int64(n))
	cancel()
	if err != nil {
		defer sc.server.endCall()
		return sc.refuse(f, busy("the server has no memory for more payloads"))
	}
	in := sc.pool.get(n)
	if _, err := io.ReadFull(sc.requestPayload(f.call), in.b); err != nil {
		in.free()
		f.body.free()
		sc.server.payloadMemory.Release(int64(n))
		sc.server.endCall()
		return err
	}
	sc.start(f, in)
	return nil
}

// refuse answers a call with the error reason, instead of running the call. It fails only if the connection is lost.
func (sc *serverConn) refuse(request frame, reason error) error {
	request.body.free()

	// An error that is too large to encode cannot be sent, and the call then stays unanswered.
	responseHeader := header{kind: kindResponse, flags: flagError, call: request.call}
	if response, err := sc.encodeResponse(responseHeader, ozerr.ToProto(reason), noPayload); err == nil {
		_ = sc.send(outgoing{call: request.call, head: response}) // the next read notices a closed link
	}

	// The bulk data of the request (its payload) is still unread. Skip it to get to the next frame.
	_, err := io.CopyN(io.Discard, sc.requestPayload(request.call), int64(request.header.payloadLen))
	return err
}

// noPayload is the payload length of a response that consists only of a message.
const noPayload = 0

// encodeResponse encodes the part of a response that precedes its payload.
func (sc *serverConn) encodeResponse(responseHeader header, message proto.Message, payloadLen int) (*buffer, error) {
	const method, requestID = "", "" // only requests have these
	return sc.encode(responseHeader, method, requestID, message, payloadLen)
}

// start runs a call on a new goroutine, which sends the response too. That goroutine takes over the memory of the
// request and of its payload. payloadBuffer is nil if the request has no payload.
func (sc *serverConn) start(request frame, payloadBuffer *buffer) {
	ctx, cancel := sc.context(&request)
	go func() { // not in the server's WaitGroup, because Server.Close waits only a limited time for running calls
		var payload []byte
		if payloadBuffer != nil {
			payload = payloadBuffer.b
		}
		response, responsePayload, err := sc.server.run(ctx, &request, payload)

		// The handler has returned, so release what the request has held.
		if payloadBuffer != nil {
			payloadBuffer.free()
			sc.server.payloadMemory.Release(int64(len(payload)))
		}
		request.body.free()
		sc.forget(request.call)
		cancel()

		sc.respond(request.call, response, responsePayload, err)
	}()
}

// context returns the context of a call. It carries the client's deadline and request id, and
// ends when the client cancels or the connection is lost.
func (sc *serverConn) context(f *frame) (context.Context, context.CancelFunc) {
	ctx := sc.server.identify(sc.ctx, f)
	var cancel context.CancelFunc
	if f.timeLeft > 0 {
		ctx, cancel = context.WithTimeout(ctx, f.timeLeft)
	} else {
		ctx, cancel = context.WithCancel(ctx)
	}
	sc.mu.Lock()
	defer sc.mu.Unlock()
	if sc.cancels == nil { // the connection is lost already
		cancel()
	} else {
		sc.cancels[f.call] = cancel
	}
	return ctx, cancel
}

func (sc *serverConn) forget(call uint64) {
	sc.mu.Lock()
	defer sc.mu.Unlock()
	delete(sc.cancels, call)
}

func (sc *serverConn) cancel(call uint64) {
	sc.mu.Lock()
	defer sc.mu.Unlock()
	if cancel := sc.cancels[call]; cancel != nil {
		cancel()
	}
}

func (sc *serverConn) cancelAll() {
	sc.mu.Lock()
	defer sc.mu.Unlock()
	for _, cancel := range sc.cancels {
		cancel()
	}
	sc.cancels = nil
}

// respond queues the response to a call: either the message with its payload, or err. A failure to encode the message
// is sent as an error too. The call counts as running until the response is written or dropped.
func (sc *serverConn) respond(call uint64, message proto.Message, payload Payload, err error) {
	responseHeader := header{kind: kindResponse, call: call}
	var encoded *buffer
	if err == nil {
		encoded, err = sc.encodeResponse(responseHeader, message, len(payload.Bytes))
	}
	if err != nil { // from the handler, or from the encoding above
		payload.release()
		payload = Payload{}
		responseHeader.flags = flagError
		if encoded, err = sc.encodeResponse(responseHeader, ozerr.ToProto(err), noPayload); err != nil {
			sc.server.endCall()
			sc.fail(err) // the error message itself is too large
			return
		}
	}

	finishCall := func() {
		payload.release()
		sc.server.endCall()
	}
	// If the link is closed, send fails, but still calls finishCall.
	_ = sc.send(outgoing{call: call, head: encoded, payload: payload.Bytes, sent: finishCall})
}
