package integration

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/mini-ozone/mini-ozone/integration/conformance"
	"github.com/mini-ozone/mini-ozone/internal/client/omclient"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// terminal runs commands as a user does.
type terminal struct {
	t     *testing.T
	flags []string // of ozone
	env   []string
}

// terminalOf returns a terminal with the settings of the cluster.
func terminalOf(t *testing.T, c *Cluster) terminal {
	m := terminal{t: t}
	for _, d := range c.Settings {
		m.flags = append(m.flags, "-D", d)
	}
	return m
}

// run runs a command line of ozone, or of the AWS CLI if it begins with "aws".
func (m terminal) run(line string) (string, error) {
	args := strings.Fields(line)
	if args[0] != "aws" {
		args = append(append([]string{filepath.Join(programs(m.t), "ozone")}, m.flags...), args...)
	}
	cmd := exec.CommandContext(m.t.Context(), args[0], args[1:]...)
	cmd.Env = append(os.Environ(), m.env...)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// says runs a command that must succeed and print these texts. It returns the output.
func (m terminal) says(line string, texts ...string) string {
	m.t.Helper()
	out, err := m.run(line)
	if err != nil {
		m.t.Fatalf("%s: %v\n%s", line, err, out)
	}
	for _, text := range texts {
		if !strings.Contains(out, text) {
			m.t.Errorf("%s does not say %q:\n%s", line, text, out)
		}
	}
	return out
}

func (m terminal) fails(line, text string) {
	m.t.Helper()
	if out, err := m.run(line); err == nil || !strings.Contains(out, text) {
		m.t.Errorf("%s must fail with %q: %v\n%s", line, text, err, out)
	}
}

// nextSecond waits for the start of the next second and returns it: the first time that shows all earlier changes.
// Moments are whole seconds of the wall clock, so that clock is the condition. It may be slower than a timer.
func nextSecond() string {
	next := time.Now().Truncate(time.Second).Add(time.Second)
	for time.Now().Before(next) {
		time.Sleep(time.Until(next))
	}
	return next.UTC().Format(time.RFC3339)
}

// TestUndoWithAWSCLI repairs the two commands that people regret most, in secure mode and with default settings.
func TestUndoWithAWSCLI(t *testing.T) {
	t.Parallel()
	testenv.Need(t, "aws")
	dir, files, back := t.TempDir(), t.TempDir(), t.TempDir()
	l := startLocal(t, dir, "-D", "ozone.security.enabled=true")
	m := terminal{t, []string{"-D", "ozone.om.address=" + l.om}, []string{"OZONE_ADMIN_KEY_FILE=" + filepath.Join(dir, "admin.key")}}
	m.env = append(m.env, "AWS_ACCESS_KEY_ID=carol", "AWS_SECRET_ACCESS_KEY="+secretOf(t, m.says("s3 getsecret -u carol")),
		"AWS_DEFAULT_REGION=us-east-1", "AWS_CONFIG_FILE="+os.DevNull, "AWS_EC2_METADATA_DISABLED=true")
	aws := "aws --endpoint-url " + l.endpoint + " s3 "
	contents := map[string]string{"beach.jpg": "sand", "film.mp4": strings.Repeat("in parts ", 1<<20)}
	for name, content := range contents {
		check(t, os.WriteFile(filepath.Join(files, name), []byte(content), 0o644))
	}
	m.says(aws + "mb s3://photos")
	m.says(aws + "sync " + files + " s3://photos/holiday")
	before := nextSecond()
	m.says(aws + "rm --recursive s3://photos")

	past := "s3://photos/.snapshot/" + before + "/holiday/"
	m.says(aws+"ls "+past, "beach.jpg", "film.mp4")
	m.says(aws + "sync " + past + " s3://photos/copied")
	m.says("sh bucket undo /s3v/photos --by mallory --at "+before, "Nothing to undo")
	m.says("sh bucket undo /s3v/photos --dry-run --at "+before, "carol  holiday/beach.jpg", "Would restore 2 keys")
	m.says("sh bucket undo /s3v/photos --by carol --at "+before, "Restored 2 keys (9.0 MiB): 2 deleted")

	m.says(aws + "rb --force s3://photos")
	m.says("sh bucket list s3v --deleted", `"deletedBy" : "carol"`)
	m.says("sh bucket undelete /s3v/photos", "is back", "Restored 4 keys")
	m.says(aws + "sync s3://photos " + back)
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
	t.Parallel()
	dir, backups := t.TempDir(), filepath.Join(t.TempDir(), "backups")
	c := Start(t, Options{Bin: programs(t), Dir: dir, Conf: map[string]string{"ozone.lifecycle.debug.day": "200ms"}})
	s3 := &plainS3{endpoint: c.Endpoint, http: &http.Client{Timeout: requestTimeout}}
	m := terminalOf(t, c)
	gone := func(name string) bool {
		status, _, _ := s3.get(name)
		return status == http.StatusNotFound
	}

	t.Run("lifecycle", func(t *testing.T) {
		m := terminal{t: t, flags: m.flags}
		mustPut(t, s3, "/logs", nil)
		mustPut(t, s3, "/logs/app.log", []byte("needed"))
		before := nextSecond()
		rule := []byte(`<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter></Filter><Expiration><Days>1</Days></Expiration></Rule></LifecycleConfiguration>`)
		if status, answer, _, err := s3.do("PUT", "/logs?lifecycle", rule, "x-amz-checksum-crc32", conformance.CRC32(string(rule))); status != 200 {
			t.Fatalf("%d %s %v", status, answer, err)
		}
		testenv.Eventually(t, "the rule to delete the object", func() bool { return gone("/logs/app.log") })
		m.says("sh bucket undo /s3v/logs --dry-run --at "+before, "app.log", "has lifecycle rules")
		_, err := s3.remove("/logs?lifecycle")
		check(t, err)
		m.says("sh bucket undo /s3v/logs --at "+before, "Restored 1 key")
	})

	mustPut(t, s3, "/photos", nil)
	mustPut(t, s3, "/photos/a", []byte("first"))
	mustPut(t, s3, "/photos/b", []byte("personal"))
	m.says("sh snapshot create /s3v/photos monday")
	m.says("sh snapshot schedule /s3v/logs --hourly 24 --daily 14")
	mustPut(t, s3, "/photos/a", []byte("second"))
	_, err := s3.remove("/photos/b")
	check(t, err)
	m.says("sh bucket fork /s3v/photos /s3v/trial --at monday")
	mustGet(t, s3, "/trial/a", []byte("first"))
	mustPut(t, s3, "/trial/a", []byte("experiment"))
	testenv.Eventually(t, "the scheduled snapshots", func() bool {
		out := m.says("sh snapshot list /s3v/logs")
		return strings.Contains(out, "hourly-") && strings.Contains(out, "daily-")
	})

	m.says("admin om backup "+backups, "verified")
	c.OM.Kill()
	check(t, os.RemoveAll(filepath.Join(dir, c.OM.Name)))
	m.says("admin om restore " + backups + " --to " + filepath.Join(dir, c.OM.Name))
	start(t, c.OM)
	m.says("admin om adopt --discard-newer")
	mustGet(t, s3, "/photos/.snapshot/monday/a", []byte("first"))
	mustGet(t, s3, "/photos/.snapshot/monday/b", []byte("personal"))
	mustGet(t, s3, "/photos/a", []byte("second"))
	mustGet(t, s3, "/trial/a", []byte("experiment"))
	m.says("sh snapshot diff /s3v/photos monday", "M\t./a\n-\t./b\n")

	testenv.Eventually(t, "the fork to be complete", func() bool {
		return !strings.Contains(m.says("sh bucket info /s3v/trial"), "copying")
	})
	m.says("sh bucket purge-history /s3v/photos --prefix b --snapshots -y", "Erased 1 soft-deleted object")
	if !gone("/photos/.snapshot/monday/b") {
		t.Error("a purged object can be read")
	}
	mustGet(t, s3, "/trial/b", []byte("personal"))
	m.fails("sh bucket undo /s3v/photos --at monday", "were purged") // it restores a, but cannot bring b back
	mustGet(t, s3, "/photos/a", []byte("first"))
	m.fails("sh bucket delete -r -y /s3v/photos", "has 1 snapshot")
	operatorOf(t, c).awaitPassedCheck()
}

// TestKilledUndoIsCompleted kills the command and the store in the middle of an undo of 100,000 keys.
func TestKilledUndoIsCompleted(t *testing.T) {
	t.Parallel()
	keys := 100_000
	dir, ref := t.TempDir(), &ompb.BucketRef{Bucket: "photos"}
	var om *omclient.Client
	var m terminal
	start := func() *localRun {
		l := startLocal(t, dir)
		c, err := omclient.New([]string{l.om}, omclient.Options{})
		check(t, err)
		t.Cleanup(func() { check(t, c.Close()) })
		om, m = c, terminal{t: t, flags: []string{"-D", "ozone.om.address=" + l.om}}
		return l
	}
	objects := func() int {
		resp, err := om.Submit(t.Context(), ompb.New(&ompb.GetBucket{Ref: ref}))
		check(t, err)
		return int(resp.GetBucket().GetUsage().GetObjects())
	}
	l := start()
	mustPut(t, &plainS3{endpoint: l.endpoint, http: newHTTP(t)}, "/photos", nil)
	var writes errgroup.Group
	writes.SetLimit(200)
	for i := range keys {
		writes.Go(func() error {
			_, err := om.Submit(t.Context(), ompb.New(&ompb.CommitKey{Ref: ref, Key: fmt.Sprint("all/", i)}))
			return err
		})
	}
	check(t, writes.Wait())
	before := nextSecond()
	m.says("fs -rm -r /s3v/photos/all")

	undo := exec.CommandContext(t.Context(), filepath.Join(programs(t), "ozone"), "undo", "photos", "-y", "--om", l.om)
	undo.Stdin = strings.NewReader("1\n")
	check(t, undo.Start())
	for end := time.Now().Add(readyTimeout); objects() == 0 && time.Now().Before(end); { // each call waits for om
	}
	l.kill()
	check(t, undo.Process.Kill())
	_ = undo.Wait() // it was killed
	start()
	if n := objects(); n == 0 || n == keys {
		t.Logf("the kill came when %d of %d keys were back", n, keys)
	}
	m.says("undo photos -y --at " + before)
	if n := objects(); n != keys {
		t.Errorf("%d of %d keys are back", n, keys)
	}
	m.says("undo photos --exact --at "+before, "Nothing to undo")
}

// TestUndoOfResticPrune: restic holds a lock while it deletes, and makes no backup if the undo brings that back.
func TestUndoOfResticPrune(t *testing.T) {
	t.Parallel()
	testenv.Slow(t)
	testenv.Need(t, "restic")
	l, files := startLocal(t, t.TempDir()), t.TempDir()
	restic := func(args ...string) string {
		cmd := exec.CommandContext(t.Context(), "restic", append(args, "--no-cache", "-r", "s3:"+l.endpoint+"/backups")...)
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
	undo := exec.CommandContext(t.Context(), filepath.Join(programs(t), "ozone"), "undo", "backups", "-y", "--om", l.om)
	undo.Stdin = strings.NewReader("1\n")
	if out, err := undo.CombinedOutput(); err != nil || !strings.Contains(string(out), "Restored") {
		t.Fatalf("%v\n%s", err, out)
	}
	restic("backup", files)
	restic("check", "--read-data")
	if out := restic("snapshots"); !strings.Contains(out, "3 snapshots") {
		t.Error(out)
	}
}
