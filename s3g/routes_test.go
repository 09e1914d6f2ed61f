package s3g

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/daemon"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/s3g/access/authz"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
	"github.com/mini-ozone/mini-ozone/s3g/storage"
)

// table returns the route table.
func table() []route { return gatewayWithoutStore().routes }

func gatewayWithoutStore() *gateway {
	g, err := newGateway(DefaultConfig(), down{}, newMetrics(prometheus.NewRegistry()), zerolog.Nop())
	if err != nil {
		panic(err)
	}
	return g
}

// No two routes match the same request.
func TestRoutesAreDistinct(t *testing.T) {
	seen := map[string]string{}
	for _, r := range table() {
		id := fmt.Sprint(r.level, r.method, " ", r.subresource, " ", r.with, " ", r.copy)
		if other, twice := seen[id]; twice {
			t.Errorf("%s and %s are both %s", r.op, other, id)
		}
		seen[id] = r.op
	}
}

// stub returns a gateway whose handlers return the name of their operation.
func stub(t testing.TB, store storage.Store) *gateway {
	t.Helper()
	g, err := newGateway(DefaultConfig(), store, newMetrics(prometheus.NewRegistry()), zerolog.Nop())
	if err != nil {
		t.Fatal(err)
	}
	for i := range g.routes {
		g.routes[i].readProperties = nil // the requests have no documents
		if op := g.routes[i].op; g.routes[i].handle != nil {
			g.routes[i].handle = func(w http.ResponseWriter, _ *request.Request, _ *request.Resource) error {
				_, err := w.Write([]byte(op))
				return err
			}
		}
	}
	return g
}

// Every route matches its own request and no other.
func TestRoutesLead(t *testing.T) {
	g := stub(t, down{})
	var rows []route
	for _, row := range g.routes {
		for row.method = range strings.FieldsSeq(row.method) {
			rows = append(rows, row)
		}
	}
	for _, row := range rows {
		path := [...]string{"/", "/bucket", "/bucket/key", "/v20180820/tags/arn%3Aaws%3As3%3A%3A%3Abucket", "/?Action=GetUser", "/minio/admin/v3/info", "/minio/v2/metrics/cluster", "/page"}[row.level]
		for _, query := range []string{"", "=", "=1"} {
			if row.subresource != "" {
				query = "?" + row.subresource + query
			} else if query != "" {
				continue
			}
			if row.with != "" {
				query += "&" + row.with
			}
			r := httptest.NewRequest(row.method, path+query, nil)
			if row.level == request.Site {
				r.Host = "bucket.s3-website.localhost:9878"
			}
			if row.copy {
				r.Header.Set("X-Amz-Copy-Source", "b/k")
			}
			if row.level == request.MinIOAdmin {
				signFor("", r)
			}
			w := httptest.NewRecorder()
			g.ServeHTTP(w, r)
			switch {
			case row.handle == nil:
				if w.Code != 501 {
					t.Errorf("%s %s: status = %v, want 501: %s", row.method, path+query, w.Code, w.Body)
				}
				if row.method != "HEAD" && !strings.Contains(w.Body.String(), row.op) {
					t.Errorf("%s %s: body = %q, want it to contain %q", row.method, path+query, w.Body.String(), row.op)
				}
			case w.Body.String() != row.op:
				t.Errorf("%s %s went to %s, want %s", row.method, path+query, w.Body, row.op)
			}
		}
	}
}

// signFor adds a signature for a region, which only open mode accepts.
func signFor(region string, r *http.Request) {
	now := time.Now().UTC()
	r.Header.Set("X-Amz-Date", now.Format("20060102T150405Z"))
	r.Header.Set("X-Amz-Content-Sha256", "UNSIGNED-PAYLOAD")
	r.Header.Set("Authorization", "AWS4-HMAC-SHA256 Credential=k/"+now.Format("20060102")+"/"+region+"/s3/aws4_request, SignedHeaders=host, Signature=00")
}

