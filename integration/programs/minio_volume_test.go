package programs

import (
	"bufio"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/miniovolume"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
)

// The server is killed ever later, until a start has completed the conversion.
func TestKilledConversionContinues(t *testing.T) {
	testenv.Medium(t)
	dir := miniovolume.Unpack(t, miniovolume.Newer)
	program := filepath.Join(harness.Programs(t), "ozone")
	env := []string{"HOME=" + t.TempDir(), "MINIO_ROOT_USER=admin", "MINIO_ROOT_PASSWORD=admin-example",
		"AWS_ACCESS_KEY_ID=admin", "AWS_SECRET_ACCESS_KEY=admin-example"}
	s3 := s3raw.New("")
	s3.Sign = s3raw.SignAs("admin", "admin-example")
	for life := time.Duration(20+testenv.Rand(t).IntN(10)) * time.Millisecond; ; life += life / 12 {
		server := exec.CommandContext(t.Context(), program, "server", dir, "--address", "127.0.0.1:0",
			"-D", "ozone.om.address=127.0.0.1:0", "-D", "mini.s3g.audit.file=/dev/null")
		server.Env = env
		output, err := server.StderrPipe()
		check(t, err)
		check(t, server.Start())
		killer := time.AfterFunc(life, func() { _ = server.Process.Kill() })
		s3.Endpoint = ""
		for lines := bufio.NewScanner(output); s3.Endpoint == "" && lines.Scan(); {
			t.Log(lines.Text())
			_, s3.Endpoint, _ = strings.Cut(lines.Text(), "API: ")
		}
		if wasSpared := killer.Stop(); wasSpared {
			t.Cleanup(func() { _ = server.Wait() })
			break
		}
		_ = server.Wait()
	}

	compare := exec.CommandContext(t.Context(), program, "s3", "import", "--from", dir, "--dry-run", "-e", s3.Endpoint)
	compare.Env = env
	if out, err := compare.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	for _, bucket := range []string{"empty", "files", "history", "locked", "suspended"} {
		check(t, s3.Do(t.Context(), "GET", "/"+bucket+"?publicAccessBlock", nil).Expect(200))
		if r := s3.Do(t.Context(), "GET", "/"+bucket+"?uploads", nil); strings.Contains(string(r.Body), "<Upload>") {
			t.Errorf("an upload is left: %s", r.Body)
		}
	}
}
