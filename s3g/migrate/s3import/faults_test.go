package s3import_test

import (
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
		if etagOf(t, s.to, "stays"); t.Failed() {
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
	if _, err := s.run(t.Context()); err == nil || listing(t, s.to, "bkt") != nil {
		t.Errorf("the damaged object was imported: %v", err)
	}
}

// A client writes just before the import replaces an earlier copy, or completes an upload.
func TestLastMomentWritesAreKept(t *testing.T) {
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
