package s3import_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

// putInParts writes a multipart object with one part.
func (s *stores) putInParts(key, content string) {
	ctx := s.t.Context()
	id, ofUpload := s.from.NewMultipartUpload(ctx, "bkt", key, minio.PutObjectOptions{})
	part, ofPart := s.from.PutObjectPart(ctx, "bkt", key, id, 1, strings.NewReader(content), int64(len(content)),
		minio.PutObjectPartOptions{})
	_, err := s.from.CompleteMultipartUpload(ctx, "bkt", key, id, []minio.CompletePart{{PartNumber: 1, ETag: part.ETag}},
		minio.PutObjectOptions{})
	if err := errors.Join(ofUpload, ofPart, err); err != nil {
		s.t.Fatal(err)
	}
}

// TestNoRefusalPassesForASuccess lets the stores refuse each kind of request about objects in turn. The import then
// fails or is complete, and never deletes a copy of what the source still has.
func TestNoRefusalPassesForASuccess(t *testing.T) {
	testenv.Long(t)
	s := newStores(t)
	s.makeBucket("bkt", false)
	put(t, s.from, "bkt", "stays", "x", minio.PutObjectOptions{})
	s.must()
	var mu sync.Mutex
	refused, tried := "", map[string]bool{}
	network := roundTripper(func(r *http.Request) (*http.Response, error) {
		query := r.URL.Query()
		kind := fmt.Sprint(r.Method, r.URL.Host, r.URL.Path, slices.Sorted(maps.Keys(query)))
		mu.Lock()
		if refused == "" && !tried[kind] && (len(r.URL.Path) > len("/bkt/") || query.Has("prefix")) {
			refused, tried[kind] = kind, true
		}
		fails := kind == refused
		mu.Unlock()
		if fails {
			return (&httptest.ResponseRecorder{Code: http.StatusForbidden}).Result(), nil
		}
		return http.DefaultTransport.RoundTrip(r)
	})
	s.options.From.Transport, s.options.To.Transport, s.options.Delete = network, network, true
	for round := 0; round == 0 || refused != ""; round++ {
		refused = ""
		put(t, s.from, "bkt", "tagged", fmt.Sprint(round), minio.PutObjectOptions{UserTags: map[string]string{"a": "b"}})
		s.putInParts("parts", fmt.Sprint(round))
		if _, err := s.run(t.Context()); err == nil || refused == "" {
			s.same("bkt")
			if o, err := s.to.StatObject(t.Context(), "bkt", "tagged", minio.StatObjectOptions{}); o.UserTagCount != 1 {
				t.Errorf("the tag is lost: %v", err)
			}
		}
		etagOf(t, s.to, "stays")
		if t.Failed() {
			t.Fatalf("%q was refused", refused)
		}
	}
}

// The copy gets the ETag of its source whatever its bytes are, so no later comparison would find the damage.
func TestDamagedPartIsNotImported(t *testing.T) {
	s := newStores(t)
	s.makeBucket("bkt", false)
	s.putInParts("k", "content")
	s.options.Patience = time.Millisecond
	s.options.From.URL = proxy(t, s.options.From.URL, func(w http.ResponseWriter, r *http.Request) bool {
		damaged := r.Method == http.MethodGet && r.URL.Query().Has("partNumber")
		if damaged {
			fmt.Fprint(w, "c0ntent")
		}
		return damaged
	})
	if _, err := s.run(t.Context()); err == nil {
		t.Error("the import of a damaged object got no error, want one")
	} else if got := listing(t, s.to, "bkt"); got != nil {
		t.Errorf("imported objects = %v, want none", got)
	}
}

// A client writes just before the import replaces an earlier copy, or completes an upload.
func TestRacingWritesAreKept(t *testing.T) {
	s := newStores(t)
	s.makeBucket("bkt", false)
	put(t, s.from, "bkt", "replaced", "old", minio.PutObjectOptions{})
	s.must()
	put(t, s.from, "bkt", "replaced", "new", minio.PutObjectOptions{})
	s.putInParts("parts", "new")
	s.options.To.Transport = roundTripper(func(r *http.Request) (*http.Response, error) {
		if key, _ := strings.CutPrefix(r.URL.Path, "/bkt/"); r.Method == http.MethodPut && (key == "replaced" || key == "parts") {
			put(t, s.to, "bkt", key, "of a client", minio.PutObjectOptions{})
		}
		return http.DefaultTransport.RoundTrip(r)
	})
	s.differs("kept object bkt/parts: ", "kept object bkt/replaced: ")
}

