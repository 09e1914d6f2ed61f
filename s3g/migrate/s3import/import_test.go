package s3import_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/encrypt"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/conformance"
	"github.com/mini-ozone/mini-ozone/ozonetest"
	"github.com/mini-ozone/mini-ozone/s3g/migrate/s3import"
)

// stores are a source and a destination, with a client of each.
type stores struct {
	t        *testing.T
	from, to *minio.Core
	options  s3import.Options
	problems []string
}

func newStores(t *testing.T) *stores {
	s := &stores{t: t}
	s.options = s3import.Options{
		From: s3import.Endpoint{URL: ozonetest.Start(t).Endpoint(), AccessKey: "theirs", SecretKey: "secret"},
		To:   s3import.Endpoint{URL: ozonetest.Start(t).Endpoint(), AccessKey: "ours", SecretKey: "secret"}, Threads: 4, Patience: 10 * time.Second,
		Report: func(d s3import.Difference) { s.problems = append(s.problems, d.String()) },
	}
	s.from, s.to = clientOf(t, s.options.From), clientOf(t, s.options.To)
	return s
}

func clientOf(t *testing.T, e s3import.Endpoint) *minio.Core {
	t.Helper()
	c, err := minio.NewCore(strings.TrimPrefix(e.URL, "http://"), &minio.Options{Creds: credentials.NewStaticV4(e.AccessKey, e.SecretKey, ""), Region: "us-east-1"})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// run runs an import. It returns the counters, and stores the problems in order.
func (s *stores) run(ctx context.Context) (*s3import.Progress, error) {
	s.problems = nil
	p := new(s3import.Progress)
	err := s3import.Run(ctx, s.options, p)
	slices.Sort(s.problems)
	return p, err
}

// must runs an import that must succeed completely.
func (s *stores) must() *s3import.Progress {
	s.t.Helper()
	p, err := s.run(s.t.Context())
	if err != nil {
		s.t.Fatalf("%v: %s", err, s.problems)
	}
	return p
}

// differs runs an import that must end with these differences. They are sorted, and may lack the end of their lines.
func (s *stores) differs(want ...string) {
	s.t.Helper()
	if _, err := s.run(s.t.Context()); !errors.Is(err, s3import.Incomplete) {
		s.t.Fatalf("error = %v, want %v; differences: %q", err, s3import.Incomplete, s.problems)
	}
	if !slices.EqualFunc(s.problems, want, strings.HasPrefix) {
		s.t.Fatalf("got the differences\n%s\nwant\n%s", strings.Join(s.problems, "\n"), strings.Join(want, "\n"))
	}
}

// answerSettings makes the source answer with these documents, by their query parameters.
func (s *stores) answerSettings(documents map[string]string) {
	s.watchSource(func(w http.ResponseWriter, r *http.Request) bool {
		for name, document := range documents {
			if r.URL.Query().Has(name) {
				_, _ = io.WriteString(w, document)
				return true
			}
		}
		return false
	})
}

// watchSource calls f before each request to the source.
func (s *stores) watchSource(f func(http.ResponseWriter, *http.Request) (answered bool)) {
	source := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: s.from.EndpointURL().Host})
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !f(w, r) {
			source.ServeHTTP(w, r)
		}
	}))
	s.t.Cleanup(server.Close)
	s.options.From.URL = server.URL
}

func (s *stores) makeBucket(name string, versioned bool) {
	s.t.Helper()
	if err := s.from.MakeBucket(s.t.Context(), name, minio.MakeBucketOptions{}); err != nil {
		s.t.Fatal(err)
	}
	if versioned {
		if err := s.from.EnableVersioning(s.t.Context(), name); err != nil {
			s.t.Fatal(err)
		}
	}
}

func put(t *testing.T, c *minio.Core, bucket, key, content string, o minio.PutObjectOptions) {
	t.Helper()
	if _, err := c.Client.PutObject(t.Context(), bucket, key, strings.NewReader(content), int64(len(content)), o); err != nil {
		t.Fatal(err)
	}
}

// listing returns a description of all versions of a bucket, the newest of each key first. It
// has the dates, because an import keeps them, but not the ids.
func listing(t *testing.T, c *minio.Core, bucket string) (out []string) {
	t.Helper()
	for o := range c.ListObjectsIter(t.Context(), bucket, minio.ListObjectsOptions{Recursive: true, WithVersions: true}) {
		if o.Err != nil {
			t.Fatal(o.Err)
		}
		out = append(out, fmt.Sprint(o.Key, " ", o.Size, " ", o.ETag, " ", o.IsDeleteMarker, o.IsLatest, o.LastModified.UTC()))
	}
	return out
}

// same compares the listings of a bucket in both stores.
func (s *stores) same(bucket string) {
	s.t.Helper()
	from, to := listing(s.t, s.from, bucket), listing(s.t, s.to, bucket)
	if !slices.Equal(from, to) {
		s.t.Errorf("%s: the destination has\n%s\nwant, as in the source,\n%s", bucket, strings.Join(to, "\n"), strings.Join(from, "\n"))
	}
	if len(from) == 0 {
		s.t.Errorf("%s: the source is empty, want objects to compare", bucket)
	}
}

