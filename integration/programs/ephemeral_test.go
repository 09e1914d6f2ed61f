package programs

import (
	"bufio"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
)

// TestEphemeralStops ends a store as a careless fixture does: with its output closed, and a download unread.
func TestEphemeralStops(t *testing.T) {
	testenv.Medium(t)
	// A handled signal has its default effect in children, even if the tests run under nohup.
	_, stop := signal.NotifyContext(t.Context(), syscall.SIGHUP)
	defer stop()
	for _, by := range []syscall.Signal{syscall.SIGTERM, syscall.SIGHUP} {
		t.Run(by.String(), func(t *testing.T) { testEphemeralStops(t, by) })
	}
}

func testEphemeralStops(t *testing.T, by syscall.Signal) {
	dir := t.TempDir()
	store := exec.CommandContext(t.Context(), filepath.Join(harness.Programs(t), "ozone"),
		"local", "run", "--ephemeral", "--data-dir", dir, "--s3g-port", "0", "--om-port", "0")
	output, err := store.StdoutPipe()
	check(t, err)
	check(t, store.Start())
	s3 := s3raw.New("")
	for lines := bufio.NewScanner(output); s3.Endpoint == "" && lines.Scan(); {
		_, s3.Endpoint, _ = strings.Cut(lines.Text(), "S3 endpoint   ")
	}
	check(t, output.Close())
	s3.MustPut(t, "/bucket", nil)
	s3.MustPut(t, "/bucket/large", make([]byte, 32<<20))
	unread, err := s3.Open(t.Context(), "GET", "/bucket/large", nil, 0)
	check(t, err)
	defer unread.Body.Close()

	began := time.Now()
	check(t, store.Process.Signal(by))
	check(t, store.Wait())
	took := time.Since(began)
	t.Logf("stopped after %v", took)
	if took > 10*time.Second { // generous, because tests share the machine; other stores wait a minute
		t.Errorf("the stop took %v", took)
	}
	left, err := os.ReadDir(dir)
	check(t, err)
	if len(left) > 0 {
		t.Errorf("the store has left %v", left)
	}
}
