// Package atomicfile writes small files durably and atomically: after a crash, a file contains its
// complete content, or does not exist.
package atomicfile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/mini-ozone/mini-ozone/internal/system/ballast"
)

// Sync makes the content of a file, or the names in a directory, durable.
func Sync(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

// MkdirAll is like os.MkdirAll, and makes the name of each new directory durable. Without that, a power loss may take
// away all files in the directory. A parent without read permission cannot be synced, and is skipped.
func MkdirAll(dir string, mode fs.FileMode) error {
	parent := filepath.Dir(filepath.Clean(dir))
	// The recursion ends at a path that is not missing, or at the root. os.MkdirAll then reports what is wrong, if
	// anything.
	if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) || parent == dir {
		return os.MkdirAll(dir, mode)
	}
	if err := MkdirAll(parent, mode); err != nil {
		return err
	}
	if err := os.MkdirAll(dir, mode); err != nil {
		return err
	}
	if err := Sync(parent); err != nil && !errors.Is(err, fs.ErrPermission) {
		_ = os.Remove(dir) // so that the next attempt does not take the directory for durable
		return err
	}
	return nil
}

// ReplaceFile atomically replaces the content of the file at path. After a crash the file has
// its old or its new content. When ReplaceFile returns nil, the new content is durable. It uses
// the temporary file path+".tmp". sync is Sync, or a replacement in tests. On a full disk, a small
// file takes its space from the ballast of its folder.
func ReplaceFile(path string, data []byte, sync func(path string) error) error {
	const smallFile = 16 << 10
	if len(data) > smallFile {
		return replaceFile(path, data, sync)
	}
	return ballast.Retry(path, func() error { return replaceFile(path, data, sync) })
}

// replaceFile writes and syncs a temporary file, renames it to path, and syncs the directory.
func replaceFile(path string, data []byte, sync func(path string) error) error {
	temp := path + ".tmp"
	f, err := os.OpenFile(temp, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	if _, err = f.Write(data); err == nil {
		err = sync(temp) // before Close, because the system may drop write errors afterwards
	}
	if err := errors.Join(err, f.Close()); err != nil {
		return err
	}
	if err := os.Rename(temp, path); err != nil {
		return err
	}
	return sync(filepath.Dir(path))
}

// CreateFile creates the file at path, readable by its owner only, unless it exists. If several
// processes call it at the same time, one of them creates the file. When CreateFile returns nil,
// the file is durable, even if another process has created it.
func CreateFile(path string, data []byte) (created bool, err error) {
	dir := filepath.Dir(path)
	f, err := os.CreateTemp(dir, ".new-*") // mode 0600
	if err != nil {
		return false, err
	}
	defer func() { _ = os.Remove(f.Name()) }() // a leftover does no harm
	_, err = f.Write(data)
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		return false, err
	}
	err = os.Link(f.Name(), path) // unlike a rename, a link never replaces an existing file
	if err != nil && !errors.Is(err, fs.ErrExist) {
		return false, err
	}
	created = err == nil
	return created, Sync(dir)
}