// A bucket can be named minio, and have objects below admin/.
func TestBucketNamedMinIO(t *testing.T) {
	g := stub(t, down{})
	for _, tc := range []struct{ path, region, want string }{
		{"/minio/admin/v3/info", "", "MinIOAdmin"},
		{"/minio/admin/v3/info", "us-east-1", "GetObject"},
		{"/minio/admin/v3", "", "GetObject"},
		{"/minio/admin/videos/info", "", "GetObject"},
		{"/minio/admin/", "", "GetObject"},
	} {
		r := httptest.NewRequest(http.MethodGet, tc.path, nil)
		signFor(tc.region, r)
		w := httptest.NewRecorder()
		g.ServeHTTP(w, r)
		if got := w.Body.String(); got != tc.want {
			t.Errorf("%s for region %q went to %s, want %s", tc.path, tc.region, got, tc.want)
		}
	}
}

// A client that puts the bucket into the host name learns what to change.
func TestPathWithoutBucket(t *testing.T) {
	g := stub(t, down{})
	for _, tc := range []struct {
		method, path string
		status       int
		advises      bool
	}{
		{"GET", "/?list-type=2", 405, true},
		{"GET", "/?location", 405, true},
		{"PUT", "/", 405, true},
		{"DELETE", "/", 405, true},
		{"POST", "/?delete", 405, true},
		{"GET", "/", 200, false},
		{"GET", "/?events=s3:ObjectCreated:*", 501, false}, // mc watch ALIAS
		{"PATCH", "/bucket", 405, false},
		{"GET", "/bucket?uploadId=1", 501, false},
	} {
		w := httptest.NewRecorder()
		g.ServeHTTP(w, httptest.NewRequest(tc.method, "http://uploads.s3.example"+tc.path, nil))
		if w.Code != tc.status {
			t.Errorf("%s %s: status = %d, want %d", tc.method, tc.path, w.Code, tc.status)
		}
		for _, advice := range []string{"path-style addressing", "ozone.s3g.domain.name"} {
			if got := strings.Contains(w.Body.String(), advice); got != tc.advises {
				t.Errorf("%s %s: names %s = %v, want %v: %s", tc.method, tc.path, advice, got, tc.advises, w.Body)
			}
		}
	}
}

func TestLocalHostNameIsNotGuessedWhileStoreIsDown(t *testing.T) {
	g := stub(t, down{})
	for host, want := range map[string]int{"uploads.localhost": 503, "localhost": 200, "s3g.localhost": 200} {
		w := httptest.NewRecorder()
		g.ServeHTTP(w, httptest.NewRequest("GET", "http://"+host+"/", nil))
		if w.Code != want {
			t.Errorf("%s: status = %d, want %d", host, w.Code, want)
		}
	}
}

// A write with an unknown query parameter never reaches a handler, and a request with a
// sub-resource never reaches a handler without one.
func TestRoutesDoNotFallThrough(t *testing.T) {
	g := stub(t, down{})
	var subs []string
	for s := range g.subresources {
		subs = append(subs, s)
	}
	plain := map[string]bool{}
	for _, row := range g.routes {
		if row.subresource == "" {
			plain[row.op] = true
		}
	}
	for _, sub := range append(subs, "tomorrow") {
		for _, method := range []string{"GET", "HEAD", "PUT", "POST", "DELETE", "PATCH", "BREW"} {
			for _, path := range []string{"/", "/bucket", "/bucket/", "/bucket/key", "/bucket/key/"} {
				w := httptest.NewRecorder()
				g.ServeHTTP(w, httptest.NewRequest(method, path+"?"+sub, nil))
				ignored := (method == "GET" || method == "HEAD") && sub == "tomorrow"
				if plain[w.Body.String()] && !ignored {
					t.Errorf("%s %s?%s went to %s", method, path, sub, w.Body)
				}
			}
		}
	}
}

// Every implemented operation is authorized: its route has an action that policies can name, or its
// handler authorizes itself.
func TestRoutesHaveActions(t *testing.T) {
	g := gatewayWithoutStore()
	for _, r := range g.routes {
		switch {
		case r.handle == nil || r.op == "IAM" || r.op == "MinIOAdmin":
		case r.public != (r.op == "CORSPreflight" || r.subresource == "ozone-signin"): // the latter gives no rights
			t.Errorf("%s is public: %t", r.op, r.public)
		case r.public:
		case g.auditedOnlyIfAccessChecked[r.op] && r.handlerAuthorizes == "" && r.op != "GetMetrics":
			t.Errorf("%s skips authentication, and its handler does not decide", r.op)
		case r.action == "s3:ListAllMyBuckets", strings.HasPrefix(r.action, "admin:"): // only identity policies can name these
		case !authz.Action(r.action):
			t.Errorf("%s has the action %q", r.op, r.action)
		}
	}
}

