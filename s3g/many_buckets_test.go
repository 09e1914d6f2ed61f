//go:build unix

package s3g_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/rs/zerolog"
	"golang.org/x/sync/errgroup"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/conformance"
	"github.com/mini-ozone/mini-ozone/ozonetest"
	"github.com/mini-ozone/mini-ozone/s3g"
	"github.com/mini-ozone/mini-ozone/s3g/access/authz"
	"github.com/mini-ozone/mini-ozone/s3g/iam"
	"github.com/mini-ozone/mini-ozone/standalone"
)

// tenantStore is a store with many buckets. It counts the buckets that its gateway gets in lists.
type tenantStore struct {
	*client.Client
	t       testing.TB
	cluster *ozonetest.Cluster
	gateway http.Handler
	admin   conformance.Signer
	buckets int
	listed  atomic.Int64
}

func newTenantStore(t testing.TB) *tenantStore {
	s := &tenantStore{t: t, cluster: ozonetest.Start(t, ozonetest.Secure())}
	s.Client = standalone.ClientOf(s.cluster)
	cfg := s3g.DefaultConfig()
	cfg.Secure = true
	var err error
	if s.gateway, err = s3g.Handler(cfg, s, zerolog.Nop()); err != nil {
		t.Fatal(err)
	}
	s.admin = s.user("operator", `"Action":["s3:*","admin:*"],"Resource":"arn:aws:s3:::*"`)
	return s
}

func (s *tenantStore) ListBuckets(ctx context.Context, o client.ListBucketsOptions) ([]client.Bucket, bool, error) {
	page, more, err := s.Client.ListBuckets(ctx, o)
	s.listed.Add(int64(len(page)))
	return page, more, err
}

// user creates a user with one Allow in MinIO's language.
func (s *tenantStore) user(name, allow string) conformance.Signer {
	policy := `{"Version":"` + authz.MinIOVersion + `","Statement":[{"Effect":"Allow",` + allow + `}]}`
	user := iam.Identity{Name: name, Inline: map[string]string{"own": policy}}
	if _, err := iam.NewDirectory(s.Client, time.Now).CreateUser(s.t.Context(), user); err != nil {
		s.t.Fatal(err)
	}
	return conformance.Signer{AccessKey: name, Secret: s.cluster.Secret(s.t, name)}
}

func (s *tenantStore) tenant(name string, resources ...string) conformance.Signer {
	return s.user(name, `"Action":"s3:*","Resource":["arn:aws:s3:::`+strings.Join(resources, `","arn:aws:s3:::`)+`"]`)
}

func (s *tenantStore) send(who conformance.Signer, method, path, body string) string {
	r := httptest.NewRequest(method, path, strings.NewReader(body))
	who.Header(r, conformance.SHA256(body))
	w := httptest.NewRecorder()
	s.gateway.ServeHTTP(w, r)
	if w.Code >= 300 {
		s.t.Errorf("%s: %s %s: %d %s", who.AccessKey, method, path, w.Code, w.Body)
	}
	return w.Body.String()
}

// growTo adds buckets with names such as team7. In an active bucket, an object has been deleted today.
func (s *tenantStore) growTo(buckets int, areActive bool) {
	var g errgroup.Group
	g.SetLimit(64)
	for ; s.buckets < buckets && !s.t.Failed(); s.buckets++ {
		path := fmt.Sprint("/team", s.buckets)
		g.Go(func() error {
			s.send(s.admin, "PUT", path, "")
			if areActive {
				s.send(s.admin, "PUT", path+"/a", "a")
				s.send(s.admin, "DELETE", path+"/a", "")
			}
			return nil
		})
	}
	_ = g.Wait() // send reports errors
}

func TestBucketListsReadAboutAPage(t *testing.T) {
	testenv.Medium(t)
	s := newTenantStore(t)
	mixed := s.tenant("mixed", "team1/*", "team1", "team59", "team59*", "team591/*", "team2/folder/*", "team", "gone")
	const ofMixed = "team1 team59 team590 team591"
	name := regexp.MustCompile(`team\d+`)
	tests := []struct {
		who        conformance.Signer
		path, want string // want is the end of the list
		length     int
		mostRead   int64
	}{
		{mixed, "/?max-buckets=4", ofMixed, 4, 12},
		{mixed, "/?ozone-buckets&after=team597", "team598 team599", 2, 8},
		{mixed, "/?ozone-buckets&prefix=team1", "team1", 1, 4},
		{mixed, "/?ozone-buckets&prefix=team593", "team593", 1, 4},
		{s.tenant("team7", "${aws:username}/*"), "/", "team7", 1, 2},
		{s.tenant("digit", "team2?9/*"), "/", "team289 team299", 10, 250},
		{s.tenant("suffix", "*m42/*"), "/", "team42", 1, 2000},
		{s.admin, "/?max-buckets=2", "team0 team1", 2, 3},
		{s.admin, "/?ozone-buckets", "team548", 500, 500},
		{s.admin, "/?ozone-buckets&prefix=team54&after=team548", "team549", 1, 1},
	}
	for _, buckets := range []int{600, 1000} {
		s.growTo(buckets, false /* areActive */)
		for _, test := range tests {
			s.listed.Store(0)
			names := name.FindAllString(s.send(test.who, "GET", test.path, ""), -1)
			if len(names) != test.length || !strings.HasSuffix(strings.Join(names, " "), test.want) {
				t.Errorf("%s: %s: got %v, want %d up to %s", test.who.AccessKey, test.path, names, test.length, test.want)
			}
			if read := s.listed.Load(); read > test.mostRead {
				t.Errorf("%s: %s reads %d of %d buckets", test.who.AccessKey, test.path, read, buckets)
			}
		}
	}
}

// BenchmarkTenants reports the processor time of a whole store with many buckets. Run it with -benchtime 1x.
func BenchmarkTenants(b *testing.B) {
	cpuSeconds := func() float64 {
		var u syscall.Rusage
		if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
			b.Fatal(err)
		}
		return time.Duration(u.Utime.Nano() + u.Stime.Nano()).Seconds()
	}
	s := newTenantStore(b)
	tenant := s.tenant("tenant", "team4/*")
	owner := conformance.Signer{AccessKey: "owner", Secret: s.cluster.Secret(b, "owner")}
	s.send(owner, "PUT", "/owned", "")

	b.Run("5000", func(b *testing.B) {
		s.growTo(5000, true /* areActive */)
		const seconds = 70 // a whole period of the measurement of histories
		pace := time.Tick(time.Second)
		before := cpuSeconds()
		for range seconds {
			s.send(tenant, "PUT", "/team4/log", "x")
			<-pace
		}
		b.ReportMetric(100*(cpuSeconds()-before)/seconds, "%core")
	})
	b.Run("50000", func(b *testing.B) {
		s.growTo(50_000, true /* areActive */)
		measure := func(name string, who conformance.Signer, paths ...string) {
			var times []float64
			for range 9 {
				before := cpuSeconds()
				for _, path := range paths {
					s.send(who, "GET", path, "")
				}
				times = append(times, 1000*(cpuSeconds()-before))
			}
			slices.Sort(times)
			b.ReportMetric(times[len(times)/2], name+"-median-ms")
			b.ReportMetric(slices.Max(times), name+"-most-ms")
		}
		measure("tenant", tenant, "/")
		measure("owner", owner, "/")
		measure("overview", s.admin, "/?ozone-status", "/?ozone-buckets")
		measure("buckets", s.admin, "/?ozone-buckets&actions=s3:DeleteBucket", "/?ozone-deleted")
	})
}
