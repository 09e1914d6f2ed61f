package vfs

import (
	"errors"
	"io/fs"
	"os"
	"slices"
	"unsafe"

	"golang.org/x/sys/unix"
)

// open opens a file, and turns off updates of its access time if possible. Such an update writes to the inode, so it
// could make even a read from the page cache wait for the disk.
func open(name string, flag int) (*os.File, error) {
	f, err := os.OpenFile(name, flag, 0o640)
	if err != nil {
		return nil, err
	}

	// Only a file's owner may set O_NOATIME, and some network file systems give our new files another owner. With the
	// flag, OpenFile would create the file there and then fail. As a separate step, the failure can be ignored.
	_ = diskFile{File: f}.control("fcntl", setNoAccessTime)
	return f, nil
}

func setNoAccessTime(fd int) error {
	flags, err := unix.FcntlInt(uintptr(fd), unix.F_GETFL, 0)
	if err != nil {
		return err
	}
	_, err = unix.FcntlInt(uintptr(fd), unix.F_SETFL, flags|unix.O_NOATIME)
	return err
}

// ReadCached implements File. With RWF_NOWAIT, the kernel returns only what is in the page cache. A short read and most
// errors count as ErrNotCached, because the ordinary read that follows reports a real failure.
func (d diskFile) ReadCached(p []byte, off int64) (n int, err error) {
	err = d.control("preadv2", func(fd int) (err error) {
		n, err = unix.Preadv2(fd, [][]byte{p}, off, unix.RWF_NOWAIT)
		return err
	})
	switch {
	case errors.Is(err, fs.ErrClosed):
		return 0, err
	case err != nil || n < len(p):
		return 0, ErrNotCached
	}
	return n, nil
}

// SendCached implements File. sendfile has no flag like RWF_NOWAIT, so the page cache is examined first.
func (d diskFile) SendCached(socket int, off int64, n int) (sent int, err error) {
	err = d.control("sendfile", func(fd int) (err error) {
		if !isCached(fd, off, n) {
			return ErrNotCached
		}
		sent, err = unix.Sendfile(socket, fd, &off, n)
		return err
	})
	return max(sent, 0), err
}

// isCached reports whether a range of a file is in the page cache. The mapping is never touched, so it reads nothing.
// cachestat would need none, but Linux before 6.5 lacks it, and older versions of Docker forbid it.
func isCached(fd int, off int64, n int) bool {
	pageSize := os.Getpagesize()
	before := int(off % int64(pageSize))
	mapped, err := unix.Mmap(fd, off-int64(before), before+n, unix.PROT_READ, unix.MAP_SHARED)
	if err != nil {
		return false
	}
	defer func() { _ = unix.Munmap(mapped) }() // fails only for an invalid range
	pages := make([]byte, (len(mapped)+pageSize-1)/pageSize)
	_, _, errno := unix.Syscall(unix.SYS_MINCORE, uintptr(unsafe.Pointer(&mapped[0])), uintptr(len(mapped)),
		uintptr(unsafe.Pointer(&pages[0])))
	return errno == 0 && !slices.ContainsFunc(pages, func(state byte) bool { return state&1 == 0 })
}

func (d diskFile) Sync() error { return d.control("fdatasync", unix.Fdatasync) }

func (d diskFile) Writeback(off, n int64) error {
	return d.control("sync_file_range", func(fd int) error {
		return unix.SyncFileRange(fd, off, n, unix.SYNC_FILE_RANGE_WRITE)
	})
}

func (d diskFile) WriteOut(off, n int64) error {
	const flags = unix.SYNC_FILE_RANGE_WAIT_BEFORE | unix.SYNC_FILE_RANGE_WRITE | unix.SYNC_FILE_RANGE_WAIT_AFTER
	err := d.control("sync_file_range", func(fd int) error { return unix.SyncFileRange(fd, off, n, flags) })
	if errors.Is(err, unix.ENOSYS) || errors.Is(err, unix.EINVAL) || errors.Is(err, unix.EOPNOTSUPP) {
		return nil // the sync writes everything anyway
	}
	return err
}

// PunchHole implements File. On a file system without holes, it erases the range with zeros.
func (d diskFile) PunchHole(off, n int64) error {
	if n <= 0 {
		return nil
	}
	const mode = unix.FALLOC_FL_PUNCH_HOLE | unix.FALLOC_FL_KEEP_SIZE
	err := d.control("fallocate", func(fd int) error { return unix.Fallocate(fd, mode, off, n) })
	if errors.Is(err, unix.EOPNOTSUPP) || errors.Is(err, unix.ENOSYS) {
		return d.writeZeros(off, n)
	}
	return err
}

func (d diskFile) DropCache(off, n int64) error {
	return d.control("fadvise", func(fd int) error { return unix.Fadvise(fd, off, n, unix.FADV_DONTNEED) })
}

// Prefetch implements File. It reads the range into the page cache, and waits for that.
func (d diskFile) Prefetch(off, n int64) error {
	const step = 128 << 10 // for one call, Linux reads no more than the readahead of the device
	return d.control("fadvise", func(fd int) error {
		end := off + n
		for at := off; at < end; at += step {
			if err := unix.Fadvise(fd, at, min(step, end-at), unix.FADV_WILLNEED); err != nil {
				return err
			}
		}
		// The advice only starts the reads. A read of the last byte waits for them.
		_, err := unix.Pread(fd, make([]byte, 1), end-1)
		return err
	})
}
