package s3g_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/s3g"
)

// om evaluates the conditions of DELETE with the current version.
func TestDeleteConditions(t *testing.T) {
	_, url := serve(t, nil)
	ask(t, "PUT", url+"/bucket", "")
	put := func() (etag string, modified time.Time) {
		t.Helper()
		h, _ := expect(t, "PUT", url+"/bucket/k", "hello", 200, "")
		head, _ := expect(t, "HEAD", url+"/bucket/k", "", 200, "")
		modified, err := http.ParseTime(head.Get("Last-Modified"))
		if err != nil {
			t.Fatal(err)
		}
		return h.Get("Etag"), modified
	}
	etag, modified := put()
	const size, date = "x-amz-if-match-size", "x-amz-if-match-last-modified-time"
	for _, tc := range []struct {
		status int
		code   string
		header []string
	}{
		{412, "PreconditionFailed", []string{"If-Match", `"0"`}},
		{412, "PreconditionFailed", []string{size, "4"}},
		{412, "PreconditionFailed", []string{size, "0"}},
		{412, "PreconditionFailed", []string{date, modified.Add(time.Second).Format(http.TimeFormat)}},
		{412, "PreconditionFailed", []string{"If-Match", etag, size, "5", date, modified.Add(-time.Second).Format(http.TimeFormat)}},
		{412, "PreconditionFailed", []string{date, "Thu, 01 Jan 1970 00:00:00 GMT"}},
		{412, "PreconditionFailed", []string{date, "0001-01-01T00:00:00Z"}},
		{400, "InvalidArgument", []string{size, "-1"}},
		{400, "InvalidArgument", []string{size, "five"}},
		{400, "InvalidArgument", []string{date, "yesterday"}},
		{400, "InvalidRequest", []string{"If-Match", `"0", "1"`}},
	} {
		expect(t, "DELETE", url+"/bucket/k", "", tc.status, tc.code, tc.header...)
	}
	expect(t, "HEAD", url+"/bucket/k", "", 200, "")
	for _, name := range []string{"If-Match", "If-Match *", size, date, date + " iso"} {
		etag, modified := put()
		header := []string{strings.Fields(name)[0], map[string]string{
			"If-Match": etag, "If-Match *": "*", size: "5", date: modified.Format(http.TimeFormat), date + " iso": modified.Format(time.RFC3339),
		}[name]}
		expect(t, "DELETE", url+"/bucket/k", "", 204, "", header...)
		expect(t, "HEAD", url+"/bucket/k", "", 404, "")
		expect(t, "DELETE", url+"/bucket/k", "", 404, "NoSuchKey", header...)
	}
	etag, modified = put()
	for doc, want := range map[string]string{
		"<Size>4</Size>":  "PreconditionFailed",
		"<Size>0</Size>":  "PreconditionFailed",
		"<Size>-1</Size>": "InvalidArgument",
		"<ETag></ETag>":   "InvalidArgument",
		"<LastModifiedTime>1970-01-01T00:00:00Z</LastModifiedTime>":                                    "PreconditionFailed",
		"<LastModifiedTime>then</LastModifiedTime>":                                                    "InvalidArgument",
		"<LastModifiedTime>" + modified.Add(time.Hour).Format(http.TimeFormat) + "</LastModifiedTime>": "PreconditionFailed",
		"<ETag>" + etag + "</ETag><Size>5</Size>":                                                      "",
	} {
		body := "<Delete><Object><Key>k</Key>" + doc + "</Object></Delete>"
		_, text := expect(t, "POST", url+"/bucket?delete", body, 200, "", "Content-MD5", contentMD5(body))
		if (want == "") != strings.Contains(text, "<Deleted>") {
			t.Errorf("%s: deleted = %t, want %t: %s", doc, want != "", want == "", text)
		}
		if want != "" && !strings.Contains(text, "<Code>"+want+"</Code>") {
			t.Errorf("%s: text = %q, want the code %s", doc, text, want)
		}
		put()
	}
}

// deletions counts the requests to delete objects.
type deletions struct {
	s3g.Store
	count atomic.Int32
}

func (s *deletions) DeleteObjects(ctx context.Context, ref client.BucketRef, keys []client.DeleteKey, owner string) ([]client.DeleteResult, error) {
	s.count.Add(1)
	return s.Store.DeleteObjects(ctx, ref, keys, owner)
}

// last is the end of a body. The client goes as soon as it has been read.
type last func()

func (l last) Read([]byte) (int, error) {
	l()
	return 0, io.EOF
}

// The gateway makes no decisions for a client that has gone.
func TestDeleteWithoutClient(t *testing.T) {
	store := &deletions{Store: newStore(t)}
	h, err := s3g.Handler(s3g.DefaultConfig(), store, zerolog.Nop())
	if err != nil {
		t.Fatal(err)
	}
	doc := "<Delete><Object><Key>k</Key></Object></Delete>"
	for _, stays := range []bool{true, false} {
		ctx, leave := context.WithCancel(t.Context())
		defer leave()
		if stays {
			leave = func() {}
		}
		r := httptest.NewRequestWithContext(ctx, "POST", "/bucket?delete", io.MultiReader(strings.NewReader(doc), last(leave)))
		r.ContentLength = int64(len(doc))
		r.Header.Set("Content-MD5", contentMD5(doc))
		before := store.count.Load()
		func() {
			defer func() { _ = recover() }() // http.ErrAbortHandler breaks the connection
			h.ServeHTTP(httptest.NewRecorder(), r)
		}()
		if got := store.count.Load() > before; got != stays {
			t.Errorf("the client stays: %v, objects are deleted: %v", stays, got)
		}
	}
}

