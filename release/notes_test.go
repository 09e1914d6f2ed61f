package release

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

func notes(t *testing.T, version string) (string, error) {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), "./notes", version).CombinedOutput()
	return string(out), err
}

// TestNotes: a version has its own section of the changelog as its notes, and without one there is no release.
func TestNotes(t *testing.T) {
	testenv.Medium(t)
	first, err := notes(t, "v1.1.0")
	if err != nil {
		t.Fatalf("v1.1.0: %v\n%.300s", err, first)
	}
	if !strings.HasPrefix(first, "### ") {
		t.Errorf("the notes begin with %.100q, want a heading of level 3", first)
	}
	if _, next, found := strings.Cut(first, "\n## "); found {
		t.Errorf("the notes go on with the section %.100q, want only one version", next)
	}
	if len(first) < 1000 {
		t.Errorf("the notes have %d bytes, want at least 1000", len(first))
	}
	if candidate, err := notes(t, "v1.1.0-rc.1"); err != nil {
		t.Errorf("v1.1.0-rc.1: %v\n%.300s", err, candidate)
	} else if candidate != first {
		t.Errorf("v1.1.0-rc.1: got the notes\n%.300s\nwant\n%.300s", candidate, first)
	}
	if out, err := notes(t, "v1.1"); err == nil {
		t.Error("v1.1: got no error, want one")
	} else if !strings.Contains(out, `no section "## 1.1"`) {
		t.Errorf("v1.1: output: got %q, want it to contain %q", out, `no section "## 1.1"`)
	}
}
