// Package s3client sends requests to another S3 store, with exactly the headers that the caller gives. It describes,
// compares and writes versions for import, restore and replication, which keep only their rules for conflicts.
package s3client

import (
	"context"
	"crypto/x509"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/security/authorities"
	"github.com/mini-ozone/mini-ozone/internal/security/redact"
)

// Endpoint is the address of an S3 store with the credentials for it.
type Endpoint struct {
	URL                                string // http://host:port
	AccessKey, SecretKey, SessionToken string
	Region                             string         // "": the store's own
	Authorities                        *x509.CertPool // that may sign the certificate of the store; nil: the system's
	// Transport replaces the network, for a store in this process.
	Transport http.RoundTripper
	// ErrUnreadable is wrapped by the error of a copy whose content breaks off. nil: that error names the URL.
	ErrUnreadable error
}

// stalled is how long a connection may make no progress.
const stalled = 2 * time.Minute

// maxDocument is how many bytes of XML in a response are read.
const maxDocument = 256 << 10

// Client is a client of one store.
type Client struct {
	Endpoint
	Core *minio.Core
	HTTP *http.Client

	// Replicates marks changes as those of a replication, which Mini Ozone and MinIO do not replicate any further.
	Replicates bool
	// WritesAsNew sends ordinary uploads, to which the store gives their own dates and ETags.
	WritesAsNew bool
	// Guard is called before each request of this package, which is not sent after an error.
	Guard func() error
}

// New returns a client of the store at e. connections is how many idle connections it keeps.
func New(e Endpoint, lookup minio.BucketLookupType, connections int) (*Client, error) {
	u, err := url.Parse(e.URL)
	isHTTP := err == nil && (u.Scheme == "http" || u.Scheme == "https")
	if !isHTTP || u.Host == "" {
		return nil, ozerr.New(ozerr.InvalidArgument, "the address of a store must be of the form http://host:port")
	}
	var transport http.RoundTripper = &http.Transport{
		Proxy:               http.ProxyFromEnvironment,
		DialContext:         dial,
		TLSClientConfig:     authorities.TLS(e.Authorities),
		TLSHandshakeTimeout: 10 * time.Second,
		MaxIdleConnsPerHost: connections,
		// An idle connection is closed well before it would fail for making no progress.
		IdleConnTimeout:    stalled / 4,
		DisableCompression: true, // objects with Content-Encoding: gzip are copied as they are
	}
	if e.Transport != nil {
		transport = e.Transport
	}
	core, err := minio.NewCore(u.Host, &minio.Options{
		Creds:        credentials.NewStaticV4(e.AccessKey, e.SecretKey, e.SessionToken),
		Secure:       u.Scheme == "https",
		Region:       e.Region,
		BucketLookup: lookup,
		MaxRetries:   4,
		Transport:    transport,
	})
	if err != nil {
		return nil, ozerr.Wrap(ozerr.InvalidArgument, err, "the address %q", u.Host)
	}
	e.URL = u.Scheme + "://" + u.Host
	return &Client{Endpoint: e, Core: core, HTTP: &http.Client{Transport: transport},
		Guard: func() error { return nil }}, nil
}

// Close closes the idle connections.
func (s *Client) Close() { s.HTTP.CloseIdleConnections() }

// dial returns a connection that fails when it makes no progress for a while.
func dial(ctx context.Context, network, address string) (net.Conn, error) {
	d := net.Dialer{Timeout: 10 * time.Second}
	c, err := d.DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	// A request that was given up must not arrive later, when the network works again.
	// With a linger time of 0, closing the connection discards what the kernel has not sent yet.
	if tcp, ok := c.(*net.TCPConn); ok {
		_ = tcp.SetLinger(0) // fails only if the connection is already broken
	}
	return &watchedConn{c}, nil
}

type watchedConn struct{ net.Conn }

func (c *watchedConn) Read(p []byte) (int, error) {
	if err := c.SetDeadline(time.Now().Add(stalled)); err != nil {
		return 0, err
	}
	return c.Conn.Read(p)
}

func (c *watchedConn) Write(p []byte) (int, error) {
	if err := c.SetDeadline(time.Now().Add(stalled)); err != nil {
		return 0, err
	}
	return c.Conn.Write(p)
}

