package frontend

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/connlimit"
	"github.com/mini-ozone/mini-ozone/internal/system/tlsbatch"
	"github.com/mini-ozone/mini-ozone/internal/testenv/certs"
)

// serveStrangers starts a server that proves no request, and waits for each body after it has sent "begun".
func serveStrangers(t *testing.T, connections int) (s *Server, begun chan struct{}) {
	cfg := DefaultConfig()
	cfg.HTTPAddress = "127.0.0.1:0"
	cfg.HTTPSAddress = "127.0.0.1:0"
	cfg.CertFile, cfg.KeyFile = certs.Write(t, t.TempDir(), 1)
	cfg.MaxConnections = connections
	cfg.StallTimeout = time.Hour
	begun = make(chan struct{}, connections)
	handler := http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		begun <- struct{}{}
		_, _ = io.Copy(io.Discard, r.Body)
	})
	s, err := Open(cfg, &Admission{linger: newLinger(cfg)}, handler, func(bool) {}, zerolog.Nop())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	return s, begun
}

func connect(t *testing.T, addr string) net.Conn {
	c, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	_ = c.SetDeadline(time.Now().Add(time.Minute))
	return c
}

func connectTLS(t *testing.T, s *Server, protocols ...string) *tls.Conn {
	config := &tls.Config{InsecureSkipVerify: true, NextProtos: protocols} //nolint:gosec // a test
	return tls.Client(connect(t, s.HTTPSAddr()), config)
}

const chunkedPost = "POST / HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n"

// A write that has reached its handler may be stored, and so must not get SlowDown.
func TestLongHeadsAreReplacedWithAnAnswer(t *testing.T) {
	for method, code := range map[string]string{"GET": "SlowDown", "POST": "ServiceUnavailable"} {
		s, begun := serveStrangers(t, 100)
		head := strings.Replace(chunkedPost, "POST", method, 1) + "Cookie: " + strings.Repeat("a", 30_000) + "\r\n\r\n"
		var first net.Conn
		for range 50 {
			c := connect(t, s.HTTPAddr())
			first = cmp.Or(first, c)
			_, _ = io.WriteString(c, head)
			<-begun
		}
		got, err := io.ReadAll(first)
		if !bytes.Contains(got, []byte("\r\nX-Amz-Retry-After: 2000\r\n")) {
			t.Errorf("%s: got %q, want x-amz-retry-after", method, got)
		}
		if !bytes.Contains(got, []byte("<Code>"+code+"</Code>")) {
			t.Errorf("%s: got %q, %v, want %s", method, got, err, code)
		}
	}
}

func TestRefusedHeadsDoNotWaitForTheBody(t *testing.T) {
	s, _ := serveStrangers(t, 100)
	for _, header := range []string{"Expect: x", "Trailer: a,b,c,d,e,f,g,h,i,j,k,l,m,n,o,p,q"} {
		c := connectTLS(t, s)
		_, _ = io.WriteString(c, chunkedPost+header+"\r\n\r\n")
		if _, err := io.ReadAll(c); err != nil {
			t.Errorf("%s: error = %v, want the end of the connection", header, err)
		}
	}
}

// The plain connection has the same test in withstore.
func TestRefusedUploadOverTLSNeedNotWaitForContinue(t *testing.T) {
	cfg := DefaultConfig()
	cfg.HTTPAddress = ""
	cfg.MaxConnections = 100
	cfg.StallTimeout = time.Hour
	cfg.HTTPSAddress = "127.0.0.1:0"
	cfg.CertFile, cfg.KeyFile = certs.Write(t, t.TempDir(), 1)
	admission := &Admission{linger: newLinger(cfg)}
	handler := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body := admission.NewBody(w, r)
		w.WriteHeader(http.StatusForbidden)
		body.Finish()
	})
	s, err := Open(cfg, admission, handler, func(bool) {}, zerolog.Nop())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })

	c := connectTLS(t, s)
	const head = "PUT /b/k HTTP/1.1\r\nHost: x\r\nExpect: 100-continue\r\nContent-Length: 20000000\r\n\r\n"
	if _, err := c.Write(append([]byte(head), make([]byte, 20_000_000)...)); err != nil {
		t.Fatal(err)
	}
	const want = "HTTP/1.1 403"
	got := make([]byte, len(want))
	if _, err := io.ReadFull(c, got); string(got) != want {
		t.Errorf("response = %q, %v, want %q", got, err, want)
	}
}

func TestLongClientHello(t *testing.T) {
	s, _ := serveStrangers(t, 100)
	for protocols, isAccepted := range map[int]bool{500: true, 1000: false} {
		err := connectTLS(t, s, slices.Repeat([]string{"http/1.1"}, protocols)...).Handshake()
		if (err == nil) != isAccepted {
			t.Errorf("%d protocols: error = %v, want accepted = %v", protocols, err, isAccepted)
		}
	}
}

// Reading past the wrapper stands in for handshake messages, which crypto/tls does not let a test send.
func TestInputWithoutDataAfterTheHandshake(t *testing.T) {
	s, _ := serveStrangers(t, 100)
	near, far := net.Pipe()
	batch := &tlsbatch.Conn{Conn: near, Buffers: new(sync.Pool)}
	server := &tlsConn{Conn: tls.Server(batch, s.certificates.config()), batch: batch, server: s.tls}
	var wg sync.WaitGroup
	defer wg.Wait()
	defer near.Close()
	wg.Go(func() {
		defer far.Close()
		_, _ = tls.Client(far, &tls.Config{InsecureSkipVerify: true}).Write(make([]byte, 1<<20)) //nolint:gosec // a test
	})
	if err := server.HandshakeContext(t.Context()); err != nil {
		t.Fatal(err)
	}
	if _, err := io.CopyN(io.Discard, server, 500_000); err != nil {
		t.Fatal(err)
	}
	if _, err := io.Copy(io.Discard, server.Conn); !errors.Is(err, tlsbatch.ErrLongHandshake) {
		t.Errorf("error = %v, want %v", err, tlsbatch.ErrLongHandshake)
	}
}

type pipeSocket struct{ net.Conn }

func (pipeSocket) CloseWrite() error { return nil }

func TestProgressInsideOneWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		set := connlimit.NewConnections(2, nil)
		add := func() (context.Context, *conn, net.Conn) {
			near, far := net.Pipe()
			c := &conn{socket: pipeSocket{near}, stall: time.Minute}
			ctx := set.Add(t.Context(), c)
			c.place = connlimit.PlaceOf(ctx)
			return ctx, c, far
		}
		download, server, client := add()
		defer client.Close()
		add()
		go func() { _, _ = server.Write(make([]byte, 1<<20)) }()
		_, _ = io.CopyN(io.Discard, client, 50_000)
		time.Sleep(time.Second)
		add()
		if download.Err() != nil {
			t.Error("the download was cut instead of the silent connection")
		}
	})
}
