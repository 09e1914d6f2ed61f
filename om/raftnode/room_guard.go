package raftnode

import (
	"fmt"
	"io"

	"github.com/dustin/go-humanize"
)

// The room that must stay free for rows that were read, but are not in a file yet.
const (
	leastRoom   = 8 << 20
	roomPerByte = 4
	mostRoom    = 512 << 20
)

// roomGuard reads metadata that is being unpacked into dir, and fails before the disk is full. badger writes to mapped
// files, so a full disk would crash the process.
type roomGuard struct {
	io.Reader
	dir  string
	read uint64 // bytes
}

func (g *roomGuard) Read(p []byte) (int, error) {
	n, err := g.Reader.Read(p)
	g.read += uint64(n)
	if free, err := freeBytes(g.dir); err == nil && free < min(leastRoom+roomPerByte*g.read, mostRoom) {
		return 0, fmt.Errorf("the disk of %s has only %s free: choose a larger one", g.dir, humanize.IBytes(free))
	}
	return n, err
}