// Request is a request whose headers must reach the other side unchanged. The methods of
// minio-go drop some.
type Request struct {
	Method, Bucket, Key string
	Query               url.Values
	Header              http.Header
	Body                io.Reader
	Size                int64

	mayBeGzip  bool  // the request reads a version whose Content-Encoding is unknown
	listedSize int64 // of that version; 0 if it is unknown too
}

// isUnzipped reports whether a store may have unpacked an object that is stored with Content-Encoding: gzip. Google
// does that unless the client accepts gzip. But a client that always did would get other objects packed by proxies.
func (r Request) isUnzipped(resp *http.Response) bool {
	isWhole := resp.StatusCode == http.StatusOK && !r.Query.Has("partNumber")
	hasOtherSize := resp.ContentLength < 0 || (r.listedSize > 0 && resp.ContentLength != r.listedSize)
	return r.mayBeGzip && isWhole && hasOtherSize && resp.Header.Get("Content-Encoding") == ""
}

// Do sends a request. If the status is 2xx, the caller closes the body of the response. With any other status, Do
// returns the response together with an error.
func (s *Client) Do(ctx context.Context, r Request) (*http.Response, error) {
	if err := s.Guard(); err != nil {
		return nil, err
	}
	// minio-go only signs the URL. If it sent the request too, it would drop some headers.
	u, err := s.Core.PresignHeader(ctx, r.Method, r.Bucket, r.Key, time.Hour, r.Query, r.Header)
	if err != nil {
		return nil, err
	}
	if r.Size == 0 { // with any other body, net/http takes the length 0 for "unknown"
		r.Body = http.NoBody
	}
	req, err := http.NewRequestWithContext(ctx, r.Method, u.String(), r.Body)
	if err != nil {
		return nil, err
	}
	req.ContentLength = r.Size
	if r.Header != nil {
		req.Header = r.Header
	}
	resp, err := s.HTTP.Do(req)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", s.URL, redact.Error(err))
	}
	if r.isUnzipped(resp) {
		_ = resp.Body.Close() // of a response that is not needed
		r.Header.Set("Accept-Encoding", "gzip")
		r.mayBeGzip = false
		return s.Do(ctx, r)
	}
	if resp.StatusCode >= 200 && resp.StatusCode < 300 {
		return resp, nil
	}
	return resp, ResponseError(resp)
}

// ResponseError returns the error in a response, and closes its body.
func ResponseError(resp *http.Response) error {
	body, _ := io.ReadAll(io.LimitReader(resp.Body, maxDocument))
	_ = resp.Body.Close()
	var e minio.ErrorResponse
	if xml.Unmarshal(body, &e) != nil || e.Code == "" { // HEAD, or a proxy
		e.Code = http.StatusText(resp.StatusCode)
	}
	e.StatusCode = resp.StatusCode
	return e
}

// Send is like Do, for Requests whose response has no body. It returns the headers, also those of an error.
func (s *Client) Send(ctx context.Context, r Request) (http.Header, error) {
	resp, err := s.Do(ctx, r)
	if resp == nil {
		return nil, err
	} else if err != nil {
		return resp.Header, err
	}
	_, err = io.Copy(io.Discard, resp.Body)
	return resp.Header, errors.Join(err, resp.Body.Close())
}

// Status returns the HTTP status of an S3 error, 0 for other errors.
func Status(err error) int {
	e, _ := errors.AsType[minio.ErrorResponse](err)
	return e.StatusCode
}

// LacksSetting reports whether the error of a request for a setting shows that the bucket does not have it, or that the
// store does not know it. Google takes the name of such a setting for an invalid argument.
func LacksSetting(err error) bool {
	switch Status(err) {
	case http.StatusNotFound, http.StatusMethodNotAllowed, http.StatusNotImplemented:
		return true
	}
	return minio.ToErrorResponse(err).Code == "InvalidArgument"
}

// IsPlainListing reports whether a listing of versions has failed because the store has answered with ListBucketResult,
// as Google does. minio-go has no type for that error.
func IsPlainListing(err error) bool { return err != nil && err.Error() == "unrecognized option:Marker" }

// Describe returns the text of an error, with S3's code if it has one.
func Describe(err error) string {
	if e, ok := errors.AsType[minio.ErrorResponse](err); ok && e.Message != "" {
		return e.Code + ": " + e.Message
	}
	return authorities.WithAdvice(err).Error()
}
