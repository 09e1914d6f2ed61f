package integration

import (
	"net"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

const wakeUps = 500

// TestQuietMonitor checks that the linker flag QUIET_MONITOR of the Makefile keeps the monitor thread
// of Go's runtime from polling. The flag relies on how the runtime works, so a new version of Go may
// need another way.
func TestQuietMonitor(t *testing.T) {
	testenv.Slow(t)
	flags, err := makeVariable(t.Context(), "SERVER_LDFLAGS")
	if err != nil {
		t.Fatal(err)
	}
	quiet, usual := sleeps(t, flags), sleeps(t, "")
	t.Logf("the threads slept %d times, %d with the flag", usual, quiet)
	if quiet-wakeUps > (usual-wakeUps)/2 { // each wake-up follows a sleep
		t.Error("the flag has no effect")
	}
}

// sleeps returns how often the threads of a program with these linker flags sleep while the program
// is woken wakeUps times.
func sleeps(t *testing.T, ldflags string) int {
	t.Helper()
	program := filepath.Join(t.TempDir(), "wakeups")
	if out, err := exec.CommandContext(t.Context(), "go", "build", "-ldflags", ldflags, "-o", program, "./testdata/wakeups").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	var out strings.Builder
	cmd := exec.CommandContext(t.Context(), program, l.Addr().String())
	cmd.Stdout = &out
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	wake(t, l)
	if err := cmd.Wait(); err != nil {
		t.Fatal(err)
	}
	n, err := strconv.Atoi(out.String())
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// wake sends a byte every 2 ms to the first client of l.
func wake(t *testing.T, l net.Listener) {
	t.Helper()
	c, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.Close() }()
	beat := time.NewTicker(2 * time.Millisecond)
	defer beat.Stop()
	for range wakeUps {
		<-beat.C
		if _, err := c.Write([]byte{0}); err != nil {
			t.Fatal(err)
		}
	}
}
