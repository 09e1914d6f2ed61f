package root

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/ozonetest"
	"github.com/mini-ozone/mini-ozone/standalone"
)

// drillSite is a store whose address stays the same when it is started again.
type drillSite struct {
	t     *testing.T
	url   string
	store atomic.Pointer[ozonetest.Cluster]
	away  atomic.Bool // the other site cannot reach it
}

func newDrillSite(t *testing.T, dir string) *drillSite {
	s := &drillSite{t: t}
	s.start(dir)
	proxy := httptest.NewServer(&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		if to, _ := url.Parse(s.store.Load().Endpoint()); !s.away.Load() {
			r.SetURL(to)
		}
	}, Transport: &http.Transport{DisableKeepAlives: true},
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) }})
	t.Cleanup(proxy.Close)
	s.url = proxy.URL
	return s
}

func (s *drillSite) start(dir string) { s.store.Store(ozonetest.Start(s.t, ozonetest.DataDir(dir))) }

func (s *drillSite) do(method, path, body string) string {
	s.t.Helper()
	req, _ := http.NewRequestWithContext(s.t.Context(), method, s.store.Load().Endpoint()+"/photos"+path, strings.NewReader(body))
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		s.t.Fatal(err)
	}
	content, err := io.ReadAll(resp.Body)
	err = errors.Join(err, resp.Body.Close())
	if err != nil {
		s.t.Fatalf("%v %v: got error %v, want none\n%s", method, path, err, content)
	}
	if resp.StatusCode > 299 {
		s.t.Fatalf("%v %v: status: got %v, want at most 299\n%s", method, path, resp.StatusCode, content)
	}
	return string(content)
}

func (s *drillSite) createBucket() {
	s.do("PUT", "", "")
	s.do("PUT", "?versioning", "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
}

// versions returns the key and the content of each version.
func (s *drillSite) versions() (all []string) {
	page, err := standalone.ClientOf(s.store.Load()).ListVersions(s.t.Context(), client.S3Bucket("photos"), client.VersionListOptions{})
	if err != nil {
		s.t.Fatal(err)
	}
	for _, v := range page.Versions {
		content := "deleted"
		if !v.DeleteMarker {
			content = s.do("GET", "/"+v.Key+"?versionId="+v.VersionID, "")
		}
		all = append(all, v.Key+" "+content)
	}
	return all
}

// TestFailOverAndBack runs the commands of the drill in docs/guides/replication.md.
func TestFailOverAndBack(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	page, err := os.ReadFile("../../../../docs/guides/replication.md")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	one, two := newDrillSite(t, dir), newDrillSite(t, t.TempDir())
	ozone := func(at *drillSite, line string) string {
		t.Helper()
		line = strings.NewReplacer("https://KEY:SECRET@site1.example.com", strings.Replace(one.url, "//", "//k:s@", 1),
			"https://KEY:SECRET@site2.example.com", strings.Replace(two.url, "//", "//k:s@", 1)).Replace(line)
		r := runWith(standalone.ClientOf(at.store.Load()), "", strings.Fields(line)...)
		if r.code != 0 {
			t.Fatalf("ozone %s: %v", line, r)
		}
		return r.out
	}
	_, drill, _ := strings.Cut(string(page), "## Two sites")
	blocks := regexp.MustCompile("(?s)```.*?```").FindAllString(drill, -1)
	step := func(block int, want ...string) {
		t.Helper()
		for _, m := range regexp.MustCompile(`ozone (.*?) +# at site (\d)`).FindAllStringSubmatch(blocks[block], -1) {
			ozone(map[string]*drillSite{"1": one, "2": two}[m[2]], m[1])
		}
		a, b := one.versions(), two.versions()
		if !slices.Equal(a, want) {
			t.Fatalf("after block %v: versions at site 1: got %q, want %q", block, a, want)
		}
		if !slices.Equal(b, want) {
			t.Fatalf("after block %v: versions at site 2: got %q, want %q", block, b, want)
		}
	}
	one.createBucket()
	two.createBucket()
	one.do("PUT", "/a", "old")
	step(0, "a old")

	two.away.Store(true)
	one.do("PUT", "/b", "unsent")
	if backlog, status := ozone(one, "replicate backlog photos"), ozone(one, "admin status"); !strings.Contains(backlog, `"b"`) ||
		!strings.Contains(status, "1 waiting; photos to "+two.url) {
		t.Errorf("the backlog is\n%sand the status\n%s", backlog, status)
	}
	if err := one.store.Load().Close(); err != nil {
		t.Fatal(err)
	}
	one.away.Store(true)
	two.away.Store(false)
	two.do("PUT", "/b", "newer")
	two.do("DELETE", "/a", "")
	one.start(dir)
	one.away.Store(false)
	all := []string{"a deleted", "a old", "b newer", "b unsent"}
	step(1, all...)

	one.start(t.TempDir())
	one.createBucket()
	step(2, all...)
	ozone(two, fmt.Sprintf("replicate rm photos %s/photos", one.url))
	if r := runWith(standalone.ClientOf(two.store.Load()), "", "replicate", "ls", "photos"); !strings.Contains(r.err, "no such target") {
		t.Errorf("after rm: %v", r)
	}
}
