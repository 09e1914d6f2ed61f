package rpc

import (
	"cmp"
	"context"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/internal/tracing"
)

// bulkBytes is the size from which a payload, sent or expected, uses a bulk connection.
// Smaller ones share the writes of the control connection.
const bulkBytes = 64 << 10

// Pause after a failed dial. Calls fail at once during the pause.
const (
	minBackoff = 50 * time.Millisecond
	maxBackoff = time.Second
)

// ClientOptions configure a Client; the zero value is usable.
type ClientOptions struct {
	Conns       int           // bulk connections in addition to the control connection; 0 means 2
	DialTimeout time.Duration // 0 means 2 s
	PingEvery   time.Duration // silence after which a ping is sent; 0 means 2 s
	PingTimeout time.Duration // further silence that breaks the connection; 0 means 3 s

	// Key makes every connection secure, see Credentials. The server needs the same key.
	Key []byte
	// Dial connects; nil is plain TCP.
	Dial func(ctx context.Context, addr string) (net.Conn, error)
	// Greet calls the server on each new connection before any other call uses it. After an error,
	// the connection is closed, and the calls that wait for it get the error. Optional.
	Greet func(ctx context.Context, call Call) error
}

// Call sends a message to a method of a server, like Client.Call.
type Call func(ctx context.Context, method string, req, resp proto.Message) error

func (o ClientOptions) withDefaults() ClientOptions {
	o.Conns = cmp.Or(o.Conns, 2)
	o.DialTimeout = cmp.Or(o.DialTimeout, 2*time.Second)
	o.PingEvery = cmp.Or(o.PingEvery, 2*time.Second)
	o.PingTimeout = cmp.Or(o.PingTimeout, 3*time.Second)
	if o.Dial == nil {
		o.Dial = new(TCP).Dial
	}
	return o
}

// Client calls one server. It connects on first use, and again after a connection was lost,
// with a pause after failures. The calls on a lost connection fail with ozerr.Unavailable.
// It is safe for concurrent use.
type Client struct {
	addr string
	opts ClientOptions
	pool pool

	secure *Credentials // nil without a key
	keyErr error        // why Key is unusable

	control *slot
	bulk    []*slot
	local   atomic.Bool // the latest connection led to this machine

	slowTransfer atomic.Pointer[time.Time] // see LastSlowTransfer

	ctx    context.Context // ends with Close
	cancel context.CancelFunc
	wg     sync.WaitGroup // dials and connections
}

// NewClient returns a client of addr (host:port).
func NewClient(addr string, o ClientOptions) *Client {
	c := &Client{addr: addr, opts: o.withDefaults()}
	if o.Key != nil {
		c.secure, c.keyErr = NewCredentials(o.Key, protocol)
	}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	backoff := ticks.Backoff{First: minBackoff, Longest: maxBackoff}
	c.control = &slot{client: c, backoff: backoff}
	for range c.opts.Conns {
		c.bulk = append(c.bulk, &slot{client: c, backoff: backoff})
	}
	return c
}

// Addr returns the address that was passed to NewClient.
func (c *Client) Addr() string { return c.addr }

// Local reports whether the server has an address of this machine. It returns false before the first connection.
func (c *Client) Local() bool { return c.local.Load() }

// Idle reports whether no call is running.
func (c *Client) Idle() bool {
	busy := func(s *slot) bool { return s.calls.Load() > 0 }
	return !busy(c.control) && !slices.ContainsFunc(c.bulk, busy)
}

// Call sends req to method and decodes the response into resp. An error of the handler keeps
// its ozerr code. A lost connection or a failed dial is ozerr.Unavailable. If ctx ends
// first, the error is ozerr.Timeout or ozerr.Canceled.
func (c *Client) Call(ctx context.Context, method string, req, resp proto.Message) error {
	_, err := c.do(ctx, c.control, method, req, nil, resp, nil)
	return err
}

// CallBulk is like Call, but the request and the response can each carry a payload of raw bytes. The payload of the
// response is read into respBuf if it fits, and into new memory otherwise. The caller may reuse reqPayload and respBuf
// as soon as CallBulk returns.
func (c *Client) CallBulk(ctx context.Context, method string, req proto.Message, reqPayload []byte, resp proto.Message,
	respBuf []byte) (respPayload []byte, err error) {
	// Large transfers use separate connections, so that small control messages do not wait behind them. The size of the
	// response is not known yet, so it is estimated from respBuf.
	connection := c.control
	if len(reqPayload) >= bulkBytes || cap(respBuf) >= bulkBytes {
		connection = c.bulkSlot()
	}
	return c.do(ctx, connection, method, req, reqPayload, resp, respBuf)
}

// bulkSlot returns the first bulk connection with the fewest calls. A single transfer therefore stays on one
// connection, whose congestion window has grown.
func (c *Client) bulkSlot() *slot {
	return slices.MinFunc(c.bulk, func(a, b *slot) int { return cmp.Compare(a.calls.Load(), b.calls.Load()) })
}

// do makes a call on the connection of the slot s, and dials if necessary. in is the payload of the request. The result
// is the payload of the response, in buf if that is large enough.
func (c *Client) do(ctx context.Context, s *slot, method string, req proto.Message, in []byte, resp proto.Message,
	buf []byte) ([]byte, error) {
	s.calls.Add(1)
	defer s.calls.Add(-1)
	ctx, span := tracing.StartCall(ctx, method, c.addr)
	conn, err := s.get(ctx)
	var payload []byte
	if err == nil {
		payload, err = conn.do(ctx, method, req, in, resp, buf)
	}
	span.End(err)
	return payload, err
}

