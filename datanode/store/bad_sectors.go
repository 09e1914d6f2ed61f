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
// It rewrites the whole sector, which makes the disk replace it. Appends matter because even a damaged log must record
// deletions.
//
// Invariant: every byte of the log reads the same before and after. The caller holds appendLock.
func (c *container) renewLastSector(end int64, cause error) bool {
	c.mu.RLock()
	// Unsynced bytes may lie in the bad sector, so their writers must fail. An unfinished new log is given up instead.
	mayRenew := c.durable == end && !c.state.isNewLog()
	c.mu.RUnlock()
	if !mayRenew {
		return false
	}
	c.markDamaged(cause)
	// A bad sector reads as zeros. What was read is written back as a whole sector, and the surplus is cut off again.
	start := end - end%sectors.Size
	sector := make([]byte, sectors.Size)
	if _, err := c.file.ReadAt(sector[:end-start], start); err != nil && err != io.EOF {
		return false
	}
	_, err := c.file.WriteAt(sector, start)
	return err == nil && c.file.Truncate(end) == nil
}
