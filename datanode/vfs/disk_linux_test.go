package vfs

import (
	"testing"

	"golang.org/x/sys/unix"
)

// TestAccessTimes: reads do not change access times, because that could wait for the disk. This
// also holds for reads of another process that gets the file.
func TestAccessTimes(t *testing.T) {
	f, err := Disk{}.Create(t.TempDir() + "/a")
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	shared, err := f.Reopen()
	if err != nil {
		t.Fatal(err)
	}
	defer shared.Close()
	for name, file := range map[string]diskFile{"created": f.(diskFile), "reopened": {File: shared}} {
		err := file.control("fcntl", func(fd int) error {
			flags, err := unix.FcntlInt(uintptr(fd), unix.F_GETFL, 0)
			if flags&unix.O_NOATIME == 0 {
				t.Errorf("the %s file changes its access time: flags %o", name, flags)
			}
			return err
		})
		if err != nil {
			t.Error(err)
		}
	}
}
