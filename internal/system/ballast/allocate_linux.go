package ballast

import (
	"os"

	"golang.org/x/sys/unix"
)

func allocate(f *os.File, bytes int64) {
	_ = unix.Fallocate(int(f.Fd()), unix.FALLOC_FL_KEEP_SIZE, 0, bytes) // see Keep
}
