package restore_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/mini-ozone/mini-ozone/backup/restore"
	"github.com/mini-ozone/mini-ozone/ozonetest"
	"github.com/mini-ozone/mini-ozone/s3g/migrate/s3import"
	"github.com/mini-ozone/mini-ozone/s3g/s3client"
)

const publicPolicy = `{"Version":"2012-10-17","Statement":[
	{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::docs/*"}]}`

// stores are a source that has the bucket "docs" with the object "key", and an empty destination.
type stores struct {
	t                   *testing.T
	source, destination s3client.Endpoint // as the restore reaches them
	from, to            *s3client.Client
	lines               []string // that the restore has printed, sorted
}

func newStores(t *testing.T) *stores {
	s := &stores{t: t}
	start := func() (s3client.Endpoint, *s3client.Client) {
		e := s3client.Endpoint{URL: ozonetest.Start(t).Endpoint(), AccessKey: "alice", SecretKey: "secret"}
		c, err := s3client.New(e, minio.BucketLookupPath, 1)
		s.must(err)
		return e, c
	}
	s.source, s.from = start()
	s.destination, s.to = start()
	s.must(s.from.Core.MakeBucket(t.Context(), "docs", minio.MakeBucketOptions{}))
	s.put(s.from, "old", minio.PutObjectOptions{})
	return s
}

func (s *stores) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatalf("%v: %q", err, s.lines)
	}
}

func (s *stores) put(c *s3client.Client, content string, o minio.PutObjectOptions) {
	_, err := c.Core.Client.PutObject(s.t.Context(), "docs", "key", strings.NewReader(content), int64(len(content)), o)
	s.must(err)
}

func (s *stores) restore(ctx context.Context) error {
	var out bytes.Buffer
	err := restore.Bucket(ctx, s.source, s.destination, "docs", []byte(publicPolicy), &out, new(s3import.Progress))
	s.lines = slices.Sorted(strings.Lines(out.String()))
	return err
}

// watch calls f before each request of the restore to a store.
func (s *stores) watch(e *s3client.Endpoint, f func(http.ResponseWriter, *http.Request) (answered bool)) {
	store := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: strings.TrimPrefix(e.URL, "http://")})
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !f(w, r) {
			store.ServeHTTP(w, r)
		}
	}))
	s.t.Cleanup(server.Close)
	e.URL = server.URL
}

// answerSetting makes the source answer with this document.
func (s *stores) answerSetting(name, document string) {
	s.watch(&s.source, func(w http.ResponseWriter, r *http.Request) bool {
		if r.URL.Query().Has(name) {
			_, _ = io.WriteString(w, document)
		}
		return r.URL.Query().Has(name)
	})
}

func (s *stores) setting(name string) string {
	doc, err := s.to.Setting(s.t.Context(), "docs", name)
	s.must(err)
	return string(doc)
}

func (s *stores) wantLines(want ...string) {
	s.t.Helper()
	if !slices.EqualFunc(s.lines, want, strings.HasPrefix) {
		s.t.Errorf("the restore has reported %q, want %q", s.lines, want)
	}
}

// wantSizes checks the sizes of all versions at the destination.
func (s *stores) wantSizes(want ...int64) {
	s.t.Helper()
	var got []int64
	for o := range s.to.Core.ListObjectsIter(s.t.Context(), "docs", minio.ListObjectsOptions{WithVersions: true}) {
		s.must(o.Err)
		got = append(got, o.Size)
	}
	if !slices.Equal(got, want) {
		s.t.Errorf("the sizes of the versions = %v, want %v", got, want)
	}
}

func (s *stores) wantPolicy() {
	s.t.Helper()
	if got := s.setting("policy"); !s3import.SameSetting([]byte(got), []byte(publicPolicy)) {
		s.t.Errorf("policy = %q, want %q", got, publicPolicy)
	}
}

func TestRestoreLeavesAnExistingBucketAlone(t *testing.T) {
	t.Parallel()
	s := newStores(t)
	s.must(s.to.Core.MakeBucket(t.Context(), "docs", minio.MakeBucketOptions{}))
	if err := s.restore(t.Context()); err == nil || !strings.Contains(err.Error(), "bucket docs exists") {
		t.Errorf("the restore: error = %v, want it to contain %q", err, "bucket docs exists")
	}
	if policy := s.setting("policy"); policy != "" {
		t.Errorf("policy = %q, want none", policy)
	}
	s.wantSizes()
}

