package withstore

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/conformance"
	"github.com/mini-ozone/mini-ozone/ozonetest"
	"github.com/mini-ozone/mini-ozone/s3g"
	"github.com/mini-ozone/mini-ozone/s3g/frontend"
	"github.com/mini-ozone/mini-ozone/standalone"
)

// A client that reads only after it has sent everything gets the error for a large upload,
// whether the connection closes afterwards or not.
func TestRefusedUploadCanBeRead(t *testing.T) {
	testenv.Medium(t)
	s := listening(t, func(*s3g.Config) {})
	ask(t, "PUT", "http://"+s.HTTPAddr()+"/bucket", "")
	const size = 20 << 20
	body := strings.Repeat("x", size)
	for _, head := range []string{
		"PUT /absent/k HTTP/1.1\r\nConnection: close\r\n",
		"PUT /absent/k HTTP/1.1\r\n",
		"PUT /absent/k HTTP/1.0\r\n",
		"PUT /absent/k HTTP/1.1\r\nExpect: 100-continue\r\n", // and does not wait for it
		"PUT /bucket?accelerate HTTP/1.1\r\nConnection: close\r\n",
		"PUT /absent/k HTTP/1.1\r\nExpect: nothing\r\n",
		"PUT /absent/k HTTP/1.1\r\nConnection: close\r\nX-Large: " + strings.Repeat("h", 10<<10) + "\r\n",
	} {
		c := raw(t, s.HTTPAddr(), "")
		_ = c.SetDeadline(time.Now().Add(time.Minute))
		if _, err := fmt.Fprintf(c, "%sHost: x\r\nContent-Length: %d\r\n\r\n%s", head, size, body); err != nil {
			t.Errorf("%.60q: sending: %v", head, err)
			continue
		}
		status, _, doc := answerOf(t, c)
		if status < 400 {
			t.Errorf("%.60q: status = %v, want at least 400: %s", head, status, doc)
		}
		if !strings.Contains(doc, "</Error>") {
			t.Errorf("%.60q: doc = %q, want it to contain </Error>", head, doc)
		}
	}
}

// Over HTTP/2 too, the server reads the rest of a body after the response, because Java's client reads
// only after it has sent everything. The status is 200 because Go's client stops sending on errors.
func TestUnreadBodyOverHTTP2(t *testing.T) {
	url := serveTLS(t, func(a *frontend.Admission, w http.ResponseWriter, r *http.Request) {
		body := a.NewBody(w, r)
		_, _ = io.WriteString(w, "answer")
		body.Finish()
	})
	sent := make(chan struct{})
	resp, err := tlsClient(t, true).Post(url, "", &signalReader{io.LimitReader(zeros{}, 20<<20), func() { close(sent) }})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }()
	select {
	case <-sent:
	case <-time.After(time.Minute):
		t.Error("the server has stopped reading")
	}
	if doc, err := io.ReadAll(resp.Body); err != nil {
		t.Errorf("%s: %v", resp.Proto, err)
	} else if string(doc) != "answer" {
		t.Errorf("%s: string(doc) = %q, want %q", resp.Proto, doc, "answer")
	}
}

// The rest of a refused body is never taken for the next request. A small one keeps the
// connection open.
func TestRestOfRefusedBody(t *testing.T) {
	s := listening(t, func(c *s3g.Config) { c.StallTimeout = 500 * time.Millisecond })
	const smuggled = "GET /smuggled HTTP/1.1\r\nHost: x\r\n\r\n"
	c := raw(t, s.HTTPAddr(), "")
	r := bufio.NewReader(c)
	for range 2 {
		resp, _ := exchange(t, c, r, fmt.Sprintf("PUT /absent/k HTTP/1.1\r\nHost: x\r\nContent-Length: %d\r\n\r\n%s", len(smuggled), smuggled))
		if resp.StatusCode != 404 {
			t.Errorf("status = %v, want 404", resp.StatusCode)
		}
		if resp.Close {
			t.Errorf("the connection is closed, want it kept: %v", resp.Header)
		}
	}
	exchange(t, c, r, "PUT /absent/k HTTP/1.1\r\nHost: x\r\nContent-Length: 1000\r\n\r\nfew")
	if more, err := io.ReadAll(r); len(more) > 0 { // the rest of the body does not arrive in time
		t.Errorf("%q %v", more, err)
	}
}

