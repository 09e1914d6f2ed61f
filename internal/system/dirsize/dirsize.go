// Package dirsize measures folders as du does.
package dirsize

import (
	"context"
	"io/fs"
	"path/filepath"
	"syscall"
)

// Of returns the bytes that the files below a folder take on the disk. Files that cannot be examined do not count,
// because they may have just been removed.
func Of(dir string) uint64 { return Until(context.Background(), dir) }

// Until is Of, but gives up when ctx ends.
func Until(ctx context.Context, dir string) (bytes uint64) {
	_ = filepath.Walk(dir+"/", func(_ string, info fs.FileInfo, err error) error { // the slash follows a link
		if err == nil {
			bytes += uint64(info.Sys().(*syscall.Stat_t).Blocks) * 512
		}
		return ctx.Err()
	})
	return bytes
}
