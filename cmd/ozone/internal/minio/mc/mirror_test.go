package mc

import (
	"errors"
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