// Only reads and the work with objects are left out of the default audit log.
func TestRoutesThatAreRoutine(t *testing.T) {
	others := strings.Fields("DeleteObjects PostObject DownloadArchive RedeemSignIn CORSPreflight HeadBucket")
	for _, r := range gatewayWithoutStore().routes {
		want := r.level == request.Object || strings.HasPrefix(r.method, "GET") || slices.Contains(others, r.op)
		if r.handle != nil && (r.auditAsRoutine != nil) != want {
			t.Errorf("%s can be routine: %t", r.op, !want)
		}
	}
}

// Route is a row of the route table for external tests.
type Route struct {
	Level                 string // service, bucket, object
	Method, Sub, With, Op string
	Copy                  bool
	Implemented, Versions bool // Versions: takes a versionId
}

// Routes returns the route table.
func Routes() []Route {
	var out []Route
	for _, r := range table() {
		out = append(out, Route{
			Level:  [...]string{"service", "bucket", "object", "control", "query", "minioAdmin", "scrape", "site"}[r.level],
			Method: r.method, Sub: r.subresource, With: r.with, Op: r.op, Copy: r.copy,
			Implemented: r.handle != nil, Versions: slices.Contains(r.params, "versionId"),
		})
	}
	return out
}

// A flood of unauthenticated requests, or of server errors, writes a limited number of log lines.
func TestFloodOfFailures(t *testing.T) {
	for name, secure := range map[string]bool{"failed": false, "refused": true} {
		var out lockedBuffer // the logger writes its counts later
		cfg := DefaultConfig()
		cfg.Secure = secure
		g, err := newGateway(cfg, down{}, newMetrics(prometheus.NewRegistry()), daemon.NewLogger(&out, "s3g", zerolog.InfoLevel))
		if err != nil {
			t.Fatal(err)
		}
		for range 300 {
			r := httptest.NewRequest("GET", "/bucket/key", nil)
			if secure {
				r.Header.Set("Authorization", "AWS4-HMAC-SHA256 nonsense")
			}
			g.ServeHTTP(httptest.NewRecorder(), r)
		}
		want := map[string]int{"failed": 1, "refused": 100}[name]
		if n := strings.Count(out.String(), "\n"); n < want || n > want+1 { // the last line is about omitted lines
			t.Errorf("%s: %d lines", name, n)
		}
	}
}

type lockedBuffer struct {
	mu   sync.Mutex
	text strings.Builder
}

func (b *lockedBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(p)
}

func (b *lockedBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.String()
}

// down is a store that cannot be reached.
type down struct{ storage.Store }

func (down) GetObject(context.Context, client.KeyRef, string) (client.Object, error) {
	return client.Object{}, ozerr.New(ozerr.Unavailable, "down")
}

func (down) GetBucket(context.Context, client.BucketRef, string) (client.Bucket, error) {
	return client.Bucket{}, ozerr.New(ozerr.Unavailable, "down")
}

func (down) StatBucket(context.Context, client.BucketRef, string) (client.Bucket, error) {
	return client.Bucket{}, ozerr.New(ozerr.Unavailable, "down")
}

// Clients without credentials cannot use much memory with many parameters.
func TestTooManyParameters(t *testing.T) {
	many := strings.Repeat("a&", 20_000)
	if _, err := request.ParseQuery(many, request.MaxParameters); !errors.Is(err, s3err.InvalidRequest) {
		t.Errorf("%v", err)
	}
	if q, err := request.ParseQuery(strings.Repeat("a&", request.MaxParameters-1)+"b=c", request.MaxParameters); err != nil {
		t.Error(err)
	} else if q.Get("b") != "c" {
		t.Errorf("b = %q, want %q", q.Get("b"), "c")
	}
}
