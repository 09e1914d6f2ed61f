package request

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/objectkey"
)

// Conditions of reads have one of three results. Those of writes are valid or refused.
func FuzzConditions(f *testing.F) {
	for _, seed := range []string{`"a"`, `W/"a"`, "*", `"a", "b"`, "", `"`, ",,", "Mon, 02 Jan 2006 15:04:05 GMT", "Monday, 02-Jan-06 15:04:05 GMT", "\xff", `"a` + "\x00"} {
		f.Add(seed, seed, seed, seed)
	}
	f.Fuzz(func(t *testing.T, match, none, modified, unmodified string) {
		h := http.Header{}
		for name, v := range map[string]string{"If-Match": match, "If-None-Match": none, "If-Modified-Since": modified, "If-Unmodified-Since": unmodified} {
			if v != "" {
				h[name] = []string{v}
				h["X-Amz-Copy-Source-"+name] = []string{v}
			}
		}
		o := &client.Object{Modified: time.Unix(1e9, 0), ETag: "a"}
		if failed := FailedCondition(ReadConditions(h, "", time.Unix(2e9, 0)), o); failed == "" && none != "" && matchesAny(Etags([]string{none}), o.ETag) {
			t.Errorf("If-None-Match %q let %q through", none, o.ETag)
		}
		c, err := WriteCondition(h)
		if err == nil && match != "" && none != "" {
			t.Errorf("both were taken: %q %q %v", match, none, c)
		}
		for _, tag := range append(Etags(h["If-Match"]), ReadConditions(h, SourceConditions, time.Now()).IfMatch...) {
			if tag == "" {
				t.Errorf("an empty tag of %q", match)
			}
		}
	})
}

func FuzzTagsHeader(f *testing.F) {
	for _, s := range []string{"", "a=1&b=2", "a", "a=1&a=2", "=", "a=%zz", "%D0%BA=v", "aws:x=1", "a=1&", "a==b"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, raw string) {
		tags, err := TagsFromHeader(http.Header{"X-Amz-Tagging": {raw}})
		if err != nil {
			return
		}
		if len(tags) > MaxTags {
			t.Fatalf("%q: %d tags", raw, len(tags))
		}
		for k, v := range tags {
			if err := addTag(map[string]string{}, k, v); err != nil {
				t.Fatalf("%q: %v", raw, err)
			}
		}
	})
}

func FuzzLockHeaders(f *testing.F) {
	f.Add("GOVERNANCE", "2030-01-01T00:00:00Z", "ON")
	f.Add("COMPLIANCE", "2030-01-01T00:00:00.123+02:00", "")
	f.Add("", "", "OFF")
	f.Add("NONE", "tomorrow", "on")
	now := time.Date(2026, 11, 23, 0, 0, 0, 0, time.UTC)
	f.Fuzz(func(t *testing.T, mode, until, hold string) {
		hr := httptest.NewRequest("PUT", "/bucket/k", nil)
		hr.Header = http.Header{LockModeHeader: {mode}, LockUntilHeader: {until}, LegalHoldHeader: {hold}}
		var p client.Protection
		if HeaderLock(&Request{Request: hr, Start: now}, &p) != nil {
			return
		}
		if p.LegalHold != (hold == HoldOn) {
			t.Fatalf("%q %q %q: p.LegalHold = %v, want %v", mode, until, hold, p.LegalHold, hold == HoldOn)
		}
		if (p.Retention == nil) != (mode == "" && until == "") {
			t.Fatalf("%q %q %q: retention = %+v, want one exactly if a mode or a date is given", mode, until, hold, p.Retention)
		}
		if p.Retention != nil {
			if !IsRetentionMode(p.Retention.Mode) {
				t.Fatalf("%q %q: mode = %q, want a retention mode", mode, until, p.Retention.Mode)
			}
			if !p.Retention.Until.After(now) {
				t.Fatalf("%q %q: retained until %v, want after %v", mode, until, p.Retention.Until, now)
			}
		}
	})
}

func FuzzVersionID(f *testing.F) {
	for _, s := range []string{"", "null", "NULL", "00000000000000000000000000000000", "0123456789abcdef0123456789abcde\n"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, id string) {
		switch {
		case CheckVersion(id) != nil || id == nullVersion: // only accepted ids must have this form
		case len(id) != versionLength && len(id) != uuidLength:
			t.Fatalf("accepted %q with %d bytes, want %d or %d", id, len(id), versionLength, uuidLength)
		case !IsValidHeaderValue(id):
			t.Fatalf("accepted %q, which is not valid in a header", id)
		case URLName(id) != id:
			t.Fatalf("accepted %q, which is %q in a URL", id, URLName(id))
		}
	})
}

