package replication_test

import (
	"bytes"
	"context"
	"crypto/md5"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/encrypt"
	"github.com/minio/minio-go/v7/pkg/tags"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/ozonetest"
	"github.com/mini-ozone/mini-ozone/s3g/migrate/s3import"
	"github.com/mini-ozone/mini-ozone/s3g/replication"
	"github.com/mini-ozone/mini-ozone/standalone"
)

const bucket, rootKey, rootSecret = "photos", "administrator", "a-secret/with+signs"

// site is a store with the bucket. The tests see it only through S3, except for the state of its targets.
type site struct {
	t     testing.TB
	ctx   context.Context
	url   string
	s3    *minio.Core
	store *ozonetest.Cluster // nil: another process
	pid   int
}

func must[T any](v T, err error) func(testing.TB) T {
	return func(t testing.TB) T {
		t.Helper()
		check(t, err)
		return v
	}
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func siteAt(t testing.TB, address, key, secret string) *site {
	core := must(minio.NewCore(strings.TrimPrefix(address, "http://"),
		&minio.Options{Creds: credentials.NewStaticV4(key, secret, ""), Region: "us-east-1"}))(t)
	return &site{t: t, ctx: t.Context(), url: address, s3: core}
}

// ozone starts a Mini Ozone in secure mode.
func ozone(t testing.TB, options ...ozonetest.Option) *site {
	store := ozonetest.Start(t, append([]ozonetest.Option{ozonetest.Secure(), ozonetest.Set("mini.s3g.root.access.key", rootKey),
		ozonetest.Set("mini.s3g.root.secret.key", rootSecret), ozonetest.Set("mini.s3g.kms.static", "true")}, options...)...)
	s := siteAt(t, store.Endpoint(), rootKey, rootSecret)
	s.store = store
	return s
}

// realMinIO starts MinIO, and skips the test if it is not installed.
func realMinIO(t testing.TB) *site { return serverProcess(t, minioProgram(t, "minio")) }

// serverProcess starts MinIO or ozone, which take the same arguments.
func serverProcess(t testing.TB, program string) *site {
	l := must(net.Listen("tcp", "127.0.0.1:0"))(t)
	check(t, l.Close())
	cmd := exec.CommandContext(t.Context(), program, "server", "--quiet", "--address", l.Addr().String(), t.TempDir())
	cmd.Env = append(os.Environ(), "MINIO_ROOT_USER="+rootKey, "MINIO_ROOT_PASSWORD="+rootSecret, "MINIO_BROWSER=off",
		"MINIO_UPDATE=off", "MINIO_KMS_SECRET_KEY=key:"+strings.Repeat("A", 43)+"=", "HOME="+t.TempDir())
	check(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() })
	s := siteAt(t, "http://"+l.Addr().String(), rootKey, rootSecret)
	s.pid = cmd.Process.Pid
	testenv.Eventually(t, "the server runs", func() bool { _, err := s.s3.ListBuckets(s.ctx); return err == nil })
	return s
}

func minioProgram(t testing.TB, name string) string {
	if out, _ := exec.CommandContext(t.Context(), name, "--version").Output(); !bytes.Contains(out, []byte("MinIO, Inc")) {
		t.Skipf("MinIO's %s is not in the PATH", name)
	}
	return name
}

// mcOf returns a function that runs MinIO's mc, whose output must contain want. Only the command that is refused
// because replication is "asynchronous" must fail.
func mcOf(t testing.TB) func(want string, args ...string) {
	program, home := minioProgram(t, "mc"), t.TempDir()
	return func(want string, args ...string) {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), program, args...)
		cmd.Env = append(os.Environ(), "MC_CONFIG_DIR="+home)
		out, err := cmd.CombinedOutput()
		t.Logf("mc %s\n%s", strings.Join(args, " "), out)
		if (err != nil) != (want == "asynchronous") {
			t.Fatalf("error = %v, want an error: %t", err, want == "asynchronous")
		}
		if !strings.Contains(string(out), want) {
			t.Fatalf("output = %q, want it to contain %q", out, want)
		}
	}
}

// remoteBucket returns the bucket as mc names a target.
func (s *site) remoteBucket() string {
	return strings.Replace(s.url, "//", "//"+rootKey+":"+rootSecret+"@", 1) + "/" + bucket
}

// importFrom imports the bucket, and no difference may remain.
func (s *site) importFrom(source *site) {
	s.t.Helper()
	check(s.t, s3import.Run(s.ctx, s3import.Options{Buckets: []string{bucket}, Threads: 2,
		Accept: []string{"extra setting replication of " + bucket}, Report: func(d s3import.Difference) { s.t.Log(d) },
		From: s3import.Endpoint{URL: source.url, AccessKey: rootKey, SecretKey: rootSecret},
		To:   s3import.Endpoint{URL: s.url, AccessKey: rootKey, SecretKey: rootSecret}}, new(s3import.Progress)))
}

