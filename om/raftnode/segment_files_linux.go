package raftnode

import "golang.org/x/sys/unix"

// identify uses statx(2), which can leave out the timestamps. Since Linux 6.13, reading them makes the next write
// update the inode. Old kernels and some sandboxes refuse statx.
func identify(path string) (fileID, error) {
	var info unix.Statx_t
	if unix.Statx(unix.AT_FDCWD, path, 0, unix.STATX_INO, &info) != nil {
		return identifyByStat(path)
	}
	return fileID{unix.Mkdev(info.Dev_major, info.Dev_minor), info.Ino}, nil
}