func random(size int) string {
	b := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{1}).Read(b)
	return string(b)
}

// Objects are copied with all their properties, under any key.
func TestObjects(t *testing.T) {
	s := newStores(t)
	s.makeBucket("photos", false)
	rich := minio.PutObjectOptions{
		ContentType: "text/x-poem", ContentEncoding: "gzip", ContentLanguage: "de", CacheControl: "max-age=5", ContentDisposition: `attachment; filename="x"`,
		UserMetadata: map[string]string{"Colour": "gr\u00fcn", "Empty": ""}, UserTags: map[string]string{"a b": "c=d@e"},
	}
	put(t, s.from, "photos", "rich", "content", rich)
	keys := []string{"empty", "a b+c%20d", "dir/", "dir/x", "dir/x/y", "/lead", "a//b", "../up", ".", "ü/日本", "q?x=1&y#z", strings.Repeat("k", 1000), "line\tbreak"}
	for i, key := range keys {
		put(t, s.from, "photos", key, strings.Repeat("x", i), minio.PutObjectOptions{})
	}
	p := s.must()
	s.same("photos")
	if got, want := p.Copied.Load(), int64(len(keys)+1); got != want {
		t.Errorf("copied objects: got %v, want %v", got, want)
	}
	if got := p.Present.Load(); got != 0 {
		t.Errorf("present objects: got %v, want 0", got)
	}
	if got := p.Unchecked.Load(); got != 0 {
		t.Errorf("unchecked objects: got %v, want 0", got)
	}
	want, err := s.from.StatObject(t.Context(), "photos", "rich", minio.StatObjectOptions{})
	if err != nil {
		t.Fatal(err)
	}
	got, err := s.to.StatObject(t.Context(), "photos", "rich", minio.StatObjectOptions{})
	if err != nil {
		t.Fatal(err)
	}
	if got.ReplicationStatus != "REPLICA" {
		t.Errorf("replication status %q", got.ReplicationStatus)
	}
	got.ReplicationStatus = ""
	for _, o := range []*minio.ObjectInfo{&want, &got} { // these differ in every response
		for _, name := range []string{"Date", "X-Amz-Request-Id", "X-Amz-Id-2", "X-Amz-Replication-Status"} {
			o.Headers.Del(name)
		}
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got  %+v\nwant %+v", got, want)
	}
	if got.ContentType != "text/x-poem" {
		t.Errorf("got the content type %q, want text/x-poem", got.ContentType)
	}
	if got.UserMetadata["Colour"] == "" {
		t.Errorf("got the metadata %v, want a Colour", got.UserMetadata)
	}
	tagged, err := s.to.GetObjectTagging(t.Context(), "photos", "rich", minio.GetObjectTaggingOptions{})
	if err != nil {
		t.Error(err)
	} else if got := tagged.ToMap()["a b"]; got != "c=d@e" {
		t.Errorf("the tag 'a b' = %q, want %q", got, "c=d@e")
	}

	// A second import copies nothing. The next one copies only objects that have changed, or
	// were deleted here.
	again := s.must()
	if got := again.Copied.Load(); got != 0 {
		t.Errorf("copied objects in the second import: got %v, want 0", got)
	}
	if got, want := again.Present.Load(), int64(len(keys)+1); got != want {
		t.Errorf("present objects in the second import: got %v, want %v", got, want)
	}
	if got := again.CopiedBytes.Load(); got != 0 {
		t.Errorf("copied bytes in the second import: got %v, want 0", got)
	}
	put(t, s.from, "photos", "rich", "changed", rich)
	put(t, s.to, "photos", "dir/x", "newer here", minio.PutObjectOptions{})
	put(t, s.to, "photos", "only here", "x", minio.PutObjectOptions{})
	if err := s.to.RemoveObject(t.Context(), "photos", "empty", minio.RemoveObjectOptions{}); err != nil {
		t.Fatal(err)
	}
	s.differs("kept object photos/dir/x: ", "kept object photos/only here: ")
	put(t, s.from, "photos", "rich", "changed again", rich)
	s.options.Accept = []string{"kept *"}
	if p := s.must(); p.Copied.Load() != 1 {
		t.Errorf("the last import: Copied = %v, want 1", p.Copied.Load())
	} else if p.Present.Load() != int64(len(keys)) {
		t.Errorf("the last import: Present = %v, want %v", p.Present.Load(), len(keys))
	}
	if o, err := s.to.StatObject(t.Context(), "photos", "dir/x", minio.StatObjectOptions{}); err != nil {
		t.Errorf("the object that is newer here: %v", err)
	} else if o.Size != int64(len("newer here")) {
		t.Errorf("the object that is newer here: o.Size = %v, want %v", o.Size, len("newer here"))
	}
}

