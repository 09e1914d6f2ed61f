package vfs

import (
	"errors"
	"io/fs"
	"os"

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
