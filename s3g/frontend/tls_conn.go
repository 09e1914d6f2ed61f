package frontend

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/system/tlsbatch"
)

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

// tlsConn is a connection with TLS that sees the heads of its requests. With a *tls.Conn, only net/http would.
type tlsConn struct {
	*tls.Conn
	batch      *tlsbatch.Conn
	server     *http.Server
	framing    framing     // of the current request
	handedOver atomic.Bool // the server has Conn as a connection of its own
}

// Read reads from the client.
func (c *tlsConn) Read(p []byte) (int, error) { return c.framing.read(c.Conn, p) }

// Write writes to the client.
func (c *tlsConn) Write(p []byte) (int, error) { return c.batch.WriteRecords(c.Conn, p) }

// ConnectionState performs the handshake: net/http calls it first, in the goroutine of the connection. The method
// cannot return an error, so it ends that goroutine with http.ErrAbortHandler if there is no HTTP/1 to serve.
func (c *tlsConn) ConnectionState() tls.ConnectionState {
	if limit := c.server.ReadHeaderTimeout; limit > 0 {
		_ = c.SetDeadline(time.Now().Add(limit)) // if this fails, so does the handshake
	}
	if err := c.Handshake(); err != nil {
		// e.Conn is set if the client's first bytes were not TLS at all.
		if e, ok := errors.AsType[tls.RecordHeaderError](err); ok && e.Conn != nil {
			_, _ = io.WriteString(e.Conn,
				"HTTP/1.0 400 Bad Request\r\n\r\nClient sent an HTTP request to an HTTPS server.\n")
		}
		c.server.ErrorLog.Printf("TLS handshake error from %s: %v", c.RemoteAddr(), err)
		panic(http.ErrAbortHandler)
	}
	_ = c.SetDeadline(time.Time{})
	state := c.Conn.ConnectionState()
	if state.NegotiatedProtocol == "h2" {
		// net/http speaks HTTP/2 only on a bare *tls.Conn, so the server gets that as a new connection. HTTP/2 does
		// not need this wrapper, because its lengths are never ambiguous.
		c.server.ConnState(c, http.StateClosed) // so that it does not count twice
		_ = c.server.Serve(handOver{c})         // it returns after Accept, or at once if the server is closing
		panic(http.ErrAbortHandler)
	}
	return state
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
