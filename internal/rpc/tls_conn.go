package rpc

import (
	"bufio"
	"crypto/tls"
	"io"
	"net"
	"sync"

	"github.com/mini-ozone/mini-ozone/internal/system/tlsbatch"
)

// secureConn is a connection under TLS. Close does not send TLS's close message, which
// could wait for a peer that does not read. A frame contains its length, so a broken
// connection is never mistaken for a complete one.
type secureConn struct {
	*tls.Conn
	batch  *tlsbatch.Conn
	socket *bufferedConn
}

func newSecureConn(nc net.Conn, over func(net.Conn) *tls.Conn) *secureConn {
	socket := &bufferedConn{Conn: nc, in: nc}
	batch := &tlsbatch.Conn{Conn: socket, Buffers: new(sync.Pool)}
	return &secureConn{Conn: over(batch), batch: batch, socket: socket}
}

// Handshake makes the connection secure.
func (c *secureConn) Handshake() error {
	err := c.Conn.Handshake()
	c.socket.in = bufio.NewReaderSize(c.socket.Conn, 64<<10)
	return err
}

// Write implements net.Conn.
func (c *secureConn) Write(p []byte) (int, error) { return c.batch.WriteRecords(c.Conn, p) }

// Close implements net.Conn.
func (c *secureConn) Close() error { return c.socket.Close() }

// bufferedConn reads several TLS records with one system call.
type bufferedConn struct {
	net.Conn
	in io.Reader // Conn; after the handshake with a buffer, which unauthenticated clients do not get
}

func (b *bufferedConn) Read(p []byte) (int, error) { return b.in.Read(p) }