func TestRestoreKeepsAReplicaThatArrivesMeanwhile(t *testing.T) {
	t.Parallel()
	s := newStores(t)
	replicate := sync.OnceFunc(func() {
		s.put(s.to, "newer", minio.PutObjectOptions{Internal: minio.AdvancedPutOptions{
			ReplicationRequest: true, ReplicationStatus: minio.ReplicationStatusReplica, SourceMTime: time.Now(),
		}})
	})
	s.watch(&s.source, func(_ http.ResponseWriter, r *http.Request) bool {
		if r.URL.Path == "/docs/key" {
			replicate()
		}
		return false
	})
	if err := s.restore(t.Context()); !errors.Is(err, s3import.Incomplete) {
		t.Errorf("error = %v, want %v", err, s3import.Incomplete)
	}
	s.wantLines("note on setting policy", "outdated object docs/key")
	s.wantSizes(5)
}

func TestRestoreNamesTheSettingsToLookAt(t *testing.T) {
	t.Parallel()
	s := newStores(t)
	s.must(s.from.PutSetting(t.Context(), "docs", "lifecycle", []byte("<LifecycleConfiguration><Rule><Filter/>"+
		"<Status>Enabled</Status><Expiration><Days>1</Days></Expiration></Rule></LifecycleConfiguration>")))
	s.answerSetting("replication", "<ReplicationConfiguration><Rule/></ReplicationConfiguration>")
	s.must(s.restore(t.Context()))
	s.wantSizes(3)
	s.wantLines("note on setting lifecycle", "note on setting policy", "note on setting replication")
	if got := s.setting("lifecycle"); got != "" {
		t.Errorf("the restored objects expire: %s", got)
	}
}

func TestRestoreSetsThePolicyLast(t *testing.T) {
	t.Parallel()
	s := newStores(t)
	var hasPolicy atomic.Bool // a policy that demands TLS denies all later requests
	s.watch(&s.destination, func(w http.ResponseWriter, r *http.Request) bool {
		if hasPolicy.Load() {
			w.WriteHeader(http.StatusForbidden)
			return true
		}
		hasPolicy.Store(r.Method == http.MethodPut && r.URL.Query().Has("policy"))
		return false
	})
	s.must(s.restore(t.Context()))
	s.wantSizes(3)
	s.wantPolicy()
}

func TestInterruptedRestoreStillSetsThePolicy(t *testing.T) {
	t.Parallel()
	s := newStores(t)
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	s.watch(&s.source, func(_ http.ResponseWriter, r *http.Request) bool {
		if r.URL.Path == "/docs/key" {
			interrupt()
		}
		return false
	})
	if err := s.restore(ctx); err == nil || !strings.Contains(err.Error(), "delete the bucket") {
		t.Errorf("error = %v, want the advice to delete the bucket", err)
	}
	s.wantPolicy()
}

func TestRestoreKeepsAPublicPolicyThatIsOlderThanItsBlock(t *testing.T) {
	t.Parallel()
	s := newStores(t)
	const block = "<PublicAccessBlockConfiguration><BlockPublicPolicy>true</BlockPublicPolicy>" +
		"</PublicAccessBlockConfiguration>"
	s.answerSetting("publicAccessBlock", block)
	s.must(s.restore(t.Context()))
	s.wantPolicy()
	if got := s.setting("publicAccessBlock"); !s3import.SameSetting([]byte(got), []byte(block)) {
		t.Errorf("public access block = %q, want %q", got, block)
	}
}

func TestRestoreWithoutTheDefaultEncryptionCopiesTheRestAndFails(t *testing.T) {
	t.Parallel()
	s := newStores(t)
	s.answerSetting("encryption", "<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault>"+
		"<SSEAlgorithm>aws:kms</SSEAlgorithm><KMSMasterKeyID>unknown</KMSMasterKeyID>"+
		"</ApplyServerSideEncryptionByDefault></Rule></ServerSideEncryptionConfiguration>")
	if err := s.restore(t.Context()); !errors.Is(err, s3import.Incomplete) {
		t.Errorf("error = %v, want %v", err, s3import.Incomplete)
	}
	s.wantLines("missing setting encryption", "note on setting policy")
	s.wantSizes(3)
}