// Versions and delete markers keep their order, even if some are added between two imports.
func TestVersions(t *testing.T) {
	testenv.Medium(t)
	s := newStores(t)
	s.makeBucket("docs", true)
	remove := func(key string) {
		if err := s.from.RemoveObject(t.Context(), "docs", key, minio.RemoveObjectOptions{}); err != nil {
			t.Fatal(err)
		}
	}
	for _, content := range []string{"one", "two", "one", "one"} {
		put(t, s.from, "docs", "k", content, minio.PutObjectOptions{UserTags: map[string]string{"is": content}})
	}
	remove("k")
	remove("marker only")
	put(t, s.from, "docs", "k", "three", minio.PutObjectOptions{})
	put(t, s.from, "docs", "deleted", "x", minio.PutObjectOptions{})
	remove("deleted")
	s.must()
	s.same("docs")
	put(t, s.from, "docs", "k", "two", minio.PutObjectOptions{})
	put(t, s.from, "docs", "deleted", "y", minio.PutObjectOptions{})
	remove("deleted")
	p := s.must()
	if p.Copied.Load() != 3 {
		t.Errorf("the second import: Copied = %v, want 3", p.Copied.Load())
	}
	if p.Present.Load() != 9 {
		t.Errorf("the second import: Present = %v, want 9", p.Present.Load())
	}
	s.same("docs")
}

// Multipart objects keep their parts, and therefore their ETags.
func TestMultipart(t *testing.T) {
	testenv.Medium(t)
	s := newStores(t)
	s.makeBucket("big", false)
	content := random(11<<20 + 1)
	put(t, s.from, "big", "three parts", content, minio.PutObjectOptions{PartSize: 5 << 20, UserMetadata: map[string]string{"A": "b"}})
	put(t, s.from, "big", "one part", content, minio.PutObjectOptions{DisableMultipart: true})
	p := s.must()
	s.same("big")
	if p.CopiedBytes.Load() != int64(2*len(content)) {
		t.Errorf("CopiedBytes = %v, want %v", p.CopiedBytes.Load(), 2*len(content))
	} else if p.Unchecked.Load() != 0 {
		t.Errorf("Unchecked = %v, want 0", p.Unchecked.Load())
	}
	for _, key := range []string{"three parts", "one part"} {
		body, info, _, err := s.to.GetObject(t.Context(), "big", key, minio.GetObjectOptions{})
		if err != nil {
			t.Fatal(err)
		}
		got, err := io.ReadAll(body)
		if err != nil {
			t.Errorf("%s: %v", key, err)
		} else if string(got) != content {
			t.Errorf("%s: got %d bytes that differ from the %d written", key, len(got), len(content))
		}
		if key == "three parts" {
			if !strings.HasSuffix(info.ETag, "-3") {
				t.Errorf("ETag = %q, want it to end with -3", info.ETag)
			}
			if info.UserMetadata["A"] != "b" {
				t.Errorf("metadata A = %q, want %q", info.UserMetadata["A"], "b")
			}
		}
	}
}

// Part numbers need not be consecutive. Such objects keep their content and ETags too.
func TestPartNumbersWithGaps(t *testing.T) {
	testenv.Medium(t)
	s := newStores(t)
	s.makeBucket("big", false)
	content := random(8 << 20)
	for key, numbers := range map[string][]int{"without 1": {2, 5}, "without 2": {1, 3}} {
		id, err := s.from.NewMultipartUpload(t.Context(), "big", key, minio.PutObjectOptions{})
		if err != nil {
			t.Fatal(err)
		}
		var parts []minio.CompletePart
		for _, n := range numbers {
			part, err := s.from.PutObjectPart(t.Context(), "big", key, id, n, strings.NewReader(content), int64(len(content)), minio.PutObjectPartOptions{})
			if err != nil {
				t.Fatal(err)
			}
			parts = append(parts, minio.CompletePart{PartNumber: n, ETag: part.ETag})
		}
		if _, err := s.from.CompleteMultipartUpload(t.Context(), "big", key, id, parts, minio.PutObjectOptions{}); err != nil {
			t.Fatal(err)
		}
	}
	if p := s.must(); p.Unchecked.Load() != 0 {
		t.Errorf("%d unchecked", p.Unchecked.Load())
	}
	s.same("big")
}

// An object to which small parts were appended is copied, although no upload can have such parts.
func TestAppended(t *testing.T) {
	s := newStores(t)
	s.makeBucket("logs", false)
	put(t, s.from, "logs", "k", "first ", minio.PutObjectOptions{})
	c, err := minio.New(strings.TrimPrefix(s.options.From.URL, "http://"), &minio.Options{Creds: credentials.NewStaticV4("theirs", "secret", ""), TrailingHeaders: true})
	if err != nil {
		t.Fatal(err)
	}
	for _, line := range []string{"second ", "third"} {
		if _, err := c.AppendObject(t.Context(), "logs", "k", strings.NewReader(line), int64(len(line)), minio.AppendObjectOptions{}); err != nil {
			t.Fatal(err)
		}
	}
	s.must()
	s.same("logs")
	body, _, _, err := s.to.GetObject(t.Context(), "logs", "k", minio.GetObjectOptions{})
	if err != nil {
		t.Fatal(err)
	}
	defer body.Close()
	if got, err := io.ReadAll(body); err != nil {
		t.Error(err)
	} else if string(got) != "first second third" {
		t.Errorf("got %q, want %q", got, "first second third")
	}
}