func TestSplitPath(t *testing.T) {
	for _, tc := range []struct{ path, bucket, key, code string }{
		{"/", "", "", ""},
		{"/bucket", "bucket", "", ""},
		{"/bucket/", "bucket", "", ""},
		{"/bucket//", "bucket", "/", ""},
		{"/bucket/a/../b/", "bucket", "a/../b/", ""},
		{"/bucket/a%2Fb", "bucket", "a/b", ""},
		{"/bucket/a%252Fb", "bucket", "a%2Fb", ""},
		{"/bucket/a+b%2B", "bucket", "a+b+", ""},
		{"/buc%6bet/k", "bucket", "k", ""},
		{"/bucket%2Fk", "", "", "InvalidBucketName"},
		{"//bucket", "", "", "InvalidBucketName"},
		{"/b/k", "", "", "InvalidBucketName"},
		{"/bucket/%00", "", "", "InvalidURI"},
		{"/bucket/%zz", "", "", "InvalidURI"},
		{"/bucket/%ff", "", "", "InvalidURI"},
		{"/bucket/" + strings.Repeat("k", 1024), "bucket", strings.Repeat("k", 1024), ""},
		{"/bucket/" + strings.Repeat("k", 1025), "", "", "KeyTooLongError"},
	} {
		b, k, err := SplitPath(tc.path)
		if tc.code != "" {
			if err == nil || !strings.HasPrefix(err.Error(), tc.code) {
				t.Errorf("%.40q: error = %v, want it to start with %q", tc.path, err, tc.code)
			}
			continue
		}
		switch {
		case err != nil:
			t.Errorf("%.40q: got %v, want no error", tc.path, err)
		case b != tc.bucket:
			t.Errorf("%.40q: bucket = %v, want %v", tc.path, b, tc.bucket)
		case k != tc.key:
			t.Errorf("%.40q: key = %v, want %v", tc.path, k, tc.key)
		}
	}
}

func TestVirtualBucket(t *testing.T) {
	domains := []string{"s3g.internal", "eu.s3g.internal", "::1"}
	for host, want := range map[string]string{
		"s3g.internal": "", "s3g.internal:9878": "", "bucket1.s3g.internal:9878": "bucket1", "Bucket1.S3G.internal": "bucket1",
		"a.b.s3g.internal": "a.b", "b.eu.s3g.internal": "b", "eu.s3g.internal": "", "xs3g.internal": "",
		"localhost:9878": "", "[::1]:9878": "", "bucket1.s3g.internal.": "bucket1", "": "",
	} {
		if got := VirtualBucket(t.Context(), host, domains); got != want {
			t.Errorf("%q: %q, want %q", host, got, want)
		}
	}
}

func TestWebsiteBucket(t *testing.T) {
	for host, want := range map[string]string{
		"bucket1.s3-website.localhost:9878": "bucket1", "a.b.s3-website-eu-west-1.amazonaws.com": "a.b", "Bucket1.S3-Website.Example.com.": "bucket1",
		"s3-website.localhost": "", "localhost": "", "bucket1.s3.localhost": "", "bucket1.s3-websites.localhost": "", "[::1]:9878": "",
	} {
		if got := WebsiteBucket(host); got != want {
			t.Errorf("%q: %q, want %q", host, got, want)
		}
	}
}

func FuzzSplitPath(f *testing.F) {
	for _, s := range []string{"/", "/bucket/key", "/bucket/a%2F..//%00", "/%zz", "/b%ff/k+"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, path string) {
		if !strings.HasPrefix(path, "/") {
			return
		}
		b, k, err := SplitPath(path)
		if err != nil {
			return
		}
		switch {
		case b == "" && k != "":
			t.Fatalf("got the key %q without a bucket", k)
		case len(k) > MaxKeyBytes:
			t.Fatalf("len(k) = %v, want at most %v", len(k), MaxKeyBytes)
		case !objectkey.Valid(k):
			t.Fatalf("got the key %q, want valid text", k)
		}
		if b != "" { // the result, escaped again, gives the same result
			b2, k2, err := SplitPath("/" + b + "/" + url.PathEscape(k))
			switch {
			case err != nil:
				t.Fatalf("escaped again: got %v, want no error", err)
			case b2 != b:
				t.Fatalf("escaped again: bucket = %v, want %v", b2, b)
			case k2 != k:
				t.Fatalf("escaped again: key = %v, want %v", k2, k)
			}
		}
	})
}

func FuzzCopySource(f *testing.F) {
	for _, s := range []string{"bucket/key", "/bucket/key", "bucket%2Fa+b", "bucket/k?versionId=null", "", "%zz", "bucket/%00"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, raw string) {
		ref, err := CopySource(http.Header{"X-Amz-Copy-Source": {raw}})
		if err != nil {
			return
		}
		version := ""
		if ref.VersionID != "" {
			version = versionMark + ref.VersionID
		}
		again, err := CopySource(http.Header{"X-Amz-Copy-Source": {url.QueryEscape(ref.Bucket+"/"+ref.Key) + version}})
		switch {
		case err != nil:
			t.Fatalf("%q: got %v, want no error", raw, err)
		case again != ref:
			t.Fatalf("%q: again = %v, want %v", raw, again, ref)
		case CheckKey(ref.Key) != nil:
			t.Fatalf("%q: CheckKey(ref.Key) = %v, want nil", raw, CheckKey(ref.Key))
		}
	})
}

func FuzzHeaderText(f *testing.F) {
	f.Add("plain")
	f.Add("caf\xe9")
	f.Add("grün")
	f.Fuzz(func(t *testing.T, v string) {
		if strings.HasPrefix(v, "\x00") { // net/http refuses such values
			return
		}
		if got := HeaderValue(Text(v)); got != v {
			t.Fatalf("%q became %q", v, got)
		}
	})
}
