package glob

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestFolderIsNoPattern(t *testing.T) {
	parent := t.TempDir()
	for _, name := range []string{"disk1", "disk[1]", "disk[", "disk*", "disk?", `disk\1`} {
		want := filepath.Join(parent, name, "a.tmp")
		if err := os.MkdirAll(want, 0o700); err != nil {
			t.Fatal(err)
		}
		got, err := In(filepath.Join(parent, name), "*.tmp")
		if err != nil {
			t.Fatal(err)
		}
		if !slices.Equal(got, []string{want}) {
			t.Errorf("in %s: got %v, want only %s", name, got, want)
		}
	}
}
