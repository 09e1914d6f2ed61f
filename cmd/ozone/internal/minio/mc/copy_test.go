package mc

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/encrypt"

	"github.com/mini-ozone/mini-ozone/ozonetest"
)

func TestLinkToFolderInSource(t *testing.T) {
	c := withFiles(t)
	if err := os.Symlink(t.TempDir(), "dir/a"); err != nil {
		t.Fatal(err)
	}
	c.put("my/bucket/a/kept", "content")
	c.put("my/bucket/a2", "content")
	c.fails("mirror --remove dir my/bucket", "skipped: a;")
	c.must("mirror --remove --exclude a dir my/bucket")
	c.must("mirror --remove --exclude a/* dir my/bucket")
	if got := c.must("find my/bucket"); got != "my/bucket/a/kept\nmy/bucket/file\n" {
		t.Errorf("the objects are\n%s", got)
	}
	c.fails("diff my/bucket dir", "skipped: a;")
	for _, command := range []string{"diff", "cp -r", "mv -r"} {
		c.fails(command+" dir my/bucket", "skipped: a;")
	}
}

func TestCopiesStayEncrypted(t *testing.T) {
	c := withFiles(t, ozonetest.Set("mini.s3g.kms.static", "true"),
		ozonetest.Set("ozone.s3g.sse.keys", "first:"+strings.Repeat("E", 43)+"=,key:"+strings.Repeat("A", 43)+"="))
	s := session{getenv: func(name string) string { return c.vars[name] }}
	store, err := s.target("my/bucket")
	if err != nil {
		t.Fatal(err)
	}
	header := func(key string) http.Header {
		info, err := store.StatObject(t.Context(), "bucket", key, minio.StatObjectOptions{})
		if err != nil {
			t.Fatal(err)
		}
		return info.Metadata
	}
	c.must("mb my/other")
	for _, kind := range []string{"sse-s3", "sse-kms key"} {
		c.must("encrypt set " + kind + " my/bucket")
		c.must("cp dir/file my/bucket/a")
		c.must("encrypt clear my/bucket")
		c.must("cp my/bucket/a my/other/b")
		c.must("mv my/other/b my/bucket/c")
		got, want := header("c"), header("a")
		if got.Get(encrypt.SseGenericHeader) == "" {
			t.Errorf("%v: the copy has the headers %v, want %v among them", kind, got, encrypt.SseGenericHeader)
		}
		if got.Get(encrypt.SseKmsKeyID) != want.Get(encrypt.SseKmsKeyID) {
			t.Errorf("%v: KMS key of the copy: got %q, want %q",
				kind, got.Get(encrypt.SseKmsKeyID), want.Get(encrypt.SseKmsKeyID))
		}
	}
	c.must("encrypt set sse-kms first my/bucket")
	c.must("mv my/bucket/c my/bucket/d")
	if got := header("d").Get(encrypt.SseKmsKeyID); got != header("a").Get(encrypt.SseKmsKeyID) {
		t.Errorf("the renamed object has the key %s", got)
	}
}

func TestCopiesInAnotherStoreStayEncrypted(t *testing.T) {
	c := withFiles(t, ozonetest.Set("mini.s3g.kms.static", "true"),
		ozonetest.Set("ozone.s3g.sse.keys", "key:"+strings.Repeat("A", 43)+"="))
	other, err := url.Parse(ozonetest.Start(t).Endpoint()) // has another key, and no KMS
	if err != nil {
		t.Fatal(err)
	}
	c.vars["MC_HOST_other"] = "http://user:password@" + other.Host
	c.must("mb other/bucket")
	s := session{getenv: func(name string) string { return c.vars[name] }}
	store, err := s.target("other/bucket")
	if err != nil {
		t.Fatal(err)
	}
	for _, kind := range []string{"sse-s3", "sse-kms key"} {
		c.must("encrypt set " + kind + " my/bucket")
		for _, command := range []string{"cp -r", "mirror", "mv -r"} {
			c.must("cp dir/file my/bucket/a")
			c.must(command + " my/bucket other/bucket")
			info, err := store.StatObject(t.Context(), "bucket", "a", minio.StatObjectOptions{})
			if got := info.Metadata.Get(encrypt.SseGenericHeader); got != "AES256" {
				t.Errorf("%s of %s: the copy has the encryption %q (%v), want AES256", command, kind, got, err)
			}
			c.must("rm other/bucket/a")
		}
	}

	// This store answers that all is well, and stores plain text.
	forward := httputil.NewSingleHostReverseProxy(other)
	careless := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.Header.Del(encrypt.SseGenericHeader)
		forward.ServeHTTP(w, r)
	}))
	defer careless.Close()
	c.vars["MC_HOST_careless"] = strings.Replace(careless.URL, "http://", "http://user:password@", 1)
	c.must("cp dir/file my/bucket/a")
	c.fails("mv my/bucket/a careless/bucket/b", "has not encrypted")
	c.contains("cat my/bucket/a", "content")
	c.fails("stat other/bucket/b", "")
}

func TestEmptyFilter(t *testing.T) {
	c := withFiles(t)
	c.fails("rm -r --force --older-than= my/bucket", "must not be empty")
	c.fails("rm --version-id= my/bucket/a", "must not be empty")
	for _, flag := range []string{"newer-than", "name", "path", "regex", "larger", "smaller"} {
		c.fails("find my/bucket --"+flag+"=", "must not be empty")
	}
}

func TestTwoSourcesWithOneTarget(t *testing.T) {
	c := withFiles(t)
	c.put("my/bucket/d/1", "first")
	c.put("my/bucket/e/1", "second")
	c.fails("cp my/bucket/d/1 my/bucket/e/1 my/bucket/two/", "would both be")
	c.fails("cp -r my/bucket/d/ my/bucket/e/ dir", "would both be")
	c.fails("mv my/bucket/d/1 my/bucket/e/1 my/bucket/two/", "arg")
	c.contains("cat my/bucket/two/1", "first")
}
