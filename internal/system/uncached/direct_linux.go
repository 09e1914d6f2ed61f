package uncached

import (
	"cmp"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

func setDirect(f *os.File, direct bool) {
	flags := 0
	if direct {
		flags = unix.O_DIRECT
	}
	_, _ = unix.FcntlInt(f.Fd(), unix.F_SETFL, flags) // fails if the file system has no direct I/O
}

func evict(f *os.File) {
	_ = unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED) // a hint
}

// readDirect reads with O_DIRECT through a second descriptor, so that the mode of f stays as it is. It opens the file
// through /proc, because the file may have been renamed or deleted.
func readDirect(f *os.File, buffer []byte, off int64) (int, error) {
	raw, err := f.SyscallConn()
	if err != nil {
		return 0, err
	}
	var directFD int
	controlErr := raw.Control(func(fd uintptr) {
		directFD, err = unix.Open(fmt.Sprintf("/proc/self/fd/%d", fd), unix.O_RDONLY|unix.O_DIRECT|unix.O_CLOEXEC, 0)
	})
	if err := cmp.Or(controlErr, err); err != nil {
		return 0, err
	}
	defer unix.Close(directFD)
	return unix.Pread(directFD, buffer, off)
}
