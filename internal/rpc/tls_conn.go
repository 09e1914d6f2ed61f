package rpc

import (
	"crypto/tls"
	"net"
	"sync"

	"github.com/mini-ozone/mini-ozone/internal/system/tlsbatch"
)

// secureConn is a connection under TLS. Close does not send TLS's close message, which
// could wait for a peer that does not read. A frame contains its length, so a broken
// connection is never mistaken for a complete one.
type secureConn struct {
	*tls.Conn
	batch *tlsbatch.Conn
}

func newSecureConn(nc net.Conn, over func(net.Conn) *tls.Conn) *secureConn {
	batch := &tlsbatch.Conn{Conn: nc, Buffers: new(sync.Pool)}
	return &secureConn{Conn: over(batch), batch: batch}
}

// Write implements net.Conn.
func (c *secureConn) Write(p []byte) (int, error) { return c.batch.WriteRecords(c.Conn, p) }

// Close implements net.Conn.
func (c *secureConn) Close() error { return c.batch.Close() }
