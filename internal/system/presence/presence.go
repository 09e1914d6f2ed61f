// Package presence looks for optional files. Only "does not exist" means that a file is absent: a server that took an
// unreadable file for an absent one would run without the protection that the file gives.
package presence

import (
	"errors"
	"io/fs"
	"os"
	"syscall"
)

// Exists reports whether a file or folder exists. It follows links.
func Exists(path string) (bool, error) {
	_, err := os.Stat(path)
	return err == nil, unlessAbsent(err)
}

// ReadFile returns the content of a file, or nil if it is absent.
func ReadFile(path string) ([]byte, error) {
	content, err := os.ReadFile(path)
	return content, unlessAbsent(err)
}

// Names returns the sorted names in a folder, also those of broken links. There are none if there is no such folder.
func Names(dir string) (names []string, _ error) {
	entries, err := os.ReadDir(dir)
	for _, entry := range entries {
		names = append(names, entry.Name())
	}
	return names, unlessAbsent(err)
}

func unlessAbsent(err error) error {
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) { // nothing exists below a file
		return nil
	}
	return err
}
