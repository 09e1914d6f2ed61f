package withstore

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/s3g"
)

// A client that stops sending in the middle of a body is disconnected.
func TestStalledClient(t *testing.T) {
	url := serve(t, newStore(t), func(c *s3g.Config) { c.StallTimeout = 50 * time.Millisecond })
	ask(t, "PUT", url+"/bucket", "")
	conn, err := net.Dial("tcp", strings.TrimPrefix(url, "http://"))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	_, _ = fmt.Fprintf(conn, "PUT /bucket/k HTTP/1.1\r\nHost: x\r\nContent-Length: 100\r\n\r\nfew")
	_ = conn.SetReadDeadline(time.Now().Add(time.Minute))
	resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }()
	body, _ := io.ReadAll(resp.Body)
	if resp.StatusCode != 400 {
		t.Fatalf("status = %v, want 400: %s", resp.StatusCode, body)
	}
	if !strings.Contains(string(body), "<Code>RequestTimeout</Code>") {
		t.Fatalf("body = %q, want it to contain <Code>RequestTimeout</Code>", body)
	}
	if status, _, _ := ask(t, "GET", url+"/bucket/k", ""); status != 404 {
		t.Errorf("stored: %d", status)
	}
}

// The response does not wait for a request body that the operation does not read, as it does by
// default in net/http.
func TestStalledUnreadBody(t *testing.T) {
	store := newStore(t)
	patient := serve(t, store, func(*s3g.Config) {})
	ask(t, "PUT", patient+"/bucket", "")
	ask(t, "PUT", patient+"/bucket/k", strings.Repeat("x", 1<<20))
	url := serve(t, store, func(c *s3g.Config) { c.StallTimeout = 50 * time.Millisecond })
	for head, want := range map[string]int{
		"GET /bucket/k HTTP/1.1\r\nContent-Length: 10":              200,
		"GET /bucket/absent HTTP/1.1\r\nTransfer-Encoding: chunked": 404,
		"HEAD /bucket/k HTTP/1.1\r\nContent-Length: 10":             200,
		"PUT /bucket?accelerate HTTP/1.1\r\nContent-Length: 10":     501,
		"DELETE /absent HTTP/1.1\r\nContent-Length: 10":             404,
	} {
		conn, err := net.Dial("tcp", strings.TrimPrefix(url, "http://"))
		if err != nil {
			t.Fatal(err)
		}
		_, _ = fmt.Fprintf(conn, "%s\r\nHost: x\r\n\r\n", head)
		_ = conn.SetReadDeadline(time.Now().Add(time.Minute))
		resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
		if err != nil {
			t.Fatalf("%s: %v", head, err)
		}
		_ = resp.Body.Close()
		_ = conn.Close()
		if resp.StatusCode != want {
			t.Errorf("%s: %d", head, resp.StatusCode)
		}
	}
}

// A client that does not read the response is disconnected, but not one that reads slowly.
func TestStalledReader(t *testing.T) {
	testenv.Medium(t)
	cfg := s3g.DefaultConfig()
	cfg.HTTPAddress, cfg.AdminAddress, cfg.StallTimeout = "127.0.0.1:0", "127.0.0.1:0", 2*time.Second
	s, err := s3g.Open(t.Context(), cfg, newStore(t), zerolog.Nop())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = s.Close() }()
	const size = 32 << 20
	ask(t, "PUT", "http://"+s.HTTPAddr()+"/bucket", "")
	ask(t, "PUT", "http://"+s.HTTPAddr()+"/bucket/k", strings.Repeat("x", size))
	get := func() net.Conn {
		conn, err := net.Dial("tcp", s.HTTPAddr())
		if err != nil {
			t.Fatal(err)
		}
		_, _ = fmt.Fprint(conn, "GET /bucket/k HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n")
		return conn
	}
	slow, stalled := get(), get()
	defer func() { _, _ = slow.Close(), stalled.Close() }()
	n, buf := 0, make([]byte, 128<<10)
	for {
		got, err := io.ReadFull(slow, buf)
		n += got
		if err != nil {
			break
		}
		time.Sleep(5 * time.Millisecond)
	}
	if n < size {
		t.Errorf("the slow client got %d bytes", n)
	}
	testenv.Eventually(t, "the stalled client is dropped", func() bool {
		_, _, body := ask(t, "GET", "http://"+s.AdminAddr()+"/metrics", "")
		return strings.Contains(body, "ozone_s3g_requests_in_flight 0")
	})
}

// A refused client that does not send its body gets the response soon. Otherwise, clients could
// block a connection without a signature.
func TestRefusedBodyIsNotAwaited(t *testing.T) {
	s := listening(t, func(c *s3g.Config) { c.StallTimeout, c.ReadHeaderTimeout = time.Hour, time.Second })
	c := raw(t, s.HTTPAddr(), "PUT /absent/k HTTP/1.1\r\nHost: x\r\nAuthorization: nonsense\r\nContent-Length: 100\r\n\r\nx")
	if status, _, body := answerOf(t, c); status != 400 && status != 403 {
		t.Errorf("%d %s", status, body)
	}
}

// Clients that send headers or bodies very slowly are disconnected, and other clients are served
// meanwhile.
func TestSlowLoris(t *testing.T) {
	testenv.Long(t)
	s := listening(t, func(c *s3g.Config) {
		c.ReadHeaderTimeout, c.StallTimeout = 2*time.Second, 2*time.Second
	})
	url := "http://" + s.HTTPAddr()
	ask(t, "PUT", url+"/bucket", "")
	ask(t, "PUT", url+"/bucket/k", "value")
	var all []net.Conn
	for i := range 200 {
		head := "GET /bucket/k HTTP/1.1\r\nHost: x\r\nX-Slow: "
		if i%2 == 1 {
			head = "PUT /bucket/slow HTTP/1.1\r\nHost: x\r\nContent-Length: 100000\r\n\r\n"
		}
		all = append(all, raw(t, s.HTTPAddr(), head))
	}
	stop := make(chan struct{})
	var trickle sync.WaitGroup
	trickle.Go(func() {
		for {
			for _, c := range all {
				_, _ = c.Write([]byte("x")) // until it is closed
			}
			select {
			case <-stop:
				return
			case <-time.After(100 * time.Millisecond):
			}
		}
	})
	defer trickle.Wait()
	defer close(stop)
	testenv.Eventually(t, "they are connected", func() bool { return !metric(t, s, "ozone_s3g_connections 1") })
	for range 20 {
		status, _, body := ask(t, "GET", url+"/bucket/k", "")
		if status != 200 {
			t.Fatalf("others: status = %v, want 200: %s", status, body)
		}
		if body != "value" {
			t.Fatalf("others: body = %q, want %q", body, "value")
		}
	}
	testenv.Eventually(t, "all are shed", func() bool {
		_, _, body := ask(t, "GET", "http://"+s.AdminAddr()+"/metrics", "")
		var open int
		for line := range strings.Lines(body) {
			_, _ = fmt.Sscanf(line, "ozone_s3g_connections %d", &open)
		}
		return open <= 5 // ours
	})
}
