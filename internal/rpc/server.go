package rpc

import (
	"context"
	"errors"
	"net"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"
	"go.opentelemetry.io/otel/trace"
	"golang.org/x/sync/semaphore"
	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/memory"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/system/openfiles"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
)

// Server answers calls. Register methods with Unary and Bulk, and change fields, before
// Serve.
type Server struct {
	// MaxCalls is how many calls may run, or wait for their response to be written. Further
	// ones fail with ozerr.Unavailable.
	MaxCalls int
	// MaxConns is how many connections are kept. Further ones are closed at once.
	MaxConns int
	// MaxBytes is how many bytes of request payload the server holds. A further payload
	// stays in the network for up to PayloadWait, then the call fails with
	// ozerr.Unavailable. Handlers limit the payloads of responses.
	MaxBytes int64
	// PayloadWait must be shorter than the silence that clients accept, because nothing
	// else is read from the connection in that time.
	PayloadWait time.Duration
	// Grace is how long Close waits for calls before it cancels them, and then for their
	// end.
	Grace time.Duration
	// Idle is how long a silent connection is kept. Clients ping far more often.
	Idle time.Duration
	// Key makes every connection secure, see Credentials. Clients need the same key.
	Key []byte
	// Traces records the parts of traced requests that run here; nil: none.
	Traces trace.TracerProvider

	log           zerolog.Logger
	methods       map[string]handler
	pool          pool
	secure        *Credentials    // nil without a key
	ctx           context.Context // of all calls
	cancel        context.CancelFunc
	running       atomic.Int64  // calls, until their response is written
	idle          chan struct{} // capacity 1: no calls were running
	payloadMemory *semaphore.Weighted
	wg            sync.WaitGroup // goroutines of connections

	mu        sync.Mutex
	listeners map[net.Listener]struct{}
	conns     map[*serverConn]struct{}
	closing   bool
	closed    chan struct{} // closed when Close has finished
}

type handler func(ctx context.Context, message, in []byte) (proto.Message, Payload, error)

// NewServer returns a server without methods and with default limits.
func NewServer(log zerolog.Logger) *Server {
	s := &Server{
		MaxCalls: 4096, MaxConns: openfiles.Connections(2048, openfiles.RPC), MaxBytes: memory.Ample.Payloads(),
		PayloadWait: 3 * time.Second, Grace: 2 * time.Second, Idle: 30 * time.Second,
		log: log, methods: map[string]handler{},
		listeners: map[net.Listener]struct{}{}, conns: map[*serverConn]struct{}{},
		idle: make(chan struct{}, 1), closed: make(chan struct{}),
	}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	return s
}

// Payload is the raw part of a response.
type Payload struct {
	Bytes   []byte
	Release func() // may be nil; called once, when the bytes are sent or dropped
}

func (p Payload) release() {
	if p.Release != nil {
		p.Release()
	}
}

// pointerTo is the pointer to a message M, with which a handler can allocate one.
type pointerTo[M any] interface {
	*M
	proto.Message
}

// Unary registers f for calls of method without payload.
func (s *Server) Unary[M any, Req pointerTo[M], Resp proto.Message](method string,
	f func(context.Context, Req) (Resp, error)) {
	s.Bulk(method, func(ctx context.Context, req Req, _ []byte) (Resp, Payload, error) {
		resp, err := f(ctx, req)
		return resp, Payload{}, err
	})
}

// Bulk registers f for calls of method with payload; in is valid until f returns.
func (s *Server) Bulk[M any, Req pointerTo[M], Resp proto.Message](method string,
	f func(ctx context.Context, req Req, in []byte) (Resp, Payload, error)) {
	s.methods[method] = func(ctx context.Context, message, in []byte) (proto.Message, Payload, error) {
		req := Req(new(M))
		if err := proto.Unmarshal(message, req); err != nil {
			return nil, Payload{}, ozerr.Wrap(ozerr.InvalidRequest, err, "decode request")
		}
		resp, payload, err := f(ctx, req, in)
		return resp, payload, err
	}
}

// Serve accepts connections until Close, and then returns nil. It returns an error if the
// listener fails.
func (s *Server) Serve(l net.Listener) error {
	s.mu.Lock()
	if s.closing {
		s.mu.Unlock()
		return l.Close()
	}
	if s.Key != nil && s.secure == nil {
		var err error
		if s.secure, err = NewCredentials(s.Key, protocol); err != nil {
			s.mu.Unlock()
			return errors.Join(ozerr.Wrap(ozerr.Internal, err, "make a certificate"), l.Close())
		}
	}
	if s.payloadMemory == nil {
		s.payloadMemory = semaphore.NewWeighted(max(s.MaxBytes, MaxPayload))
	}
	s.listeners[l] = struct{}{}
	s.wg.Add(1)
	s.mu.Unlock()
	defer s.wg.Done()
	for {
		nc, err := l.Accept()
		if err == nil {
			s.accept(nc)
			continue
		}
		if s.isClosing() {
			return nil
		}
		if !temporary(err) {
			_ = l.Close() // err says more
			return ozerr.Wrap(ozerr.Internal, err, "accept on %v", l.Addr())
		}
		s.log.Warn().Err(err).Msg("rpc: accept")
		ticks.Sleep(s.ctx, 50*time.Millisecond) // out of file descriptors, most likely
	}
}

