package withstore

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/certs"
	"github.com/mini-ozone/mini-ozone/s3g"
	"github.com/mini-ozone/mini-ozone/s3g/frontend"
)

// openTLS starts a server with its own certificate.
func openTLS(t testing.TB, store s3g.Store, stall time.Duration) *s3g.Server {
	t.Helper()
	cfg := s3g.DefaultConfig()
	cfg.HTTPAddress, cfg.HTTPSAddress, cfg.AdminAddress, cfg.StallTimeout = "", "127.0.0.1:0", "127.0.0.1:0", stall
	cfg.CertFile, cfg.KeyFile = certs.Write(t, t.TempDir(), 1)
	s, err := s3g.Open(t.Context(), cfg, store, zerolog.Nop())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	return s
}

// serveTLS serves h without a gateway, and returns the address.
func serveTLS(t testing.TB, h func(*frontend.Admission, http.ResponseWriter, *http.Request)) string {
	t.Helper()
	cfg := frontend.DefaultConfig()
	cfg.HTTPSAddress, cfg.StallTimeout, cfg.MaxConnections = "127.0.0.1:0", time.Minute, 10
	cfg.CertFile, cfg.KeyFile = certs.Write(t, t.TempDir(), 1)
	cfg.HTTP2 = true
	a := frontend.NewAdmission(cfg)
	s, err := frontend.Open(cfg, a, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { h(a, w, r) }), func(bool) {}, zerolog.Nop())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	return "https://" + s.HTTPSAddr()
}

// tlsClient returns a client for HTTP/2, or for HTTP/1.1.
func tlsClient(t testing.TB, http2 bool) *http.Client {
	tr := &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, ForceAttemptHTTP2: http2, Protocols: new(http.Protocols)}
	tr.Protocols.SetHTTP1(!http2)
	tr.Protocols.SetHTTP2(http2)
	t.Cleanup(tr.CloseIdleConnections)
	return &http.Client{Transport: tr}
}

func do(t testing.TB, c *http.Client, method, url string, body io.Reader, header ...string) (*http.Response, string) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), method, url, body)
	if err != nil {
		t.Fatal(err)
	}
	for i := 0; i+1 < len(header); i += 2 {
		req.Header.Set(header[i], header[i+1])
	}
	resp, err := c.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }()
	got, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return resp, string(got)
}

// HTTP/1.1 and HTTP/2 work over TLS.
func TestTLS(t *testing.T) {
	s := openTLS(t, newStore(t), time.Minute)
	url := "https://" + s.HTTPSAddr()
	for major, c := range map[int]*http.Client{1: tlsClient(t, false), 2: tlsClient(t, true)} {
		bucket := fmt.Sprintf("%s/bucket%d", url, major)
		content := strings.Repeat("0123456789abcdef", 1<<17) // 2 MiB
		do(t, c, "PUT", bucket, nil)
		if resp, body := do(t, c, "PUT", bucket+"/k", strings.NewReader(content), "Expect", "100-continue"); resp.StatusCode != 200 {
			t.Fatalf("HTTP/%d: status = %v, want 200: %s", major, resp.StatusCode, body)
		} else if resp.ProtoMajor != major {
			t.Fatalf("HTTP/%d: protocol version = %v, want %v", major, resp.ProtoMajor, major)
		}
		if resp, body := do(t, c, "PUT", bucket+"/unknown", io.MultiReader(strings.NewReader("of unknown length"))); resp.StatusCode != 200 {
			t.Errorf("HTTP/%d: length unknown: %d %s", major, resp.StatusCode, body)
		}
		if resp, body := do(t, c, "PUT", bucket+"/empty", nil, "Expect", "100-continue"); resp.StatusCode != 200 {
			t.Errorf("HTTP/%d: empty: %d %s", major, resp.StatusCode, body)
		}
		if resp, body := do(t, c, "GET", bucket+"/k", nil); body != content {
			t.Errorf("HTTP/%d: got %d bytes that differ from the %d written", major, len(body), len(content))
		} else if resp.ContentLength != int64(len(content)) {
			t.Errorf("HTTP/%d: resp.ContentLength = %v, want %v", major, resp.ContentLength, len(content))
		}
		if resp, _ := do(t, c, "HEAD", bucket+"/k", nil); resp.ContentLength != int64(len(content)) {
			t.Errorf("HTTP/%d: HEAD: %d", major, resp.ContentLength)
		}
		if resp, body := do(t, c, "GET", bucket+"/absent", strings.NewReader("a body"), "Range", "bytes=0-1"); resp.StatusCode != 404 {
			t.Errorf("HTTP/%d: status = %v, want 404: %s", major, resp.StatusCode, body)
		} else if !strings.Contains(body, "NoSuchKey") {
			t.Errorf("HTTP/%d: body = %q, want it to contain NoSuchKey", major, body)
		}
		if resp, _ := do(t, c, "POST", bucket+"/m?uploads", nil); resp.StatusCode != 200 {
			t.Errorf("HTTP/%d: create: %d", major, resp.StatusCode)
		}
	}
}

