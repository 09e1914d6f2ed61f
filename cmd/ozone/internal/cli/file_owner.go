package cli

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// AsOwner calls do with the rights of the owner of dir if this process runs as root. A server that runs as
// that user can then open the files that do creates. If dir does not exist, the nearest existing directory
// above it counts. The rights are those of the whole process, so nothing else may run meanwhile.
func AsOwner(dir string, do func() error) (err error) {
	if os.Geteuid() != 0 {
		return do()
	}
	user, group, err := ownerOf(dir)
	switch {
	case err != nil:
		return err
	case user == 0:
		return do()
	}
	// The group changes first and returns last, because only root may change it.
	formerGroup := os.Getegid()
	if err := syscall.Setegid(group); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, syscall.Setegid(formerGroup)) }()
	if err := syscall.Seteuid(user); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, syscall.Seteuid(0)) }()
	return do()
}

// ownerOf returns the owner of dir, or of the nearest existing directory above it.
func ownerOf(dir string) (user, group int, err error) {
	if dir, err = filepath.Abs(dir); err != nil {
		return 0, 0, err
	}
	info, err := os.Stat(dir)
	for errors.Is(err, fs.ErrNotExist) {
		dir = filepath.Dir(dir)
		info, err = os.Stat(dir)
	}
	if err != nil {
		return 0, 0, err
	}
	stat := info.Sys().(*syscall.Stat_t)
	return int(stat.Uid), int(stat.Gid), nil
}
