package root

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/ozonetest"
)

// A replica that was damaged on one of three disks is found, although the key can be read.
func TestVerifyReplicas(t *testing.T) {
	dir, work := t.TempDir(), t.TempDir()
	om := ozonetest.Start(t, ozonetest.Datanodes(3), ozonetest.DataDir(dir)).OMAddress()
	content := bytes.Repeat([]byte("a replica of a key "), 10_000)
	if err := os.WriteFile(filepath.Join(work, "key"), content, 0o600); err != nil {
		t.Fatal(err)
	}
	must(t, om, "sh", "volume", "create", "vol1")
	must(t, om, "sh", "bucket", "create", "vol1/bucket1")
	must(t, om, "sh", "key", "put", "vol1/bucket1/key", filepath.Join(work, "key"))
	if out := must(t, om, "debug", "replicas", "verify", "--all-results", "vol1/bucket1"); strings.Count(out,
		`"pass" : true`) != 5 {
		t.Errorf("before: %s", out)
	}
	damage(t, dir, content[:100])
	r := runNetwork(t, om, "debug", "replicas", "verify", "vol1/bucket1/key")
	r.wantCode(t, 255)
	wantCount(t, r.out, `"pass" : true`, 2)
	wantCount(t, r.out, `"failure"`, 1)
}

func TestDamagedKeyLeavesNoFile(t *testing.T) {
	dir, work, content := t.TempDir(), t.TempDir(), strings.Repeat("the only replica ", 100)
	c, _ := connect(t, ozonetest.Start(t, ozonetest.DataDir(dir)))
	runWith(c, "", "sh", "bucket", "create", "s3v/bucket1")
	runWith(c, strings.Repeat("intact", 1<<20)+content, "sh", "key", "put", "s3v/bucket1/key", "-")
	damage(t, dir, []byte(content))
	r := runWith(c, "", "sh", "key", "get", "s3v/bucket1/key", work)
	r.wantFailure(t, "CHECKSUM_MISMATCH")
	if left, _ := os.ReadDir(work); len(left) > 0 {
		t.Errorf("got the files %v, want none", left)
	}
}

// damage changes a byte of the first file below dir that has this content.
func damage(t *testing.T, dir string, content []byte) {
	t.Helper()
	err := filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil || !e.Type().IsRegular() {
			return err
		}
		b, err := os.ReadFile(path)
		at := bytes.Index(b, content)
		if err != nil || at < 0 {
			return err
		}
		f, err := os.OpenFile(path, os.O_WRONLY, 0)
		if err != nil {
			return err
		}
		if _, err := f.WriteAt([]byte{'!'}, int64(at+50)); err != nil {
			return err
		}
		if err := f.Close(); err != nil {
			return err
		}
		return fs.SkipAll
	})
	if err != nil {
		t.Fatal(err)
	}
}
