package store

import (
	"io"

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

// renewLastSector makes appends possible again when the log ends in a bad sector, and reports whether that has worked.
// Even a damaged log needs appends, to record deletions.
//
// A disk replaces a bad sector when the sector is overwritten as a whole, so we read the sector and write it back. The
// caller holds appendLock.
func (c *container) renewLastSector(end int64, cause error) bool {
	c.mu.RLock()
	hasUnsyncedBytes := c.durable != end
	isBeingBuilt := c.state.isNewLog()
	c.mu.RUnlock()
	if hasUnsyncedBytes {
		return false // those bytes may lie in the bad sector, so their writers must get an error
	}
	if isBeingBuilt {
		return false // the repair or compaction discards its unfinished log instead
	}
	c.markDamaged(cause)

	// c.file returns zeros for a bad sector instead of an error, so writing those zeros back changes nothing for
	// readers. This read fails only if the whole disk does.
	sectorStart := end - end%sectors.Size
	sector := make([]byte, sectors.Size)
	if _, err := c.file.ReadAt(sector[:end-sectorStart], sectorStart); err != nil && err != io.EOF {
		return false
	}
	if _, err := c.file.WriteAt(sector, sectorStart); err != nil {
		return false
	}
	return c.file.Truncate(end) == nil // writing the whole sector has extended the file
}
