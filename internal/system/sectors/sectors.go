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
	file           File
	foundBadSector atomic.Bool
}

// NewReader returns a Reader for a file whose first two sectors and last sector are not holes.
func NewReader(f File) *Reader { return &Reader{file: f} }

// FoundBadSector reports whether any read has returned zeros in place of a bad sector.
func (r *Reader) FoundBadSector() bool { return r.foundBadSector.Load() }

// ReadAt implements io.ReaderAt, but returns zeros in place of bad sectors. It fails with EIO only if the whole disk
// has stopped answering.
//
// An outage of the disk must not be mistaken for damage. So a sector counts as bad only if it has failed twice, and
// diskAnswers has found the disk working after each failure.
func (r *Reader) ReadAt(p []byte, off int64) (int, error) {
	n, firstErr := r.file.ReadAt(p, off)
	if !errors.Is(firstErr, syscall.EIO) {
		return n, firstErr
	}
	fileSize, err := r.file.Size()
	if err != nil || !r.diskAnswers(fileSize) {
		return n, firstErr
	}

	// Read the rest again, one sector at a time. Bypass the page cache, where one bad sector fails its neighbours too.
	for n < len(p) {
		pos := off + int64(n)
		if pos >= fileSize {
			return n, io.EOF
		}
		restOfSector := Size - pos%Size
		length := int(min(int64(len(p)-n), restOfSector, fileSize-pos))
		part := p[n : n+length]

		_, err := r.file.ReadUncached(part, pos)
		isBadSector := errors.Is(err, syscall.EIO) && r.diskAnswers(fileSize)
		if isBadSector {
			clear(part)
			r.foundBadSector.Store(true)
		} else if err != nil {
			return n, err
		}
		n += length
	}
	return n, nil
}

// diskAnswers reports whether the disk still works after a failed read, by trying a few sectors of the same file.
func (r *Reader) diskAnswers(fileSize int64) bool {
	if fileSize <= Size {
		// The file has no other sector to try, so assume that the disk works and only this sector is bad. If the disk
		// is dead, that will show when the caller tries to replace the file.
		return true
	}

	// A hole in a sparse file can be read even from a dead disk, and so would prove nothing. NewReader requires of its
	// callers that these three sectors are not holes.
	const inFirstSector, inSecondSector = 0, Size
	inLastSector := fileSize - 1
	for _, offset := range []int64{inFirstSector, inLastSector, inSecondSector} {
		if _, err := r.file.ReadUncached(make([]byte, 1), offset); err == nil {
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
