package coderules

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// TestAFileHasOneJob rejects file names with "_and_". The list of exceptions may only shrink.
func TestAFileHasOneJob(t *testing.T) {
	const list = "testdata/names_with_and.txt"
	text, err := os.ReadFile(list)
	if err != nil {
		t.Fatal(err)
	}
	out, err := exec.CommandContext(t.Context(), "git", "-C", "../..", "ls-files", "--", "*_and_*").Output()
	if err != nil {
		t.Fatal(err)
	}
	listed := strings.Fields(string(text))
	found := strings.Fields(string(out))
	for _, name := range found {
		if !slices.Contains(listed, name) {
			t.Errorf("%s has two jobs: split it, or name the one idea that joins them", name)
		}
	}
	for _, name := range listed {
		if !slices.Contains(found, name) {
			t.Errorf("remove %s from %s", name, list)
		}
	}
}
