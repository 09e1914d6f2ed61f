package backup

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/internal/client/omclient"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/conformance"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// TestUndoWithAWSCLI repairs the two commands that people regret most, in secure mode and with default settings.
func TestUndoWithAWSCLI(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	testenv.Need(t, "aws")
	dir, files, back := t.TempDir(), t.TempDir(), t.TempDir()
	l := harness.StartServer(t, dir, "-D", "ozone.security.enabled=true")
	m := l.Admin(t)
	m.Env = []string{"OZONE_ADMIN_KEY_FILE=" + filepath.Join(dir, "admin.key")}
	m.Env = append(m.Env, "AWS_ACCESS_KEY_ID=carol",
		"AWS_SECRET_ACCESS_KEY="+harness.SecretOf(t, m.Says("s3 getsecret -u carol")),
		"AWS_DEFAULT_REGION=us-east-1", "AWS_CONFIG_FILE="+os.DevNull, "AWS_EC2_METADATA_DISABLED=true")
	aws := "aws --endpoint-url " + l.Endpoint + " s3 "
	contents := map[string]string{"beach.jpg": "sand", "film.mp4": strings.Repeat("in parts ", 1<<20)}
	for name, content := range contents {
		check(t, os.WriteFile(filepath.Join(files, name), []byte(content), 0o644))
	}
	m.Says(aws + "mb s3://photos")
	m.Says(aws + "sync " + files + " s3://photos/holiday")
	before := harness.NextSecond()
	m.Says(aws + "rm --recursive s3://photos")

	past := "s3://photos/.snapshot/" + before + "/holiday/"
	m.Fails(aws+"ls "+past, "OzoneHistoryAccess")
	root := m
	root.Env = append(slices.Clone(m.Env), "AWS_ACCESS_KEY_ID="+harness.RootUser, "AWS_SECRET_ACCESS_KEY="+harness.RootPassword)
	root.Says("aws --endpoint-url " + l.Endpoint +
		" iam attach-user-policy --user-name carol --policy-arn arn:aws:iam::aws:policy/OzoneHistoryAccess")
	m.Says(aws+"ls "+past, "beach.jpg", "film.mp4")
	m.Says(aws + "sync " + past + " s3://photos/copied")
	m.Says("s3 getsecret -u mallory")
	m.Says("sh bucket undo /s3v/photos --by mallory --at "+before, "Nothing to undo")
	m.Says("sh bucket undo /s3v/photos --dry-run --at "+before, "carol  holiday/beach.jpg", "Would restore 2 keys")
	m.Says("sh bucket undo /s3v/photos --by carol --at "+before, "Restored 2 keys (9.0 MiB): 2 deleted")

	m.Says(aws + "rb --force s3://photos")
	m.Says("sh bucket list s3v --deleted", `"deletedBy" : "carol"`)
	m.Says("sh bucket undelete /s3v/photos", "is back", "Restored 4 keys")
	m.Says(aws + "sync s3://photos " + back)
	for name, want := range contents {
		for _, folder := range []string{"holiday", "copied"} {
			if got, err := os.ReadFile(filepath.Join(back, folder, name)); string(got) != want {
				t.Errorf("%s/%s has %d bytes of %d: %v", folder, name, len(got), len(want), err)
			}
		}
	}
}

// TestHistory uses snapshots and forks with real programs. They survive the loss of om, and keep their bytes.
func TestHistory(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	dir, backups := t.TempDir(), filepath.Join(t.TempDir(), "backups")
	c := harness.Start(t, harness.Options{Kind: harness.Separate, Dir: dir,
		Conf: map[string]string{"ozone.lifecycle.debug.day": "200ms"}})
	s3 := s3raw.New(c.Endpoint)
	m := c.Admin(t)
	gone := func(name string) bool {
		status, _, _ := s3.Get(name)
		return status == http.StatusNotFound
	}

	t.Run("lifecycle", func(t *testing.T) {
		m := c.Admin(t)
		s3.MustPut(t, "/logs", nil)
		s3.MustPut(t, "/logs/app.log", []byte("needed"))
		before := harness.NextSecond()
		rule := []byte(`<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter></Filter><Expiration><Days>1</Days></Expiration></Rule></LifecycleConfiguration>`)
		if resp := s3.Do(t.Context(), "PUT", "/logs?lifecycle", rule, "x-amz-checksum-crc32", conformance.CRC32(string(rule))); resp.Status != 200 {
			t.Fatalf("%d %s %v", resp.Status, resp.Body, resp.Err)
		}
		testenv.Eventually(t, "the rule to delete the object", func() bool { return gone("/logs/app.log") })
		m.Says("sh bucket undo /s3v/logs --dry-run --at "+before, "app.log", "has lifecycle rules")
		_, err := s3.Delete("/logs?lifecycle")
		check(t, err)
		m.Says("sh bucket undo /s3v/logs --at "+before, "Restored 1 key")
	})

	s3.MustPut(t, "/photos", nil)
	s3.MustPut(t, "/photos/a", []byte("first"))
	s3.MustPut(t, "/photos/b", []byte("personal"))
	m.Says("sh snapshot create /s3v/photos monday")
	m.Says("sh snapshot schedule /s3v/logs --hourly 24 --daily 14")
	s3.MustPut(t, "/photos/a", []byte("second"))
	_, err := s3.Delete("/photos/b")
	check(t, err)
	m.Says("sh bucket fork /s3v/photos /s3v/trial --at monday")
	s3.MustGet(t, "/trial/a", []byte("first"))
	s3.MustPut(t, "/trial/a", []byte("experiment"))
	testenv.Eventually(t, "the scheduled snapshots", func() bool {
		out := m.Says("sh snapshot list /s3v/logs")
		return strings.Contains(out, "hourly-") && strings.Contains(out, "daily-")
	})

	m.Says("admin om backup "+backups, "verified")
	c.OM.Kill()
	check(t, os.RemoveAll(filepath.Join(dir, c.OM.Name)))
	m.Says("admin om restore " + backups + " --to " + filepath.Join(dir, c.OM.Name))
	c.OM.MustStart(t)
	m.Says("admin om adopt --discard-newer")
	s3.MustGet(t, "/photos/.snapshot/monday/a", []byte("first"))
	s3.MustGet(t, "/photos/.snapshot/monday/b", []byte("personal"))
	s3.MustGet(t, "/photos/a", []byte("second"))
	s3.MustGet(t, "/trial/a", []byte("experiment"))
	m.Says("sh snapshot diff /s3v/photos monday", "M\t./a\n-\t./b\n")

	testenv.Eventually(t, "the fork to be complete", func() bool {
		return !strings.Contains(m.Says("sh bucket info /s3v/trial"), "copying")
	})
	m.Says("sh bucket purge-history /s3v/photos --prefix b --snapshots -y", "Erased 1 soft-deleted object")
	if !gone("/photos/.snapshot/monday/b") {
		t.Error("a purged object can be read")
	}
	s3.MustGet(t, "/trial/b", []byte("personal"))
	m.Fails("sh bucket undo /s3v/photos --at monday", "were purged") // it restores a, but cannot bring b back
	s3.MustGet(t, "/photos/a", []byte("first"))
	m.Fails("sh bucket delete -r -y /s3v/photos", "has 1 snapshot")
	c.Admin(t).AwaitPassedCheck()
}