// The settings of a bucket are copied with it. Those that this store refuses are reported.
func TestSettings(t *testing.T) {
	s := newStores(t)
	ctx, days, governance := t.Context(), uint(3), minio.Governance
	if err := s.from.MakeBucket(ctx, "conf", minio.MakeBucketOptions{ObjectLocking: true}); err != nil {
		t.Fatal(err)
	}
	put(t, s.from, "conf", "free", "x", minio.PutObjectOptions{})
	unit := minio.Days
	if err := s.from.SetObjectLockConfig(ctx, "conf", &governance, &days, &unit); err != nil {
		t.Fatal(err)
	}
	until := time.Now().Add(time.Hour).UTC().Truncate(time.Second)
	put(t, s.from, "conf", "held", "x", minio.PutObjectOptions{Mode: minio.Compliance, RetainUntilDate: until, LegalHold: minio.LegalHoldEnabled, SendContentMd5: true})
	documents := map[string]string{
		"policy":    `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::conf/*"}]}`,
		"lifecycle": `<LifecycleConfiguration><Rule><ID>r</ID><Status>Enabled</Status><Filter><Prefix>tmp/</Prefix></Filter><Expiration><Days>1</Days></Expiration></Rule></LifecycleConfiguration>`,
		"cors":      `<CORSConfiguration><CORSRule><AllowedMethod>GET</AllowedMethod><AllowedOrigin>*</AllowedOrigin></CORSRule></CORSConfiguration>`,
		"tagging":   `<Tagging><TagSet><Tag><Key>team</Key><Value>red</Value></Tag></TagSet></Tagging>`,
	}
	for name, doc := range documents {
		if err := s3import.Set(ctx, s.options.From, "conf", name, doc); err != nil {
			t.Fatal(name, err)
		}
	}
	s.must()
	s.must() // the default retention and the rules already exist here
	s.same("conf")
	for _, name := range []string{"policy", "lifecycle", "cors", "tagging", "object-lock", "versioning"} {
		want, err := s3import.Setting(ctx, s.options.From, "conf", name)
		if err != nil {
			t.Fatal(err)
		}
		got, err := s3import.Setting(ctx, s.options.To, "conf", name)
		switch {
		case err != nil:
			t.Errorf("%s: %v", name, err)
		case got == nil:
			t.Errorf("%s is missing, want %s", name, want)
		case !bytes.Equal(got, want):
			t.Errorf("%s is %s, want %s", name, got, want)
		}
	}
	mode, date, err := s.to.GetObjectRetention(ctx, "conf", "held", "")
	if err != nil {
		t.Fatal(err)
	}
	if got, want := *mode, minio.Compliance; got != want {
		t.Errorf("retention mode: got %v, want %v", got, want)
	}
	if !date.Equal(until) {
		t.Errorf("retained until %v, want %v", date, until)
	}
	if _, _, err := s.to.GetObjectRetention(ctx, "conf", "free", ""); minio.ToErrorResponse(err).Code != "NoSuchObjectLockConfiguration" {
		t.Errorf("the object without a retention got one: %v", err)
	}
}

// What this store does not have is reported, and has to be accepted. Rules keep their
// other actions.
func TestSettingsOfOtherStores(t *testing.T) {
	s := newStores(t)
	s.makeBucket("bkt", false)
	put(t, s.from, "bkt", "k", "x", minio.PutObjectOptions{})
	documents := map[string]string{
		"replication": `<ReplicationConfiguration><Role>r</Role><Rule><ID>r</ID></Rule></ReplicationConfiguration>`,
		"lifecycle": `<LifecycleConfiguration><ExpiryUpdatedAt>2025-01-02T03:04:05Z</ExpiryUpdatedAt>
			<Rule><ID>move</ID><Status>Enabled</Status><Filter></Filter><Transition><Days>1</Days><StorageClass>COLD</StorageClass></Transition></Rule>
			<Rule><ID>a&amp;b</ID><Status>Enabled</Status><Filter><Prefix>tmp/</Prefix></Filter><Expiration><Days>9</Days></Expiration>
				<DelMarkerExpiration><Days>3</Days></DelMarkerExpiration>
				<NoncurrentVersionExpiration><NewerNoncurrentVersions>5</NewerNoncurrentVersions></NoncurrentVersionExpiration></Rule>
			<Rule><ID>many</ID><Status>Enabled</Status><Filter></Filter><NoncurrentVersionExpiration><NewerNoncurrentVersions>101</NewerNoncurrentVersions></NoncurrentVersionExpiration></Rule></LifecycleConfiguration>`,
	}
	s.options.From.URL = proxy(t, s.options.From.URL, func(w http.ResponseWriter, r *http.Request) bool {
		for name, doc := range documents {
			if r.URL.Query().Has(name) {
				_, _ = io.WriteString(w, doc)
				return true
			}
		}
		return false
	})
	s.differs(
		`unsupported DelMarkerExpiration of the lifecycle rule "a&b" of bkt`,
		`unsupported NoncurrentVersionExpiration of the lifecycle rule "many" of bkt`,
		`unsupported Transition of the lifecycle rule "move" of bkt`,
		`unsupported setting replication of bkt`,
	)
	s.options.Accept = s.problems
	s.must()
	rules, err := s.to.GetBucketLifecycle(t.Context(), "bkt")
	if err != nil {
		t.Fatal(err)
	}
	if len(rules.Rules) != 1 {
		t.Fatalf("got the rules %v, want 1", rules.Rules)
	}
	rule := rules.Rules[0]
	if got, want := rule.ID, "a&b"; got != want {
		t.Errorf("id of the rule: got %q, want %q", got, want)
	}
	if got := rule.Expiration.Days; got != 9 {
		t.Errorf("days until the expiration: got %v, want 9", got)
	}
	if got := rule.NoncurrentVersionExpiration.NewerNoncurrentVersions; got != 5 {
		t.Errorf("noncurrent versions to keep: got %v, want 5", got)
	}
}

