// Package dirsize measures folders as du does.
package dirsize

import (
	"io/fs"
	"path/filepath"
	"syscall"
)

// Of returns the bytes that the files below a folder take on the disk. Files that cannot be examined do not count,
// because they may have just been removed.
func Of(dir string) (bytes uint64) {
	_ = filepath.Walk(dir+"/", func(_ string, info fs.FileInfo, err error) error { // the slash follows a link
		if err == nil {
			bytes += uint64(info.Sys().(*syscall.Stat_t).Blocks) * 512
		}
		return nil
	})
	return bytes
}
