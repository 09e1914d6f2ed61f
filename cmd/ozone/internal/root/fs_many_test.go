package root

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/ozonetest"
	"github.com/mini-ozone/mini-ozone/standalone"
)

// fsStore is a store with the bucket /vol/bkt. The current folder is empty.
type fsStore struct {
	*testing.T
	client *client.Client
}

func newFSStore(t *testing.T) fsStore {
	t.Chdir(t.TempDir())
	s := fsStore{t, standalone.ClientOf(ozonetest.Start(t))}
	s.run("-mkdir -p /vol/bkt", 0)
	return s
}

// run returns all that "ozone fs" prints.
func (s fsStore) run(line string, code int) string {
	s.Helper()
	r := runWith(s.client, "", strings.Fields("fs "+line)...)
	if r.code != code {
		s.Errorf("%s: got the exit code %d, want %d\n%s", line, r.code, code, r.err)
	}
	return r.out + r.err
}

func (s fsStore) prints(line string, code int, want string) {
	s.Helper()
	if got := s.run(line, code); got != want {
		s.Errorf("%s: got\n%s\nwant\n%s", line, got, want)
	}
}

// writeFiles creates local files whose content is their name.
func (s fsStore) writeFiles(names ...string) {
	s.Helper()
	for _, name := range names {
		if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o777), os.WriteFile(name, []byte(name), 0o666)); err != nil {
			s.Fatal(err)
		}
	}
}

func (s fsStore) putKeys(keys ...string) {
	s.Helper()
	var puts errgroup.Group
	puts.SetLimit(256)
	for _, key := range keys {
		puts.Go(func() error {
			ref := client.KeyRef{Volume: "vol", Bucket: "bkt", Key: key}
			_, err := s.client.PutObject(s.Context(), ref, strings.NewReader("x"), client.PutOptions{Size: 1})
			return err
		})
	}
	if err := puts.Wait(); err != nil {
		s.Fatal(err)
	}
}

func TestFSTreeArrivesWhole(t *testing.T) {
	s := newFSStore(t)
	for i := range 100 {
		s.writeFiles(fmt.Sprintf("tree/%d/%d/%d", i%7, i%3, i))
	}
	if err := os.MkdirAll("tree/empty/inside", 0o777); err != nil {
		t.Fatal(err)
	}
	s.run("-put tree /vol/bkt/a", 0)
	s.run("-cp /vol/bkt/a /vol/bkt/b", 0)
	s.run("-mv /vol/bkt/b /vol/bkt/c", 0)
	s.run("-test -e /vol/bkt/b", 1)
	s.run("-get /vol/bkt/c back", 0)
	read := func(dir string) map[string]string {
		all := map[string]string{}
		err := fs.WalkDir(os.DirFS(dir), ".", func(name string, _ fs.DirEntry, err error) error {
			content, _ := os.ReadFile(filepath.Join(dir, name)) // a folder has none
			all[name] = string(content)
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
		return all
	}
	if got, want := read("back"), read("tree"); !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}

	// A folder outlives its files.
	s.run("-rm /vol/bkt/c/0/0/*", 0)
	s.run("-test -d /vol/bkt/c/0/0", 0)
}

func TestFSSourcesNeverShareATarget(t *testing.T) {
	s := newFSStore(t)
	s.writeFiles("one/x", "two/x", "down/kept")
	s.run("-put one two /vol/bkt", 0)
	for i, command := range []string{
		"-put one/x two/x", "-put -f one/x two/x", "-cp /vol/bkt/one/x /vol/bkt/two/x",
		"-cp -f /vol/bkt/one/x /vol/bkt/two/x", "-mv /vol/bkt/one/x /vol/bkt/two/x",
	} {
		if i == 4 {
			s.prints("-get -f /vol/bkt/one/x /vol/bkt/two/x down", 1, "get: `down/x': File exists\n")
		}
		target := fmt.Sprintf("/vol/bkt/%d/", i)
		s.prints(command+" "+target, 1, command[1:strings.Index(command, " ")]+": `"+target+"x': File exists\n")
		s.prints("-cat "+target+"x", 0, "one/x")
	}
	s.prints("-cat /vol/bkt/two/x", 0, "two/x")

	s.putKeys("a/a/a/x", "a/a/x")
	s.prints("-cp -f /vol/bkt/a/a /vol/bkt", 1, "cp: `/vol/bkt/a/a/x' is in `/vol/bkt/a/a'\n")
}

func TestFSPutRefusesAFolderOverAFile(t *testing.T) {
	s := newFSStore(t)
	s.writeFiles("tree/a/x", "tree/b/x")
	s.putKeys("tree/b")
	s.prints("-put -f tree /vol/bkt", 1, "put: `/vol/bkt/tree/b': Is not a directory\n")
	s.prints("-ls -R -C /vol/bkt/tree", 0, "/vol/bkt/tree/a\n/vol/bkt/tree/a/x\n/vol/bkt/tree/b\n")
}

func TestFSFindsFoldersInKeys(t *testing.T) {
	s := newFSStore(t)
	s.putKeys("d/a-b", "d/a/b/c", "d/a/b/d", "d/a/e", "d/ab/f", "d/g")
	s.run("-mkdir /vol/bkt/d/empty", 0)
	s.prints("-ls -R -C o3fs://bkt.vol/d", 0, strings.ReplaceAll(
		"@a-b\n@a\n@a/b\n@a/b/c\n@a/b/d\n@a/e\n@ab\n@ab/f\n@empty\n@g\n", "@", "o3fs://bkt.vol/d/"))
	s.prints("-du /vol/bkt/d", 0, strings.ReplaceAll(
		"1  1  @a-b\n3  3  @a\n1  1  @ab\n0  0  @empty\n1  1  @g\n", "@", "/vol/bkt/d/"))
	s.prints("-du /vol", 0, "6  6  /vol/bkt\n")
	s.prints("-count /vol/bkt/d", 0, "           5            6                  6 /vol/bkt/d\n")
}

// The folder has more entries than a command keeps.
func TestFSOnAHugeFolder(t *testing.T) {
	testenv.Long(t)
	s := newFSStore(t)
	const n = 10_500
	var keys []string
	for i := range n {
		keys = append(keys, fmt.Sprint("d/", i))
	}
	s.putKeys(keys...)
	if out := s.run("-ls /vol/bkt/d", 0); !strings.HasPrefix(out, "Found 10500 items\n") || strings.Count(out, "\n") != n+1 {
		t.Errorf("-ls prints %d lines, and begins with %.20q", strings.Count(out, "\n"), out)
	}
	s.run("-mv /vol/bkt/d/* /vol/bkt/e/", 0)
	s.prints("-count /vol/bkt", 0, "           2        10500              10500 /vol/bkt\n")
	s.prints("-rm -r /vol/bkt/e", 0, "Deleted /vol/bkt/e\n")
	s.prints("-ls /vol/bkt", 0, "")
}