// create creates the bucket, with versioning and object lock or without.
func (s *site) create(versions bool) *site {
	check(s.t, s.s3.MakeBucket(s.ctx, bucket, minio.MakeBucketOptions{ObjectLocking: versions}))
	return s
}

// replicateTo adds a target with a rule.
func (s *site) replicateTo(address string) client.Target {
	s.t.Helper()
	t := must(replication.Register(s.ctx, standalone.ClientOf(s.store), client.S3Bucket(bucket), 0,
		client.TargetAddress{URL: address, Bucket: bucket, AccessKey: rootKey, Secret: rootSecret}))(s.t)
	check(s.t, replication.AddRule(s.ctx, standalone.ClientOf(s.store), t, replication.RuleOptions{}))
	return t
}

func (s *site) target() client.Target {
	return must(standalone.ClientOf(s.store).ListTargets(s.ctx, client.S3Bucket(bucket)))(s.t)[0]
}

// settle waits until no change waits. So many must have failed.
func (s *site) settle(failed uint64) {
	s.t.Helper()
	var t client.Target
	testenv.Eventually(s.t, "no change waits", func() bool { t = s.target(); return t.Waiting == 0 && !t.Scanning })
	if t.Failed != failed {
		s.t.Fatalf("%s; want %d failed", replication.Summary(t), failed)
	}
}

func (s *site) put(key, content string, o ...minio.PutObjectOptions) (id string) {
	s.t.Helper()
	o = append(o, minio.PutObjectOptions{})
	return must(s.s3.Client.PutObject(s.ctx, bucket, key, strings.NewReader(content), int64(len(content)), o[0]))(s.t).VersionID
}

func (s *site) remove(key, id string) {
	s.t.Helper()
	check(s.t, s.s3.RemoveObject(s.ctx, bucket, key, minio.RemoveObjectOptions{VersionID: id}))
}

func (s *site) tag(key, id string, set map[string]string) {
	s.t.Helper()
	check(s.t, s.s3.PutObjectTagging(s.ctx, bucket, key, must(tags.MapToObjectTags(set))(s.t), minio.PutObjectTaggingOptions{VersionID: id}))
}

func (s *site) status(key string) string {
	s.t.Helper()
	return must(s.s3.StatObject(s.ctx, bucket, key, minio.StatObjectOptions{}))(s.t).ReplicationStatus
}

func (s *site) versions(prefix string) []minio.ObjectInfo {
	return slices.Collect(s.s3.ListObjectsIter(s.ctx, bucket, minio.ListObjectsOptions{Prefix: prefix, Recursive: true, WithVersions: true}))
}

// contents describes all that clients can see of the versions, or of the current objects.
func (s *site) contents(versions bool) (lines []string) {
	s.t.Helper()
	for o := range s.s3.ListObjectsIter(s.ctx, bucket, minio.ListObjectsOptions{Recursive: true, WithVersions: versions}) {
		check(s.t, o.Err)
		line := fmt.Sprintf("%q %s latest=%v marker=%v", o.Key, strings.ReplaceAll(o.VersionID, "-", ""), o.IsLatest, o.IsDeleteMarker)
		if !o.IsDeleteMarker {
			body, _, h, err := s.s3.GetObject(s.ctx, bucket, o.Key, minio.GetObjectOptions{VersionID: o.VersionID})
			check(s.t, err)
			set := must(s.s3.GetObjectTagging(s.ctx, bucket, o.Key, minio.GetObjectTaggingOptions{VersionID: o.VersionID}))(s.t)
			line += fmt.Sprintf(" %x %v hold=%v", md5.Sum(must(io.ReadAll(body))(s.t)), set.ToMap(), h.Get("X-Amz-Object-Lock-Legal-Hold") == "ON")
			for _, name := range []string{"Content-Type", "Cache-Control", "X-Amz-Meta-Camera", "X-Amz-Object-Lock-Mode", "X-Amz-Server-Side-Encryption"} {
				line += " " + h.Get(name)
			}
			if h.Get("X-Amz-Server-Side-Encryption") == "" {
				line += h.Get("Etag")
			}
			check(s.t, body.Close())
		}
		lines = append(lines, line)
	}
	return lines
}

func wantEqual(a, b *site, versions bool) {
	a.t.Helper()
	x, y := a.contents(versions), b.contents(versions)
	if len(x) == 0 {
		a.t.Fatal("the first site is empty, want objects to compare")
	}
	if !slices.Equal(x, y) {
		a.t.Fatalf("one site has\n%s\nand the other\n%s", strings.Join(x, "\n"), strings.Join(y, "\n"))
	}
}

