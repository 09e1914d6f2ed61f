package atomicfile

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
)

func TestReplaceFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	var synced []string
	sync := func(path string) error {
		synced = append(synced, path)
		return Sync(path)
	}
	for _, content := range []string{"one", "longer than one", ""} {
		if err := ReplaceFile(path, []byte(content), sync); err != nil {
			t.Fatal(err)
		}
		if got, err := os.ReadFile(path); err != nil {
			t.Errorf("ReadFile: got %v, want no error", err)
		} else if string(got) != content {
			t.Errorf("the file has %q, want %q", got, content)
		}
	}
	if want := []string{path + ".tmp", filepath.Dir(path)}; !slices.Equal(synced[:2], want) {
		t.Errorf("synced %q, want %q", synced[:2], want)
	}
}

// TestReplaceFileFails: content that is not durable never replaces the old content.
func TestReplaceFileFails(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, []byte("old"), 0o600); err != nil {
		t.Fatal(err)
	}
	broken := errors.New("disk error")
	if err := ReplaceFile(path, []byte("new"), func(string) error { return broken }); !errors.Is(err, broken) {
		t.Errorf("error %v", err)
	}
	if got, _ := os.ReadFile(path); string(got) != "old" {
		t.Errorf("the file has %q", got)
	}
}

func TestCreateFile(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "file")
	var (
		wg    sync.WaitGroup
		count atomic.Int32
	)
	for i := range 8 {
		wg.Go(func() {
			created, err := CreateFile(path, []byte{'0' + byte(i)})
			if err != nil {
				t.Error(err)
			}
			if !created {
				return
			}
			count.Add(1)
			if got, err := os.ReadFile(path); err != nil {
				t.Errorf("ReadFile: got %v, want no error", err)
			} else if string(got) != string(rune('0'+i)) {
				t.Errorf("the file has %q, want %d", got, i)
			}
		})
	}
	wg.Wait()
	entries, err := os.ReadDir(dir)
	switch {
	case err != nil:
		t.Errorf("ReadDir: %v", err)
	case len(entries) != 1:
		t.Errorf("files: got %d, want 1", len(entries))
	case count.Load() != 1:
		t.Errorf("creations: got %d, want 1", count.Load())
	}
	if info, err := os.Stat(path); err != nil {
		t.Errorf("Stat: got %v, want no error", err)
	} else if info.Mode().Perm() != 0o600 {
		t.Errorf("got the mode %#o, want 0600", info.Mode().Perm())
	}
}