// A bucket that exists here with another access key is used if that is allowed, as always in open mode.
func TestExistingBucket(t *testing.T) {
	s := newStores(t)
	s.makeBucket("bkt", true)
	put(t, s.from, "bkt", "k", "x", minio.PutObjectOptions{})
	other := s.options.To
	other.AccessKey = "another"
	if err := clientOf(t, other).MakeBucket(t.Context(), "bkt", minio.MakeBucketOptions{}); err != nil {
		t.Fatal(err)
	}
	s.must()
	s.same("bkt")
}

// A document without elements does not count as a setting, even if it has comments.
func TestCommentedSetting(t *testing.T) {
	s := newStores(t)
	s.makeBucket("bkt", false)
	put(t, s.from, "bkt", "k", "x", minio.PutObjectOptions{})
	s.options.From.URL = proxy(t, s.options.From.URL, func(w http.ResponseWriter, r *http.Request) bool {
		if !r.URL.Query().Has("logging") {
			return false
		}
		_, _ = io.WriteString(w, "<BucketLoggingStatus><!-- <LoggingEnabled><TargetBucket>b</TargetBucket></LoggingEnabled> --></BucketLoggingStatus>")
		return true
	})
	s.must()
}

// proxy passes requests to a store, unless refuse answers them.
func proxy(t *testing.T, store string, refuse func(w http.ResponseWriter, r *http.Request) bool) string {
	t.Helper()
	target, err := url.Parse(store)
	if err != nil {
		t.Fatal(err)
	}
	pass := &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		r.SetURL(target)
		r.Out.Host = r.In.Host // the signature includes it
	}, ErrorHandler: func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) }}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !refuse(w, r) {
			pass.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(server.Close)
	return server.URL
}

// If the source closes a connection, the import retries. If the source stays unavailable, the
// import ends with an error, and the next one copies the rest.
func TestSourceFails(t *testing.T) {
	testenv.Medium(t)
	s := newStores(t)
	s.makeBucket("bkt", false)
	const objects = 40
	for i := range objects {
		put(t, s.from, "bkt", fmt.Sprint("k", i), strings.Repeat("x", 1000+i), minio.PutObjectOptions{})
	}
	var down atomic.Bool
	var gets atomic.Int64
	direct := s.options.From.URL
	s.options.From.URL = proxy(t, direct, func(w http.ResponseWriter, r *http.Request) bool {
		isObject := r.Method == http.MethodGet && strings.HasPrefix(r.URL.Path, "/bkt/k")
		if isObject && gets.Add(1) == 20 {
			down.Store(true)
		}
		if isObject && gets.Load()%5 == 1 { // the body is truncated
			w.Header().Set("Content-Length", "1000")
			_, _ = w.Write([]byte("xxx"))
			panic(http.ErrAbortHandler)
		}
		if down.Load() {
			panic(http.ErrAbortHandler)
		}
		return false
	})
	s.options.Patience = 2 * time.Second
	p, err := s.run(t.Context())
	if !errors.Is(err, ozerr.Unavailable) {
		t.Fatalf("error = %v, want %v", err, ozerr.Unavailable)
	}
	if len(s.problems) > 0 {
		t.Fatalf("got the problems %v, want none", s.problems)
	}
	first := p.Copied.Load()
	if first == 0 || first >= objects {
		t.Fatalf("copied %d objects, want some but not all of %d", first, objects)
	}
	s.options.From.URL = direct
	if p := s.must(); p.Copied.Load() != objects-first {
		t.Errorf("the second import: Copied = %v, want %v", p.Copied.Load(), objects-first)
	} else if p.Present.Load() != first {
		t.Errorf("the second import: Present = %v, want %v", p.Present.Load(), first)
	}
	s.same("bkt")
}

