package s3g_test

import (
	"bytes"
	"context"
	"crypto/md5"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/conf"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/security/keyfile"
	"github.com/mini-ozone/mini-ozone/internal/testenv/conformance"
	"github.com/mini-ozone/mini-ozone/ozonetest"
	"github.com/mini-ozone/mini-ozone/s3g"
	"github.com/mini-ozone/mini-ozone/s3g/encryption/sse"
	"github.com/mini-ozone/mini-ozone/s3g/frontend/forwarded"
	"github.com/mini-ozone/mini-ozone/standalone"
)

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

// If the store is down, every operation returns 503 with Retry-After.
func TestStoreDown(t *testing.T) {
	store, url := serve(t, nil)
	ask(t, "PUT", url+"/bucket", "")
	store.Fail(ozerr.New(ozerr.Unavailable, "no quorum: secret detail"))
	for _, op := range []string{"GET /", "GET /bucket", "PUT /bucket2", "DELETE /bucket", "GET /bucket?location", "PUT /bucket/k", "GET /bucket/k", "DELETE /bucket/k", "GET /bucket/k?tagging", "POST /bucket/k?uploads", "GET /bucket?uploads", "HEAD /bucket/k", "HEAD /bucket"} {
		method, path, _ := strings.Cut(op, " ")
		status, h, body := ask(t, method, url+path, "")
		switch {
		case status != 503:
			t.Errorf("%s: status = %v, want 503: %.300s", op, status, body)
		case h.Get("X-Amz-Retry-After") != "2000":
			t.Errorf("%s: x-amz-retry-after = %q, want 2000", op, h.Get("X-Amz-Retry-After"))
		case h.Get("Retry-After") == "":
			t.Errorf("%s: Retry-After is empty, want a value", op)
		case method != "HEAD" && !strings.Contains(body, "<Code>ServiceUnavailable</Code>"):
			t.Errorf("%s: the body lacks the code ServiceUnavailable: %s", op, body)
		case strings.Contains(body, "secret"):
			t.Errorf("%s: the body must not contain %q: %s", op, "secret", body)
		}
	}
	store.Fail(nil)
	if status, _, _ := ask(t, "PUT", url+"/bucket/k", "x"); status != 200 {
		t.Errorf("after recovery: %d", status)
	}
}

// odd is a store with methods that a test can replace.
type odd struct {
	*store
	get  func() (client.Object, error)
	read func() client.Reader
}

func (o odd) GetObject(ctx context.Context, ref client.KeyRef, owner string) (client.Object, error) {
	if o.get != nil {
		return o.get()
	}
	return o.store.GetObject(ctx, ref, owner)
}

func (o odd) ReadObject(ctx context.Context, obj client.Object, off, n int64) client.Reader {
	if o.read != nil {
		return o.read()
	}
	return o.store.ReadObject(ctx, obj, off, n)
}

func serveStore(t testing.TB, cfg s3g.Config, store s3g.Store, log zerolog.Logger) string {
	t.Helper()
	h, err := s3g.Guarded(t, cfg, store, log)
	if err != nil {
		t.Fatal(err)
	}
	srv := httptest.NewServer(h)
	t.Cleanup(srv.Close)
	return srv.URL
}

// A panic results in one 500 and one log line. The server continues.
func TestPanic(t *testing.T) {
	var log syncBuffer
	store := odd{store: newStore(t), get: func() (client.Object, error) { panic("boom") }}
	url := serveStore(t, s3g.DefaultConfig(), store, zerolog.New(&log))
	for range 2 {
		status, _, body := ask(t, "GET", url+"/bucket/k", "")
		switch {
		case status != 500:
			t.Fatalf("status = %v, want 500: %.300s", status, body)
		case !strings.Contains(body, "<Code>InternalError</Code>"):
			t.Fatalf("the body lacks %q: %s", "<Code>InternalError</Code>", body)
		case strings.Contains(body, "boom"):
			t.Fatalf("the body must not contain %q: %s", "boom", body)
		}
	}
	if n := strings.Count(log.String(), "boom"); n != 2 {
		t.Errorf("%d log lines", n)
	}
}

type syncBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (b *syncBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.b.Write(p)
}

func (b *syncBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.b.String()
}

// torn is a reader that fails after some bytes.
type torn struct{ io.Reader }

