// Package ballast sets a little disk space aside in a file. A server must write some bytes in order to start and to
// serve reads. If another program has filled the disk, the server takes these bytes from the file.
//
// The space is given back in small steps, each just before the write that needs it, because the other program may take
// whatever becomes free. An unused file has the length 0, so it adds nothing to a copy of its folder.
package ballast

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/mini-ozone/mini-ozone/internal/diskspace"
	"github.com/mini-ozone/mini-ozone/internal/system/errno"
	"github.com/mini-ozone/mini-ozone/internal/system/statfs"
)

// Name is the name of the file.
const Name = "ozone-ballast"

const (
	// firstStep is how many bytes are released after the first failure of a write. Each further failure doubles them.
	firstStep = 16 << 10
	// depth is how many folders above a written file are searched for ballast.
	depth = 3
)

// Keep creates or refills the ballast in a folder, if the disk has plenty of space. A server works without ballast, and
// some file systems cannot allocate space in advance, so errors are ignored.
func Keep(dir string) {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return
	}
	defer root.Close()
	KeepIn(root)
}

// KeepIn creates or refills the ballast file in an open folder, if the disk has plenty of space. It ignores errors,
// because a server works without ballast.
func KeepIn(root *os.Root) {
	f, err := root.OpenFile(Name, os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return
	}
	defer f.Close()
	disk, err := statfs.OfFile(f)
	if err != nil {
		return
	}
	wanted := sizeFor(int64(disk.Capacity))
	hasPlentyOfSpace := int64(disk.Free) > 4*wanted // on a nearly full disk, the ballast would take what writes need
	if allocated(f) >= wanted || !hasPlentyOfSpace {
		return
	}
	// The space is allocated beyond the end of an empty file, so that it adds nothing to a copy of the folder. A file
	// that was partly used has a length, which is reset first.
	if f.Truncate(0) == nil {
		allocate(f, wanted)
	}
}

// sizeFor returns the bytes of ballast on a disk.
func sizeFor(capacity int64) int64 { return int64(diskspace.Ballast(uint64(capacity))) }

func allocated(f *os.File) int64 {
	info, err := f.Stat()
	if err != nil {
		return 0
	}
	return info.Sys().(*syscall.Stat_t).Blocks * 512 // the unit of stat(2) on every file system
}

// IsFull reports whether an error says that a disk or a quota is full.
func IsFull(err error) bool { return errno.In(err, syscall.ENOSPC, syscall.EDQUOT) }

// Retry calls write, which writes the file at path. If the disk is full, Retry frees some space by shrinking the
// ballast, a file that exists only to set space aside, and calls write again. It gives up when no ballast is left.
func Retry(path string, write func() error) error {
	for failures := 0; ; failures++ {
		err := write()
		// How much space the write needs is unknown, so Release frees more with each failure.
		if !IsFull(err) || !Release(path, failures) {
			return err
		}
	}
}

// Release frees some space after a write to path has failed on a full disk, and reports whether it could. It shrinks
// the nearest ballast file, a file that only reserves space, in the folders above path. The amount doubles with each
// earlier attempt for the same write.
func Release(path string, earlierAttempts int) bool {
	const maxDoublings = 6 // up to 1 MiB at a time, because another program may take what is freed
	bytesToFree := int64(firstStep) << min(earlierAttempts, maxDoublings)
	for range depth {
		path = filepath.Dir(path)
		if shrink(filepath.Join(path, Name), bytesToFree) {
			return true
		}
	}
	return false
}

// shrink gives up to the given number of bytes of the ballast file at path back to the file system. It reports whether
// any space was freed.
func shrink(path string, bytes int64) bool {
	file, err := os.OpenFile(path, os.O_WRONLY|syscall.O_NOFOLLOW, 0)
	if err != nil {
		return false
	}
	defer file.Close()
	if unix.Flock(int(file.Fd()), unix.LOCK_EX) != nil {
		return false
	}

	// The space was reserved with fallocate(FALLOC_FL_KEEP_SIZE), so the file's length may still be 0. Truncate frees
	// space only when it shortens a file. So first extend the length to cover all reserved space, and then cut it back.
	reserved := allocated(file)
	extendErr := file.Truncate(reserved)
	cutErr := file.Truncate(max(reserved-bytes, 0))
	syncErr := file.Sync() // ext4 reuses the freed space only after a sync
	return errors.Join(extendErr, cutErr, syncErr) == nil && allocated(file) < reserved
}
