package connlimit

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"math/big"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// stuckConn is a connection whose peer stops reading when it is stuck.
type stuckConn struct {
	net.Conn
	stuck  atomic.Bool
	closed chan struct{}
	once   sync.Once
}

func (c *stuckConn) Write(p []byte) (int, error) {
	if c.stuck.Load() {
		<-c.closed
		return 0, net.ErrClosed
	}
	return c.Conn.Write(p)
}

func (c *stuckConn) Close() error {
	c.once.Do(func() { close(c.closed) })
	return c.Conn.Close()
}

// A TLS client that does not read does not block others when its connection is closed. The loop
// that accepts connections closes it, so it must not wait.
func TestShedClientDoesNotRead(t *testing.T) {
	public, private, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	if err != nil {
		t.Fatal(err)
	}
	near, far := net.Pipe()
	defer far.Close()
	stuck := &stuckConn{Conn: near, closed: make(chan struct{})}
	server := tls.Server(stuck, &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: private}}})
	var wg sync.WaitGroup
	wg.Go(func() { _, _ = io.Copy(io.Discard, tls.Client(far, &tls.Config{InsecureSkipVerify: true})) }) //nolint:gosec // a test
	if err := server.Handshake(); err != nil {
		t.Fatal(err)
	}
	stuck.stuck.Store(true)

	var shed []net.Conn
	c := NewConnections(1, func(conn net.Conn, _ bool) { shed = append(shed, conn) })
	next, other := net.Pipe()
	defer other.Close()
	done := make(chan struct{})
	go func() {
		defer close(done)
		c.Add(t.Context(), server)
		c.Changed(server, http.StateActive)
		c.Changed(server, http.StateIdle)
		c.Add(t.Context(), next)
		c.Changed(next, http.StateNew)
	}()
	select {
	case <-done:
	case <-time.After(time.Minute):
		t.Error("closing a connection still waits for the client after a minute")
		_ = stuck.Close()
		<-done
	}
	if len(shed) != 1 {
		t.Errorf("shed %v, want one connection", shed)
	} else if shed[0] != server {
		t.Errorf("the shed connection: got %v, want %v", shed[0], server)
	}
	open, idle := c.Counts()
	if open != 1 {
		t.Errorf("open connections: got %v, want 1", open)
	}
	if idle != 1 {
		t.Errorf("idle connections: got %v, want 1", idle)
	}
	wg.Wait()
}

func TestTheLongestStalledStrangerIsReplaced(t *testing.T) {
	c := NewConnections(3, nil)
	add := func() context.Context {
		conn, _ := net.Pipe()
		ctx := c.Add(t.Context(), conn)
		c.Changed(conn, http.StateActive)
		return ctx
	}
	proved, provedConn := addActive(t, c)
	PlaceOf(proved).Protect()
	shares := 2
	for range shares { // the handler returns, but its response is not sent yet
		PlaceOf(proved).AfterResponse(func() { shares-- })
	}
	moving := add()
	stalled := add()
	PlaceOf(moving).NoteProgress()
	add()
	if stalled.Err() == nil {
		t.Error("the stalled request goes on")
	}
	if err := errors.Join(proved.Err(), moving.Err()); err != nil {
		t.Errorf("the other requests: %v", err)
	}
	if PlaceOf(stalled).Protect() {
		t.Error("a request may begin on a replaced connection")
	}
	if shares != 1 {
		t.Errorf("the protected connection holds %d shares, want 1", shares)
	}
	c.Changed(provedConn, http.StateIdle)
	if shares != 0 {
		t.Errorf("the idle connection holds %d shares, want 0", shares)
	}
	for range 3 {
		add()
	}
	if proved.Err() == nil {
		t.Error("the protection has outlasted its request")
	}
}

func addActive(t *testing.T, c *Connections) (context.Context, net.Conn) {
	conn, _ := net.Pipe()
	ctx := c.Add(t.Context(), conn)
	c.Changed(conn, http.StateActive)
	t.Cleanup(func() { c.Changed(conn, http.StateClosed) })
	return ctx, conn
}

func TestKeptAliveConnectionsGoBeforeADownload(t *testing.T) {
	c := NewConnections(16, nil)
	download, _ := addActive(t, c)
	for range 40 {
		_, conn := addActive(t, c)
		c.Changed(conn, http.StateIdle)
	}
	if download.Err() != nil {
		t.Error("the download was cut")
	}
}

func TestOnlyHeavyStrangersAreClosedForMemory(t *testing.T) {
	c := NewConnections(100, nil)
	holding := func(n int) context.Context {
		ctx, _ := addActive(t, c)
		PlaceOf(ctx).Hold(n)
		return ctx
	}
	light := holding(weightlessBytes)
	proved := holding(minWeightLimit)
	PlaceOf(proved).Protect()
	older := holding(minWeightLimit)
	newer := holding(minWeightLimit)
	if older.Err() == nil {
		t.Error("the older heavy request goes on")
	}
	if err := errors.Join(light.Err(), proved.Err(), newer.Err()); err != nil {
		t.Errorf("the other requests: %v", err)
	}
}