func (torn) Ready() error { return nil }
func (torn) Close() error { return nil }
func (r torn) WriteTo(w io.Writer) (int64, error) {
	n, err := w.Write([]byte(strings.Repeat("x", 10)))
	if err != nil {
		return int64(n), err
	}
	return int64(n), ozerr.New(ozerr.Unavailable, "the last replica is gone")
}

// If a body cannot be completed, the connection breaks, so that no client takes it for a complete
// one.
func TestTornBody(t *testing.T) {
	store := odd{
		store: newStore(t),
		get: func() (client.Object, error) {
			return client.Object{Key: "k", Size: 20, ETag: "e"}, nil
		},
		read: func() client.Reader { return torn{} },
	}
	url := serveStore(t, s3g.DefaultConfig(), store, zerolog.Nop())
	resp, err := http.Get(url + "/bucket/k")
	if err != nil {
		return // it may also break before the headers
	}
	defer func() { _ = resp.Body.Close() }()
	if body, err := io.ReadAll(resp.Body); err == nil {
		t.Fatalf("%d bytes and a clean end", len(body))
	}
}

// If the first bytes of an object cannot be read, the response is an error document.
func TestUnreadable(t *testing.T) {
	store := odd{
		store: newStore(t),
		get: func() (client.Object, error) {
			return client.Object{Key: "k", Size: 20, ETag: "e"}, nil
		},
		read: func() client.Reader { return torn2{} },
	}
	url := serveStore(t, s3g.DefaultConfig(), store, zerolog.Nop())
	status, h, body := ask(t, "GET", url+"/bucket/k", "")
	switch {
	case status != 503:
		t.Fatalf("status = %v, want 503: %.300s", status, body)
	case !strings.Contains(body, "ServiceUnavailable"):
		t.Fatalf("the body lacks %q: %s", "ServiceUnavailable", body)
	case h.Get("Etag") != "":
		t.Fatalf("Etag = %q, want %q", h.Get("Etag"), "")
	}
}

type torn2 struct{ torn }

func (torn2) Ready() error { return ozerr.New(ozerr.Unavailable, "no replica") }

// A request that a queue refuses gets 503 SlowDown.
func TestSlowDown(t *testing.T) {
	store := odd{store: newStore(t), get: func() (client.Object, error) {
		return client.Object{}, &ozerr.Error{Code: ozerr.Unavailable, Detail: ozerr.Busy}
	}}
	status, h, body := ask(t, "GET", serveStore(t, s3g.DefaultConfig(), store, zerolog.Nop())+"/bucket/k", "")
	switch {
	case status != 503:
		t.Errorf("status = %v, want 503: %.300s", status, body)
	case !strings.Contains(body, "<Code>SlowDown</Code>"):
		t.Errorf("the body lacks %q: %s", "<Code>SlowDown</Code>", body)
	case h.Get("Retry-After") == "":
		t.Error("Retry-After is empty, want a value")
	}
}

func TestVirtualHost(t *testing.T) {
	_, url := serve(t, func(c *s3g.Config) { c.Domains = []string{"s3g.internal"} })
	host := []string{"Host", "bucket1.s3g.internal:9878"}
	for _, step := range []struct{ method, path, body, want string }{
		{"PUT", "/", "", ""},
		{"PUT", "/testfile", "x", ""},
		{"PUT", "/dir1/dir2/file", "x", ""},
		{"PUT", "//odd//", "odd", ""},
		{"GET", "/testfile", "", "x"},
		{"GET", "//odd//", "", "odd"},
	} {
		status, _, body := ask(t, step.method, url+step.path, step.body, host...)
		if status != 200 {
			t.Fatalf("%s %s: status = %v, want 200: %s", step.method, step.path, status, body)
		}
		if body != step.want {
			t.Fatalf("%s %s: body = %q, want %q", step.method, step.path, body, step.want)
		}
	}
	_, _, body := ask(t, "GET", url+"/?delimiter=/", "", host...)
	if !strings.Contains(body, "<Key>testfile</Key>") {
		t.Errorf("body = %q, want it to contain <Key>testfile</Key>", body)
	}
	if !strings.Contains(body, "<Prefix>dir1/</Prefix>") {
		t.Errorf("body = %q, want it to contain <Prefix>dir1/</Prefix>", body)
	}
	if _, _, body = ask(t, "GET", url+"/bucket1/testfile", "", "Host", "localhost"); body != "x" {
		t.Errorf("path style: %s", body)
	}
}

