package raftnode

import (
	"fmt"
	"io"

	"github.com/dustin/go-humanize"
)

// The space that must stay free for rows that were read, but are not in a file yet.
const (
	leastReserve   = 8 << 20
	reservePerByte = 4
	mostReserve    = 512 << 20
)

// spaceGuard reads metadata that is being unpacked into dir, and fails before the disk is full. badger writes to mapped
// files, so a full disk would crash the process.
type spaceGuard struct {
	io.Reader
	dir  string
	read uint64 // bytes
}

func (g *spaceGuard) Read(p []byte) (int, error) {
	n, err := g.Reader.Read(p)
	g.read += uint64(n)
	reserve := min(leastReserve+reservePerByte*g.read, mostReserve) // for the rows that are still in memory
	if free, err := freeBytes(g.dir); err == nil && free < reserve {
		return 0, fmt.Errorf("the disk of %s has only %s free: choose a larger one", g.dir, humanize.IBytes(free))
	}
	return n, err
}