// Clients without a valid signature hold no memory while the gateway waits for
// them: for the body of a refused request or for the fields of a form.
func TestUnverifiedClientsHoldNothing(t *testing.T) {
	cluster := ozonetest.Start(t, ozonetest.Secure())
	cfg := s3g.DefaultConfig()
	cfg.Secure, cfg.HTTPAddress, cfg.AdminAddress, cfg.HTTPSAddress = true, "127.0.0.1:0", "127.0.0.1:0", ""
	cfg.Memory, cfg.PublicWebMetrics = 4<<20, true
	s, err := s3g.Open(t.Context(), cfg, standalone.ClientOf(cluster), zerolog.Nop())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	alice := conformance.Signer{AccessKey: "alice", Secret: cluster.Secret(t, "alice")}
	send := func(signer conformance.Signer, method, path, body string) int {
		t.Helper()
		req, err := http.NewRequestWithContext(t.Context(), method, "http://"+s.HTTPAddr()+path, strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		signer.Header(req, "UNSIGNED-PAYLOAD")
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		_ = resp.Body.Close()
		return resp.StatusCode
	}
	if status := send(alice, "PUT", "/bucket", ""); status != 200 {
		t.Fatal(status)
	}
	wrong, err := http.NewRequestWithContext(t.Context(), "PUT", "http://"+s.HTTPAddr()+"/bucket/k", nil)
	if err != nil {
		t.Fatal(err)
	}
	wrong.Header.Set("X-Amz-Meta-Long", strings.Repeat("h", 7<<10))
	conformance.Signer{AccessKey: "alice", Secret: "wrong"}.Header(wrong, "UNSIGNED-PAYLOAD")
	var head strings.Builder
	_ = wrong.Header.Write(&head)
	var waiting []*bufio.Reader
	for range 4 {
		c := raw(t, s.HTTPAddr(), "PUT /bucket/k HTTP/1.1\r\nHost: "+s.HTTPAddr()+"\r\nContent-Length: 200000\r\n"+head.String()+"\r\n")
		resp, body := exchange(t, c, bufio.NewReader(c), "")
		switch {
		case resp.StatusCode != 403:
			t.Fatalf("status = %d, want 403: %.300s", resp.StatusCode, body)
		case !strings.Contains(body, "SignatureDoesNotMatch"):
			t.Fatalf("the body lacks SignatureDoesNotMatch: %.300s", body)
		case len(body) > 64<<10:
			t.Fatalf("len(body) = %v, want at most %v", len(body), 64<<10)
		}
		c = raw(t, s.HTTPAddr(), "POST /bucket HTTP/1.1\r\nHost: x\r\nContent-Length: 1000000\r\nExpect: 100-continue\r\nContent-Type: multipart/form-data; boundary=b\r\n\r\n")
		waiting = append(waiting, bufio.NewReader(c))
	}
	for _, r := range waiting { // "100 Continue": the gateway waits for the form
		if line, err := r.ReadString('\n'); err != nil {
			t.Fatal(err)
		} else if !strings.Contains(line, "100") {
			t.Fatalf("line = %q, want it to contain 100", line)
		}
	}
	if !metric(t, s, `ozone_s3g_queue_used_bytes{datanode="",queue="request_memory"} 0`) {
		t.Error("silent clients hold memory")
	}
	for range 3 {
		if status := send(alice, "PUT", "/bucket/k", strings.Repeat("x", 100<<10)); status != 200 {
			t.Errorf("alice waits: %d", status)
		}
	}
}

// A client of HTTP/2 can announce an empty body and keep the stream open. No handler may wait for that client.
func TestEmptyBodyThatNeverEnds(t *testing.T) {
	read := make(chan error, 1)
	url := serveTLS(t, func(a *frontend.Admission, w http.ResponseWriter, r *http.Request) {
		a.NewBody(w, r)
		_, err := io.ReadAll(r.Body)
		read <- err
	})
	c, err := tls.Dial("tcp", strings.TrimPrefix(url, "https://"), &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"h2"}})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.Close() }()
	const (
		preface  = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
		settings = "\x00\x00\x00\x04\x00\x00\x00\x00\x00"
		headers  = "\x00\x00\x09\x01\x04\x00\x00\x00\x01" // nine bytes on stream 1, END_HEADERS without END_STREAM
		fields   = "\x83\x87\x84\x41\x01x\x5c\x010"       // POST https://x/ with content-length: 0
	)
	if _, err := io.WriteString(c, preface+settings+headers+fields); err != nil {
		t.Fatal(err)
	}
	select {
	case err := <-read:
		if err != nil {
			t.Error(err)
		}
	case <-time.After(time.Minute):
		t.Error("the handler still waits for the body")
	}
}