func TestNamesBelowLocalhostAreBucketsOnlyWithASetting(t *testing.T) {
	for domains, pathByHost := range map[string]map[string]string{
		"": {"storage.localhost:9878": "/bucket1/docs/x"},
		"localhost s3g.localhost": {
			"localhost:9878":             "/bucket1/docs/x",
			"s3g.localhost:9878":         "/bucket1/docs/x",
			"s3g:9878":                   "/bucket1/docs/x",
			"bucket1.localhost:9878":     "/docs/x",
			"bucket1.s3g.localhost:9878": "/docs/x",
		},
	} {
		_, url := serve(t, func(c *s3g.Config) { c.Domains = strings.Fields(domains) })
		ask(t, "PUT", url+"/bucket1", "")
		ask(t, "PUT", url+"/bucket1/docs/x", "content")
		for host, path := range pathByHost {
			if _, _, body := ask(t, "GET", url+path, "", "Host", host); body != "content" {
				t.Errorf("with the domains %q, %s%s has %q, want the content", domains, host, path, body)
			}
		}
	}
}

// The log does not contain what is needed to repeat a request.
func TestAccessLog(t *testing.T) {
	var log syncBuffer
	cfg := s3g.DefaultConfig()
	cfg.AccessLog = true
	url := serveStore(t, cfg, newStore(t), zerolog.New(&log))
	ask(t, "GET", url+"/bucket/k?AWSAccessKeyId=me&Signature=PLANTED&Expires=4102444800", "")
	ask(t, "GET", url+"/bucket/k", "", "Authorization", "AWS me:PLANTED", "Date", time.Now().UTC().Format(http.TimeFormat))
	out := log.String()
	switch {
	case strings.Count(out, `"op":"GetObject"`) != 2:
		t.Errorf("got %d lines about GetObject, want 2:\n%s", strings.Count(out, `"op":"GetObject"`), out)
	case !strings.Contains(out, `"caller":"me"`):
		t.Errorf("the log lacks %q: %s", `"caller":"me"`, out)
	case strings.Contains(out, "PLANTED"):
		t.Errorf("the log must not contain %q: %s", "PLANTED", out)
	}
}

func TestFailedRequestsAreLogged(t *testing.T) {
	var log syncBuffer
	url := serveStore(t, s3g.DefaultConfig(), newStore(t), zerolog.New(&log).Level(zerolog.InfoLevel))
	ask(t, "PUT", url+"/bucket", "")
	ask(t, "GET", url+"/bucket", "", "Authorization", "AWS4-HMAC-SHA256 Signature:PLANTED,a=b,c=d")
	ask(t, "HEAD", url+"/bucket/new", "")
	const flood = 500
	for range flood {
		ask(t, "GET", url+"/bucket/k?AWSAccessKeyId=me&Signature=PLANTED&Expires=4102444800", "")
	}
	out := log.String()
	if lines := strings.Count(out, `"code":"NoSuchKey"`); lines < 99 || lines > flood-100 {
		t.Errorf("got %d lines about %d failures, want 100 in ten seconds", lines, flood)
	}
	for _, unwanted := range []string{"CreateBucket", "HeadObject", "PLANTED"} {
		if strings.Contains(out, unwanted) {
			t.Errorf("the log must not contain %q: %.1000s", unwanted, out)
		}
	}
}

func TestServer(t *testing.T) {
	cfg := s3g.DefaultConfig()
	cfg.HTTPAddress, cfg.AdminAddress = "127.0.0.1:0", "127.0.0.1:0"
	s, err := s3g.Open(t.Context(), cfg, newStore(t), zerolog.Nop())
	if err != nil {
		t.Fatal(err)
	}
	switch status, h, _ := ask(t, "PUT", "http://"+s.HTTPAddr()+"/bucket", ""); {
	case status != 200:
		t.Errorf("status = %v, want 200", status)
	case h.Get("Server") != "Ozone":
		t.Errorf("Server = %q, want %q", h.Get("Server"), "Ozone")
	case h.Get("X-Amz-Id-2") == "":
		t.Error("X-Amz-Id-2 is empty, want a value")
	case h.Get("Date") == "":
		t.Error("Date is empty, want a value")
	}
	if _, _, body := ask(t, "GET", "http://"+s.AdminAddr()+"/", ""); !strings.Contains(body, "Apache Ozone S3") {
		t.Error(body)
	}
	if _, _, body := ask(t, "GET", "http://"+s.AdminAddr()+"/metrics", ""); !strings.Contains(body, `ozone_s3g_requests_total{operation="CreateBucket",status="2xx"} 1`) {
		t.Error("no metric of CreateBucket")
	}
	if status, _, _ := ask(t, "GET", "http://"+s.HTTPAddr()+"/", "", "X-Big", strings.Repeat("h", 64<<10)); status != 431 {
		t.Errorf("large header: %d", status)
	}
	http.DefaultClient.CloseIdleConnections()
	if err := s.Close(); err != nil {
		t.Error(err)
	}
	if _, err := s3g.Open(t.Context(), s3g.Config{}, newStore(t), zerolog.Nop()); err == nil {
		t.Error("Open accepts an empty configuration, want an error")
	}
}

