package mc

import (
	"context"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	ozone "github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/ozonetest"
	"github.com/mini-ozone/mini-ozone/standalone"
)

// put stores an object with this content. It does not use pipe, for which minio-go clears a buffer of 528 MiB.
func (c client) put(path, content string) {
	c.Helper()
	file := filepath.Join(c.TempDir(), "content")
	if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
		c.Fatal(err)
	}
	c.must("cp " + file + " " + path)
}

// Old versions can be read, restored and deleted. Only those of the named object are.
func TestVersions(t *testing.T) {
	c := newClient(t)
	c.vars["MC_HOST_my"] = strings.Replace(ozonetest.Start(t).Endpoint(), "http://", "http://user:password@", 1)
	c.must("mb my/bucket")
	c.put("my/bucket/key", "only")
	c.fails("undo my/bucket/key", "keeps no versions")
	c.must("version enable my/bucket")
	c.put("my/bucket/key", "second")
	c.put("my/bucket/key2", "another")
	c.must("rm my/bucket/key")
	lines := strings.Split(strings.TrimSpace(c.must("ls --versions my/bucket/key")), "\n")
	if len(lines) != 4 {
		t.Fatalf("got the versions %q, want 4", lines)
	}
	if !strings.Contains(lines[0], " DEL key") {
		t.Fatalf("the newest version is %q, want DEL key", lines[0])
	}
	if !strings.Contains(lines[2], " PUT key") {
		t.Fatalf("the oldest version is %q, want PUT key", lines[2])
	}
	if out := c.must("cat --version-id null my/bucket/key"); out != "only" {
		t.Errorf("the first version is %q", out)
	}
	c.must("cp --version-id null my/bucket/key my/bucket/copy")
	c.contains("cat my/bucket/copy", "only")
	c.contains("undo --dry-run my/bucket/key", "Would remove")
	c.fails("cat my/bucket/key", "NoSuchKey")
	c.contains("undo my/bucket/key", "versionId")
	c.contains("cat my/bucket/key", "second")
	c.must("rm --version-id null my/bucket/key")
	c.must("rm --force --versions my/bucket/key")
	if out := c.must("ls --versions --recursive my/bucket"); strings.Contains(out, " key\n") {
		t.Errorf("the listing after rm --versions: got %q, want it not to contain %q", out, " key\n")
	} else if !strings.Contains(out, " key2\n") {
		t.Errorf("the listing after rm --versions: got %q, want it to contain %q", out, " key2\n")
	}
}

// Versions that are locked in governance mode are deleted only with --bypass.
func TestRemoveLocked(t *testing.T) {
	c := newClient(t)
	c.vars["MC_HOST_my"] = strings.Replace(ozonetest.Start(t).Endpoint(), "http://", "http://user:password@", 1)
	c.must("mb --with-lock my/bucket")
	c.put("my/bucket/key", "")
	c.must("retention set governance 30d my/bucket/key")
	c.fails("rm --recursive --force --versions my/bucket", "AccessDenied")
	c.fails("rb --force my/bucket", "AccessDenied")
	c.must("rm --recursive --force --versions --bypass my/bucket")
	c.must("rb my/bucket")
}

func TestRemoveOld(t *testing.T) {
	c := newClient(t)
	c.vars["MC_HOST_my"] = strings.Replace(ozonetest.Start(t).Endpoint(), "http://", "http://user:password@", 1)
	c.must("mb my/bucket")
	c.put("my/bucket/in/a", "1")
	c.put("my/bucket/in/b", "22")
	c.must("rm --recursive --force --older-than 1d my/bucket")
	c.contains("rm --recursive --force --newer-than 1d --dry-run my/bucket", "Would remove `my/bucket/in/a`")
	c.contains("ls --recursive --summarize my", "bucket/in/a", "Total Size: 3 B", "Total Objects: 2")
	c.must("rm --recursive --force --newer-than 1d my/bucket")
	if out := c.must("ls my/bucket"); out != "" {
		t.Errorf("still there: %s", out)
	}
}

// With --version-id, no other version is deleted, whatever the other flags are.
func TestRemoveOneVersion(t *testing.T) {
	c := newClient(t)
	c.vars["MC_HOST_my"] = strings.Replace(ozonetest.Start(t).Endpoint(), "http://", "http://user:password@", 1)
	c.must("mb my/bucket")
	c.put("my/bucket/key", "first")
	c.must("version enable my/bucket")
	c.put("my/bucket/key", "second")
	c.fails("rm --force --version-id null --versions my/bucket/key", "--version-id is for one object")
	c.must("rm --version-id null --newer-than 1d my/bucket/key")
	c.fails("cat --version-id null my/bucket/key", "NoSuchVersion")
	c.contains("cat my/bucket/key", "second")
}

