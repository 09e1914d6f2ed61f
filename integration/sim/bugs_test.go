package sim

import (
	"bytes"
	"context"
	"encoding/json"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

var tryBugs = flag.Bool("sim.bugs", false, "let TestFindsBugs build and run the simulation with each deliberate bug")

// findLimit is the real time in which the simulation must find a bug.
const findLimit = 5 * time.Minute

var (
	patchedFile = regexp.MustCompile(`(?m)^\+\+\+ b/(.*)$`)
	// testFlags matches the line of a patch that names another test than TestFaults.
	testFlags = regexp.MustCompile(`(?m)^Flags: (.*)$`)
	// finding matches the lines with which the tests report wrong responses and lost data. Other failures do not
	// count.
	finding = regexp.MustCompile(`.*(not linearizable \(|VIOLATION|cannot be read|after its undo|replicas missing).*`)
)

// TestFindsBugs tests the simulation: it must fail with each patch in testdata/bugs. That takes several minutes, so
// without -sim.bugs (make sim-bugs) the test only checks that the patches still apply.
func TestFindsBugs(t *testing.T) {
	testenv.Medium(t)
	patches, _ := filepath.Glob("testdata/bugs/*.patch")
	if len(patches) == 0 {
		t.Fatal("there are no patches")
	}
	for _, patch := range patches {
		t.Run(strings.TrimSuffix(filepath.Base(patch), ".patch"), func(t *testing.T) {
			text, err := os.ReadFile(patch)
			if err != nil {
				t.Fatal(err)
			}
			overlay, flags := applyToCopy(t, text), "-test.run=TestFaults -sim.episodes=100"
			if line := testFlags.FindSubmatch(text); line != nil {
				flags = string(line[1])
			}
			if !*tryBugs {
				return
			}
			program := filepath.Join(t.TempDir(), "sim.test")
			mustRun(t, exec.CommandContext(t.Context(), "go", "test", "-ldflags=-s -w", "-c", "-vet=off", "-overlay", overlay, "-o", program))
			ctx, cancel := context.WithTimeout(t.Context(), findLimit)
			defer cancel()
			began := time.Now()
			out, _ := exec.CommandContext(ctx, program, strings.Fields("-test.v "+flags)...).CombinedOutput()
			found := finding.Find(out)
			if found == nil {
				t.Fatalf("not found in %v; the output ends with:\n%s", findLimit, out[max(0, len(out)-2000):])
			}
			t.Logf("found after %v: %.200s", time.Since(began).Round(time.Second), bytes.TrimSpace(found))
		})
	}
}

// applyToCopy applies a patch to copies of its files, and returns an overlay for the go command.
func applyToCopy(t *testing.T, text []byte) (overlay string) {
	dir, copies := t.TempDir(), map[string]string{}
	for _, file := range patchedFile.FindAllStringSubmatch(string(text), -1) {
		original, err := filepath.Abs(filepath.Join("..", "..", file[1]))
		if err != nil {
			t.Fatal(err)
		}
		copies[original] = filepath.Join(dir, file[1])
		mustRun(t, exec.CommandContext(t.Context(), "mkdir", "-p", filepath.Dir(copies[original])))
		mustRun(t, exec.CommandContext(t.Context(), "cp", original, copies[original]))
	}
	overlay = filepath.Join(dir, "overlay.json")
	apply := exec.CommandContext(t.Context(), "git", "apply")
	apply.Dir, apply.Stdin = dir, bytes.NewReader(text)
	mustRun(t, apply)
	content, _ := json.Marshal(map[string]map[string]string{"Replace": copies}) // strings always marshal
	if err := os.WriteFile(overlay, content, 0o600); err != nil {
		t.Fatal(err)
	}
	return overlay
}

func mustRun(t *testing.T, cmd *exec.Cmd) {
	t.Helper()
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v: %v\n%s", cmd, err, out)
	}
}