func TestFromConf(t *testing.T) {
	c := conf.Default()
	set := func(k, v string) {
		if err := c.Set(k, v, "test"); err != nil {
			t.Fatal(err)
		}
	}
	set("ozone.s3g.domain.name", "S3G.internal, eu.s3g.internal")
	set("ozone.s3g.bucket.recreate.conflict", "true")
	set("mini.s3g.bucket.delete.uploads", "false")
	cfg, err := s3g.FromConf(c)
	switch {
	case err != nil:
		t.Fatalf("got %v, want no error", err)
	case !cfg.RecreateConflict:
		t.Fatal("cfg.RecreateConflict = false, want true")
	case cfg.DeleteUploads:
		t.Fatal("cfg.DeleteUploads = true, want false")
	case cfg.Domains[0] != "s3g.internal":
		t.Fatalf("cfg.Domains[0] = %q, want %q", cfg.Domains[0], "s3g.internal")
	case cfg.Region != "us-east-1":
		t.Fatalf("cfg.Region = %q, want %q", cfg.Region, "us-east-1")
	case cfg.HTTPAddress != "0.0.0.0:9878":
		t.Fatalf("cfg.HTTPAddress = %q, want %q", cfg.HTTPAddress, "0.0.0.0:9878")
	}
	set("mini.s3g.drain.timeout", "5m")
	if cfg, err := s3g.FromConf(c); err != nil {
		t.Error(err)
	} else if cfg.DrainTimeout != 5*time.Minute {
		t.Errorf("slow requests get %v when the gateway stops, want 5m", cfg.DrainTimeout)
	}
	set("ozone.security.enabled", "true")
	if _, err := s3g.FromConf(c); !errors.Is(err, ozerr.AdminKeyRefused) {
		t.Errorf("secure mode without the admin key: %v", err)
	}
	path := filepath.Join(t.TempDir(), "admin.key")
	key, _, err := keyfile.LoadOrCreate(path)
	if err != nil {
		t.Fatal(err)
	}
	set("ozone.admin.key.file", path)
	switch cfg, err := s3g.FromConf(c); {
	case err != nil:
		t.Errorf("got %v, want no error", err)
	case !cfg.Secure:
		t.Error("cfg.Secure = false, want true")
	case !bytes.Equal(cfg.AdminKey, key):
		t.Errorf("admin key = %x, want %x", cfg.AdminKey, key)
	}
}