// A condition on the source of a copy applies even if it has no tag or a date in the year 1.
func TestCopyConditions(t *testing.T) {
	_, url := serve(t, nil)
	ask(t, "PUT", url+"/bucket", "")
	expect(t, "PUT", url+"/bucket/k", "hello", 200, "")
	for _, condition := range [][]string{
		{"x-amz-copy-source-if-match", `""`},
		{"x-amz-copy-source-if-unmodified-since", "Thu, 01 Jan 1970 00:00:00 GMT"},
		{"x-amz-copy-source-if-unmodified-since", "Mon, 01 Jan 0001 00:00:00 GMT"},
	} {
		expect(t, "PUT", url+"/bucket/copy", "", 412, "PreconditionFailed", append(condition, "x-amz-copy-source", "bucket/k")...)
	}
}

// Anonymous callers cannot override response headers.
func TestAnonymousOverrides(t *testing.T) {
	_, url, secret := serveSecure(t, nil)
	alice := signer{"alice", secret}
	for _, step := range []struct{ method, path, body string }{
		{"PUT", "/bucket", ""},
		{"DELETE", "/bucket?publicAccessBlock", ""},
		{"PUT", "/bucket/k", "hello"},
		{"PUT", "/bucket?policy", `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::bucket/*"}]}`},
	} {
		if status, _, body := answer(t, alice.request(t, step.method, url+step.path, step.body, nil)); status >= 300 {
			t.Fatalf("%s %s: %d %s", step.method, step.path, status, body)
		}
	}
	expect(t, "GET", url+"/bucket/k", "", 200, "")
	expect(t, "GET", url+"/bucket/k?response-content-type=text/html", "", 400, "InvalidRequest")
	expect(t, "HEAD", url+"/bucket/k?response-expires=x", "", 400, "")
	if status, _, _ := answer(t, alice.request(t, "GET", url+"/bucket/k?response-content-type=text/html", "", nil)); status != 200 {
		t.Errorf("signed: %d", status)
	}
}

func TestDownloadResumesOnlyWithTheSameVersion(t *testing.T) {
	_, bucket := serveSSE(t)
	h, _ := expect(t, "PUT", bucket+"/k", "abc", 200, "", replicaOf("2001-01-01T00:00:01.5Z")...)
	for version, status := range map[string]int{
		h.Get("ETag"): 206, "W/" + h.Get("ETag"): 200, `"other"`: 200, "Mon, 01 Jan 2001 00:00:00 GMT": 200,
		"Mon, 01 Jan 2001 00:00:01 GMT": 206, "Mon, 01 Jan 2001 00:00:02 GMT": 200,
	} {
		expect(t, "GET", bucket+"/k", "", status, "", "Range", "bytes=1-", "If-Range", version)
	}
}

// The gateway refuses some entries, and om refuses others.
func TestEachEntryOfADeletionHasItsOwnResult(t *testing.T) {
	_, bucket := serveSSE(t)
	entries := []struct{ condition, code string }{
		{"<Size>-1</Size>", "InvalidArgument"},
		{"<Size>0</Size>", "PreconditionFailed"},
		{"<Size>3</Size>", ""},
		{"<ETag>other</ETag>", "PreconditionFailed"},
		{"<ETag>" + md5Hex("abc") + "</ETag>", ""},
		{"<ETag>" + md5Hex("abc") + "</ETag><Size>4</Size>", "PreconditionFailed"},
		{"<LastModifiedTime>Mon, 01 Jan 2001 00:00:00 GMT</LastModifiedTime>", "PreconditionFailed"},
	}
	doc := "<Delete>"
	for i, e := range entries {
		expect(t, "PUT", fmt.Sprint(bucket, "/", i), "abc", 200, "")
		doc += fmt.Sprintf("<Object><Key>%d</Key>%s</Object>", i, e.condition)
	}
	doc += "</Delete>"
	_, result := expect(t, "POST", bucket+"?delete", doc, 200, "", "Content-MD5", digestOf(doc))
	for i, e := range entries {
		status, _, _ := ask(t, "HEAD", fmt.Sprint(bucket, "/", i), "")
		if got := between(result, fmt.Sprintf("<Key>%d</Key><Code>", i), "<"); got != e.code {
			t.Errorf("key %d with %s: code = %q, want %q", i, e.condition, got, e.code)
		}
		if (status == 404) != (e.code == "") {
			t.Errorf("key %d with %s: HEAD has the status %v, want 404 only if the key was deleted: %s", i, e.condition, status, result)
		}
	}
}
