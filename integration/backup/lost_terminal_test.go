package backup

import (
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"sync"
	"syscall"
	"testing"

	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
)

// The temporary folder of a restore has the keys of the store.
func TestRestoreCleansUpWithoutItsTerminal(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	dir := t.TempDir()
	store := harness.StartServer(t, dir+"/store")
	s3raw.New(store.Endpoint).MustPut(t, "/photos", nil)
	s3raw.New(store.Endpoint).MustPut(t, "/photos/cat", []byte("meow"))
	store.Admin(t, "-D", backupPassword).Run("backup run --new " + dir + "/usb")

	temporary := t.TempDir()
	restore := func(endpoint string) *exec.Cmd {
		cmd := exec.CommandContext(t.Context(), filepath.Join(harness.Programs(t), "ozone"), "-D", backupPassword,
			"backup", "restore", dir+"/usb", "--bucket", "photos", "--into", "rescued", "--dry-run", "-e", endpoint)
		cmd.Env = append(os.Environ(), "TMPDIR="+temporary)
		return cmd
	}
	wantCleanEnd := func(how string, cmd *exec.Cmd) {
		t.Helper()
		if err := cmd.Wait(); cmd.ProcessState.ExitCode() != 255 {
			t.Errorf("%s: got %v, want the exit code 255", how, err)
		}
		if left, err := os.ReadDir(temporary); len(left) > 0 || err != nil {
			t.Fatalf("%s: the command has left %v: %v", how, left, err)
		}
	}

	reader, writer, err := os.Pipe()
	check(t, err)
	check(t, reader.Close())
	piped := restore(store.Endpoint)
	piped.Stdout = writer
	check(t, piped.Start())
	check(t, writer.Close())
	wantCleanEnd("with a closed pipe", piped)

	if signal.Ignored(syscall.SIGHUP) {
		t.Skip("under nohup, the command ignores a hangup too")
	}
	asked := make(chan struct{})
	signalAsked := sync.OnceFunc(func() { close(asked) })
	silent := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		signalAsked()
		<-r.Context().Done()
	}))
	defer silent.Close()
	waiting := restore(silent.URL)
	check(t, waiting.Start())
	<-asked
	check(t, waiting.Process.Signal(syscall.SIGHUP))
	wantCleanEnd("after a hangup", waiting)
}
