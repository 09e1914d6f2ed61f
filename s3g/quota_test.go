package s3g_test

import (
	"strings"
	"testing"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/ozonetest"
	"github.com/mini-ozone/mini-ozone/s3g"
	"github.com/mini-ozone/mini-ozone/standalone"
)

// A write beyond the quota of the bucket fails with QuotaExceeded and leaves the object as it was.
func TestQuotaExceeded(t *testing.T) {
	store := standalone.ClientOf(ozonetest.Start(t))
	url := serveStore(t, s3g.DefaultConfig(), store, zerolog.Nop())
	want := func(method, path, body string, status int, code string) {
		t.Helper()
		got, gotCode, doc := answer(t, signer{}.request(t, method, url+path, body, nil))
		if got != status {
			t.Errorf("%s %s: status = %v, want %v: %s", method, path, got, status, doc)
		}
		if gotCode != code {
			t.Errorf("%s %s: code = %q, want %q", method, path, gotCode, code)
		}
	}
	want("PUT", "/bucket", "", 200, "")
	want("PUT", "/bucket/k", "first", 200, "")
	limit := uint64(100)
	of := client.UsageScope{Bucket: client.BucketRef{Bucket: "bucket"}}
	if _, err := store.SetQuota(t.Context(), of, client.QuotaChange{Bytes: &limit}); err != nil {
		t.Fatal(err)
	}
	want("PUT", "/bucket/k", strings.Repeat("x", 101), 403, "QuotaExceeded")
	want("PUT", "/bucket/k", strings.Repeat("x", 100), 200, "")
	want("PUT", "/bucket/other", "x", 403, "QuotaExceeded")
	want("DELETE", "/bucket/k", "", 204, "")
	want("PUT", "/bucket/other", "x", 200, "")
	switch u, err := store.Usage(t.Context(), of); {
	case err != nil:
		t.Errorf("got %v, want no error", err)
	case u.Bytes != 1:
		t.Errorf("u.Bytes = %v, want 1", u.Bytes)
	case u.Objects != 1:
		t.Errorf("u.Objects = %v, want 1", u.Objects)
	}
}
