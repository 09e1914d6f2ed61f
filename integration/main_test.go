package integration

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/integration/faults/intercept"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

// binDir is the directory for compiled programs. TestMain removes it at the end.
var binDir string

// TestMain provides a directory for the programs that the tests run. MINI_OZONE_BIN can name a
// directory that already has them.
func TestMain(m *testing.M) {
	intercept.Launch()
	os.Exit(run(m))
}

func run(m *testing.M) int {
	// SDKs would look for certificates on http endpoints. Not t.Setenv: the tests are parallel.
	err := errors.Join(os.Unsetenv("AWS_CA_BUNDLE"),
		os.Setenv("CGO_ENABLED", "0"), // for the programs that tests build; the race detector has set it to 1
		os.Setenv("TESTCONTAINERS_RYUK_DISABLED", "true"), os.Setenv("TESTCONTAINERS_HOST_OVERRIDE", "127.0.0.1"))
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	if binDir = os.Getenv("MINI_OZONE_BIN"); binDir == "" {
		dir, err := os.MkdirTemp("", "mini-ozone-bin")
		if err != nil {
			fmt.Fprintln(os.Stderr, err)
			return 1
		}
		defer os.RemoveAll(dir)
		binDir = dir
	}
	return m.Run()
}

// build compiles the programs once, when the first test needs them.
var build = sync.OnceValue(func() error {
	if os.Getenv("MINI_OZONE_BIN") != "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Minute)
	defer cancel()
	return BuildAll(ctx, binDir)
})

// programs returns the directory with the programs. Every test that runs them is a slow test.
func programs(t *testing.T) string {
	t.Helper()
	testenv.Slow(t)
	if err := build(); err != nil {
		t.Fatal(err)
	}
	return binDir
}

// runMC runs the mc of our image, with the alias s for a URL that includes the keys.
func runMC(t *testing.T, url string, args ...string) (output string, ok bool) {
	cmd := exec.CommandContext(t.Context(), filepath.Join(programs(t), "ozone"), args...)
	cmd.Args[0], cmd.Env = "mc", []string{"HOME=" + t.TempDir(), "MC_HOST_s=" + url}
	out, err := cmd.CombinedOutput()
	return string(out), err == nil
}
