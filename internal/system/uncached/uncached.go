// Package uncached reads what a disk has stored, instead of the copy in the page cache, which would hide damage from a
// scrub. On file systems that cannot bypass the cache, and on other systems than Linux, the reads are ordinary ones.
package uncached

import (
	"errors"
	"io"
	"math"
	"os"
	"syscall"
	"unsafe"
)

// alignment is what direct I/O requires of the address and the length of a buffer.
const alignment = 4096

// ReadFile is like os.ReadFile. The kernel writes changed pages to the disk first, also those of a mapped file.
func ReadFile(path string) ([]byte, error) { return ReadStart(path, math.MaxInt64) }

// ReadStart returns up to limit bytes from the start of a file.
func ReadStart(path string, limit int64) ([]byte, error) { return read(os.Open, path, limit) }

// ReadFileIn is ReadFile for a file below root.
func ReadFileIn(root *os.Root, name string) ([]byte, error) {
	return read(root.Open, name, math.MaxInt64)
}

// ReadAt is like f.ReadAt, but bypasses the page cache if it can. It leaves the mode of f unchanged, so others can use
// the file meanwhile.
//
// EIO is a real failure of the disk, and is returned. After any other error or a short read, ReadAt falls back to an
// ordinary read.
func ReadAt(f *os.File, p []byte, off int64) (int, error) {
	skip := int(off % alignment) // direct I/O must begin at an aligned offset
	buffer := alignedBuffer(skip + len(p))
	n, err := readDirect(f, buffer, off-int64(skip))
	if errors.Is(err, syscall.EIO) {
		return 0, &os.PathError{Op: "read", Path: f.Name(), Err: err}
	} else if err != nil || n < skip+len(p) { // there is no direct I/O, or the file ends
		return f.ReadAt(p, off)
	}
	return copy(p, buffer[skip:]), nil
}

// Evict removes a file from the page cache, so that a library that has the file open reads from the disk. Evict is a
// hint, and has no effect on pages that are mapped or not yet written.
func Evict(path string) {
	if f, err := os.Open(path); err == nil {
		defer f.Close()
		evict(f)
	}
}

// read returns up to limit bytes from the start of a file, with direct I/O where that is possible.
func read(open func(string) (*os.File, error), name string, limit int64) ([]byte, error) {
	f, err := open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() {
		return io.ReadAll(io.LimitReader(f, limit))
	}
	size := int(min(info.Size(), limit))
	buffer := alignedBuffer(size)
	setDirect(f, true)
	n, err := io.ReadAtLeast(f, buffer, size)
	if errors.Is(err, syscall.EINVAL) { // the file system needs another alignment
		setDirect(f, false)
		n, err = f.ReadAt(buffer, 0)
	}
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) { // the file is shorter than the buffer
		err = nil
	}
	return buffer[:min(n, size)], err
}

// alignedBuffer returns at least size bytes for direct I/O.
func alignedBuffer(size int) []byte {
	size = (size + alignment - 1) / alignment * alignment
	buffer := make([]byte, size+alignment)
	skip := alignment - uintptr(unsafe.Pointer(&buffer[0]))%alignment
	return buffer[skip:][:size]
}
