package table

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/mini-ozone/mini-ozone/internal/system/atomicfile"
)

// Replace replaces the database in dir with the one in newDir, and removes the old one. Both must
// be closed and in the same parent directory. After a crash, Open(dir) finds either the old or the
// new database, never a mixture.
func Replace(dir, newDir string) error {
	if filepath.Dir(filepath.Clean(dir)) != filepath.Dir(filepath.Clean(newDir)) {
		return fmt.Errorf("replace %s: %s is not beside it", dir, newDir)
	}
	if p, err := readCheckpoint(newDir); err != nil || p.index == 0 {
		return errors.Join(err, fmt.Errorf("replace %s: %s is not a complete database", dir, newDir))
	}
	if err := recoverReplace(dir); err != nil {
		return err
	}
	if err := os.Rename(dir, oldDir(dir)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := os.Rename(newDir, dir); err != nil {
		return err
	}
	if err := atomicfile.Sync(filepath.Dir(dir)); err != nil {
		return err
	}
	return recoverReplace(dir)
}

// recoverReplace completes an interrupted Replace. If only the first rename was done, it undoes it.
// If both were done, it removes the old database.
func recoverReplace(dir string) error {
	if _, err := os.Lstat(oldDir(dir)); err != nil {
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return err
	}
	_, err := os.Lstat(dir)
	if errors.Is(err, fs.ErrNotExist) {
		if err := os.Rename(oldDir(dir), dir); err != nil {
			return err
		}
		return atomicfile.Sync(filepath.Dir(dir))
	}
	if err != nil {
		return err
	}
	return os.RemoveAll(oldDir(dir))
}

func oldDir(dir string) string { return filepath.Clean(dir) + ".old" }
