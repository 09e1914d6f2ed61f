package disks

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// folderStat identifies a folder, to detect when a different folder appears at the same path. Only the field access is
// set if the path does not exist.
type folderStat struct {
	device, inode uint64
	isDir         bool
	modified      time.Time
	access        access // of the folder, or else of the closest one above it; only statWithAccess sets this
}

func (s folderStat) isSameFolder(other folderStat) bool {
	return s.device == other.device && s.inode == other.inode
}

// hasReplaced reports whether s describes something else than an earlier stat of the same path. The type is compared
// too, because the inode of a deleted file can be reused for a folder.
func (s folderStat) hasReplaced(earlier folderStat) bool {
	return !s.isSameFolder(earlier) || s.isDir != earlier.isDir
}

// access has what a mount, chown or chmod changes about a folder.
type access struct {
	device      uint64
	user, group uint32
	mode        fs.FileMode
}

// nearestExisting returns the path itself if it exists, or else the closest folder above it that does.
func nearestExisting(path string) (string, fs.FileInfo) {
	info, err := os.Stat(path)
	if err != nil && path != filepath.Dir(path) {
		return nearestExisting(filepath.Dir(path))
	}
	return path, info
}

// statWithAccess returns a fingerprint of a folder: the result of statFolder, plus the device, owner and mode. If the
// folder does not exist, these three are taken from its nearest existing ancestor. By comparing fingerprints, the
// caller notices a mount, chown or chmod that may have made the folder usable.
func statWithAccess(path string) folderStat {
	fingerprint := statFolder(path)
	if _, info := nearestExisting(path); info != nil {
		stat := info.Sys().(*syscall.Stat_t)
		device := uint64(stat.Dev) //nolint:unconvert // the type differs on other systems
		fingerprint.access = access{device: device, user: stat.Uid, group: stat.Gid, mode: info.Mode()}
	}
	return fingerprint
}

// checkWritable returns an error if this process may not write to a folder, or may not create it.
func checkWritable(path string) error {
	existing, _ := nearestExisting(path)
	if err := unix.Faccessat(unix.AT_FDCWD, existing, unix.W_OK, unix.AT_EACCESS); errors.Is(err, fs.ErrPermission) {
		return fmt.Errorf("%s: %w", existing, err)
	}
	return nil
}

// statFolder returns the zero value if the path cannot be examined.
func statFolder(path string) folderStat {
	info, err := os.Stat(path)
	if err != nil {
		return folderStat{}
	}
	stat := info.Sys().(*syscall.Stat_t)
	//nolint:unconvert // other systems
	return folderStat{device: uint64(stat.Dev), inode: stat.Ino, isDir: info.IsDir(), modified: info.ModTime()}
}
