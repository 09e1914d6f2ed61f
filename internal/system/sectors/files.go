package sectors

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"path/filepath"

	"github.com/mini-ozone/mini-ozone/internal/system/uncached"
)

// ErrBad is wrapped by the errors that report a bad sector.
var ErrBad = errors.New("a sector of the disk is unreadable")

// OSFile is a File of the operating system.
type OSFile struct{ *os.File }

// ReadUncached implements File.
func (f OSFile) ReadUncached(p []byte, off int64) (int, error) {
	return uncached.ReadAt(f.File, p, off)
}

// Size implements File.
func (f OSFile) Size() (int64, error) { return f.Seek(0, io.SeekEnd) }

// ReadFile is like os.ReadFile, with zeros in place of bad sectors.
func ReadFile(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.NewSectionReader(NewReader(OSFile{f}), 0, math.MaxInt64))
}

// FindBad reads all files at or below top, and returns an error that wraps ErrBad for the first file with a bad sector.
// It returns nil if it finds none. Folders that cannot be listed are skipped.
//
// Callers use FindBad after an I/O error, to learn whether a bad sector was the cause.
func FindBad(top string) error {
	return filepath.WalkDir(top, func(path string, entry fs.DirEntry, err error) error {
		isFile := err == nil && entry.Type().IsRegular()
		if isFile && hasBadSector(path) {
			return fmt.Errorf("%s: %w", path, ErrBad)
		}
		return nil
	})
}

// hasBadSector reads a file up to its end or its first error, and reports whether it has met a bad sector.
func hasBadSector(path string) bool {
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer f.Close()
	r := NewReader(OSFile{f})
	buffer := make([]byte, 1<<20)
	for off := int64(0); err == nil && !r.FoundBadSector(); off += int64(len(buffer)) {
		_, err = r.ReadAt(buffer, off)
	}
	return r.FoundBadSector()
}
