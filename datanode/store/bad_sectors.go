package store

import (
	"github.com/mini-ozone/mini-ozone/datanode/vfs"
	"github.com/mini-ozone/mini-ozone/internal/system/sectors"
)

// zeroingFile is a file whose bad sectors read as zeros. Every file of a Set is one, so a bad sector is handled by the
// same code as a wrong checksum, and an error of a read always means that the disk does not answer.
type zeroingFile struct {
	vfs.File
	reader *sectors.Reader
}

func (f zeroingFile) ReadAt(p []byte, off int64) (int, error) { return f.reader.ReadAt(p, off) }

// FoundBadSector is for format.Scan.
func (f zeroingFile) FoundBadSector() bool { return f.reader.FoundBadSector() }

// WithZerosForBadSectors returns a file that is read as a Set reads its files.
func WithZerosForBadSectors(f vfs.File) vfs.File { return zeroingFile{f, sectors.NewReader(f)} }
