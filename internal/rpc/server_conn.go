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

// run exchanges the prefaces and serves the connection until it ends.
func (sc *serverConn) run() error {
	s := sc.server
	if err := sc.greet(); err != nil {
		return err
	}
	s.wg.Go(sc.writeLoop)
	s.wg.Go(func() { sc.watch(s.Idle/2, s.Idle/2, withoutPings) }) // closes it after a silence of s.Idle
	return sc.readLoop()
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

// refuse answers a call with the error why, and skips its payload so that the next frame can be read.
func (sc *serverConn) refuse(f frame, why error) error {
	f.body.free()
	h := header{kind: kindResponse, flags: flagError, call: f.call}
	if head, err := sc.encode(h, "", "", ozerr.ToProto(why), 0); err == nil {
		_ = sc.send(outgoing{call: f.call, head: head}) // the next read notices a closed link
	}
	_, err := io.CopyN(io.Discard, sc.requestPayload(f.call), int64(f.header.payloadLen))
	return err
}

// start runs the call f on its own goroutine, frees the memory of the request, and responds. in is the payload, or nil.
func (sc *serverConn) start(f frame, in *buffer) {
	ctx, cancel := sc.context(&f)
	go func() { // Server.Close waits for it through the count of running calls, which respond lowers
		var payload []byte
		if in != nil {
			payload = in.b
		}
		m, p, err := sc.server.run(ctx, &f, payload)
		if in != nil {
			in.free()
			sc.server.payloadMemory.Release(int64(len(payload)))
		}
		f.body.free()
		sc.forget(f.call)
		cancel()
		sc.respond(f.call, m, p, err)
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

// respond queues the response to a call: the message m with the payload p, or err. A failure to encode m is sent as an
// error too. The call counts as running until the response is written or dropped.
func (sc *serverConn) respond(call uint64, m proto.Message, p Payload, err error) {
	h := header{kind: kindResponse, call: call}
	var head *buffer
	if err == nil {
		head, err = sc.encode(h, "", "", m, len(p.Bytes))
	}
	if err != nil {
		p.release()
		p = Payload{}
		h.flags = flagError
		if head, err = sc.encode(h, "", "", ozerr.ToProto(err), 0); err != nil {
			sc.server.endCall()
			sc.fail(err) // the error message itself is too large
			return
		}
	}
	_ = sc.send(outgoing{call: call, head: head, payload: p.Bytes, sent: func() { // a closed link calls sent too
		p.release()
		sc.server.endCall()
	}})
}