// The forwarding headers of a trusted proxy determine the host, address and protocol for
// signatures, bucket names, policies, locations and the log. Those of other clients are ignored.
func TestTrustedProxy(t *testing.T) {
	cluster := ozonetest.Start(t, ozonetest.Secure())
	alice := conformance.Signer{AccessKey: "alice", Secret: cluster.Secret(t, "alice")}
	var log syncBuffer
	gateway := func(trusted ...string) string {
		cfg := s3g.DefaultConfig()
		cfg.Secure, cfg.Domains = true, []string{"s3.example.com"}
		var err error
		if cfg.Proxies, err = forwarded.Parse(trusted, forwarded.XForwarded); err != nil {
			t.Fatal(err)
		}
		return serveStore(t, cfg, standalone.ClientOf(cluster), zerolog.New(&log))
	}
	proxied, direct := gateway("127.0.0.1"), gateway("192.0.2.1")
	// send signs a request for one host and sends it to the gateway as a proxy would.
	send := func(gateway, method, host, path, body string, header ...string) (int, string) {
		t.Helper()
		r, err := http.NewRequestWithContext(t.Context(), method, gateway+path, strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		r.Host = host
		alice.Header(r, "UNSIGNED-PAYLOAD")
		r.Host = "gateway:9878"
		r.Header.Set("X-Forwarded-Host", host)
		for i := 0; i < len(header); i += 2 {
			r.Header.Set(header[i], header[i+1])
		}
		status, _, doc := answer(t, r)
		return status, doc
	}
	if status, doc := send(proxied, "PUT", "s3.example.com", "/bucket", ""); status != 200 {
		t.Fatalf("%d %s", status, doc)
	}
	if status, doc := send(direct, "GET", "s3.example.com", "/bucket", ""); status != 403 {
		t.Errorf("X-Forwarded-Host of an untrusted client: %d %s", status, doc)
	}
	const policy = `{"Version":"2012-10-17","Statement":[{"Effect":"Deny","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::bucket/*","Condition":{"NotIpAddress":{"aws:SourceIp":"198.51.100.0/24"}}},
		{"Effect":"Deny","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::bucket/*","Condition":{"Bool":{"aws:SecureTransport":"false"}}}]}`
	if status, doc := send(proxied, "PUT", "bucket.s3.example.com", "/k", "x"); status != 200 {
		t.Fatalf("%d %s", status, doc)
	}
	if status, doc := send(proxied, "PUT", "bucket.s3.example.com", "/?policy", policy); status != 204 {
		t.Fatalf("%d %s", status, doc)
	}
	for _, tc := range []struct {
		from, proto string
		status      int
	}{
		{"198.51.100.7", "https", 200},
		{"198.51.100.7", "http", 403},
		{"198.51.100.7, 203.0.113.1", "https", 403},
	} {
		if status, doc := send(proxied, "GET", "bucket.s3.example.com", "/k", "", "X-Forwarded-For", tc.from, "X-Forwarded-Proto", tc.proto); status != tc.status {
			t.Errorf("%s over %s: %d %s", tc.from, tc.proto, status, doc)
		}
	}
	if !strings.Contains(log.String(), `"remote":"203.0.113.1"`) {
		t.Error("the client's address is not in the audit log")
	}
	// A proxy that signs requests again uses the gateway's host.
	r, err := http.NewRequestWithContext(t.Context(), "GET", proxied+"/bucket?list-type=2", nil)
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("X-Forwarded-Host", "cdn.example.org")
	alice.Header(r, "UNSIGNED-PAYLOAD")
	if status, _, doc := answer(t, r); status != 200 {
		t.Errorf("signed by the proxy: %d %s", status, doc)
	}
	// But a URL for one bucket is not valid for another.
	r, err = http.NewRequestWithContext(t.Context(), "GET", proxied+"/k", nil)
	if err != nil {
		t.Fatal(err)
	}
	r.Host = "other.s3.example.com"
	alice.Presign(r, "600")
	r.Header.Set("X-Forwarded-Host", "bucket.s3.example.com")
	r.Header.Set("X-Forwarded-For", "198.51.100.7")
	r.Header.Set("X-Forwarded-Proto", "https")
	if status, code, _ := answer(t, r); status != 403 {
		t.Errorf("another bucket's URL: status = %v, want 403", status)
	} else if code != "SignatureDoesNotMatch" {
		t.Errorf("another bucket's URL: code = %q, want SignatureDoesNotMatch", code)
	}
}

// The tests below reproduce races that integration/lin found.

// vanishing deletes a bucket once, after it has been found to exist.
type vanishing struct {
	*store
	gone bool
}

func (v *vanishing) CreateBucket(ctx context.Context, o client.CreateBucketOptions) (client.Bucket, error) {
	b, err := v.store.CreateBucket(ctx, o)
	if errors.Is(err, ozerr.BucketAlreadyOwned) && !v.gone {
		v.gone = true
		return b, errors.Join(err, v.DeleteBucket(ctx, client.S3Bucket(o.Bucket), ""))
	}
	return b, err
}

// A client that creates a bucket never gets NoSuchBucket.
func TestBucketDeletedWhileItIsCreatedAgain(t *testing.T) {
	v := &vanishing{store: newStore(t)}
	url := serveStore(t, s3g.DefaultConfig(), v, zerolog.Nop())
	for range 2 {
		if status, _, body := ask(t, "PUT", url+"/bucket", ""); status != 200 {
			t.Fatalf("%d %s", status, body)
		}
	}
	if status, _, body := ask(t, "PUT", url+"/bucket/k", "x"); status != 200 {
		t.Errorf("status = %v, want 200: %s", status, body)
	}
	if !v.gone {
		t.Error("nothing was deleted during the request, so the test shows nothing")
	}
}

// moving overwrites "k" with "other" after each time it is read.
type moving struct{ *store }

func (m moving) GetObject(ctx context.Context, ref client.KeyRef, owner string) (client.Object, error) {
	o, err := m.store.GetObject(ctx, ref, owner)
	if err == nil && ref.Key == "k" {
		other := client.KeyRef{BucketRef: ref.BucketRef, Key: "other"}
		_, err = m.CopyObject(context.Background(), other, ref, client.CopyOptions{})
	}
	return o, err
}

// A source that is constantly overwritten can be copied.
func TestCopyOfASourceThatNeverRests(t *testing.T) {
	url := serveStore(t, s3g.DefaultConfig(), moving{newStore(t)}, zerolog.Nop())
	expect(t, "PUT", url+"/bucket", "", 200, "")
	expect(t, "PUT", url+"/bucket/k", "first", 200, "")
	expect(t, "PUT", url+"/bucket/other", "later", 200, "")
	expect(t, "PUT", url+"/bucket/copy", "", 200, "", "x-amz-copy-source", "bucket/k")
	if _, got := expect(t, "GET", url+"/bucket/copy", "", 200, ""); got != "later" {
		t.Errorf("the copy has %q, want %q", got, "later")
	}
}

// store is a real store in this process that can be made to fail.
type store struct {
	s3g.Store
	failure atomic.Pointer[error]
}

func newStore(t testing.TB) *store {
	t.Helper()
	return &store{Store: standalone.ClientOf(ozonetest.Start(t))}
}

// Fail makes the first calls of all handlers return err, until it is called with nil.
func (s *store) Fail(err error) {
	if err == nil {
		s.failure.Store(nil)
		return
	}
	s.failure.Store(&err)
}

func (s *store) failed() error {
	if err := s.failure.Load(); err != nil {
		return *err
	}
	return nil
}

func (s *store) GetBucket(ctx context.Context, ref client.BucketRef, owner string) (client.Bucket, error) {
	if err := s.failed(); err != nil {
		return client.Bucket{}, err
	}
	return s.Store.GetBucket(ctx, ref, owner)
}

func (s *store) StatBucket(ctx context.Context, ref client.BucketRef, owner string) (client.Bucket, error) {
	if err := s.failed(); err != nil {
		return client.Bucket{}, err
	}
	return s.Store.StatBucket(ctx, ref, owner)
}

func (s *store) ListBuckets(ctx context.Context, o client.ListBucketsOptions) ([]client.Bucket, bool, error) {
	if err := s.failed(); err != nil {
		return nil, false, err
	}
	return s.Store.ListBuckets(ctx, o)
}

func (s *store) CreateBucket(ctx context.Context, o client.CreateBucketOptions) (client.Bucket, error) {
	if err := s.failed(); err != nil {
		return client.Bucket{}, err
	}
	return s.Store.CreateBucket(ctx, o)
}

func (s *store) GetObject(ctx context.Context, ref client.KeyRef, owner string) (client.Object, error) {
	if err := s.failed(); err != nil {
		return client.Object{}, err
	}
	return s.Store.GetObject(ctx, ref, owner)
}

func (s *store) PutObject(ctx context.Context, ref client.KeyRef, body io.Reader, o client.PutOptions) (client.Object, error) {
	if err := s.failed(); err != nil {
		return client.Object{}, err
	}
	return s.Store.PutObject(ctx, ref, body, o)
}

func (s *store) ListObjects(ctx context.Context, ref client.BucketRef, o client.ListOptions) (client.Listing, error) {
	if err := s.failed(); err != nil {
		return client.Listing{}, err
	}
	return s.Store.ListObjects(ctx, ref, o)
}

func (s *store) DeleteBucket(ctx context.Context, ref client.BucketRef, owner string) error {
	if err := s.failed(); err != nil {
		return err
	}
	return s.Store.DeleteBucket(ctx, ref, owner)
}

func (s *store) DeleteObjects(ctx context.Context, ref client.BucketRef, keys []client.DeleteKey, owner string) ([]client.DeleteResult, error) {
	if err := s.failed(); err != nil {
		return nil, err
	}
	return s.Store.DeleteObjects(ctx, ref, keys, owner)
}

func (s *store) CreateUpload(ctx context.Context, ref client.KeyRef, o client.UploadOptions) (client.Upload, error) {
	if err := s.failed(); err != nil {
		return client.Upload{}, err
	}
	return s.Store.CreateUpload(ctx, ref, o)
}

func (s *store) ListUploads(ctx context.Context, ref client.BucketRef, o client.UploadListOptions) (client.UploadListing, error) {
	if err := s.failed(); err != nil {
		return client.UploadListing{}, err
	}
	return s.Store.ListUploads(ctx, ref, o)
}

// step is a request of a script with the expected response.
type step struct {
	do         string   // "PUT /bucket/key?query"; $NAME is replaced by the value that keep has saved
	header     []string // name, value, …
	body       string
	status     int
	has        []string // text in the body: a code as "Code>NoSuchKey<"
	wantHeader []string // header, value, …; the value "" means that the header must be absent
	keep       string   // NAME=Header: saves the header of the response as $NAME
}

// script sends the requests of steps in order. All of them have a digest of their body, which
// some operations require.
func script(t *testing.T, url string, steps []step) {
	t.Helper()
	kept := strings.NewReplacer()
	var pairs []string
	for i, s := range steps {
		do, body := kept.Replace(s.do), kept.Replace(s.body)
		var header []string
		for _, h := range s.header {
			header = append(header, kept.Replace(h))
		}
		if body != "" {
			header = append(header, "Content-MD5", digestOf(body))
		}
		method, path, _ := strings.Cut(do, " ")
		status, h, got := ask(t, method, url+path, body, header...)
		s.check(t, i, do, kept, status, h, got)
		if name, from, ok := strings.Cut(s.keep, "="); ok {
			if h.Get(from) == "" {
				t.Fatalf("%d %s: no %s in %v", i, do, from, h)
			}
			pairs = append(pairs, "$"+name, h.Get(from))
			kept = strings.NewReplacer(pairs...)
		}
	}
}

func (s step) check(t *testing.T, i int, do string, kept *strings.Replacer, status int, h http.Header, got string) {
	t.Helper()
	if status != s.status {
		t.Errorf("%d %s: %d, want %d: %s", i, do, status, s.status, got)
	}
	rest := got
	for _, want := range s.has {
		want = kept.Replace(want)
		_, after, ok := strings.Cut(rest, want)
		if !ok {
			t.Errorf("%d %s: no %s, in order, in %s", i, do, want, got)
			continue
		}
		rest = after
	}
	for j := 0; j+1 < len(s.wantHeader); j += 2 {
		if have, want := h.Get(s.wantHeader[j]), kept.Replace(s.wantHeader[j+1]); have != want {
			t.Errorf("%d %s: %s is %q, want %q", i, do, s.wantHeader[j], have, want)
		}
	}
}

func digestOf(body string) string {
	sum := md5.Sum([]byte(body))
	return base64.StdEncoding.EncodeToString(sum[:])
}

// code returns an error code as it is in an error document.
func code(c string) []string { return []string{"<Code>" + c + "</Code>"} }

// createUpload starts an upload of the object at url and returns its id.
func createUpload(t *testing.T, url string, header ...string) string {
	t.Helper()
	status, _, body := ask(t, "POST", url+"?uploads", "", header...)
	_, id, _ := strings.Cut(body, "<UploadId>")
	id, _, ok := strings.Cut(id, "</UploadId>")
	if status != 200 {
		t.Fatalf("status = %v, want 200: %s", status, body)
	}
	if !ok {
		t.Fatalf("body = %q, want an upload ID", body)
	}
	return id
}

// putPart stores a part and returns its ETag.
func putPart(t *testing.T, url, id string, number int, body string) string {
	t.Helper()
	status, h, answer := ask(t, "PUT", url+"?partNumber="+strconv.Itoa(number)+"&uploadId="+id, body)
	if status != 200 {
		t.Fatalf("%d %s", status, answer)
	}
	return h.Get("ETag")
}

// completeDoc returns the document to complete an upload with one part.
func completeDoc(etag string) string {
	return "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>" + etag + "</ETag></Part></CompleteMultipartUpload>"
}

func TestEncryptionFromConf(t *testing.T) {
	dir := t.TempDir()
	file, token := filepath.Join(dir, "sse.key"), filepath.Join(dir, "token")
	if err := sse.CreateKeyFile(file); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(token, []byte("s.x"), 0o600); err != nil {
		t.Fatal(err)
	}
	const key = "MTIzNDU2Nzg5MDEyMzQ1Njc4OTAxMjM0NTY3ODkwMTI="
	for _, tc := range []struct {
		name string
		set  []string
		want string // of keys, KMS and SSE-C over HTTP; "error"
	}{
		{"nothing", nil, "no keys, no KMS, over HTTP: true"},
		{"a file", []string{"ozone.s3g.sse.key.file", file}, "keys, no KMS, over HTTP: true"},
		{"no such file", []string{"ozone.s3g.sse.key.file", file + "x"}, "error"},
		{"keys", []string{"ozone.s3g.sse.keys", "a:" + key + ", b:" + key}, "keys [a b], no KMS, over HTTP: true"},
		{"keys win", []string{"ozone.s3g.sse.keys", "a:" + key, "ozone.s3g.sse.key.file", file + "x"}, "keys [a], no KMS, over HTTP: true"},
		{"bad keys", []string{"ozone.s3g.sse.keys", "a:" + key[1:]}, "error"},
		{"Vault", []string{"mini.s3g.kms.vault.address", "https://v:8200", "mini.s3g.kms.vault.token.file", token}, "no keys, KMS, over HTTP: true"},
		{"Vault without token", []string{"mini.s3g.kms.vault.address", "https://v:8200"}, "error"},
		{"as AWS", []string{"mini.s3g.sse.c.over.http", "false"}, "no keys, no KMS, over HTTP: false"},
	} {
		c := conf.Default()
		for i := 0; i < len(tc.set); i += 2 {
			if err := c.Set(tc.set[i], tc.set[i+1], "test"); err != nil {
				t.Fatal(err)
			}
		}
		cfg, err := s3g.FromConf(c)
		got := "error"
		if err == nil {
			got = describe(cfg)
		} else if strings.Contains(err.Error(), key[1:]) {
			t.Errorf("%s: the error contains the key: %v", tc.name, err)
		}
		if !strings.HasPrefix(got, strings.Split(tc.want, ",")[0]) || !strings.HasSuffix(got, tc.want[strings.Index(tc.want, ",")+1:]) {
			t.Errorf("%s: got %s, want %s (error: %v)", tc.name, got, tc.want, err)
		}
		if text := fmt.Sprintf("%v %+v", cfg, cfg); strings.Contains(text, "49 50 51") {
			t.Errorf("%s: the configuration prints keys", tc.name)
		}
	}
}

func describe(cfg s3g.Config) string {
	keys, kms := "no keys", "no KMS"
	if cfg.ClusterKeys != nil {
		keys = "keys " + cfg.ClusterKeys.String()
	}
	if cfg.KMS != nil {
		kms = "KMS"
	}
	return fmt.Sprintf("%s, %s, over HTTP: %v", keys, kms, cfg.CustomerKeysOverHTTP)
}

// expect sends a request and checks status and code.
func expect(t testing.TB, method, url, body string, status int, code string, header ...string) (http.Header, string) {
	t.Helper()
	got, h, text := ask(t, method, url, body, header...)
	if got != status {
		t.Errorf("%s %s %v: status = %v, want %v: %s", method, url[strings.LastIndex(url, "/"):], header, got, status, text)
	}
	if code != "" && !strings.Contains(text, "<Code>"+code+"</Code>") && method != "HEAD" {
		t.Errorf("%s %s %v: body = %q, want the code %s", method, url[strings.LastIndex(url, "/"):], header, text, code)
	}
	return h, text
}

func TestAuditWebhookTrustsPrivateAuthorities(t *testing.T) {
	webhook := httptest.NewTLSServer(nil)
	webhook.Close() // only its certificate is needed
	settings := conf.Default()
	folder := t.TempDir()
	certificate := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: webhook.Certificate().Raw})
	if err := os.WriteFile(filepath.Join(folder, "webhook.crt"), certificate, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := settings.Set("mini.tls.authorities.dir", folder, "test"); err != nil {
		t.Fatal(err)
	}
	cfg, err := s3g.FromConf(settings)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := webhook.Certificate().Verify(x509.VerifyOptions{Roots: cfg.Audit.Authorities}); err != nil {
		t.Error(err)
	}
}