// Close closes the connections, which fails their calls, and waits for every goroutine of
// the client.
func (c *Client) Close() error {
	c.cancel()
	for _, s := range append([]*slot{c.control}, c.bulk...) {
		s.close()
	}
	c.wg.Wait()
	return nil
}

// slot keeps one connection and renews it.
type slot struct {
	client *Client
	calls  atomic.Int32 // running

	mu      sync.Mutex
	conn    *clientConn
	dialing chan struct{} // closed when the current dial ends; nil: none
	err     error         // of the last dial
	backoff ticks.Backoff
	retryAt time.Time
	closed  bool
}

var errClosed = ozerr.New(ozerr.Unavailable, "the rpc client is closed")

// get returns a working connection, and dials if necessary. During the pause after a failed
// dial it returns that error at once.
func (s *slot) get(ctx context.Context) (*clientConn, error) {
	for {
		s.mu.Lock()
		conn, wait, err := s.connOrDial()
		s.mu.Unlock()
		if conn != nil || err != nil {
			return conn, err
		}
		select {
		case <-wait:
		case <-ctx.Done():
			return nil, ozerr.Ended(ctx, "connect to "+s.client.addr)
		}
		s.mu.Lock()
		// The caller gets the result of the dial for which it has waited, instead of starting another one.
		conn = s.conn
		err = s.err
		s.mu.Unlock()
		if conn != nil || err != nil {
			return conn, err
		}
	}
}

// connOrDial returns the slot's connection if it works. Otherwise it starts or joins a dial, and returns a channel that
// is closed when the dial ends. During the backoff after a failed dial, it returns that dial's error instead. The
// caller holds s.mu.
func (s *slot) connOrDial() (*clientConn, <-chan struct{}, error) {
	if s.closed {
		return nil, nil, errClosed
	}
	if s.conn != nil {
		err := s.conn.closedErr()
		if err == nil {
			return s.conn, nil, nil
		}
		// The connection is broken. If it has never received anything, it counts as a failed dial, so a pause follows.
		if s.conn.reads.Load() == 0 {
			s.startBackoff(ozerr.Wrap(ozerr.Unavailable, err, "connection to %s", s.client.addr))
		}
		s.conn = nil
	}
	if s.dialing != nil {
		return nil, s.dialing, nil
	}
	if s.err != nil && time.Now().Before(s.retryAt) {
		return nil, nil, s.err
	}
	s.dialing = make(chan struct{})
	s.client.wg.Go(s.dial)
	return nil, s.dialing, nil
}

// connect dials and, with a key, makes the connection secure.
func (c *Client) connect(ctx context.Context) (net.Conn, error) {
	if c.keyErr != nil {
		return nil, ozerr.Wrap(ozerr.Internal, c.keyErr, "make a certificate")
	}
	if c.addr == "" {
		return nil, ozerr.New(ozerr.Unavailable, "the server has no known address")
	}
	nc, err := c.opts.Dial(ctx, c.addr)
	if err != nil {
		return nil, &ozerr.Error{
			Code: ozerr.Unavailable, Message: "connect to " + c.addr + ": " + err.Error(), Err: err,
		}
	}
	if c.secure == nil {
		return nc, nil
	}
	sc, err := c.secure.Client(ctx, nc)
	if err != nil {
		_ = nc.Close() // err says more
		return nil, ozerr.Wrap(ozerr.Unavailable, err, "connect to %s", c.addr)
	}
	return sc, nil
}

// dial connects in the background, stores the result in the slot, and wakes the callers of get.
func (s *slot) dial() {
	c := s.client
	ctx, cancel := context.WithTimeout(c.ctx, c.opts.DialTimeout)
	conn, err := c.open(ctx)
	cancel()
	s.mu.Lock()
	defer s.mu.Unlock()
	close(s.dialing)
	s.dialing = nil
	switch {
	case err != nil:
		s.startBackoff(err)
	case s.closed:
		conn.fail(errClosed)
		s.err = errClosed
	default:
		s.conn = conn
		s.err = nil
		s.backoff.Reset()
	}
}

// open connects to the server. If the option Greet is set, that function makes the first calls on the new connection,
// and can reject it by returning an error.
func (c *Client) open(ctx context.Context) (*clientConn, error) {
	nc, err := c.connect(ctx)
	if err != nil {
		return nil, err
	}
	c.local.Store(sameHost(nc.LocalAddr(), nc.RemoteAddr()))
	conn := newClientConn(c, nc)
	if c.opts.Greet == nil {
		return conn, nil
	}
	err = c.opts.Greet(ctx, func(ctx context.Context, method string, req, resp proto.Message) error {
		_, err := conn.do(ctx, method, req, nil, resp, nil)
		return err
	})
	if err != nil {
		conn.fail(err)
		return nil, err
	}
	return conn, nil
}

// startBackoff records why there is no connection, and when to try again.
func (s *slot) startBackoff(err error) {
	s.err = err
	s.retryAt = time.Now().Add(s.backoff.Next())
}

func (s *slot) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	if s.conn != nil {
		s.conn.fail(errClosed)
	}
}
