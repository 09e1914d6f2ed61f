// Package glob searches for files below paths that users have chosen. filepath.Glob alone would read such a path as a
// pattern, and search /disk1 instead of /disk[1].
package glob

import (
	"path/filepath"
	"strings"
)

// In returns the paths below dir that match a pattern of filepath.Glob. dir is taken literally.
func In(dir, pattern string) ([]string, error) {
	return filepath.Glob(filepath.Join(Escape(dir), pattern))
}

// Escape returns a pattern that matches only the given path.
func Escape(path string) string {
	return strings.NewReplacer(`\`, `\\`, `*`, `\*`, `?`, `\?`, `[`, `\[`).Replace(path)
}
