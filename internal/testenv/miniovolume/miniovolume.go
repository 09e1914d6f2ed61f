// Package miniovolume has folders that real single-drive MinIO servers wrote, with those servers' answers. All objects
// and passwords were made up. The administrator is "admin", and the secret of each key is its name and "-example".
package miniovolume

import (
	"archive/tar"
	"embed"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"
)

// The months of the releases.
const (
	Older = "2023-08"
	Newer = "2025-01"
)

//go:embed testdata
var archives embed.FS

// Unpack returns a temporary copy of the folder of a release. The file answers.json lies beside it.
func Unpack(t testing.TB, release string) string {
	t.Helper()
	if written := time.Date(2027, 1, 2, 15, 0, 0, 0, time.UTC); time.Now().Before(written) {
		t.Skip("by this machine's clock, the objects are from the future, which an import refuses")
	}
	check := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	file, err := archives.Open("testdata/" + release + ".tar.zst")
	check(err)
	plain, err := zstd.NewReader(file)
	check(err)
	defer plain.Close()
	dir := t.TempDir()
	for archive := tar.NewReader(plain); ; {
		entry, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return filepath.Join(dir, "data")
		}
		check(err)
		content, err := io.ReadAll(archive)
		check(err)
		if path := filepath.Join(dir, entry.Name); entry.Typeflag == tar.TypeDir {
			check(os.MkdirAll(path, 0o700))
		} else {
			check(os.WriteFile(path, content, 0o600))
		}
	}
}
