package s3g

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/s3g/console"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/storage"
)

// A query is refused, or its decoded form encodes to an equivalent one.
func FuzzParseQuery(f *testing.F) {
	for _, seed := range []string{"", "a=1&b", "prefix=a+b%20c", "%zz", "a;b=1", "&&", "=", "%00=%ff", "versionId=null&acl", "X-Amz-Meta-A=%0D%0A"} {
		f.Add(seed)
	}
	g := stub(f, down{})
	f.Fuzz(func(t *testing.T, raw string) {
		q, err := request.ParseQuery(raw, request.MaxParameters)
		if err != nil {
			return
		}
		again, err := request.ParseQuery(q.Encode(), request.MaxParameters)
		if err != nil {
			t.Errorf("%q: %v", raw, err)
		} else if again.Encode() != q.Encode() {
			t.Errorf("%q: encoded and parsed: got %v, want %v", raw, again, q)
		}
		_, _ = g.selector(q)
		_ = request.CheckVersion(q.Get("versionId"))
	})
}

// Every request gets a response with a status and a request id, without a panic.
func FuzzRequest(f *testing.F) {
	for _, seed := range []struct{ method, path, query, name, value string }{
		{"GET", "/bucket/key", "versionId=null", "Range", "bytes=0-4"}, {"PUT", "/bucket/key", "", "X-Amz-Copy-Source", "bucket/key?versionId=x"},
		{"PUT", "/bucket", "acl", "X-Amz-Grant-Read", `id="a", uri="b"`}, {"POST", "/bucket", "delete", "Content-Md5", "x"},
		{"GET", "/", "X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential=a/b", "Authorization", "AWS a:b"}, {"OPTIONS", "/bucket/key", "", "Origin", "http://a"},
		{"PUT", "/bucket/key", "partNumber=1&uploadId=x", "X-Amz-Content-Sha256", "STREAMING-AWS4-HMAC-SHA256-PAYLOAD"},
		{"PUT", "/bucket/key", "", "X-Amz-Server-Side-Encryption-Customer-Key", "AAAA"}, {"GET", "//%2e%2e/%00", "a=%zz", "Host", "[::1"},
		{"GET", "/bucket/key", "", "Origin", "http://a"}, // asks for the bucket's rules before it is routed
	} {
		f.Add(seed.method, seed.path, seed.query, seed.name, seed.value)
	}
	g := stub(f, noBuckets{})
	f.Fuzz(func(t *testing.T, method, path, query, name, value string) {
		if !request.IsValidHeaderName(method) || !request.IsValidHeaderName(name) || strings.ContainsAny(path+query, " \x00\n\r\t#?") || !strings.HasPrefix(path, "/") {
			return // net/http refuses all of these
		}
		if strings.HasPrefix(path, console.Path) {
			return
		}
		r, err := http.NewRequest(method, "http://localhost"+path+"?"+query, strings.NewReader("body"))
		if err != nil {
			return
		}
		r.Header.Set(name, value)
		w := httptest.NewRecorder()
		g.ServeHTTP(w, r)
		switch {
		case w.Code < 200 || w.Code > 599:
			t.Errorf("status = %d, want 200 to 599", w.Code)
		case w.Code == http.StatusInternalServerError:
			t.Errorf("%s %s?%s with %s: %s got an internal error: %s", method, path, query, name, value, w.Body)
		case w.Header().Get("X-Amz-Request-Id") == "":
			t.Error("X-Amz-Request-Id is empty, want a value")
		}
	})
}

// noBuckets is a store without buckets.
type noBuckets struct{ storage.Store }

func (noBuckets) GetBucket(context.Context, client.BucketRef, string) (client.Bucket, error) {
	return client.Bucket{}, ozerr.New(ozerr.BucketNotFound, "")
}

func (noBuckets) StatBucket(context.Context, client.BucketRef, string) (client.Bucket, error) {
	return client.Bucket{}, ozerr.New(ozerr.BucketNotFound, "")
}

// noUsers is a store without users.
type noUsers struct{ storage.Store }

func (noUsers) GetUser(context.Context, client.UserQuery) (client.User, error) {
	return client.User{}, ozerr.New(ozerr.UserNotFound, "")
}

// Grants in headers are refused, or have a grantee.
func FuzzGrants(f *testing.F) {
	for _, seed := range []string{`id="a"`, `uri="http://acs.amazonaws.com/groups/global/AllUsers", id=b`, "emailAddress=a@b", "id", `id="`, ",", "id=,id=", "private", "\xff"} {
		f.Add(seed, seed)
	}
	g := stub(f, noUsers{})
	f.Fuzz(func(t *testing.T, grant, canned string) {
		r := &request.Request{Request: httptest.NewRequest(http.MethodPut, "/bucket", nil), Bucket: "bucket"}
		r.Header["X-Amz-Grant-Read"] = []string{grant}
		if canned != "" {
			r.Header["X-Amz-Acl"] = []string{canned}
		}
		acl, err := g.access.HeaderACL(r, new(request.Resource))
		if err != nil || acl == nil {
			return
		}
		for _, one := range acl.Grants {
			if one.Permission == "" {
				t.Errorf("%q grants nothing: %+v", grant, one)
			}
		}
	})
}
