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

// greet checks that the client is permitted to make calls.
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
			f.content.free()
			sc.cancel(f.call)
			sc.withdraw(f.call)
		case kindPing:
			f.content.free()
			sc.signal(kindPong, f.call)
		default:
			f.content.free()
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
	if err := sc.server.begin(); err != nil {
		return sc.refuse(f, err)
	}
	n := f.header.payload
	if n == 0 {
		sc.start(f, nil)
		return nil
	}
	ctx, cancel := context.WithTimeout(sc.server.ctx, sc.server.PayloadWait)
	err := sc.server.bytes.Acquire(ctx, int64(n))
	cancel()
	if err != nil {
		defer sc.server.end()
		return sc.refuse(f, busy("the server has no memory for more payloads"))
	}
	in := sc.pool.get(n)
	if _, err := io.ReadFull(sc.payload(f.call), in.b); err != nil {
		in.free()
		f.content.free()
		sc.server.bytes.Release(int64(n))
		sc.server.end()
		return err
	}
	sc.start(f, in)
	return nil
}

// refuse answers a call with the error why, and skips its payload so that the next frame can be read.
func (sc *serverConn) refuse(f frame, why error) error {
	f.content.free()
	h := header{kind: kindResponse, flags: flagError, call: f.call}
	if head, err := sc.encode(h, "", "", ozerr.ToProto(why), 0); err == nil {
		_ = sc.send(outgoing{call: f.call, head: head}) // the next read notices a closed link
	}
	_, err := io.CopyN(io.Discard, sc.payload(f.call), int64(f.header.payload))
	return err
}

// start runs a call on its own goroutine. Server.Close waits for it, unless it hangs; see Server.Close.
func (sc *serverConn) start(f frame, in *buffer) {
	ctx, cancel := sc.context(&f)
	go func() { // ends in Server.end
		var payload []byte
		if in != nil {
			payload = in.b
		}
		m, p, err := sc.server.run(ctx, &f, payload)
		if in != nil {
			in.free()
			sc.server.bytes.Release(int64(len(payload)))
		}
		f.content.free()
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

// respond queues the response. The call counts until the response is written.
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
			sc.server.end()
			sc.fail(err) // the error message itself is too large
			return
		}
	}
	_ = sc.send(outgoing{call: call, head: head, payload: p.Bytes, sent: func() { // a closed link calls sent too
		p.release()
		sc.server.end()
	}})
}