// Uploads that are in progress survive a dry run, and the removal of old ones.
func TestRemoveUploads(t *testing.T) {
	c := newClient(t)
	endpoint := ozonetest.Start(t).Endpoint()
	c.vars["MC_HOST_my"] = strings.Replace(endpoint, "http://", "http://user:password@", 1)
	c.must("mb my/bucket")
	resp, err := http.Post(endpoint+"/bucket/key?uploads", "", nil)
	if err != nil {
		t.Fatal(err)
	}
	_ = resp.Body.Close()
	for _, flag := range []string{"--dry-run", "--older-than 1d"} {
		c.must("rm --incomplete --recursive --force my/bucket " + flag)
		c.contains("ls --incomplete my/bucket", "key")
	}
	c.contains("rm --incomplete --recursive --force --newer-than 1d my/bucket", "Removed `my/bucket/key`")
	if out := c.must("ls --incomplete my/bucket"); out != "" {
		t.Errorf("still there: %s", out)
	}
}

// An interrupted listing of the source does not mean that the other objects have been deleted there.
func TestInterruptedMirrorRemovesNothing(t *testing.T) {
	c := newClient(t)
	c.vars["MC_HOST_my"] = strings.Replace(ozonetest.Start(t).Endpoint(), "http://", "http://user:password@", 1)
	c.must("mb my/bucket")
	c.put("my/bucket/key", "content")
	dir := t.TempDir()
	c.must("mirror my/bucket " + dir)
	interrupted, cancel := context.WithCancel(t.Context())
	cancel()
	args := []string{"mirror", "--remove", "my/bucket", dir}
	code := Main(interrupted, args, nil, io.Discard, io.Discard, func(name string) string { return c.vars[name] })
	_, err := os.Stat(filepath.Join(dir, "key"))
	if err != nil {
		t.Errorf("the file: got error %v, want none", err)
	}
	if code != 1 {
		t.Errorf("exit code: got %v, want 1", code)
	}
}

// --rewind reads the history, so it works without versioning.
func TestRewind(t *testing.T) {
	c := newClient(t)
	store := ozonetest.Start(t, ozonetest.Fixture())
	c.vars["MC_HOST_my"] = strings.Replace(store.Endpoint(), "http://", "http://test:test-secret@", 1)
	c.must("mb my/bucket")
	c.put("my/bucket/dir/key", "first")
	c.must("tag set my/bucket/dir/key a=b")
	before := time.Now().Truncate(time.Second).Add(time.Second)
	time.Sleep(time.Until(before)) // points in time are whole seconds
	c.must("rm my/bucket/dir/key")
	rewind := " --rewind " + before.Format("2006.01.02T15:04:05")
	c.contains("ls -r my/bucket"+rewind, " dir/key")
	c.contains("cat my/bucket/dir/key"+rewind, "first")
	c.must("cp -r my/bucket/dir my/bucket/back" + rewind)
	c.contains("cat my/bucket/back/dir/key", "first")
	c.contains("stat my/bucket/dir/key"+rewind, "key")
	c.fails("cat my/bucket/.snapshot/"+before.UTC().Format(time.RFC3339)+"/dir/key", "ozone:ReadHistory")
	c.fails("ls my --rewind 1m", "needs ALIAS/BUCKET")
	c.fails("ls my/bucket --rewind 1d", "exists only since")
}

func TestBucketWithSnapshotsIsNotEmptied(t *testing.T) {
	c, store := newClient(t), ozonetest.Start(t)
	c.vars["MC_HOST_my"] = strings.Replace(store.Endpoint(), "http://", "http://user:password@", 1)
	for bucket, flag := range map[string]string{"plain": "", "versioned": "--with-versioning"} {
		c.must("mb " + flag + " my/" + bucket)
		c.put("my/"+bucket+"/key", "content")
		_, err := standalone.ClientOf(store).CreateSnapshot(t.Context(), ozone.S3Bucket(bucket), "kept", ozone.PointInTime{})
		if err != nil {
			t.Fatal(err)
		}
		c.fails("rb --force my/"+bucket, "has snapshots")
		c.contains("cat my/"+bucket+"/key", "content")
	}
}
