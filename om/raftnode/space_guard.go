package raftnode

import (
	"fmt"
	"io"

	"github.com/dustin/go-humanize"
)

// The space that must stay free for rows that were read, but are not in a file yet.
const (
	minReserve     = 8 << 20
	reservePerByte = 4
	maxReserve     = 512 << 20
)

// spaceGuard reads metadata that is being unpacked into dir, and fails before the disk is full. badger writes to mapped
// files, so a full disk would crash the process.
type spaceGuard struct {
	io.Reader
	dir       string
	bytesRead uint64 // bytes
}

// Read reads from a backup that is being unpacked into g.dir, but fails if that disk is about to fill up. The database
// writes to mapped files, so a full disk would crash the process instead of causing an error.
func (g *spaceGuard) Read(p []byte) (int, error) {
	n, readErr := g.Reader.Read(p)
	g.bytesRead += uint64(n)

	// The database buffers rows in memory, and will need space to write them out. The more was read, the more may be
	// buffered, up to a limit.
	reserve := min(minReserve+reservePerByte*g.bytesRead, maxReserve)
	free, statErr := freeBytes(g.dir)
	if statErr == nil && free < reserve { // if the free space is unknown, carry on
		return 0, fmt.Errorf("the disk of %s has only %s free: choose a larger one", g.dir, humanize.IBytes(free))
	}
	return n, readErr
}
