package standalone

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
)

func TestKeysSurviveZeroedSectorsOnOneDisk(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	dir, settings := t.TempDir(), map[string]string{"ozone.security.enabled": "true"}
	restart := func() { must(start(t, Options{DataDir: dir, Conf: set(t, settings)}).Close()) }
	restart()
	for _, name := range []string{"sse.key.copy", "sse.key", "admin.key", "om/secret.key"} {
		path := filepath.Join(dir, name)
		want, err := os.ReadFile(path)
		must(err)
		must(os.WriteFile(path, make([]byte, len(want)), 0o600))
		restart()
		if got, err := os.ReadFile(path); !bytes.Equal(got, want) {
			t.Errorf("%s has not got its content back: %v", name, err)
		}
	}

	settings["ozone.s3g.sse.key.file"] = filepath.Join(t.TempDir(), "sse.key")
	must(os.Rename(filepath.Join(dir, "sse.key"), settings["ozone.s3g.sse.key.file"]))
	restart()
	if _, err := os.Stat(filepath.Join(dir, "sse.key.copy")); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the copy of a key that was moved away: %v", err)
	}
}