// An object that cannot be read is reported with the reason. The others are copied.
func TestUnreadableObject(t *testing.T) {
	s := newStores(t)
	s.makeBucket("bkt", false)
	for _, key := range []string{"good", "bad", "worse"} {
		put(t, s.from, "bkt", key, key, minio.PutObjectOptions{})
	}
	s.options.From.URL = proxy(t, s.options.From.URL, func(w http.ResponseWriter, r *http.Request) bool {
		switch {
		case r.URL.Path == "/bkt/bad" && r.Method == http.MethodGet:
			w.WriteHeader(http.StatusForbidden)
			_, _ = io.WriteString(w, "<Error><Code>InvalidObjectState</Code><Message>It is archived.</Message></Error>")
			return true
		case r.URL.Path == "/bkt/worse" && r.Method == http.MethodGet: // the bytes do not match the ETag
			w.Header().Set("Etag", `"`+strings.Repeat("0", 32)+`"`)
			_, _ = io.WriteString(w, "w0rse")
			return true
		}
		return false
	})
	s.options.Patience = 2 * time.Second
	s.differs("missing object bkt/bad: InvalidObjectState: It is archived.", "missing object bkt/worse: BadDigest")
	if l := listing(t, s.to, "bkt"); len(l) != 1 {
		t.Errorf("got the objects %v, want 1", l)
	} else if !strings.HasPrefix(l[0], "good ") {
		t.Errorf("object = %q, want it to start with %q", l[0], "good ")
	}
}

// If objects change while they are copied, the last version is copied. Objects that clients write
// here in the meantime are not replaced.
func TestChangesDuringTheImport(t *testing.T) {
	s := newStores(t)
	s.makeBucket("bkt", false)
	for _, key := range []string{"changes", "deleted", "switched"} {
		put(t, s.from, "bkt", key, "old", minio.PutObjectOptions{})
	}
	var once sync.Once
	direct := s.options.From.URL
	s.options.From.URL = proxy(t, direct, func(_ http.ResponseWriter, r *http.Request) bool {
		if r.Method == http.MethodGet && strings.HasPrefix(r.URL.Path, "/bkt/") && len(r.URL.Path) > 5 {
			once.Do(func() {
				put(t, s.from, "bkt", "changes", "new content", minio.PutObjectOptions{})
				put(t, s.to, "bkt", "switched", "written by a client", minio.PutObjectOptions{})
				if err := s.from.RemoveObject(t.Context(), "bkt", "deleted", minio.RemoveObjectOptions{}); err != nil {
					t.Error(err)
				}
			})
		}
		return false
	})
	s.differs("kept object bkt/switched: ")
	for key, size := range map[string]int{"changes": len("new content"), "switched": len("written by a client")} {
		if o, err := s.to.StatObject(t.Context(), "bkt", key, minio.StatObjectOptions{}); err != nil {
			t.Errorf("%s: %v", key, err)
		} else if o.Size != int64(size) {
			t.Errorf("%s: o.Size = %v, want %v", key, o.Size, size)
		}
	}
}

// Keys that listings hide, as MinIO's do with x/y while x exists, are copied from a list.
func TestHiddenKeys(t *testing.T) {
	testenv.Medium(t)
	s := newStores(t)
	s.makeBucket("bkt", false)
	for _, key := range []string{"x", "x/y", "z"} {
		put(t, s.from, "bkt", key, key, minio.PutObjectOptions{UserTags: map[string]string{"k": "v"}})
	}
	s.options.From.URL = proxy(t, s.options.From.URL, func(w http.ResponseWriter, r *http.Request) bool {
		if r.URL.Query().Get("list-type") != "2" {
			return false
		}
		_, _ = io.WriteString(w, `<ListBucketResult><Contents><Key>x</Key><LastModified>2026-01-02T03:04:05Z</LastModified><Size>1</Size><ETag>"`+etagOf(t, s.from, "x")+`"</ETag></Contents></ListBucketResult>`)
		return true
	})
	s.must()
	if l := listing(t, s.to, "bkt"); len(l) != 1 {
		t.Fatal(l)
	}
	s.options.Buckets = []string{"bkt"}
	s.options.Keys = filepath.Join(t.TempDir(), "keys")
	if err := os.WriteFile(s.options.Keys, []byte("x\nx/y\nz\nmissing"), 0o600); err != nil {
		t.Fatal(err)
	}
	s.differs("unchecked object bkt/missing: the source does not have this key")
	s.options.Keys, s.options.Delete = "", true // what the listing hides has not been deleted
	s.must()
	if l := listing(t, s.to, "bkt"); len(l) != 3 {
		t.Error(l)
	}
}

func etagOf(t *testing.T, c *minio.Core, key string) string {
	o, err := c.StatObject(t.Context(), "bkt", key, minio.StatObjectOptions{})
	if err != nil {
		t.Error(err)
	}
	return o.ETag
}

