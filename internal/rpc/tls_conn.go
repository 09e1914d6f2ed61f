package rpc

import (
	"bufio"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"sync"
)

// secureConn is a connection under TLS. Close does not send TLS's close message, which
// could wait for a peer that does not read. A frame contains its length, so a broken
// connection is never mistaken for a complete one.
type secureConn struct {
	*tls.Conn
	batch *batchConn
}

func newSecureConn(nc net.Conn, over func(net.Conn) *tls.Conn) *secureConn {
	b := &batchConn{Conn: nc, in: nc}
	return &secureConn{Conn: over(b), batch: b}
}

// Handshake makes the connection secure.
func (c *secureConn) Handshake() error {
	err := c.Conn.Handshake()
	c.batch.in = bufio.NewReaderSize(c.batch.Conn, batchBytes)
	return err
}

// Write implements net.Conn.
func (c *secureConn) Write(p []byte) (int, error) {
	c.batch.hold()
	n, err := c.Conn.Write(p)
	return n, errors.Join(err, c.batch.release())
}

// Close implements net.Conn.
func (c *secureConn) Close() error { return c.batch.Close() }

// batchBytes is how many bytes of TLS records, of 16 KiB each, share a system call.
const batchBytes = 64 << 10

// batchConn combines the writes of TLS.
type batchConn struct {
	net.Conn
	in io.Reader // nc; after the handshake with a buffer, which unauthenticated clients do not get

	mu      sync.Mutex
	holding bool
	out     []byte // buffered until release, or until it is full
}

func (b *batchConn) Read(p []byte) (int, error) { return b.in.Read(p) }

func (b *batchConn) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.holding {
		return b.Conn.Write(p)
	}
	if len(b.out)+len(p) > batchBytes {
		if err := b.flush(); err != nil {
			return 0, err
		}
	}
	b.out = append(b.out, p...)
	return len(p), nil
}

func (b *batchConn) hold() {
	b.mu.Lock()
	b.holding = true
	b.mu.Unlock()
}

func (b *batchConn) release() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.holding = false
	return b.flush()
}

// flush writes the buffered records. b.mu is held.
func (b *batchConn) flush() error {
	if len(b.out) == 0 {
		return nil
	}
	_, err := b.Conn.Write(b.out)
	b.out = b.out[:0]
	return err
}
