package mc

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/mini-ozone/mini-ozone/ozonetest"
)

func TestMoveKeepsANewerUpload(t *testing.T) {
	endpoint, err := url.Parse(ozonetest.Start(t).Endpoint())
	if err != nil {
		t.Fatal(err)
	}
	store := httputil.NewSingleHostReverseProxy(endpoint)
	upload := func(content string) {
		store.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest("PUT", "/bucket/in/key", strings.NewReader(content)))
	}
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodDelete || r.URL.Query().Has("delete") {
			upload("newer")
		}
		store.ServeHTTP(w, r)
	}))
	defer proxy.Close()
	c := newClient(t)
	c.vars["MC_HOST_my"] = strings.Replace(proxy.URL, "http://", "http://user:password@", 1)
	c.must("mb my/bucket")
	for _, command := range []string{"mv my/bucket/in/key my/bucket/moved", "mv -r my/bucket/in/ my/bucket/out/"} {
		upload("older")
		c.fails(command, "overwritten during the move")
		c.contains("cat my/bucket/in/key", "newer")
	}
}

// MinIO deletes whatever has the name, even if the request has a condition.
func TestMoveKeepsANewerUploadInAStoreWithoutConditions(t *testing.T) {
	c := withFiles(t)
	c.intercept("minio", func(w http.ResponseWriter, r *http.Request, store http.Handler) {
		if r.URL.Query().Has("delete") {
			t.Error("this store ignores the ETags in DeleteObjects")
		}
		r.Header.Del("If-Match")
		w.Header().Set("Server", "MinIO") // the first value counts
		store.ServeHTTP(w, r)
		if isCopy(r) { // the response has not been flushed yet
			c.create("bucket/in/key", "newer")
		}
	})
	c.create("bucket/in/key", "older")
	c.fails("mv -r minio/bucket/in/ minio/bucket/out/", "overwritten during the move")
	c.has("bucket/in/key", "newer")
	c.must("mv -r minio/bucket/in/ minio/bucket/out/")
	c.has("bucket/out/key", "newer")
	c.has("bucket/in/key", "")
}

func TestMovedObjectsShareTheirDeletions(t *testing.T) {
	c := withFiles(t)
	const objects = 20
	var copies, deletions atomic.Int32
	allCopied := make(chan struct{})
	c.intercept("one", func(w http.ResponseWriter, r *http.Request, store http.Handler) {
		if r.Method == http.MethodDelete || r.URL.Query().Has("delete") {
			deletions.Add(1)
			<-allCopied
		}
		store.ServeHTTP(w, r)
		if isCopy(r) && copies.Add(1) == objects {
			close(allCopied)
		}
	})
	for i := range objects {
		c.create(fmt.Sprint("bucket/in/", url.PathEscape(" <ü> & "), i), "content")
	}
	c.must("mv -r one/bucket/in/ one/bucket/out/")
	if left := c.must("ls my/bucket/in/"); left != "" || deletions.Load() >= objects {
		t.Errorf("%d requests have left %q, want fewer than %d, and nothing", deletions.Load(), left, objects)
	}
}
