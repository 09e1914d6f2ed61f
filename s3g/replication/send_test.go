package replication

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/mini-ozone/mini-ozone/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
	"github.com/mini-ozone/mini-ozone/s3g/encryption"
	"github.com/mini-ozone/mini-ozone/s3g/s3client"
	"github.com/mini-ozone/mini-ozone/s3g/storage"
)

// scene is one change, with what the store and the target answer. At first the change comes from a scan, and the target
// has other bytes of the same size from the second before.
type scene struct {
	storage.Store
	target *ompb.ReplicationTarget
	change client.Unsent
	object client.Object
	err    error // of the lookup of the object

	header  http.Header
	content string
	status  map[string]int // by method; 0: 200
	writes  []string       // that the target has received
}

func newScene() *scene {
	s := &scene{change: client.Unsent{Key: "key", Scanned: true}, content: "THEM", status: map[string]int{},
		header: http.Header{"Content-Length": {"4"}, "Etag": {`"theirs"`}, "Content-Type": {"text/plain"}},
		target: &ompb.ReplicationTarget{BucketId: 1, Address: &ompb.TargetAddress{Bucket: "bucket"},
			Rules: []*ompb.ReplicationRule{{Deletes: true, DeleteMarkers: true}}}}
	s.object.Bucket.ID, s.object.Size, s.object.ETag, s.object.Modified = 1, 4, "ours", time.Unix(1_700_000_000, 5e8)
	s.object.Meta.Headers = map[string]string{"Content-Type": "text/plain"}
	s.dated(-time.Second)
	return s
}

// dated sets the date at the target, in relation to the one here. The header has only whole seconds.
func (s *scene) dated(later time.Duration) {
	s.header.Set("Last-Modified", s.object.Modified.Add(later).UTC().Format(http.TimeFormat))
}

func (s *scene) deleted() { s.change.Removed, s.err = true, ozerr.KeyNotFound }

func (s *scene) versioned() {
	s.target.Address.Versions, s.change.VersionID = true, "01234567-0123-0123-0123-0123456789ab"
}

func (s *scene) Submit(context.Context, *ompb.Request) (*ompb.Response, error) {
	return &ompb.Response{Result: &ompb.Response_Unsent{Unsent: &ompb.UnsentList{Target: s.target}}}, nil
}

func (s *scene) GetObject(context.Context, client.KeyRef, string) (client.Object, error) {
	return s.object, s.err
}

type readyReader struct{ *strings.Reader }

func (readyReader) Ready() error { return nil }
func (readyReader) Close() error { return nil }

func (s *scene) ReadObject(context.Context, client.Object, int64, int64) client.Reader {
	return readyReader{strings.NewReader("OURS")}
}

// RoundTrip is the target. Like MinIO, it drops a slash at the beginning of a key.
func (s *scene) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	maps.Copy(w.Header(), s.header)
	w.WriteHeader(cmp.Or(s.status[r.Method], http.StatusOK))
	switch {
	case r.Method == http.MethodPost:
		fmt.Fprint(w, "<InitiateMultipartUploadResult><Key>key</Key><UploadId>1</UploadId></InitiateMultipartUploadResult>")
	case r.Method == http.MethodGet:
		fmt.Fprint(w, s.content)
	case r.Method != http.MethodHead && !r.URL.Query().Has("uploadId"):
		s.writes = append(s.writes, r.Method)
	}
	return w.Result(), nil
}

// outcome sends the change, and returns the writes, followed by "done" or "failed".
func (s *scene) outcome(t *testing.T) string {
	om := client.New(s, nil, client.DefaultConfig())
	defer om.Close()
	target, _, listed := om.ListUnsent(t.Context(), &client.Target{}, false, nil)
	remote, err := s3client.New(s3client.Endpoint{URL: "http://target", AccessKey: "key", SecretKey: "secret",
		Region: "region", Transport: s}, minio.BucketLookupPath, 1)
	if err := errors.Join(listed, err); err != nil {
		t.Fatal(err)
	}
	to := &sender{Service: &Service{Store: s, Encryption: encryption.New(encryption.MasterKeys{}, s, nil)},
		lease: t.Context(), remote: remote}
	to.target.Store(&target)
	if _, err := to.send(t.Context(), s.change); err != nil {
		return strings.Join(append(s.writes, "failed"), " ")
	}
	return strings.Join(append(s.writes, "done"), " ")
}

