// Package sectors decides what EIO in a read means. A sector that keeps failing on a disk that answers other reads is
// damage: it reads as zeros, and the checksums of the caller find the damage like any other. Every other EIO either
// passes, or is returned as a failure of the disk.
package sectors

import (
	"errors"
	"io"
	"sync/atomic"
	"syscall"
)

// Size is the number of bytes that a disk loses at once.
const Size = 4096

// File is an open file.
type File interface {
	io.ReaderAt
	// ReadUncached is ReadAt without the page cache. The cache hides a dead disk, and fails in pages of many sectors.
	ReadUncached(p []byte, off int64) (int, error)
	Size() (int64, error)
}

// Reader reads a file with zeros in place of bad sectors. It is safe for concurrent use.
type Reader struct {
	file  File
	found atomic.Bool
}

// NewReader returns a Reader for a file whose first two sectors and last sector are not holes.
func NewReader(f File) *Reader { return &Reader{file: f} }

// FoundBadSector reports whether any read has returned zeros in place of a bad sector.
func (r *Reader) FoundBadSector() bool { return r.found.Load() }

// ReadAt implements io.ReaderAt. The error is EIO only if the disk does not answer.
//
// Invariant: a sector counts as bad only if it has failed twice, and the disk has answered after each failure. So one
// outage of the disk, however long, never passes for damage. Files of one sector are the exception.
func (r *Reader) ReadAt(p []byte, off int64) (int, error) {
	n, failure := r.file.ReadAt(p, off)
	if !errors.Is(failure, syscall.EIO) {
		return n, failure
	}
	size, err := r.file.Size()
	if err != nil || !r.diskAnswers(size) {
		return n, failure
	}
	// Read the rest again, one sector at a time and without the page cache, which fails for many sectors at once.
	for n < len(p) {
		at := off + int64(n)
		if at >= size {
			return n, io.EOF
		}
		restOfSector := Size - at%Size
		part := p[n:][:min(int64(len(p)-n), restOfSector, size-at)]
		if _, err := r.file.ReadUncached(part, at); errors.Is(err, syscall.EIO) && r.diskAnswers(size) {
			clear(part)
			r.found.Store(true)
		} else if err != nil {
			return n, err
		}
		n += len(part)
	}
	return n, nil
}

// diskAnswers reports whether the disk can read some sector of the file. A file of one sector cannot tell, and counts
// as damaged. If its disk is dead, the attempt to replace the file shows that.
func (r *Reader) diskAnswers(size int64) bool {
	if size <= Size {
		return true
	}
	// These are the first, the last and the second sector. Any other may be a hole, which reads well even on a dead
	// disk.
	for _, at := range []int64{0, size - 1, Size} {
		if _, err := r.file.ReadUncached(make([]byte, 1), at); err == nil {
			return true
		}
	}
	return false
}

// IsBad reports whether the byte at off is in a bad sector.
func IsBad(f File, off int64) bool {
	r := NewReader(f)
	_, err := r.ReadAt(make([]byte, 1), off)
	return err == nil && r.FoundBadSector()
}
