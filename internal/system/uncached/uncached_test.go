package uncached

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

func TestReadsSeeWritesThatAreNotSynced(t *testing.T) {
	for _, dir := range []string{t.TempDir(), testenv.FastTempDir(t)} {
		for _, count := range []int{0, 1, alignment, alignment + 1, 1 << 18} {
			path, want := filepath.Join(dir, "file"), bytes.Repeat([]byte("abc"), count)
			if err := os.WriteFile(path, want, 0o600); err != nil {
				t.Fatal(err)
			}
			if got, err := ReadFile(path); err != nil {
				t.Errorf("%s: got %v, want no error", path, err)
			} else if !bytes.Equal(got, want) {
				t.Errorf("%s: got %d bytes that differ from the %d wanted", path, len(got), len(want))
			}
			Evict(path)
			if got, err := ReadStart(path, 20); err != nil {
				t.Errorf("the start of %s: got %v, want no error", path, err)
			} else if !bytes.Equal(got, want[:min(20, len(want))]) {
				t.Errorf("the start of %s: got %q, want %q", path, got, want[:min(20, len(want))])
			}
		}
	}
}
