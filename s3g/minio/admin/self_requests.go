package admin

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"net/http"
	"strings"

	"github.com/mini-ozone/mini-ozone/s3g/request"
)

// loopbackTransport implements http.RoundTripper for requests that the gateway sends to itself, on behalf of the
// client that sent another one.
type loopbackTransport struct {
	s3    http.Handler
	outer *http.Request
}

type insideKey struct{}

// HasSent reports whether r is a part of an import or an export, and does not come from a client.
func (s *Service) HasSent(r *request.Request) bool { return r.Context().Value(insideKey{}) != nil }

// RoundTrip implements http.RoundTripper without a network: it calls this gateway's own S3 handler. The request appears
// to come from the client of the outer request to the admin API.
func (i loopbackTransport) RoundTrip(out *http.Request) (*http.Response, error) {
	r := out.Clone(context.WithValue(out.Context(), insideKey{}, true)) // marks it as the gateway's own request
	r.RequestURI = r.URL.RequestURI()
	r.RemoteAddr = i.outer.RemoteAddr
	r.TLS = i.outer.TLS
	r.Host = cmp.Or(r.Host, r.URL.Host)
	if r.Body == nil {
		r.Body = http.NoBody
	}
	// With the headers of a proxy, policies see the same client address as in the outer request.
	for name, values := range i.outer.Header {
		namesClient := name == "Forwarded" || name == "X-Real-Ip"
		if namesClient || strings.HasPrefix(name, "X-Forwarded-") {
			r.Header[name] = values
		}
	}
	w := &response{header: http.Header{}}
	i.s3.ServeHTTP(w, r)
	return &http.Response{
		StatusCode: w.status, Status: http.StatusText(w.status), Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1,
		Header: w.header, Body: io.NopCloser(&w.body), ContentLength: int64(w.body.Len()), Request: out,
	}, nil
}

// response implements http.ResponseWriter for a response that stays in memory.
type response struct {
	header http.Header
	status int
	body   bytes.Buffer
}

func (w *response) Header() http.Header { return w.header }

func (w *response) WriteHeader(status int) { w.status = status }

func (w *response) Write(p []byte) (int, error) {
	w.status = cmp.Or(w.status, http.StatusOK)
	return w.body.Write(p)
}
