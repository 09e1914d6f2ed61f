package testenv

import (
	"os"
	"testing"

	"golang.org/x/sys/unix"
)

// FastTempDir is like t.TempDir, but in memory if /dev/shm has 2 GiB free, so that a sync takes no time.
func FastTempDir(t testing.TB) string {
	t.Helper()
	var disk unix.Statfs_t
	if unix.Statfs("/dev/shm", &disk) != nil || disk.Bavail*uint64(disk.Bsize) < 2<<30 {
		return t.TempDir()
	}
	dir, err := os.MkdirTemp("/dev/shm", "mini-ozone-test")
	if err != nil {
		return t.TempDir()
	}
	t.Cleanup(func() {
		if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}
	})
	return dir
}
