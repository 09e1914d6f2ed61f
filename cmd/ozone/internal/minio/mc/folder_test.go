package mc

import (
	"context"
	"io"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/ozonetest"
)

// withFiles returns a client with the bucket my/bucket. The current folder has the file dir/file.
func withFiles(t *testing.T, options ...ozonetest.Option) client {
	t.Chdir(t.TempDir())
	if err := os.Mkdir("dir", 0o777); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile("dir/file", []byte("content"), 0o666); err != nil {
		t.Fatal(err)
	}
	c := newClient(t)
	endpoint := ozonetest.Start(t, options...).Endpoint()
	c.vars["MC_HOST_my"] = strings.Replace(endpoint, "http://", "http://user:password@", 1)
	c.must("mb my/bucket")
	return c
}

// A link to a folder is not an empty folder, for which --remove would delete all objects.
func TestMirrorOfLink(t *testing.T) {
	c := withFiles(t)
	if err := os.Symlink("dir", "link"); err != nil {
		t.Fatal(err)
	}
	c.must("mirror dir my/bucket")
	c.must("mirror --remove link my/bucket")
	c.fails("mirror --remove dir/file my/bucket", "not a directory")
	c.contains("cat my/bucket/file", "content")
}

// As in "cp -r", a source can be a file or the current folder. Neither gives a key with a dot as a part of its path.
func TestRecursiveSources(t *testing.T) {
	c := withFiles(t)
	c.must("cp --recursive . my/bucket/a/")
	c.must("cp --recursive dir/file dir my/bucket/b")
	c.must("cp --recursive --older-than 1d dir/file my/bucket/c/")
	c.must("mv --recursive dir/file my/bucket/d/")
	want := "my/bucket/a/dir/file\nmy/bucket/b/dir/file\nmy/bucket/b/file\nmy/bucket/d/file\n"
	if got := c.must("find my/bucket"); got != want {
		t.Errorf("the objects are\n%s", got)
	}
}

// With --recursive, a source can be a single object. A source that does not exist is an error.
func TestRecursiveObject(t *testing.T) {
	c := withFiles(t)
	c.put("my/bucket/one", "content")
	c.put("my/bucket/both", "object")
	c.put("my/bucket/both/inner", "in the folder")
	c.must("mb my/bucket/empty")
	c.must("cp --recursive my/bucket/one my/bucket/both my/bucket/empty my/bucket/a/")
	c.must("cp --recursive --older-than 1d my/bucket/one my/bucket/b/")
	c.must("mv --recursive my/bucket/one my/bucket/c/")
	c.fails("cp --recursive my/bucket/one dir", "NoSuchKey")
	c.fails("mv --recursive my/bucket/one dir", "NoSuchKey")
	c.fails("cp --recursive my/bucket/missing/ dir", "no objects in my/bucket/missing")
	c.fails("mv --recursive my/bucket/missing/ dir", "no objects in my/bucket/missing")
	c.must("cp --recursive my/bucket/empty/ dir")
	want := "a/both/inner a/one both both/inner c/one empty/ "
	if got := strings.NewReplacer("my/bucket/", "", "\n", " ").Replace(c.must("find my/bucket")); got != want {
		t.Errorf("the objects are %s", got)
	}
}

// If the source is in the target, --remove does not take its files for extra ones.
func TestMirrorKeepsItsSource(t *testing.T) {
	c := withFiles(t)
	c.put("my/bucket/in/key", "content")
	c.put("my/bucket/extra", "")
	c.must("mirror --remove my/bucket/in my/bucket")
	if got := c.must("find my/bucket"); got != "my/bucket/in/key\nmy/bucket/key\n" {
		t.Errorf("the objects are\n%s", got)
	}
	c.must("mirror --remove dir .")
	if _, err := os.Stat("dir/file"); err != nil {
		t.Error(err)
	}
}

