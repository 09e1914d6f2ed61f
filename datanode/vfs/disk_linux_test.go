package vfs

import (
	"testing"

	"golang.org/x/sys/unix"
)

// TestAccessTimes: reads do not change access times, because that could wait for the disk.
func TestAccessTimes(t *testing.T) {
	f, err := Disk{}.Create(t.TempDir() + "/a")
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	err = f.(diskFile).control("fcntl", func(fd int) error {
		flags, err := unix.FcntlInt(uintptr(fd), unix.F_GETFL, 0)
		if flags&unix.O_NOATIME == 0 {
			t.Errorf("the file changes its access time: flags %o", flags)
		}
		return err
	})
	if err != nil {
		t.Error(err)
	}
}
