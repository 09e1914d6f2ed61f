package programs

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/integration/clients"
	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
)

// TestLocalRun uses `ozone local run` from the command line, then kills it and starts it again.
func TestLocalRun(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	dir := t.TempDir()
	l := harness.Start(t, harness.Options{Kind: harness.LocalRun, Folders: dir})
	t.Run("shell", func(t *testing.T) { shell(t, l.OMAddress) })

	s3 := s3raw.New(l.Endpoint)
	s3.MustPut(t, "/kept", nil)
	bodies := map[string][]byte{}
	for i := range 50 {
		name := fmt.Sprintf("/kept/%d", i)
		bodies[name] = bytes.Repeat([]byte{byte(i)}, i*i*1000)
		s3.MustPut(t, name, bodies[name])
	}
	l.Kill()
	l = harness.Start(t, harness.Options{Kind: harness.LocalRun, Folders: dir})
	s3.Endpoint = l.Endpoint
	for name, body := range bodies {
		s3.MustGet(t, name, body)
	}
	check(t, l.Server.Signal(os.Interrupt))
	if err := l.Server.Wait(); err != nil {
		t.Errorf("after Ctrl-C: %v", err)
	}
}

// shell uses the command line with a running om, like a user.
func shell(t *testing.T, om string) {
	ozone := func(args ...string) (string, error) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		cmd := exec.CommandContext(ctx, filepath.Join(harness.Programs(t), "ozone"),
			append([]string{"-D", "ozone.om.address=" + om}, args...)...)
		out, err := cmd.CombinedOutput()
		return string(out), err
	}
	must := func(args ...string) string {
		t.Helper()
		out, err := ozone(args...)
		if err != nil {
			t.Fatalf("ozone %v: %v\n%s", args, err, out)
		}
		return out
	}
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, bytes.Repeat([]byte("shell "), 1<<20), 0o600); err != nil {
		t.Fatal(err)
	}
	must("sh", "volume", "create", "/shell")
	must("sh", "bucket", "create", "/shell/shellbucket")
	must("sh", "key", "put", "/shell/shellbucket/a/key", file)
	must("sh", "key", "get", "/shell/shellbucket/a/key", file+".back")
	want, _ := os.ReadFile(file)
	if got, err := os.ReadFile(file + ".back"); err != nil {
		t.Fatalf("the file that the shell got back: got error %v, want none", err)
	} else if !bytes.Equal(got, want) {
		t.Fatalf("the file that the shell got back: got %d bytes that differ from the %d wanted", len(got), len(want))
	}
	if out := must("sh", "key", "cat", "/shell/shellbucket/a/key"); out != string(want) {
		t.Fatalf("cat printed %d other bytes, want the %d stored ones", len(out), len(want))
	}
	path := must("sh", "bucket", "path", "shellbucket")
	if want := "Volume name for S3Bucket is : shell\nOzone FileSystem Uri is : o3fs://shellbucket.shell\n"; path != want {
		t.Fatalf("bucket path printed %q", path)
	}
	if out, err := ozone("sh", "bucket", "path", "nosuchbucket"); harness.ExitCode(err) != 255 {
		t.Fatalf("bucket path of a missing bucket: exit code: got %v (%v), want 255\n%v",
			harness.ExitCode(err), err, out)
	} else if strings.Count(out, "\n") != 1 {
		t.Fatalf("bucket path of a missing bucket: lines: got %v, want 1\n%v", strings.Count(out, "\n"), out)
	}
	must("sh", "key", "delete", "/shell/shellbucket/a/key")
	must("sh", "bucket", "delete", "/shell/shellbucket")
	must("sh", "volume", "delete", "/shell")
}

// TestStart checks that `ozone local run` with an empty directory soon serves S3, and logs the time.
// The limit is generous, because tests share the machine.
func TestStart(t *testing.T) {
	testenv.Long(t)
	l := harness.Prepare(t, harness.Options{Kind: harness.LocalRun})
	began := time.Now()
	check(t, l.Start(t.Context()))
	took := time.Since(began)
	t.Logf("ozone local run was ready after %v", took)
	if took > 5*time.Second {
		t.Errorf("ozone local run took %v", took)
	}
	resp, err := http.Get(l.Endpoint + "/")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	body, _ := io.ReadAll(resp.Body)
	if resp.StatusCode != http.StatusOK {
		t.Errorf("GET /: status: got %v, want %v\n%s", resp.StatusCode, http.StatusOK, body)
	}
	if !bytes.Contains(body, []byte("ListAllMyBucketsResult")) {
		t.Errorf("GET /: body: got %q, want it to contain %q", body, "ListAllMyBucketsResult")
	}
}

// TestSecureLocalRun runs the real clients against `ozone local run` in secure mode, as a
// user that the command line has created.
func TestSecureLocalRun(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	dir := t.TempDir()
	l := harness.Start(t, harness.Options{Kind: harness.LocalRun, Folders: dir,
		Conf: map[string]string{"ozone.security.enabled": "true"}})
	admin := l.Admin(t)
	admin.Env = []string{"OZONE_ADMIN_KEY_FILE=" + filepath.Join(dir, "admin.key")}
	secret := harness.SecretOf(t, admin.Run("s3 getsecret -u carol"))
	t.Run("clients", func(t *testing.T) {
		clients.RunAll(t, clients.Endpoint{URL: l.Endpoint, AccessKey: "carol", SecretKey: secret, Secure: true})
	})
}
