package frontend

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/system/tlsbatch"
)

// maxHandshakeBytes is what a client may send in a handshake. A ClientHello with a post-quantum key share and a session
// ticket has about 2 KiB, and may have to be sent twice.
const maxHandshakeBytes = 8 << 10

// maxBytesWithoutData is how much later input may yield no byte of a request. The largest TLS record has 18 KiB.
const maxBytesWithoutData = 20 << 10

// tlsListener returns a tlsConn for each connection.
type tlsListener struct {
	net.Listener
	server  *http.Server
	buffers *sync.Pool
	crowded func() bool
}

func (l tlsListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	batch := &tlsbatch.Conn{Conn: c, Buffers: l.buffers, Crowded: l.crowded}
	return &tlsConn{Conn: tls.Server(batch, l.server.TLSConfig), batch: batch, server: l.server}, nil
}

// connBelow returns what tlsListener has wrapped in c.
func connBelow(c *tls.Conn) *conn { return c.NetConn().(*tlsbatch.Conn).Conn.(*conn) }

// tlsConn is a connection with TLS that sees the heads of its requests. With a *tls.Conn, only net/http would.
type tlsConn struct {
	*tls.Conn
	batch      *tlsbatch.Conn
	server     *http.Server
	framing    framing     // of the current request
	handedOver atomic.Bool // the server has Conn as a connection of its own
}

// Read reads from the client.
func (c *tlsConn) Read(p []byte) (int, error) {
	n, err := c.framing.read(c.Conn, p)
	if n > 0 {
		c.batch.LimitInput(maxBytesWithoutData)
	}
	return n, err
}

// Write writes to the client.
func (c *tlsConn) Write(p []byte) (int, error) {
	if !c.framing.isHandled() { // net/http itself refuses the request. After a 417, it would wait for the body.
		_ = c.SetReadDeadline(time.Now())
	}
	return c.batch.WriteRecords(c.Conn, p)
}

// HandshakeContext performs the TLS handshake, and limits what the client may send for it. net/http calls this method
// in the connection's goroutine, with a deadline, before it reads the first request.
//
// If the client chooses HTTP/2, that goroutine must not go on. An error would be logged as a failed handshake, so the
// method panics with http.ErrAbortHandler, which makes net/http end the goroutine quietly.
func (c *tlsConn) HandshakeContext(ctx context.Context) error {
	c.batch.LimitInput(maxHandshakeBytes)
	if err := c.Conn.HandshakeContext(ctx); err != nil {
		return err
	}
	c.batch.LimitInput(maxBytesWithoutData)

	if c.ConnectionState().NegotiatedProtocol == "h2" {
		c.handOverForHTTP2() // another goroutine serves the connection from here on
		panic(http.ErrAbortHandler)
	}
	return nil
}

// handOverForHTTP2 passes the *tls.Conn that c wraps to the server as if it were a new connection, because the limits
// of HTTP/2 are applied when a connection arrives, and the wrapper would take frames for the lines of a head.
//
// It is safe to drop the wrapper. It detects requests that give their length by both Content-Length and
// Transfer-Encoding, and only HTTP/1 has that ambiguity.
func (c *tlsConn) handOverForHTTP2() {
	c.server.ConnState(c, http.StateClosed) // so that the connection is not counted twice
	c.batch.LiftLimit()                     // nothing would renew it, and these connections are few

	// A server takes connections only from a listener. This listener yields the one connection and then fails, so Serve
	// returns at once, with an error that means nothing.
	listener := handOver{c}
	_ = c.server.Serve(listener)
}

// Close closes the connection unless it has been handed over.
func (c *tlsConn) Close() error {
	if c.handedOver.Load() {
		return nil
	}
	return c.Conn.Close()
}

// handOver is a listener with one connection.
type handOver struct{ c *tlsConn }

func (h handOver) Accept() (net.Conn, error) {
	if h.c.handedOver.Swap(true) {
		return nil, net.ErrClosed
	}
	return h.c.Conn, nil
}

func (handOver) Close() error { return nil }

func (h handOver) Addr() net.Addr { return h.c.LocalAddr() }
