package s3import_test

import (
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/mini-ozone/mini-ozone/ozonetest"
	"github.com/mini-ozone/mini-ozone/s3g/migrate/s3import"
	"github.com/mini-ozone/mini-ozone/s3g/minio/api"
)

// A bucket is removed and created again without versions. None of its copies may stay readable as an older version.
func TestBucketLosesItsVersions(t *testing.T) {
	s, ctx := newStores(t), t.Context()
	s.makeBucket("other", false)
	s.makeBucket("bkt", true)
	for _, key := range []string{"gone", "gone", "again", "marked"} {
		put(t, s.from, "bkt", key, "secret", minio.PutObjectOptions{})
	}
	if err := s.from.RemoveObject(ctx, "bkt", "marked", minio.RemoveObjectOptions{}); err != nil {
		t.Fatal(err)
	}
	s.must()
	for o := range s.from.ListObjectsIter(ctx, "bkt", minio.ListObjectsOptions{WithVersions: true}) {
		if err := errors.Join(o.Err, s.from.RemoveObject(ctx, "bkt", o.Key, minio.RemoveObjectOptions{VersionID: o.VersionID})); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.from.RemoveBucket(ctx, "bkt"); err != nil {
		t.Fatal(err)
	}
	s.makeBucket("bkt", false)
	put(t, s.from, "bkt", "again", "public", minio.PutObjectOptions{})
	s.options.DryRun = true
	s.differs("extra object bkt/gone (version ", "extra object bkt/gone (version ", "extra object bkt/marked (delete marker ",
		"extra object bkt/marked (version ", "extra setting versioning", "outdated object bkt/again")
	s.options.DryRun, s.options.Delete = false, true
	s.must()
	s.same("bkt")

	// What a client has replaced is still the copy of the source's object, and the client's history is its own.
	if err := s.to.EnableVersioning(ctx, "bkt"); err != nil {
		t.Fatal(err)
	}
	put(t, s.to, "bkt", "again", "first", minio.PutObjectOptions{})
	put(t, s.to, "bkt", "again", "second", minio.PutObjectOptions{})
	s.differs("deleted setting versioning", "kept object bkt/again")
	if left := listing(t, s.to, "bkt"); len(left) != 3 {
		t.Errorf("left: %q", left)
	}
}

// No client has written the delete marker that a lifecycle rule puts over a copy.
func TestExpiredCopy(t *testing.T) {
	s, ctx := newStores(t), t.Context()
	s.options.To.URL = ozonetest.Start(t, ozonetest.Set("ozone.lifecycle.debug.day", "20ms")).Endpoint()
	s.to = clientOf(t, s.options.To)
	s.makeBucket("bkt", true)
	put(t, s.from, "bkt", "k", "x", minio.PutObjectOptions{})
	s.must()
	err := s3import.Set(ctx, s.options.To, "bkt", "lifecycle", `<LifecycleConfiguration><Rule><ID>r</ID><Status>Enabled</Status>
		<Filter></Filter><Expiration><Days>1</Days></Expiration></Rule></LifecycleConfiguration>`)
	if err != nil {
		t.Fatal(err)
	}
	tick, end := time.Tick(5*time.Millisecond), time.After(time.Minute)
	for len(listing(t, s.to, "bkt")) < 2 {
		select {
		case <-tick:
		case <-end:
			t.Fatal("the copy does not expire")
		}
	}
	s.options.DryRun = true
	s.differs("extra object bkt/k (delete marker ", "extra setting lifecycle")
}

// MinIO stores keys that Mini Ozone refuses.
func TestKeyWithControlCharacter(t *testing.T) {
	s := newStores(t)
	s.makeBucket("bkt", false)
	s.options.From.URL = proxy(t, s.options.From.URL, func(w http.ResponseWriter, r *http.Request) bool {
		if r.URL.Query().Has("list-type") {
			_, _ = io.Copy(w, strings.NewReader(`<ListBucketResult><EncodingType>url</EncodingType><Contents><Key>c%01</Key></Contents></ListBucketResult>`))
		}
		return r.URL.Query().Has("list-type")
	})
	s.differs(`unsupported object "bkt/c\x01": its key has a control character`)
}

// A user cannot be added until another one, whose name differs only in case, has been removed. One run does both.
func TestNameIsReused(t *testing.T) {
	to := ozonetest.Start(t, ozonetest.Secure(), ozonetest.Set("mini.s3g.root.access.key", "root"), ozonetest.Set("mini.s3g.root.secret.key", "root-password"))
	o := s3import.Options{To: s3import.Endpoint{URL: to.Endpoint(), AccessKey: "root", SecretKey: "root-password"}, Delete: true}
	for _, name := range []string{"zed", "Zed"} {
		users := api.NewIAM()
		users.Users[name] = api.User{SecretKey: "password", Status: api.Enabled}
		zipped, err := users.Zip()
		if err = errors.Join(err, s3import.Exported(t.Context(), zipped, o, new(s3import.Progress))); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}
