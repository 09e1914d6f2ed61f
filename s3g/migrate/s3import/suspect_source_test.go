package s3import_test

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/ozonetest"
	"github.com/mini-ozone/mini-ozone/s3g/migrate/s3import"
)

// MinIO and AWS omit the headers of locks for a key that may not read them. That does not mean that there are none.
func TestHiddenLocks(t *testing.T) {
	s, ctx := newStores(t), t.Context()
	if err := s.from.MakeBucket(ctx, "bkt", minio.MakeBucketOptions{ObjectLocking: true}); err != nil {
		t.Fatal(err)
	}
	held := minio.PutObjectOptions{LegalHold: minio.LegalHoldEnabled, SendContentMd5: true}
	put(t, s.from, "bkt", "old", "x", held)
	s.must()
	put(t, s.from, "bkt", "new", "x", held)
	s.options.From.Transport = roundTripper(func(r *http.Request) (*http.Response, error) {
		if r.URL.Query().Has("legal-hold") {
			w := httptest.NewRecorder()
			w.WriteHeader(http.StatusForbidden)
			return w.Result(), nil
		}
		resp, err := http.DefaultTransport.RoundTrip(r)
		if err == nil {
			resp.Header.Del("X-Amz-Object-Lock-Legal-Hold")
		}
		return resp, err
	})
	s.options.Overwrite = true
	s.differs("missing object bkt/new (version ", "unchecked object bkt/old: Forbidden: The key for "+s.options.From.URL+" needs")
	if hold, err := s.to.GetObjectLegalHold(ctx, "bkt", "old", minio.GetObjectLegalHoldOptions{}); err != nil {
		t.Error(err)
	} else if *hold != minio.LegalHoldEnabled {
		t.Errorf("legal hold = %v, want %v", *hold, minio.LegalHoldEnabled)
	}
	s.options.From.Transport, s.options.To.Transport = nil, s.options.From.Transport
	s.differs("unchecked object bkt/new: Forbidden: The key for "+s.options.To.URL, "unchecked object bkt/old: Forbidden")
}

// Behind a proxy that blocks its admin API, MinIO still has users, and still ignores ACLs.
func TestBlockedAdminAPI(t *testing.T) {
	s := newStores(t)
	s.makeBucket("bkt", false)
	owner := "02d6176db174dc93cb1b899f7c6078f08654445fe8cf1b6ce98d8855f66bdbf4" // as recorded from MinIO
	s.options.From.URL = proxy(t, s.options.From.URL, func(w http.ResponseWriter, r *http.Request) bool {
		switch {
		case strings.HasPrefix(r.URL.Path, "/minio/admin/"):
			http.Error(w, "<html>Forbidden</html>", http.StatusForbidden)
		case r.URL.Query().Has("publicAccessBlock"):
			http.Error(w, "<Error><Code>NotImplemented</Code></Error>", http.StatusNotImplemented)
		case r.URL.Path == "/":
			_, _ = io.WriteString(w, "<ListAllMyBucketsResult><Owner><ID>"+owner+
				"</ID></Owner><Buckets><Bucket><Name>bkt</Name></Bucket></Buckets></ListAllMyBucketsResult>")
		default:
			return false
		}
		return true
	})
	s.differs("unchecked setting quota of bkt", "unchecked users")
	if doc, err := s3import.Setting(t.Context(), s.options.To, "bkt", "publicAccessBlock"); doc == nil {
		t.Errorf("the bucket does not ignore public ACLs: %v", err)
	}
	owner = "of another store"
	s.options.Delete = true
	s.must()
	if !strings.Contains(strings.Join(s.problems, "\n"), "note on users") {
		t.Errorf("nothing says that users were not copied: %q", s.problems)
	}
}

// Nothing is deleted because of a wrong address, or of a server that has started without its disks, even if a script
// has created its buckets again.
func TestWrongSource(t *testing.T) {
	s := newStores(t)
	s.makeBucket("bkt", false)
	put(t, s.from, "bkt", "k", "x", minio.PutObjectOptions{})
	s.must()
	s.options.From.URL, s.options.Delete = ozonetest.Start(t).Endpoint(), true
	s.from = clientOf(t, s.options.From)
	refused := func() {
		t.Helper()
		if _, err := s.run(t.Context()); !errors.Is(err, ozerr.InvalidArgument) {
			t.Fatalf("error = %v, want %v; problems: %q", err, ozerr.InvalidArgument, s.problems)
		}
		if left := listing(t, s.to, "bkt"); len(left) != 1 {
			t.Fatalf("the destination has %q, want one object", left)
		}
	}
	refused()
	s.makeBucket("bkt", false)
	refused()
	s.options.Buckets = []string{"bkt"}
	refused()
	s.options.Accept = []string{"different source"}
	s.must()
	if left := listing(t, s.to, "bkt"); left != nil {
		t.Errorf("the bucket has %v after the different source was accepted, want no objects", left)
	}
}

// A store is recognized as its own source also under another address.
func TestImportFromItself(t *testing.T) {
	s := newStores(t)
	s.makeBucket("bkt", true)
	put(t, s.from, "bkt", "k", "x", minio.PutObjectOptions{})
	s.options.To.URL = proxy(t, s.options.From.URL, func(http.ResponseWriter, *http.Request) bool { return false })
	if _, err := s.run(t.Context()); !errors.Is(err, ozerr.InvalidArgument) {
		t.Errorf("error = %v, want %v; problems: %q", err, ozerr.InvalidArgument, s.problems)
	} else if left := listing(t, s.from, "bkt"); len(left) != 1 {
		t.Errorf("the source has %q, want one version", left)
	}
}