// TestWhatChangesTheTarget: nothing is replaced or deleted in doubt, and no change that is left undone counts as done.
func TestWhatChangesTheTarget(t *testing.T) {
	for _, c := range []struct {
		name, want string
		prepare    func(*scene)
	}{
		{"an older object", "PUT done", func(*scene) {}},
		{"a newer object", "failed", func(s *scene) { s.dated(time.Second) }},
		{"a newer object of the same second", "failed", func(s *scene) { s.dated(time.Millisecond) }},
		{"an object without a date", "failed", func(s *scene) { s.header.Del("Last-Modified") }},
		{"a newer copy", "done", func(s *scene) { s.content = "OURS"; s.dated(time.Hour) }},
		{"a newer, unreadable object", "failed", func(s *scene) { s.status["GET"] = 500; s.dated(time.Hour) }},
		{"a new write here", "PUT done", func(s *scene) { s.change.Written = true; s.dated(time.Hour) }},
		{"no object", "PUT done", func(s *scene) { s.status["HEAD"] = 404 }},
		{"a forbidden lookup", "failed", func(s *scene) { s.status["HEAD"] = 403 }},
		{"a failed lookup", "failed", func(s *scene) { s.status["HEAD"] = 500 }},
		{"a failed write", "PUT failed", func(s *scene) { s.status["PUT"] = 500 }},
		{"another version with the id", "failed", (*scene).versioned},
		{"the same after a write", "PUT failed", func(s *scene) { s.versioned(); s.change.Written, s.status["PUT"] = true, 412 }},
		{"a copy that gets another id", "PUT failed", func(s *scene) { s.versioned(); s.change.Written = true }},
		{"an object with the id of a marker", "failed", func(s *scene) { s.versioned(); s.object.DeleteMarker = true }},
		{"a key that the target changes", "failed", func(s *scene) { s.change.Key = "/key" }},
		{"a deletion", "DELETE done", (*scene).deleted},
		{"a failed deletion", "DELETE failed", func(s *scene) { s.deleted(); s.status["DELETE"] = 500 }},
		{"a deletion while om is away", "failed", func(s *scene) { s.deleted(); s.err = ozerr.Unavailable }},
		{"a deletion of a key that the target changes", "done", func(s *scene) { s.deleted(); s.change.Key = "/key" }},
		{"a deletion outside of the rule", "done", func(s *scene) { s.deleted(); s.target.Rules[0].Prefix = "other" }},
		{"a deletion and a new object", "PUT done", func(s *scene) { s.change.Removed = true }},
		{"an object that has only expired", "done", func(s *scene) { s.err = ozerr.KeyNotFound }},
		{"a deleted bucket", "done", func(s *scene) { s.deleted(); s.err = ozerr.BucketNotFound }},
		{"a new bucket with the same name", "done", func(s *scene) { s.object.Bucket.ID++ }},
	} {
		s := newScene()
		c.prepare(s)
		if got := s.outcome(t); got != c.want {
			t.Errorf("%s: %s, want %s", c.name, got, c.want)
		}
	}
}

func TestMergedChangesLoseNothing(t *testing.T) {
	for place := range 3 {
		rows := slices.Repeat([]client.Unsent{{Scanned: true}}, 3)
		rows[place] = client.Unsent{Written: true, Removed: true, Date: time.Unix(1, 0)}
		if all := merge(rows); !all.Written || !all.Removed || all.Scanned || all.Date.IsZero() {
			t.Errorf("change %d is lost in %+v", place, all)
		}
	}
}

func TestPartsCoverAHugeObject(t *testing.T) {
	for _, size := range []int64{maxPut + 1, 2 * maxPut, 3*maxPut - 1} {
		left := size
		for _, part := range (&version{Version: s3client.Version{Size: size}}).parts() {
			left -= part.Size
		}
		if left != 0 {
			t.Errorf("%d of %d bytes are in no part", left, size)
		}
	}
}
