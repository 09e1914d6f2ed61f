package s3import_test

import (
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/conformance"
	"github.com/mini-ozone/mini-ozone/ozonetest"
	"github.com/mini-ozone/mini-ozone/s3g/migrate/s3import"
	"github.com/mini-ozone/mini-ozone/s3g/minio/api"
)

// A bucket is removed and created again without versions. None of its copies may stay readable as an older version.
func TestBucketLosesItsVersions(t *testing.T) {
	testenv.Medium(t)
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
	testenv.Medium(t)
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
		if err = errors.Join(err, s3import.RunFromExport(t.Context(), zipped, o, new(s3import.Progress))); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// The objects of a fork look like copies, but a client has made it. That holds even if the source gets its name.
func TestForkIsKept(t *testing.T) {
	testenv.Medium(t)
	s := newStores(t)
	s.makeBucket("bkt", false)
	put(t, s.from, "bkt", "k", "x", minio.PutObjectOptions{})
	s.must()
	r, _ := http.NewRequestWithContext(t.Context(), "PUT", s.options.To.URL+"/fork", nil)
	r.Header.Set("X-Amz-Fork-Source", "bkt")
	conformance.Signer{AccessKey: "ours", Secret: "secret"}.Header(r, conformance.SHA256(""))
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	if err := response.Body.Close(); err != nil {
		t.Fatal(err)
	}
	if response.StatusCode != http.StatusOK {
		t.Fatalf("fork: got %s, want 200", response.Status)
	}
	s.options.Delete, s.options.Overwrite = true, true
	s.differs("kept bucket fork: it is a fork")
	s.options.Accept = []string{"kept *"}
	s.must()
	s.makeBucket("fork", false)
	s.differs("missing bucket fork: a fork has its name here")
	if left := listing(t, s.to, "fork"); len(left) != 1 {
		t.Errorf("left: %q", left)
	}
}

// A client replaces a null version just before the import deletes it. Its object is empty, like the copy and the marker.
func TestWriteBeforeDeletion(t *testing.T) {
	testenv.Medium(t)
	for _, marker := range []bool{true, false} {
		s, ctx := newStores(t), t.Context()
		s.makeBucket("bkt", true)
		err := s.from.SuspendVersioning(ctx, "bkt")
		date := minio.AdvancedPutOptions{SourceMTime: time.Now().Add(-time.Hour), ReplicationRequest: true}
		for _, key := range []string{"raced", "unraced"} {
			put(t, s.from, "bkt", key, "", minio.PutObjectOptions{Internal: date})
			if marker {
				err = errors.Join(err, s.from.RemoveObject(ctx, "bkt", key, minio.RemoveObjectOptions{}))
			}
		}
		s.must()
		for _, key := range []string{"raced", "unraced"} {
			err = errors.Join(err, s.from.RemoveObject(ctx, "bkt", key, minio.RemoveObjectOptions{VersionID: "null"}))
		}
		if err != nil {
			t.Fatal(err)
		}
		s.options.To.URL = proxy(t, s.options.To.URL, func(_ http.ResponseWriter, r *http.Request) bool {
			if r.Method == http.MethodDelete && r.URL.Path == "/bkt/raced" {
				if err := s.to.SuspendVersioning(ctx, "bkt"); err != nil { // the import enables it while it copies
					t.Error(err)
				}
				put(t, s.to, "bkt", "raced", "", minio.PutObjectOptions{})
			}
			return false
		})
		s.options.Delete = true
		s.differs("deleted object bkt/unraced", "kept object bkt/raced (version null)")
	}
}

// A line names the null version if the key has others, and not in a bucket that never had versions.
func TestNullVersionIsNamed(t *testing.T) {
	s, ctx := newStores(t), t.Context()
	for _, bucket := range []string{"bkt", "gone"} {
		s.makeBucket(bucket, false)
		put(t, s.from, bucket, "k", "copy", minio.PutObjectOptions{})
	}
	s.must()
	if err := errors.Join(s.to.EnableVersioning(ctx, "bkt"), s.from.RemoveObject(ctx, "bkt", "k", minio.RemoveObjectOptions{}),
		s.from.RemoveObject(ctx, "gone", "k", minio.RemoveObjectOptions{}), s.from.RemoveBucket(ctx, "gone")); err != nil {
		t.Fatal(err)
	}
	put(t, s.to, "bkt", "k", "a client's", minio.PutObjectOptions{})
	s.options.Delete, s.options.Accept = true, []string{"kept *"}
	s.must()
	for _, want := range []string{"deleted object bkt/k (version null)", "deleted object gone/k"} {
		if !slices.Contains(s.problems, want) {
			t.Errorf("no %q in %q", want, s.problems)
		}
	}
}

// The source closes a public bucket with a policy that the destination refuses. The bucket must not stay public.
func TestRefusedPolicyEndsTheOldOne(t *testing.T) {
	s, ctx := newStores(t), t.Context()
	s.makeBucket("bkt", false)
	public := `{"Statement":[{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::bkt/*"}]}`
	if err := s.from.SetBucketPolicy(ctx, "bkt", public); err != nil {
		t.Fatal(err)
	}
	s.must()
	closed := strings.Replace(public, `"Effect"`, `"Condition":{"OnlyAtTheSource":{"aws:username":"x"}},"Effect"`, 1)
	s.options.From.Transport = roundTripper(func(r *http.Request) (*http.Response, error) {
		if r.URL.Query().Has("policy") {
			return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader(closed))}, nil
		}
		return http.DefaultTransport.RoundTrip(r)
	})
	s.options.Overwrite = true
	s.differs("missing setting policy of bkt: MalformedPolicy")
	if left, err := s.to.Client.GetBucketPolicy(ctx, "bkt"); err != nil {
		t.Error(err)
	} else if left != "" {
		t.Errorf("policy = %q, want none", left)
	}
	if want := "the earlier one was removed"; !strings.HasSuffix(s.problems[0], want) {
		t.Errorf("got the report %q, want it to end with %q", s.problems[0], want)
	}
}