// Two addresses can lead to one store. Then nothing is moved onto itself, and mirror keeps its source.
func TestTwoAddressesOfOneStore(t *testing.T) {
	testenv.Long(t)
	c := withFiles(t)
	store, err := url.Parse(c.vars["MC_HOST_my"])
	if err != nil {
		t.Fatal(err)
	}
	proxy := httptest.NewServer(httputil.NewSingleHostReverseProxy(store))
	defer proxy.Close()
	c.vars["MC_HOST_also"] = strings.Replace(proxy.URL, "http://", "http://user:password@", 1)
	for command, refusal := range map[string]string{
		"mv my/bucket/in/key also/bucket/in/key":   "the same",
		"mv -r my/bucket also/bucket":              "the target is in the source",
		"mv -r my/bucket/in/ also/bucket/in/more/": "the target is in the source",
		"mirror --remove my/bucket/in also/bucket": "",
	} {
		c.put("my/bucket/in/key", "content")
		if refusal == "" {
			c.must(command)
		} else {
			c.fails(command, refusal)
		}
		if out, errs, _ := c.run("", "cat my/bucket/in/key"); out != "content" {
			t.Errorf("after %s: %s", command, errs)
		}
	}
}

// Buckets of two stores can have the same name.
func TestSameBucketNameInTwoStores(t *testing.T) {
	testenv.Long(t)
	c := withFiles(t)
	c.vars["MC_HOST_other"] = strings.Replace(ozonetest.Start(t).Endpoint(), "http://", "http://user:password@", 1)
	c.must("mb other/bucket")
	c.put("my/bucket/a", "new")
	c.put("my/bucket/b", "new")
	c.put("other/bucket/a", "old")
	c.put("other/bucket/extra", "")
	c.must("mv my/bucket/a other/bucket/a")
	c.must("mv -r my/bucket other/bucket")
	c.contains("cat other/bucket/a other/bucket/b", "newnew")
	c.must("mirror --remove my/bucket other/bucket")
	if got := c.must("find my/bucket") + c.must("find other/bucket"); got != "" {
		t.Errorf("the objects are\n%s", got)
	}
}

// The source of "mirror --watch --remove" can vanish between two rounds. It is not an empty folder then.
func TestMirrorOfVanishedFolder(t *testing.T) {
	withFiles(t)
	s := &session{out: io.Discard}
	if err := s.mirror(t.Context(), localFolder{"vanished"}, localFolder{"dir"}, &mirroring{remove: true}); err == nil {
		t.Error("the mirror of a missing folder has succeeded, want an error")
	}
	if _, err := os.Stat("dir/file"); err != nil {
		t.Error(err)
	}
}

// Interrupted commands stop and fail, also if they only work with local files.
func TestInterruptions(t *testing.T) {
	c := withFiles(t)
	interrupted, cancel := context.WithCancel(t.Context())
	cancel()
	for _, command := range []string{
		"rm --incomplete --recursive --force my/bucket", "mirror --remove " + t.TempDir() + " dir", "mv -r dir other",
	} {
		getenv := func(name string) string { return c.vars[name] }
		code := Main(interrupted, strings.Fields(command), nil, io.Discard, io.Discard, getenv)
		_, err := os.Stat("dir/file")
		if err != nil {
			t.Fatalf("%v: the file: got error %v, want none", command, err)
		}
		if code != 1 {
			t.Fatalf("%v: exit code: got %v, want 1", command, code)
		}
	}
}

// A job whose alias is missing, as under cron or sudo, must not succeed on the local disk.
func TestMissingAliasIsNoNewFolder(t *testing.T) {
	c := withFiles(t)
	c.put("my/bucket/key", "content")
	for _, command := range []string{
		"cp dir/file store/backups/", "cp dir/file store/backups/file", "cp dir/file store/", "mv dir/file store/b",
		"cp my/bucket/key store/b", "cp -r dir store/b", "cp -r dir store", "cp dir/file dir/file store",
		"mv -r my/bucket store/b", "mirror dir store/b", "mirror dir store", "mirror my/bucket store/b",
		"mb store/b", "mb store/",
	} {
		c.fails(command, `"mc alias set store URL ACCESSKEY SECRETKEY", or write ./store`)
	}
	c.fails("pipe store/b/key", `no alias "store"`)
	if entries, _ := os.ReadDir("."); len(entries) != 1 {
		t.Errorf("the current folder has %v, want only dir", entries)
	}
	c.contains("cat my/bucket/key", "content")

	for command, file := range map[string]string{
		"cp my/bucket/key file.txt":      "file.txt",
		"cp my/bucket/key ./new/folder/": "new/folder/key",
		"cp dir/file dir/new/":           "dir/new/file",
		"mirror my/bucket download":      "download/key",
		"mb ./made/below":                "made/below",
	} {
		c.must(command)
		if _, err := os.Stat(file); err != nil {
			t.Errorf("mc %s: %v", command, err)
		}
	}
}
