package fileid

import (
	"os"

	"golang.org/x/sys/unix"
)

// Lookup returns the ID of the file at a path. It uses statx(2), which can leave out the timestamps: since Linux 6.13,
// reading them makes the next write update the inode.
func Lookup(path string) (ID, error) {
	var info unix.Statx_t
	if unix.Statx(unix.AT_FDCWD, path, 0, unix.STATX_INO, &info) != nil {
		return fromInfo(os.Stat(path)) // old kernels and some sandboxes refuse statx
	}
	return ID{unix.Mkdev(info.Dev_major, info.Dev_minor), info.Ino}, nil
}
