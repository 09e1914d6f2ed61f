package mc

import (
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/ozonetest"
)

func TestMirrorCopiesAChangeOfTheSameSecond(t *testing.T) {
	c, from, to := newClient(t), t.TempDir(), t.TempDir()
	second := time.Unix(1_700_000_000, 0)
	for dir, content := range map[string]string{from: "new", to: "old"} {
		file := filepath.Join(dir, "file")
		if err := errors.Join(os.WriteFile(file, []byte(content), 0o600), os.Chtimes(file, second, second)); err != nil {
			t.Fatal(err)
		}
	}
	c.must("mirror --overwrite " + from + " " + to)
	if got, err := os.ReadFile(filepath.Join(to, "file")); string(got) != "new" {
		t.Errorf("the copy is %q: %v", got, err)
	}
}

func TestSecondMirrorChangesNothing(t *testing.T) {
	c := newClient(t)
	c.vars["MC_HOST_my"] = strings.Replace(ozonetest.Start(t).Endpoint(), "http://", "http://user:password@", 1)
	c.must("mb my/bucket")
	c.put("my/bucket/two//slashes", "content")
	mirror := "mirror --overwrite --remove my/bucket " + t.TempDir()
	c.contains(mirror, "slashes")
	if out := c.must(mirror); out != "" {
		t.Errorf("the second run prints %q", out)
	}
}

func TestMirrorGoesOnAfterAKeyThatFails(t *testing.T) {
	c := withFiles(t)
	long := strings.Repeat("n", 300)
	for _, key := range []string{"/l", "a//b", "a/b", "l", "m", "m/y", long, "z"} {
		c.put("my/bucket/"+key, "content")
	}
	for _, key := range []string{"/l", "a/b", "m/y", long} {
		c.fails("mirror --remove my/bucket dir", "skipped: "+key+";")
		for _, file := range []string{"a/b", "l", "m", "z"} {
			if _, err := os.Stat("dir/" + file); err != nil {
				t.Error(err)
			}
		}
	}
}

func TestMirrorGoesOnAfterADanglingLink(t *testing.T) {
	c := withFiles(t)
	if err := os.Symlink("gone", "dir/a"); err != nil {
		t.Fatal(err)
	}
	for _, key := range []string{"a", "a/kept", "extra"} {
		c.put("my/bucket/"+key, "content")
	}
	c.fails("mirror --remove dir my/bucket", "skipped: a;")
	if got := c.must("find my/bucket"); got != "my/bucket/a\nmy/bucket/a/kept\nmy/bucket/file\n" {
		t.Errorf("the objects are\n%s", got)
	}
	c.fails("mirror my/bucket dir", "skipped: a;")
	lines, stop := c.background("mirror --watch dir my/bucket")
	defer stop()
	for range 2 {
		if !lines.Scan() {
			t.Fatal("--watch: the output has ended, want another line")
		}
		if !strings.Contains(lines.Text(), "skipped: a;") {
			t.Fatalf("--watch: got %q, want it to contain %q", lines.Text(), "skipped: a;")
		}
	}
}

func TestMirrorStopsWithoutAStoreOrWhenCancelled(t *testing.T) {
	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	for ctx, failure := range map[context.Context]error{
		t.Context(): &net.OpError{Err: os.ErrDeadlineExceeded},
		canceled:    canceled.Err(),
	} {
		if err := new(mirrorPass).goOnAfter(ctx, "file", failure); err == nil {
			t.Errorf("it went on after %v", failure)
		}
	}
}

func TestTwoKeysDoNotShareAFile(t *testing.T) {
	c := newClient(t)
	c.vars["MC_HOST_my"] = strings.Replace(ozonetest.Start(t).Endpoint(), "http://", "http://user:password@", 1)
	c.must("mb my/bucket")
	c.put("my/bucket/a//b", "one")
	c.put("my/bucket/a/b", "two")
	c.must("mirror my/bucket my/other")
	dir := t.TempDir()
	for _, verb := range []string{"mirror", "mirror --overwrite", "cp -r", "mv -r"} {
		c.fails(verb+" my/bucket "+dir, "would both be the file")
	}
	c.contains("cat my/bucket/a/b", "two")
}

func TestDiffClaimsNothingAboutAFolderThatItCannotList(t *testing.T) {
	out, _, code := withFiles(t).run("", "diff my/absent dir")
	if code != 1 {
		t.Errorf("got the exit code %d, want 1", code)
	}
	if out != "" {
		t.Errorf("got the differences %q, want none", out)
	}
}
