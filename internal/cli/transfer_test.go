package cli

import (
	"io"
	"os"
	"path/filepath"
	"testing"
)

// Replacing a private file must not make its new content readable for others.
func TestWriteFileKeepsAFilePrivate(t *testing.T) {
	file := filepath.Join(t.TempDir(), "secrets")
	if err := os.WriteFile(file, []byte("old"), 0o600); err != nil {
		t.Fatal(err)
	}
	err := WriteFile(file, true, func(w io.Writer) error {
		_, err := io.WriteString(w, "newer")
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	info, err := os.Stat(file)
	if err != nil {
		t.Fatal(err)
	}
	if info.Mode() != 0o600 || info.Size() != 5 {
		t.Errorf("mode %v, %d bytes", info.Mode(), info.Size())
	}
}
