package table

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// While badger flushes a full memtable, rows are in the logs of several memtables.
func TestEveryLogIsSynced(t *testing.T) {
	dir := t.TempDir()
	want := []string{dir}
	for _, name := range []string{"00001.mem", "00002.mem", "000001.vlog", "000002.vlog", "MANIFEST"} {
		want = append(want, filepath.Join(dir, name))
		if err := os.WriteFile(filepath.Join(dir, name), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	err := syncLogs(dir, func(path string) error {
		want = slices.DeleteFunc(want, func(p string) bool { return p == path })
		return nil
	})
	if err != nil {
		t.Error(err)
	} else if len(want) > 0 {
		t.Errorf("got the unsynced logs %v, want none", want)
	}
}