// Wrong credentials and a wrong address end the import at once.
func TestNoAccess(t *testing.T) {
	source := ozonetest.Start(t, ozonetest.Secure())
	s := &stores{t: t, options: s3import.Options{
		From: s3import.Endpoint{URL: source.Endpoint(), AccessKey: "alice", SecretKey: source.Secret(t, "alice") + "x"},
		To:   s3import.Endpoint{URL: source.Endpoint(), AccessKey: "alice", SecretKey: "x"}, Patience: time.Second,
	}}
	if _, err := s.run(t.Context()); !errors.Is(err, ozerr.PermissionDenied) {
		t.Errorf("error = %v, want %v", err, ozerr.PermissionDenied)
	} else if !strings.Contains(err.Error(), "SignatureDoesNotMatch") {
		t.Errorf("error = %v, want it to contain SignatureDoesNotMatch", err)
	}
	s.options.From.URL = "localhost:9000"
	if _, err := s.run(t.Context()); !errors.Is(err, ozerr.InvalidArgument) {
		t.Error(err)
	}
}

// What protects a bucket is there before its first object, also if the bucket exists here already.
func TestProtectionComesFirst(t *testing.T) {
	s := newStores(t)
	for _, c := range []*minio.Core{s.from, s.to} {
		if err := c.MakeBucket(t.Context(), "locked", minio.MakeBucketOptions{ObjectLocking: true}); err != nil {
			t.Fatal(err)
		}
	}
	put(t, s.from, "locked", "k", "x", minio.PutObjectOptions{})
	documents := map[string]string{
		"policy":            `{"Statement":[{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::locked/*"}]}`,
		"publicAccessBlock": `<PublicAccessBlockConfiguration><RestrictPublicBuckets>true</RestrictPublicBuckets></PublicAccessBlockConfiguration>`,
	}
	for name, doc := range documents {
		if err := s3import.Set(t.Context(), s.options.From, "locked", name, doc); err != nil {
			t.Fatal(name, err)
		}
	}
	to := s.options.To
	s.options.To.Transport = roundTripper(func(r *http.Request) (*http.Response, error) {
		if r.Method == http.MethodPut && r.URL.Path == "/locked/k" {
			for name := range documents {
				if doc, err := s3import.Setting(t.Context(), to, "locked", name); doc == nil {
					t.Errorf("an object is copied before the setting %s: %v", name, err)
				}
			}
		}
		return http.DefaultTransport.RoundTrip(r)
	})
	s.must()
	s.same("locked")
}

type roundTripper func(*http.Request) (*http.Response, error)

func (f roundTripper) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// What the source no longer has is always listed, and removed only on request. What clients have written stays.
func TestRemovals(t *testing.T) {
	testenv.Medium(t)
	s, ctx := newStores(t), t.Context()
	for _, bucket := range []string{"bkt", "gone", "used"} {
		s.makeBucket(bucket, false)
		put(t, s.from, bucket, "k", "x", minio.PutObjectOptions{})
	}
	put(t, s.from, "bkt", "accepted", "x", minio.PutObjectOptions{})
	policy := `{"Statement":[{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::bkt/*"}]}`
	if err := s.from.SetBucketPolicy(ctx, "bkt", policy); err != nil {
		t.Fatal(err)
	}
	s.must()
	put(t, s.to, "bkt", "client", "x", minio.PutObjectOptions{})
	put(t, s.to, "used", "client", "x", minio.PutObjectOptions{})
	remove := func(bucket, key string) error {
		return s.from.RemoveObject(ctx, bucket, key, minio.RemoveObjectOptions{})
	}
	if err := errors.Join(remove("bkt", "k"), remove("bkt", "accepted"), remove("gone", "k"), remove("used", "k"),
		s.from.RemoveBucket(ctx, "gone"), s.from.RemoveBucket(ctx, "used"), s.from.SetBucketPolicy(ctx, "bkt", "")); err != nil {
		t.Fatal(err)
	}
	extras := []string{"extra bucket gone", "extra bucket used", "extra object bkt/accepted", "extra object bkt/k", "extra setting policy of bkt", "kept object bkt/client"}
	s.options.Overwrite = true
	s.differs(extras...)
	s.options.Delete, s.options.DryRun = true, true
	s.differs(extras...)
	s.options.DryRun, s.options.Accept = false, []string{"extra object bkt/accepted"}
	s.differs("deleted bucket gone", "deleted object bkt/k", "deleted object gone/k", "deleted object used/k", "deleted setting policy of bkt",
		"extra bucket used: BucketNotEmpty", "extra object bkt/accepted", "kept object bkt/client")
	if a, b := listing(t, s.to, "bkt"), listing(t, s.to, "used"); len(a) != 2 {
		t.Errorf("bkt has %q left, want 2 objects", a)
	} else if len(b) != 1 {
		t.Errorf("used has %q left, want 1 object", b)
	}
}

