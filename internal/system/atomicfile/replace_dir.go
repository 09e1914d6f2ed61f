package atomicfile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// ReplaceDir replaces dir with newDir, which must have the same parent, and removes the old directory. After a crash,
// RecoverDir leaves either the old or the new directory, never a mixture.
func ReplaceDir(dir, newDir string) error {
	if filepath.Dir(filepath.Clean(dir)) != filepath.Dir(filepath.Clean(newDir)) {
		return fmt.Errorf("replace %s: %s is not beside it", dir, newDir)
	}
	if err := RecoverDir(dir); err != nil { // an earlier call may have been interrupted
		return err
	}
	if err := os.Rename(dir, oldDir(dir)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := os.Rename(newDir, dir); err != nil {
		return err
	}
	if err := Sync(filepath.Dir(dir)); err != nil {
		return err
	}
	return RecoverDir(dir) // removes the old directory
}

// RecoverDir cleans up after ReplaceDir, which renames dir to dir.old, and then the new directory to dir. If only the
// first rename was done, RecoverDir undoes it. If both were done, it removes dir.old.
func RecoverDir(dir string) error {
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
		return Sync(filepath.Dir(dir))
	}
	if err != nil {
		return err
	}
	return os.RemoveAll(oldDir(dir))
}

func oldDir(dir string) string { return filepath.Clean(dir) + ".old" }
