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

// readDirect reads through a second descriptor. The file may have another name by now, or none.
func readDirect(f *os.File, buffer []byte, off int64) (int, error) {
	raw, err := f.SyscallConn()
	if err != nil {
		return 0, err
	}
	var direct int
	closed := raw.Control(func(fd uintptr) {
		direct, err = unix.Open(fmt.Sprintf("/proc/self/fd/%d", fd), unix.O_RDONLY|unix.O_DIRECT|unix.O_CLOEXEC, 0)
	})
	if err := cmp.Or(closed, err); err != nil {
		return 0, err
	}
	defer unix.Close(direct)
	return unix.Pread(direct, buffer, off)
}