// Clients that offer both versions get HTTP/1.1, which has one connection, and so one flow-control
// window, for each upload.
func TestTLSPrefersHTTP1(t *testing.T) {
	s := openTLS(t, newStore(t), time.Minute)
	c := tlsClient(t, true)
	c.Transport.(*http.Transport).Protocols.SetHTTP1(true)
	if resp, _ := do(t, c, "GET", "https://"+s.HTTPSAddr()+"/", nil); resp.ProtoMajor != 1 {
		t.Errorf("the response has %s", resp.Proto)
	}
}

// signalReader calls ended once when it has been read to its end.
type signalReader struct {
	io.Reader
	ended func()
}

func (r *signalReader) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	if err == io.EOF && r.ended != nil {
		r.ended()
		r.ended = nil
	}
	return n, err
}

// Over HTTP/2, clients can send 4 MiB of each body and 16 MiB on each connection before the server
// has read anything. This is how much can be on its way, so it limits the speed of distant clients.
func TestHTTP2Windows(t *testing.T) {
	const bodies, size = 4, 4 << 20
	var sent sync.WaitGroup
	sent.Add(bodies)
	all := make(chan struct{})
	go func() { sent.Wait(); close(all) }()
	url := serveTLS(t, func(_ *frontend.Admission, w http.ResponseWriter, r *http.Request) {
		select {
		case <-all:
			_, _ = io.Copy(io.Discard, r.Body)
		case <-time.After(time.Minute):
			w.WriteHeader(http.StatusRequestTimeout)
		}
	})
	c := tlsClient(t, true)
	var uploads sync.WaitGroup
	for range bodies {
		uploads.Go(func() {
			resp, err := c.Post(url, "", &signalReader{io.LimitReader(zeros{}, size), sent.Done})
			if err != nil {
				t.Error(err)
				return
			}
			_ = resp.Body.Close()
			if resp.StatusCode != 200 {
				t.Errorf("the client could not send everything: status = %v, want 200", resp.StatusCode)
			}
		})
	}
	uploads.Wait()
}

type zeros struct{}

func (zeros) Read(p []byte) (int, error) { clear(p); return len(p), nil }

func TestTLSConfig(t *testing.T) {
	cfg := s3g.DefaultConfig()
	cfg.HTTPAddress, cfg.HTTPSAddress, cfg.AdminAddress = "", "127.0.0.1:0", ""
	store := newStore(t)
	s, err := s3g.Open(t.Context(), cfg, store, zerolog.Nop())
	if err != nil {
		t.Fatalf("without a certificate: %v", err)
	}
	if got := s.HTTPSAddr(); got != "" {
		t.Fatalf("without a certificate: HTTPS address = %q, want none", got)
	}
	if err := s.Close(); err != nil {
		t.Error(err)
	}
	cfg.CertFile, _ = certs.Write(t, t.TempDir(), 1)
	if _, err := s3g.Open(t.Context(), cfg, store, zerolog.Nop()); err == nil {
		t.Error("Open accepts a certificate without a key, want an error")
	}
	cfg.KeyFile = cfg.CertFile
	if _, err := s3g.Open(t.Context(), cfg, store, zerolog.Nop()); err == nil {
		t.Error("Open accepts a certificate as the key file, want an error")
	}
}

