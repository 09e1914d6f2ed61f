package programs

import (
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
)

// unpackMisreadData returns the working directory of programs of feature level 5, which took spellings literally:
//
//	server 'disk{1..4}', with MINIO_KMS_SECRET_KEY_FILE=key.txt, which has a byte order mark
//	server relative/data
//	om and datanode, with the folders of TestSeparateServersOpenUnderMisreadTags
//	backup run --new '~/backup', with the password old-password
//	backup-NAME, whose password came from NAME.txt
//
// Each store has the object a.txt in the bucket plain. The first one also has it in sse-s3 and sse-kms.
func unpackMisreadData(t *testing.T) string {
	dir := t.TempDir()
	check(t, harness.RunProgram(t.Context(), "tar", "-xzf", "testdata/misread_spellings.tar.gz", "-C", dir))
	return dir
}

// stepOf runs a command that must fail, and returns the folders that its error says to write instead.
func stepOf(t *testing.T, cmd *exec.Cmd) string {
	t.Helper()
	stop := time.AfterFunc(harness.ReadyTimeout, func() { _ = cmd.Process.Kill() }) // it has started a store
	defer stop.Stop()
	out, err := cmd.CombinedOutput()
	step := regexp.MustCompile(`write (file:\S+) instead`).FindSubmatch(out)
	if err == nil || step == nil {
		t.Fatalf("%v: got %v and %s, want a refusal with a step", cmd.Args, err, out)
	}
	return string(step[1])
}

func TestServerOpensUnderMisreadSpellings(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	dir := unpackMisreadData(t)
	prepare := func(folders string) *harness.Store {
		s := harness.Prepare(t, harness.Options{Folders: folders, Conf: map[string]string{"ozone.security.enabled": "true"}})
		s.Server.Home = dir
		s.Server.Env = []string{"MINIO_KMS_SECRET_KEY_FILE=key.txt"}
		return s
	}
	startAndRead := func(s *harness.Store, buckets ...string) {
		check(t, s.Start(t.Context()))
		client := s3raw.New(s.Endpoint)
		client.Sign = s3raw.SignAs(harness.RootUser, harness.RootPassword)
		for _, bucket := range buckets {
			client.MustGet(t, "/"+bucket+"/a.txt", []byte("hello"))
			check(t, client.Do(t.Context(), "PUT", "/"+bucket+"/b.txt", []byte("later")).Expect(http.StatusOK))
			client.MustGet(t, "/"+bucket+"/b.txt", []byte("later"))
		}
		check(t, s.Stop())
	}
	relative := prepare("relative/data")
	relative.Server.Env = nil
	startAndRead(relative, "plain")

	var step string
	for _, folders := range []string{"disk{1...4}", "disk{1..4}"} {
		server := prepare(folders).Server
		step = stepOf(t, server.Command(server.Args...))
	}
	if _, err := os.Stat(filepath.Join(dir, "disk1")); err == nil {
		t.Error("a refused start has created disk1")
	}
	startAndRead(prepare(step), "plain", "sse-s3", "sse-kms")

	withoutMark := prepare(step)
	withoutMark.Server.Env = []string{"MINIO_KMS_SECRET_KEY=my-key:a2tra2tra2tra2tra2tra2tra2tra2tra2tra2tra2s="}
	startAndRead(withoutMark, "sse-s3", "sse-kms")
}

func TestSeparateServersOpenUnderMisreadTags(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	dir := unpackMisreadData(t)
	s := harness.Prepare(t, harness.Options{Kind: harness.Separate, Datanodes: 1})
	// follow gives a process the folders that its errors name, one after the other.
	follow := func(p *harness.Process, key string, folders ...string) {
		p.Home = dir
		withFolders := func() []string { return slices.Concat(p.Args, []string{"-D", key + "=" + strings.Join(folders, ",")}) }
		for i := range folders {
			folders[i] = stepOf(t, p.Command(withFolders()...))
		}
		p.Args = withFolders()
	}
	s.OM.Args = append(s.OM.Args, "-D", "ozone.om.db.dirs=")
	follow(s.OM, "ozone.metadata.dirs", "file:///nonexistent/metadata")
	follow(s.Datanodes[0], "hdds.datanode.dir", "[DISK]/nonexistent/disk1", "[SSD]file:///nonexistent/disk2")
	check(t, s.Start(t.Context()))
	testenv.Eventually(t, "the object is readable at the datanode's new port", func() bool {
		_, body, _ := s3raw.New(s.Endpoint).Get("/plain/a.txt")
		return string(body) == strings.Repeat("x", 200_000)
	})
}

func TestBackupsOpenUnderMisreadSpellings(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	dir := unpackMisreadData(t)
	backup := func(password string, args ...string) *exec.Cmd {
		cmd := exec.CommandContext(t.Context(), filepath.Join(harness.Programs(t), "ozone"), "backup")
		cmd.Args = append(cmd.Args, args...)
		cmd.Dir = dir
		cmd.Env = []string{"HOME=" + t.TempDir(), "OZONE_BACKUP_PASSWORD=" + password}
		return cmd
	}
	mustRun := func(cmd *exec.Cmd) {
		t.Helper()
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%v: got %v, want success\n%s", cmd.Args, err, out)
		}
	}
	mustRun(backup("old-password", "verify", stepOf(t, backup("old-password", "verify", "~/backup"))))

	const password = "correct-horse-42"
	mustRun(backup(password, "verify", "backup-mark"))
	mustRun(backup("\uFEFF"+password+"\r", "verify", "backup-mark"))

	for name, newPassword := range map[string]string{"space": "space.txt", "utf16": "utf16.txt", "unset": "mark.txt"} {
		repository := "backup-" + name
		out, err := backup(password, "verify", repository).CombinedOutput()
		if want := `"ozone backup password --old-file"`; err == nil || !strings.Contains(string(out), want) {
			t.Errorf("%s: got %v and %s, want an error with %s", name, err, out, want)
		}
		change := backup("", "password", repository, "--old-file", name+".txt")
		typed, err := os.ReadFile(filepath.Join(dir, newPassword))
		check(t, err)
		change.Stdin = strings.NewReader(string(typed))
		mustRun(change)
		mustRun(backup(password, "verify", repository))
	}
}
