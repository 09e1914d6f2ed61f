// Package fileid tells whether a path still leads to an open file. It is cheap enough to ask after every sync.
package fileid

import (
	"os"
	"syscall"
)

// ID identifies a file as long as the file is open.
type ID struct{ device, inode uint64 }

// Of returns the ID of an open file.
func Of(file *os.File) (ID, error) { return fromInfo(file.Stat()) }

func fromInfo(info os.FileInfo, err error) (ID, error) {
	if err != nil {
		return ID{}, err
	}
	stat := info.Sys().(*syscall.Stat_t)
	return ID{uint64(stat.Dev), stat.Ino}, nil
}
