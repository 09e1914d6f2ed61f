package s3import_test

import (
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
	"github.com/minio/minio-go/v7/pkg/lifecycle"
)

// newRestore returns stores whose source has the public bucket "docs", with the object "key".
func newRestore(t *testing.T) *stores {
	s := newStores(t)
	s.options.Restore, s.options.Buckets = true, []string{"docs"}
	s.makeBucket("docs", false)
	put(t, s.from, "docs", "key", "old", minio.PutObjectOptions{})
	const public = `{"Version":"2012-10-17","Statement":[
		{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::docs/*"}]}`
	if err := s.from.SetBucketPolicy(t.Context(), "docs", public); err != nil {
		t.Fatal(err)
	}
	return s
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

func TestRestoreLeavesAnExistingBucketAlone(t *testing.T) {
	t.Parallel()
	s := newRestore(t)
	if err := s.to.MakeBucket(t.Context(), "docs", minio.MakeBucketOptions{}); err != nil {
		t.Fatal(err)
	}
	if _, err := s.run(t.Context()); err == nil || !strings.Contains(err.Error(), "bucket docs exists") {
		t.Errorf("the restore: error = %v, want it to contain %q", err, "bucket docs exists")
	}
	policy, err := s.to.GetBucketPolicy(t.Context(), "docs")
	if objects := listing(t, s.to, "docs"); minio.ToErrorResponse(err).Code != "NoSuchBucketPolicy" {
		t.Errorf("got the policy %q and the error %v, want NoSuchBucketPolicy", policy, err)
	} else if objects != nil {
		t.Errorf("objects = %v, want none", objects)
	}
}

func TestRestoreKeepsAReplicaThatArrivesMeanwhile(t *testing.T) {
	t.Parallel()
	s := newRestore(t)
	replicate := sync.OnceFunc(func() {
		o := minio.PutObjectOptions{Internal: minio.AdvancedPutOptions{
			ReplicationRequest: true, ReplicationStatus: minio.ReplicationStatusReplica, SourceMTime: time.Now(),
		}}
		put(t, s.to, "docs", "key", "newer", o)
	})
	s.watchSource(func(_ http.ResponseWriter, r *http.Request) bool {
		if r.URL.Path == "/docs/key" {
			replicate()
		}
		return false
	})
	s.differs("note on setting policy", "outdated object docs/key")
	if got := listing(t, s.to, "docs"); len(got) != 1 {
		t.Errorf("got the objects %v, want 1", got)
	} else if !strings.HasPrefix(got[0], "key 5 ") {
		t.Errorf("object = %q, want it to start with %q", got[0], "key 5 ")
	}
}

func TestRestoreNamesTheSettingsToLookAt(t *testing.T) {
	t.Parallel()
	s := newRestore(t)
	rules := []lifecycle.Rule{{ID: "all", Status: "Enabled", Expiration: lifecycle.Expiration{Days: 1}}}
	if err := s.from.SetBucketLifecycle(t.Context(), "docs", &lifecycle.Configuration{Rules: rules}); err != nil {
		t.Fatal(err)
	}
	s.watchSource(func(w http.ResponseWriter, r *http.Request) bool {
		asked := r.URL.Query().Has("replication")
		if asked {
			_, _ = io.WriteString(w, "<ReplicationConfiguration><Rule/></ReplicationConfiguration>")
		}
		return asked
	})
	s.must()
	s.same("docs")
	want := []string{"note on setting lifecycle", "note on setting policy", "note on setting replication"}
	if !slices.EqualFunc(s.problems, want, strings.HasPrefix) {
		t.Errorf("the restore has reported %q", s.problems)
	}
	if got, err := s.to.GetBucketLifecycle(t.Context(), "docs"); err == nil {
		t.Errorf("the restored objects expire: %+v", got)
	}
}

func TestRestoreSetsThePolicyLast(t *testing.T) {
	t.Parallel()
	s := newRestore(t)
	var hasPolicy atomic.Bool // a policy that demands TLS denies all later requests
	destination := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: s.to.EndpointURL().Host})
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if hasPolicy.Load() {
			w.WriteHeader(http.StatusForbidden)
			return
		}
		hasPolicy.Store(r.Method == http.MethodPut && r.URL.Query().Has("policy"))
		destination.ServeHTTP(w, r)
	}))
	defer server.Close()
	s.options.To.URL = server.URL
	s.must()
	s.same("docs")
	if !hasPolicy.Load() {
		t.Error("the bucket has no policy")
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

func TestRestoreKeepsAPublicPolicyThatIsOlderThanItsBlock(t *testing.T) {
	t.Parallel()
	s := newRestore(t)
	s.answerSettings(map[string]string{"publicAccessBlock": "<PublicAccessBlockConfiguration>" +
		"<BlockPublicPolicy>true</BlockPublicPolicy></PublicAccessBlockConfiguration>"})
	s.must()
	s.options.Restore, s.options.DryRun = false, true
	s.must()
}

func TestDefaultDocumentsOfCephAreNoSettings(t *testing.T) {
	t.Parallel()
	s := newStores(t)
	s.makeBucket("docs", false)
	s.answerSettings(map[string]string{
		"replication": "<ReplicationConfiguration><Role></Role></ReplicationConfiguration>",
		"publicAccessBlock": "<BlockPublicAccess><BlockPublicAcls>false</BlockPublicAcls>" +
			"<RestrictPublicBuckets>false</RestrictPublicBuckets></BlockPublicAccess>",
	})
	s.must()
}
