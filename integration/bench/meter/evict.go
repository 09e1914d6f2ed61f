package meter

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// Evict removes the files in a directory from the page cache.
func Evict(dir string) error {
	return filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() {
			return err
		}
		f, err := os.Open(path)
		if err != nil {
			return err
		}
		defer f.Close()
		return errors.Join(f.Sync(), dropPages(int(f.Fd())))
	})
}
