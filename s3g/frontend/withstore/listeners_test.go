package withstore

import (
	"bufio"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/ozonetest"
	"github.com/mini-ozone/mini-ozone/s3g"
	"github.com/mini-ozone/mini-ozone/standalone"
)

func newStore(t testing.TB) s3g.Store {
	t.Helper()
	return standalone.ClientOf(ozonetest.Start(t))
}

// serve starts a gateway behind a plain HTTP server and returns its URL.
func serve(t testing.TB, store s3g.Store, change func(*s3g.Config)) string {
	t.Helper()
	cfg := s3g.DefaultConfig()
	change(&cfg)
	h, err := s3g.Handler(cfg, store, zerolog.Nop())
	if err != nil {
		t.Fatal(err)
	}
	srv := httptest.NewServer(h)
	t.Cleanup(srv.Close)
	return srv.URL
}

// listening starts a gateway with listeners on free ports.
func listening(t *testing.T, change func(*s3g.Config)) *s3g.Server {
	t.Helper()
	cfg := s3g.DefaultConfig()
	cfg.HTTPAddress, cfg.AdminAddress = "127.0.0.1:0", "127.0.0.1:0"
	change(&cfg)
	s, err := s3g.Open(t.Context(), cfg, newStore(t), zerolog.Nop())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() }) // a test may leave connections open
	return s
}

// raw sends text on a new connection and returns it.
func raw(t *testing.T, addr, text string) net.Conn {
	t.Helper()
	c, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	_, _ = io.WriteString(c, text) // the server may close the connection before it has read everything
	return c
}

// answerOf reads a response.
func answerOf(t *testing.T, c net.Conn) (int, http.Header, string) {
	t.Helper()
	_ = c.SetReadDeadline(time.Now().Add(time.Minute))
	resp, err := http.ReadResponse(bufio.NewReader(c), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return resp.StatusCode, resp.Header, string(body)
}

func metric(t *testing.T, s *s3g.Server, line string) bool {
	t.Helper()
	_, _, body := ask(t, "GET", "http://"+s.AdminAddr()+"/metrics", "")
	return strings.Contains("\n"+body, "\n"+line+"\n")
}

// exchange sends a request and reads the response. The connection stays open for more.
func exchange(t *testing.T, c net.Conn, r *bufio.Reader, request string) (*http.Response, string) {
	t.Helper()
	_ = c.SetDeadline(time.Now().Add(time.Minute))
	if _, err := io.WriteString(c, request); err != nil {
		t.Fatal(err)
	}
	method, _, _ := strings.Cut(request, " ")
	resp, err := http.ReadResponse(r, &http.Request{Method: method})
	if err != nil {
		t.Fatal(err)
	}
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return resp, string(body)
}

// ask sends a request and returns status, header and body.
func ask(t testing.TB, method, url, body string, header ...string) (int, http.Header, string) {
	t.Helper()
	req, err := http.NewRequest(method, url, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	for i := 0; i+1 < len(header); i += 2 {
		if header[i] == "Host" {
			req.Host = header[i+1]
			continue
		}
		req.Header.Add(header[i], header[i+1])
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }()
	got, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return resp.StatusCode, resp.Header, string(got)
}