func temporary(err error) bool {
	var e interface{ Temporary() bool }
	return errors.As(err, &e) && e.Temporary()
}

func (s *Server) isClosing() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.closing
}

// accept serves a new connection in the background, or closes it if the server is stopping or has too many.
func (s *Server) accept(nc net.Conn) {
	sc := &serverConn{link: newLink(nc, &s.pool), server: s, cancels: map[uint64]context.CancelFunc{}}
	// Through this value, ConnClosed tells a handler when its connection has ended.
	sc.ctx = context.WithValue(s.ctx, connKey{}, (<-chan struct{})(sc.broken))
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closing || len(s.conns) >= s.MaxConns {
		_ = nc.Close() // the peer will see it
		return
	}
	s.conns[sc] = struct{}{}
	s.wg.Go(func() {
		err := sc.run()
		sc.fail(err)
		sc.cancelAll()
		s.log.Debug().Err(err).Stringer("peer", nc.RemoteAddr()).Msg("rpc: connection ended")
		s.mu.Lock()
		delete(s.conns, sc)
		s.mu.Unlock()
	})
}

// busy returns the error for a limit that was reached.
func busy(format string, args ...any) error {
	e := ozerr.New(ozerr.Unavailable, format, args...)
	e.Detail = ozerr.Busy
	return e
}

// beginCall counts a new call, or returns why it is refused.
func (s *Server) beginCall() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closing {
		return ozerr.New(ozerr.Unavailable, "the server is stopping")
	}
	if n := s.running.Add(1); n > int64(s.MaxCalls) {
		s.running.Add(-1)
		return busy("the server is running %d calls", s.MaxCalls)
	}
	return nil
}

// endCall counts a call as ended, when its response is written or dropped.
func (s *Server) endCall() {
	if s.running.Add(-1) > 0 {
		return
	}
	select {
	case s.idle <- struct{}{}:
	default:
	}
}

// waitIdle waits up to Grace for all calls to end, and reports whether they have. The server must be refusing new calls
// already.
func (s *Server) waitIdle() bool {
	timeout := time.NewTimer(s.Grace)
	defer timeout.Stop()
	for s.running.Load() > 0 {
		select {
		case <-s.idle:
		case <-timeout.C:
			return false
		}
	}
	return true
}

// run calls the method of f. A panic in a handler fails the call, not the server.
func (s *Server) run(ctx context.Context, f *frame, in []byte) (m proto.Message, p Payload, err error) {
	defer func() {
		if r := recover(); r != nil {
			s.log.Error().Interface("panic", r).Bytes("stack", debug.Stack()).
				Bytes("method", f.methodName()).Str("request_id", RequestID(ctx)).Msg("rpc: handler panicked")
			m = nil
			p = Payload{}
			err = ozerr.New(ozerr.Internal, "handler panicked: %v", r)
		}
	}()
	h := s.methods[string(f.methodName())]
	if h == nil {
		return nil, Payload{}, ozerr.New(ozerr.NotSupported, "no method %q", f.methodName())
	}
	return h(ctx, f.messageBytes(), in)
}

// Close stops accepting connections and calls. It waits Grace for the running calls, then
// cancels their contexts, and waits Grace again. A call that still runs, as on a hanging
// disk, cannot be ended: its goroutine stays until the disk responds or the process exits,
// and Close returns an error with ozerr.Timeout. Close waits for all other goroutines.
func (s *Server) Close() error {
	s.mu.Lock()
	if s.closing {
		s.mu.Unlock()
		<-s.closed
		return nil
	}
	s.closing = true
	var errs []error
	for l := range s.listeners {
		errs = append(errs, l.Close())
	}
	s.mu.Unlock()
	defer close(s.closed)

	s.waitIdle()
	s.cancel()
	s.mu.Lock()
	for sc := range s.conns {
		sc.fail(ozerr.New(ozerr.Unavailable, "the server is stopping"))
	}
	s.mu.Unlock()
	if !s.waitIdle() {
		errs = append(errs, ozerr.New(ozerr.Timeout, "%d calls did not end", s.running.Load()))
	}
	s.wg.Wait()
	return errors.Join(errs...)
}