// write writes objects of every kind below a prefix.
func (s *site) write(prefix string, versions bool) {
	s.put(prefix+"plain", "first")
	s.put(prefix+"plain", "second")
	s.put(prefix+"empty", "")
	s.put(prefix+"odd name+%&?é", "odd", minio.PutObjectOptions{ContentType: "image/png", CacheControl: "no-cache",
		UserMetadata: map[string]string{"camera": "old  one"}, UserTags: map[string]string{"a b": "c+d"}})
	s.put(prefix+"parts", strings.Repeat("0123456789", 600_000), minio.PutObjectOptions{PartSize: 5 << 20})
	s.put(prefix+"encrypted", "secret", minio.PutObjectOptions{ServerSideEncryption: encrypt.NewSSE()})
	s.put(prefix+"encrypted parts", strings.Repeat("secret", 1e6), minio.PutObjectOptions{PartSize: 5 << 20, ServerSideEncryption: encrypt.NewSSE()})
	if s.store != nil { // MinIO would name its own key to the target
		s.put(prefix+"kms", "secret", minio.PutObjectOptions{ServerSideEncryption: must(encrypt.NewSSEKMS("", nil))(s.t)})
	}
	s.put(prefix+"deleted", "gone")
	s.remove(prefix+"deleted", "")
	s.put(prefix+"to rename", "older")
	s.put(prefix+"renamed", "newer")
	if s.store != nil { // an older date becomes the current one
		check(s.t, standalone.ClientOf(s.store).RenameObject(s.ctx, client.KeyRef{BucketRef: client.S3Bucket(bucket), Key: prefix + "to rename"},
			prefix+"renamed", client.RenameOptions{Replace: true}))
	}
	if versions {
		s.put(prefix+"locked", "locked", minio.PutObjectOptions{Mode: minio.Compliance, RetainUntilDate: time.Now().Add(time.Hour),
			LegalHold: minio.LegalHoldEnabled, SendContentMd5: true})
	}
}

// change changes what write has written.
func (s *site) change(prefix string, versions bool) {
	s.tag(prefix+"plain", "", map[string]string{"new": "tag"})
	s.tag(prefix+"encrypted", "", map[string]string{"new": "tag"})
	s.tag(prefix+"encrypted parts", "", map[string]string{"new": "tag"})
	check(s.t, s.s3.RemoveObjectTagging(s.ctx, bucket, prefix+"odd name+%&?é", minio.RemoveObjectTaggingOptions{}))
	s.remove(prefix+"empty", "")
	if versions {
		s.remove(prefix+"plain", s.versions(prefix + "plain")[1].VersionID)
		s.remove(prefix+"deleted", s.versions(prefix + "deleted")[0].VersionID) // the marker
		check(s.t, s.s3.PutObjectLegalHold(s.ctx, bucket, prefix+"locked", minio.PutObjectLegalHoldOptions{Status: new(minio.LegalHoldDisabled)}))
		check(s.t, s.s3.PutObjectRetention(s.ctx, bucket, prefix+"parts",
			minio.PutObjectRetentionOptions{Mode: new(minio.Governance), RetainUntilDate: new(time.Now().Add(time.Hour))}))
	}
}

// link is the network in front of a site.
type link struct {
	url string

	mu       sync.Mutex
	requests int
	down     bool
	delay    time.Duration
	plain    bool            // the site seems to know nothing of MinIO
	lost     map[string]bool // not nil: the first response to each change is lost
	drop     string          // a header that the site does not get
	arrived  func(*http.Request)
}

func (l *link) set(f func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	f()
}

func linkTo(s *site) *link {
	l := &link{}
	proxy := httputil.NewSingleHostReverseProxy(must(url.Parse(s.url))(s.t))
	proxy.Transport = &http.Transport{MaxIdleConnsPerHost: 200}
	proxy.ErrorHandler = func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) }
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		l.mu.Lock()
		l.requests++
		name := fmt.Sprint(r.Method, r.URL.Path, r.URL.Query()["versionId"], r.URL.Query()["partNumber"], r.URL.Query().Has("uploadId"),
			r.URL.Query().Has("tagging"), r.URL.Query().Has("retention"), r.URL.Query().Has("legal-hold"), r.Header["X-Minio-Source-Deletemarker"])
		// An upload would need more attempts than a change has. Only its last response is lost.
		lose := l.lost != nil && !l.lost[name] && r.Method != http.MethodHead && !r.URL.Query().Has("uploads") && !r.URL.Query().Has("partNumber")
		if lose {
			l.lost[name] = true
		}
		down, delay, plain, drop, arrived := l.down, l.delay, l.plain, l.drop, l.arrived
		l.mu.Unlock()
		if down {
			panic(http.ErrAbortHandler)
		}
		ticks.Sleep(r.Context(), delay)
		for name := range r.Header {
			if name == drop || (plain && strings.HasPrefix(name, "X-Minio-")) {
				r.Header.Del(name)
			}
		}
		got := httptest.NewRecorder()
		proxy.ServeHTTP(got, r)
		if lose {
			panic(http.ErrAbortHandler)
		} else if arrived != nil {
			arrived(r)
		}
		for name, values := range got.Header() {
			if !plain || !strings.HasPrefix(name, "X-Minio-") {
				w.Header()[name] = values
			}
		}
		w.WriteHeader(got.Code)
		_, _ = w.Write(got.Body.Bytes())
	}))
	s.t.Cleanup(server.Close)
	l.url = server.URL
	return l
}
