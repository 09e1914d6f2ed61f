package daemon

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// ExplainPermission adds the owner of the file to an error about missing permissions: often an administrator
// has created it as root, but the server runs as another user.
func ExplainPermission(err error) error {
	var path *fs.PathError
	if !errors.As(err, &path) || !errors.Is(path, fs.ErrPermission) {
		return err
	}
	name := path.Path
	info, statErr := os.Stat(name)
	// If the file is missing or out of reach, describe the nearest folder above it that can be examined.
	for statErr != nil && name != filepath.Dir(name) {
		name = filepath.Dir(name)
		info, statErr = os.Stat(name)
	}
	if statErr != nil {
		return err
	}
	stat := info.Sys().(*syscall.Stat_t)
	return fmt.Errorf("%w: %s has mode %04o and belongs to user %d, but this process runs as user %d; "+
		"use \"chown -R %[5]d\" to give it to that user, on the host if it is mounted into a container",
		err, name, info.Mode().Perm(), stat.Uid, os.Geteuid())
}