// TestKilledUndoIsCompleted kills the command and the store in the middle of an undo of 100,000 keys.
func TestKilledUndoIsCompleted(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	keys := 100_000
	dir, ref := t.TempDir(), &ompb.BucketRef{Bucket: "photos"}
	var om *omclient.Client
	var m harness.Operator
	start := func() *harness.Store {
		l := harness.StartServer(t, dir)
		c, err := omclient.New([]string{l.OMAddress}, omclient.Options{})
		check(t, err)
		t.Cleanup(func() { check(t, c.Close()) })
		om, m = c, l.Admin(t)
		return l
	}
	objects := func() int {
		resp, err := om.Submit(t.Context(), ompb.New(&ompb.GetBucket{Ref: ref}))
		check(t, err)
		return int(resp.GetBucket().GetUsage().GetObjects())
	}
	l := start()
	s3raw.New(l.Endpoint).MustPut(t, "/photos", nil)
	var writes errgroup.Group
	writes.SetLimit(200)
	for i := range keys {
		writes.Go(func() error {
			_, err := om.Submit(t.Context(), ompb.New(&ompb.CommitKey{Ref: ref, Key: fmt.Sprint("all/", i)}))
			return err
		})
	}
	check(t, writes.Wait())
	before := harness.NextSecond()
	m.Says("fs -rm -r /s3v/photos/all")

	undo := exec.CommandContext(t.Context(), filepath.Join(harness.Programs(t), "ozone"), "undo", "photos", "-y",
		"--om", l.OMAddress)
	undo.Stdin = strings.NewReader("1\n")
	check(t, undo.Start())
	for end := time.Now().Add(harness.ReadyTimeout); objects() == 0 && time.Now().Before(end); { // each call waits for om
	}
	l.Kill()
	check(t, undo.Process.Kill())
	_ = undo.Wait() // it was killed
	start()
	if n := objects(); n == 0 || n == keys {
		t.Logf("the kill came when %d of %d keys were back", n, keys)
	}
	m.Says("undo photos -y --at " + before)
	if n := objects(); n != keys {
		t.Errorf("%d of %d keys are back", n, keys)
	}
	m.Says("undo photos --exact --at "+before, "Nothing to undo")
}

// TestUndoOfResticPrune: restic holds a lock while it deletes, and makes no backup if the undo brings that back.
func TestUndoOfResticPrune(t *testing.T) {
	t.Parallel()
	testenv.Long(t)
	testenv.Need(t, "restic")
	l, files := harness.StartServer(t, t.TempDir()), t.TempDir()
	restic := func(args ...string) string {
		cmd := exec.CommandContext(t.Context(), "restic",
			append(args, "--no-cache", "-r", "s3:"+l.Endpoint+"/backups")...)
		cmd.Env = append(os.Environ(), "RESTIC_PASSWORD=p", "AWS_ACCESS_KEY_ID=any", "AWS_SECRET_ACCESS_KEY=any-secret")
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("restic %s: %v\n%s", args, err, out)
		}
		return string(out)
	}
	restic("init")
	for _, content := range []string{"first", "second"} {
		check(t, os.WriteFile(filepath.Join(files, "file"), []byte(content), 0o644))
		restic("backup", files)
	}
	restic("forget", "--keep-last", "1", "--prune")
	undo := exec.CommandContext(t.Context(), filepath.Join(harness.Programs(t), "ozone"), "undo", "backups", "-y",
		"--om", l.OMAddress)
	undo.Stdin = strings.NewReader("1\n")
	if out, err := undo.CombinedOutput(); err != nil {
		t.Fatalf("undo: got error %v, want none\n%s", err, out)
	} else if !strings.Contains(string(out), "Restored") {
		t.Fatalf("undo: output: got %q, want it to contain %q", out, "Restored")
	}
	restic("backup", files)
	restic("check", "--read-data")
	if out := restic("snapshots"); !strings.Contains(out, "3 snapshots") {
		t.Error(out)
	}
}
