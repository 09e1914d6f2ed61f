package mc

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/ozonetest"
)

// behindProxy returns a client with the object my/source/key. The alias "proxy" is the same store with edited responses.
func behindProxy(t *testing.T, edit func(*http.Response) error) client {
	endpoint := ozonetest.Start(t).Endpoint()
	store, err := url.Parse(endpoint)
	if err != nil {
		t.Fatal(err)
	}
	handler := httputil.NewSingleHostReverseProxy(store)
	handler.ModifyResponse = edit
	proxy := httptest.NewServer(handler)
	t.Cleanup(proxy.Close)
	file := t.TempDir() + "/key"
	if err := os.WriteFile(file, []byte("content"), 0o600); err != nil {
		t.Fatal(err)
	}
	c := newClient(t)
	c.must("alias set my " + endpoint + " user password")
	c.must("alias set proxy " + proxy.URL + " user password")
	c.must("mb my/source my/copies")
	c.must("cp " + file + " my/source/key")
	return c
}

func TestChangedDownloadFails(t *testing.T) {
	testenv.Medium(t)
	for name, change := range map[string]struct{ body, hidden string }{
		"longer":                {"content and more", ""},
		"longer without length": {"content and more", "Content-Length"},
		"longer without digest": {"content and more", "Etag X-Amz-Checksum-Type"},
		"shorter":               {"con", "Content-Length"},
		"empty":                 {"", ""},
		"other bytes":           {"CONTENT", ""},
		"other MD5":             {"CONTENT", "X-Amz-Checksum-Type"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := behindProxy(t, func(r *http.Response) error {
				if r.Request.Method != http.MethodGet || r.Request.URL.Path != "/source/key" {
					return nil
				}
				original := r.Body
				r.Body = io.NopCloser(bytes.NewBufferString(change.body))
				r.ContentLength = -1 // so that the proxy flushes, and adds no length
				r.Header.Set("Content-Length", fmt.Sprint(len(change.body)))
				for header := range strings.FieldsSeq(change.hidden) {
					r.Header.Del(header)
				}
				return original.Close()
			})
			dir := t.TempDir()
			c.fails("cat proxy/source/key", "differs")
			for _, command := range []string{"cp proxy/source/key", "get proxy/source/key", "mv proxy/source/key",
				"mirror proxy/source"} {
				c.fails(command+" "+dir, "differs")
				c.fails(command+" my/copies/", "differs")
			}
			files, _ := os.ReadDir(dir)
			copies := c.must("ls my/copies")
			if copies != "" {
				t.Errorf("wrong copies left in the bucket: got %q, want none", copies)
			}
			if len(files) > 0 {
				t.Errorf("wrong copies left in the folder: got %v, want none", files)
			}
			c.contains("cat my/source/key", "content")
		})
	}
}

func TestFailedUploadRepeatsTheDownload(t *testing.T) {
	var uploads atomic.Int32
	c := behindProxy(t, func(r *http.Response) error {
		if r.Request.Method == http.MethodPut && uploads.Add(1) == 1 {
			r.StatusCode = http.StatusServiceUnavailable
		}
		return nil
	})
	large := strings.Repeat("content", smallFile) // a small one stays in memory
	c.put("my/source/key", large)
	c.must("cp my/source/key proxy/copies/")
	if got := c.must("cat my/copies/key"); got != large {
		t.Errorf("the copy has %d bytes, want the %d of the source", len(got), len(large))
	}
}
