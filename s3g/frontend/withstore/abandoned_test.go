package withstore

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/certs"
	"github.com/mini-ozone/mini-ozone/s3g"
)

// A client that announces a body and never sends it loses its connection, whatever the request
// is and however many such clients there are. Otherwise a few bytes would occupy a connection
// forever.
func TestBodyThatNeverComes(t *testing.T) {
	cert, key := certs.Write(t, t.TempDir(), 1)
	s := listening(t, func(c *s3g.Config) {
		c.StallTimeout, c.MaxConnections = 200*time.Millisecond, 120 // 15 refused bodies are awaited at a time
		c.HTTPSAddress, c.CertFile, c.KeyFile = "127.0.0.1:0", cert, key
	})
	for _, head := range []string{"GET /absent/k", "PUT /absent/k", "POST /absent", "OPTIONS /absent", "OPTIONS *", "GET /healthz"} {
		for _, length := range []string{"Content-Length: 1", "Transfer-Encoding: chunked", "Content-Length: 1\r\nExpect: 100-continue"} {
			request := fmt.Sprintf("%s HTTP/1.1\r\nHost: x\r\n%s\r\n\r\n", head, length)
			for range 3 {
				raw(t, s.HTTPAddr(), request)
				c := tls.Client(raw(t, s.HTTPSAddr(), ""), &tls.Config{InsecureSkipVerify: true})
				_, _ = io.WriteString(c, request)
			}
		}
	}
	testenv.Eventually(t, "the connections are closed", func() bool { return metric(t, s, "ozone_s3g_connections 0") })
}

// damaged is a store whose objects cannot be read to their end.
type damaged struct{ s3g.Store }

func (damaged) ReadObject(context.Context, client.Object, int64, int64) client.Reader {
	return damagedReader{strings.NewReader("some")}
}

type damagedReader struct{ *strings.Reader }

func (damagedReader) Ready() error { return nil }
func (damagedReader) Close() error { return nil }
func (r damagedReader) WriteTo(w io.Writer) (int64, error) {
	n, _ := r.Reader.WriteTo(w)
	return n, errors.New("damaged")
}

// A response that fails after its start ends the connection at once, even if the client has not
// sent its whole body.
func TestBrokenResponseToUnfinishedRequest(t *testing.T) {
	url := serve(t, damaged{newStore(t)}, func(*s3g.Config) {})
	ask(t, "PUT", url+"/bucket", "")
	ask(t, "PUT", url+"/bucket/k", strings.Repeat("x", 100))
	c := raw(t, strings.TrimPrefix(url, "http://"), "GET /bucket/k HTTP/1.1\r\nHost: x\r\nContent-Length: 1\r\n\r\n")
	_ = c.SetReadDeadline(time.Now().Add(time.Minute))
	if _, err := io.ReadAll(c); errors.Is(err, os.ErrDeadlineExceeded) {
		t.Error("the connection stays open")
	}
}

// slowReader is a client that receives no byte of a body until resume is closed.
type slowReader struct {
	http.ResponseWriter
	begun  func()
	resume <-chan struct{}
}

func (r slowReader) Write(p []byte) (int, error) {
	r.begun()
	<-r.resume
	return r.ResponseWriter.Write(p)
}

// Clients that are slow to receive a small response hold no more memory than that response has.
func TestSlowReadersHoldOnlyTheirResponse(t *testing.T) {
	cfg := s3g.DefaultConfig()
	cfg.Memory = 1 << 20 // for three requests
	gateway, err := s3g.Handler(cfg, newStore(t), zerolog.Nop())
	if err != nil {
		t.Fatal(err)
	}
	send := func(w http.ResponseWriter, method, path, body string) {
		gateway.ServeHTTP(w, httptest.NewRequest(method, path, strings.NewReader(body)))
	}
	content := strings.Repeat("x", 6<<10)
	send(httptest.NewRecorder(), "PUT", "/bucket", "")
	send(httptest.NewRecorder(), "PUT", "/bucket/k", content)

	var readers sync.WaitGroup
	defer readers.Wait()
	resume := make(chan struct{})
	defer close(resume)
	for i := range 8 { // each request begins while all earlier responses are held up
		response, begun := httptest.NewRecorder(), make(chan struct{})
		readers.Go(func() {
			send(slowReader{response, sync.OnceFunc(func() { close(begun) }), resume}, "GET", "/bucket/k", "")
			if response.Body.String() != content {
				t.Errorf("beside %d slow readers: %d %.300s", i, response.Code, response.Body)
			}
		})
		<-begun
	}
}
