// Package s3raw is the S3 client of the tests and benchmarks. Unlike an SDK, it repeats no request and hides no error,
// so a test sees the response to each request. Whether a response is right is for the test to decide.
package s3raw

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"slices"
	"time"
)

// Timeout limits each request of a client from New. A server that neither responds nor closes the connection within
// this time breaks the promise of bounded waits.
const Timeout = time.Minute

// Client sends requests to one gateway. It is safe for concurrent use.
type Client struct {
	Endpoint string // precedes each path, as in http://host:port
	HTTP     *http.Client
	Sign     Signer // nil for anonymous requests
}

// New returns an anonymous client with its own connections.
func New(endpoint string) *Client {
	transport := &http.Transport{MaxIdleConnsPerHost: 8, IdleConnTimeout: Timeout}
	return &Client{Endpoint: endpoint, HTTP: &http.Client{Transport: transport, Timeout: Timeout}}
}

// Do sends a request and reads the whole response. The path includes the query. The headers are pairs of a name and a
// value.
func (c *Client) Do(ctx context.Context, method, path string, body []byte, headers ...string) Response {
	return Read(c.Open(ctx, method, path, bytes.NewReader(body), int64(len(body)), headers...))
}

// Open is like Do for bodies that are streams. The caller closes the body of the response, or passes it to Read.
func (c *Client) Open(ctx context.Context, method, path string, body io.Reader, size int64,
	headers ...string) (*http.Response, error) {
	req, err := NewRequest(ctx, method, c.Endpoint+path, body, headers...)
	if err != nil {
		return nil, err
	}
	req.ContentLength = size
	if c.Sign != nil {
		if err := c.Sign(req); err != nil {
			return nil, err
		}
	}
	return c.HTTP.Do(req)
}

// NewRequest returns an unsigned request, for a test that changes the request before sending it.
func NewRequest(ctx context.Context, method, url string, body io.Reader, headers ...string) (*http.Request, error) {
	req, err := http.NewRequestWithContext(ctx, method, url, body)
	if err != nil {
		return nil, err
	}
	for pair := range slices.Chunk(headers, 2) {
		if pair[0] == "Host" {
			req.Host = pair[1]
		} else {
			req.Header.Add(pair[0], pair[1])
		}
	}
	return req, nil
}

// Pairs returns headers in the form that Do takes.
func Pairs(headers map[string]string) (pairs []string) {
	for name, value := range headers {
		pairs = append(pairs, name, value)
	}
	return pairs
}