// Either store may have changed the tags or the lock of a version, so they are replaced only on request.
func TestChangesInPlace(t *testing.T) {
	s, ctx := newStores(t), t.Context()
	if err := s.from.MakeBucket(ctx, "bkt", minio.MakeBucketOptions{ObjectLocking: true}); err != nil {
		t.Fatal(err)
	}
	put(t, s.from, "bkt", "k", "x", minio.PutObjectOptions{UserTags: map[string]string{"keep": "no"}})
	s.must()
	if err := errors.Join(s.from.RemoveObjectTagging(ctx, "bkt", "k", minio.RemoveObjectTaggingOptions{}),
		s.from.PutObjectLegalHold(ctx, "bkt", "k", minio.PutObjectLegalHoldOptions{Status: new(minio.LegalHoldEnabled)})); err != nil {
		t.Fatal(err)
	}
	s.differs("different object bkt/k (version ")
	if !strings.HasSuffix(s.problems[0], "): legal hold, tags") {
		t.Error(s.problems)
	}
	s.options.Overwrite = true
	p := s.must()
	if p.Updated.Load() != 1 {
		t.Errorf("Updated = %v, want 1", p.Updated.Load())
	}
	if p.Copied.Load() != 0 {
		t.Errorf("Copied = %v, want 0", p.Copied.Load())
	}
}

// A copy does not get the default retention of its bucket, which nobody could remove, if the original has none.
func TestNoDefaultRetention(t *testing.T) {
	s, ctx := newStores(t), t.Context()
	for _, c := range []*minio.Core{s.from, s.to} {
		if err := c.MakeBucket(ctx, "bkt", minio.MakeBucketOptions{ObjectLocking: true}); err != nil {
			t.Fatal(err)
		}
	}
	put(t, s.from, "bkt", "free", "x", minio.PutObjectOptions{})
	for _, c := range []*minio.Core{s.from, s.to} {
		if err := c.SetObjectLockConfig(ctx, "bkt", new(minio.Compliance), new(uint(9)), new(minio.Years)); err != nil {
			t.Fatal(err)
		}
	}
	s.must()
	if mode, _, err := s.to.GetObjectRetention(ctx, "bkt", "free", ""); err == nil {
		t.Errorf("the copy has a retention in %s mode", mode)
	}
}

// A retention that ends later than the store can hold does not stop an import, and is no difference for the next one.
func TestDistantRetention(t *testing.T) {
	s, ctx := newStores(t), t.Context()
	if err := s.from.MakeBucket(ctx, "bkt", minio.MakeBucketOptions{ObjectLocking: true}); err != nil {
		t.Fatal(err)
	}
	put(t, s.from, "bkt", "k", "x", minio.PutObjectOptions{})
	s.options.From.URL = proxy(t, s.options.From.URL, func(w http.ResponseWriter, _ *http.Request) bool {
		w.Header().Set("X-Amz-Object-Lock-Mode", "COMPLIANCE")
		w.Header().Set("X-Amz-Object-Lock-Retain-Until-Date", "9999-12-31T00:00:00Z")
		return false
	})
	s.must()
	if strings.Count(strings.Join(s.problems, "\n"), "retention is shortened to 2262-04-11") != 1 {
		t.Errorf("the import reports %q", s.problems)
	}
	if _, until, err := s.to.GetObjectRetention(ctx, "bkt", "k", ""); err != nil {
		t.Error(err)
	} else if until.Year() != 2262 {
		t.Errorf("the copy is locked until %v, want the year 2262", until)
	}
	if p := s.must(); p.Updated.Load() != 0 {
		t.Errorf("the second import: Updated = %v, want 0", p.Updated.Load())
	}
}

// An encrypted object is never copied as plain text.
func TestEncryptionIsKept(t *testing.T) {
	s := newStores(t)
	s.options.From.URL = ozonetest.Start(t, ozonetest.Set("ozone.s3g.sse.keys", "k:"+strings.Repeat("A", 43)+"="), ozonetest.Set("mini.s3g.kms.static", "true")).Endpoint()
	s.from = clientOf(t, s.options.From)
	s.makeBucket("bkt", false)
	kms, err := encrypt.NewSSEKMS("k", nil)
	if err != nil {
		t.Fatal(err)
	}
	put(t, s.from, "bkt", "k", "secret", minio.PutObjectOptions{ServerSideEncryption: kms})
	s.differs("missing object bkt/k: NotImplemented: Server-side encryption with aws:kms")
	if l := listing(t, s.to, "bkt"); l != nil {
		t.Error(l)
	}
}

// An object that a client has renamed is the client's, although its content is a copy.
func TestRenamedCopyIsKept(t *testing.T) {
	s, to := newStores(t), ozonetest.Start(t)
	s.options.To.URL, s.options.Delete = to.Endpoint(), true
	s.makeBucket("bkt", false)
	put(t, s.from, "bkt", "draft", "x", minio.PutObjectOptions{})
	s.must()
	r, err := http.NewRequestWithContext(t.Context(), http.MethodPut, to.Endpoint()+"/bkt/final?renameObject", nil)
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("X-Amz-Rename-Source", "/bkt/draft")
	conformance.Signer{AccessKey: "ours", Secret: "secret"}.Header(r, conformance.SHA256(""))
	resp, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	if err := resp.Body.Close(); err != nil {
		t.Fatal(err)
	}
	if resp.StatusCode != http.StatusOK {
		t.Fatalf("rename: got %s, want 200", resp.Status)
	}
	s.differs("kept object bkt/final: ")
}