// Dates have only whole seconds in some stores, so the client's object may be the newer one.
func TestWriteOfTheSameSecondIsKept(t *testing.T) {
	s := newStores(t)
	s.makeBucket("bkt", false)
	s.must()
	put(t, s.to, "bkt", "k", "of a client", minio.PutObjectOptions{})
	o, err := s.to.StatObject(t.Context(), "bkt", "k", minio.StatObjectOptions{})
	if err != nil {
		t.Fatal(err)
	}
	date := minio.AdvancedPutOptions{SourceMTime: o.LastModified, ReplicationRequest: true}
	put(t, s.from, "bkt", "k", "of the source", minio.PutObjectOptions{Internal: date})
	s.differs("kept object bkt/k: ")
}

func TestTagsOfOnlyOneStoreAreADifference(t *testing.T) {
	s := newStores(t)
	s.makeBucket("bkt", false)
	untagged := map[string]*minio.Core{"here": s.to, "there": s.from}
	for key := range untagged {
		put(t, s.from, "bkt", key, "x", minio.PutObjectOptions{UserTags: map[string]string{"a": "b"}})
	}
	s.must()
	for key, store := range untagged {
		if err := store.RemoveObjectTagging(t.Context(), "bkt", key, minio.RemoveObjectTaggingOptions{}); err != nil {
			t.Fatal(err)
		}
	}
	s.differs("different object bkt/here: tags", "different object bkt/there: tags")
}

func TestInterruptedImportLeavesVersioningSuspended(t *testing.T) {
	s := newStores(t)
	s.makeBucket("bkt", true)
	put(t, s.from, "bkt", "k", "x", minio.PutObjectOptions{})
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	if err := s.from.SuspendVersioning(ctx, "bkt"); err != nil {
		t.Fatal(err)
	}
	s.options.From.Transport = roundTripper(func(r *http.Request) (*http.Response, error) {
		if r.URL.Path == "/bkt/k" {
			interrupt()
		}
		return http.DefaultTransport.RoundTrip(r)
	})
	if _, err := s.run(ctx); err == nil {
		t.Error("the import claims to be complete")
	}
	if v, err := s.to.GetBucketVersioning(t.Context(), "bkt"); !v.Suspended() {
		t.Errorf("versioning is %q: %v", v.Status, err)
	}
}

// A listing may hide a version, so only the answer that the version does not exist permits a deletion.
func TestCopyStaysUntilTheSourceDeniesItsOriginal(t *testing.T) {
	testenv.Medium(t)
	s := newStores(t)
	s.makeBucket("bkt", true)
	old, err := s.from.Client.PutObject(t.Context(), "bkt", "k", strings.NewReader("x"), 1, minio.PutObjectOptions{})
	put(t, s.from, "bkt", "k", "new", minio.PutObjectOptions{})
	s.must()
	removal := minio.RemoveObjectOptions{VersionID: old.VersionID}
	if err := errors.Join(err, s.from.RemoveObject(t.Context(), "bkt", "k", removal)); err != nil {
		t.Fatal(err)
	}
	s.options.Delete, s.options.Patience = true, time.Millisecond
	for _, status := range []int{200, 403, 429, 500, 503, 404} {
		s.options.From.Transport = roundTripper(func(r *http.Request) (*http.Response, error) {
			if strings.ReplaceAll(r.URL.Query().Get("versionId"), "-", "") == old.VersionID {
				return (&httptest.ResponseRecorder{Code: status}).Result(), nil
			}
			return http.DefaultTransport.RoundTrip(r)
		})
		_, err := s.run(t.Context())
		if deleted := len(listing(t, s.to, "bkt")) < 2; deleted != (status == http.StatusNotFound) {
			t.Fatalf("status %d: %v: %q", status, err, s.problems)
		}
	}
}

// If the source does not tell its parts, the import reads ranges, which the ETag cannot verify.
func TestRangesAreCompleteAndOfOneObject(t *testing.T) {
	s := newStores(t)
	s.makeBucket("bkt", false)
	s.putInParts("short", "content")
	s.putInParts("replaced", "old")
	replace := sync.OnceFunc(func() { s.putInParts("replaced", "new") })
	s.options.From.URL = proxy(t, s.options.From.URL, func(w http.ResponseWriter, r *http.Request) bool {
		switch {
		case r.URL.Query().Has("partNumber"):
			http.Error(w, "<Error><Code>InvalidPart</Code></Error>", http.StatusBadRequest)
		case r.Header.Get("Range") == "":
			return false
		case r.URL.Path == "/bkt/short":
			fmt.Fprint(w, "con")
		default:
			replace()
			return false
		}
		return true
	})
	s.differs("missing object bkt/short: the parts have 3 bytes")
}