// Over TLS too, in both versions of HTTP, clients that stop reading or sending are disconnected.
func TestStalledTLS(t *testing.T) {
	testenv.Medium(t)
	store := newStore(t)
	patient := serve(t, store, func(*s3g.Config) {})
	ask(t, "PUT", patient+"/bucket", "")
	ask(t, "PUT", patient+"/bucket/k", strings.Repeat("x", 32<<20))
	s := openTLS(t, store, 500*time.Millisecond)
	url := "https://" + s.HTTPSAddr()
	for major, c := range map[int]*http.Client{1: tlsClient(t, false), 2: tlsClient(t, true)} {
		resp, err := c.Get(url + "/bucket/k")
		if err != nil {
			t.Fatal(err)
		}
		if resp.ProtoMajor != major {
			t.Fatalf("protocol version = %v, want %v", resp.ProtoMajor, major)
		}
		testenv.Eventually(t, fmt.Sprintf("HTTP/%d: the stalled reader is dropped", major), func() bool {
			_, _, body := ask(t, "GET", "http://"+s.AdminAddr()+"/metrics", "")
			return strings.Contains(body, "ozone_s3g_requests_in_flight 0")
		})
		if n, err := io.Copy(io.Discard, resp.Body); err == nil {
			t.Errorf("HTTP/%d: %d bytes and a clean end", major, n)
		}
		_ = resp.Body.Close()

		body, stop := io.Pipe()
		go func() { _, _ = stop.Write([]byte("few")) }()
		req, err := http.NewRequestWithContext(t.Context(), "PUT", url+"/bucket/stalled", body)
		if err != nil {
			t.Fatal(err)
		}
		req.ContentLength = 100
		if resp, err = c.Do(req); err == nil {
			text, _ := io.ReadAll(resp.Body)
			_ = resp.Body.Close()
			if resp.StatusCode != 400 {
				t.Errorf("HTTP/%d: status = %v, want 400: %s", major, resp.StatusCode, text)
			}
			if !strings.Contains(string(text), "RequestTimeout") {
				t.Errorf("HTTP/%d: text = %q, want it to contain RequestTimeout", major, text)
			}
		}
		_ = stop.Close()
		if resp, _ := do(t, c, "GET", url+"/bucket/stalled", nil); resp.StatusCode != 404 {
			t.Errorf("HTTP/%d: stored: %d", major, resp.StatusCode)
		}
	}
}

// Over TLS, too, what follows a request with an ambiguous length is not taken for another request.
func TestAmbiguousLengthClosesTLS(t *testing.T) {
	address := openTLS(t, newStore(t), time.Minute).HTTPSAddr()
	const chunks, next = "Transfer-Encoding: chunked\r\n\r\n0\r\n\r\n", "GET / HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n"
	for first, want := range map[string]int{
		"HTTP/1.1\r\nContent-Length: 70\r\n" + chunks:                                   1,
		"HTTP/1.1\r\nContent-Length: 70\r\nX-Amz-Trailer: x\r\nVia: proxy\r\n" + chunks: 1,
		"HTTP/1.0\r\nConnection: keep-alive\r\nTransfer-Encoding: chunked\r\n\r\n":      1,
		"HTTP/1.1\r\nX-Amz-Trailer: x\r\n" + chunks:                                     2,
		"HTTP/1.1\r\nContent-Length: 70\r\nX-Amz-Trailer: x\r\n" + chunks:               1,
		"HTTP/1.1\r\nVia: proxy\r\n" + chunks:                                           2,
		"HTTP/1.1\r\nContent-Length: 0\r\n\r\n":                                         2,
	} {
		c, err := tls.Dial("tcp", address, &tls.Config{InsecureSkipVerify: true})
		if err != nil {
			t.Fatal(err)
		}
		exchange(t, c, bufio.NewReader(c), "GET /minio/health/live HTTP/1.1\r\nHost: localhost\r\n\r\n")
		_, _ = io.WriteString(c, "GET /minio/health/live "+strings.Replace(first, "\r\n", "\r\nHost: localhost\r\n", 1)+next)
		if got, _ := io.ReadAll(c); strings.Count(string(got), "HTTP/1.") != want {
			t.Errorf("%q: want %d responses: %s", first, want, got)
		}
		_ = c.Close()
	}
}

func TestHTTP2Off(t *testing.T) {
	s := listening(t, func(cfg *s3g.Config) {
		cfg.HTTPSAddress, cfg.HTTP2 = "127.0.0.1:0", false
		cfg.CertFile, cfg.KeyFile = certs.Write(t, t.TempDir(), 1)
	})
	do(t, tlsClient(t, false), "GET", "https://"+s.HTTPSAddr()+"/", nil)
	if c, err := tls.Dial("tcp", s.HTTPSAddr(), &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"h2"}}); err == nil {
		t.Errorf("negotiated %q", c.ConnectionState().NegotiatedProtocol)
		_ = c.Close()
	}
}

// A request that announces many trailers is not kept while its body is awaited.
func TestManyTrailers(t *testing.T) {
	url := serveTLS(t, func(*frontend.Admission, http.ResponseWriter, *http.Request) {})
	for _, http2 := range []bool{false, true} {
		for n, served := range map[int]bool{2: true, 100: false} {
			r, err := http.NewRequestWithContext(t.Context(), "PUT", url, io.MultiReader(strings.NewReader("x")))
			if err != nil {
				t.Fatal(err)
			}
			r.Trailer = http.Header{}
			for i := range n {
				r.Trailer.Set(fmt.Sprint("T", i), "x")
			}
			resp, err := tlsClient(t, http2).Do(r)
			if err == nil {
				_ = resp.Body.Close()
			}
			if (err == nil) != served {
				t.Errorf("HTTP/2: %t, %d trailers: %v", http2, n, err)
			}
		}
	}
}
