package vfstest

import (
	"io"
	"io/fs"
	"slices"
	"sync/atomic"
	"syscall"

	"github.com/mini-ozone/mini-ozone/datanode/vfs"
)

// memFile is a handle on a memNode.
type memFile struct {
	fs       *Mem
	node     *memNode
	name     string
	writable bool
	closed   atomic.Bool
}

// Values of the parameter write of check.
const (
	needsWritable = true
	anyMode       = false
)

// check returns the error for the operation op if the file is closed or, with write, is read-only.
func (f *memFile) check(op string, write bool) error {
	if f.closed.Load() {
		return &fs.PathError{Op: op, Path: f.name, Err: fs.ErrClosed}
	}
	if write && !f.writable {
		return &fs.PathError{Op: op, Path: f.name, Err: syscall.EBADF}
	}
	return nil
}

func (f *memFile) ReadAt(p []byte, off int64) (int, error) {
	if err := f.check("read", anyMode); err != nil {
		return 0, err
	}
	n := f.node
	n.mu.RLock()
	defer n.mu.RUnlock()
	if off >= int64(len(n.data)) {
		return 0, io.EOF
	}
	c := copy(p, n.data[off:])
	if c < len(p) {
		return c, io.EOF
	}
	return c, nil
}

func (f *memFile) HasName(name string) (bool, error) {
	if err := f.check("stat", anyMode); err != nil {
		return false, err
	}
	f.fs.mu.Lock()
	defer f.fs.mu.Unlock()
	named, _ := f.fs.lookup("stat", name)
	return named == f.node, nil
}

// ReadCached treats all bytes as uncached, so that reads wait for the simulated disk.
func (*memFile) ReadCached([]byte, int64) (int, error) { return 0, vfs.ErrNotCached }

func (*memFile) SendCached(int, int64, int) (int, error) { return 0, vfs.ErrNotCached }

func (f *memFile) ReadUncached(p []byte, off int64) (int, error) { return f.ReadAt(p, off) }

// WriteAt stores as many bytes as there is space for.
func (f *memFile) WriteAt(p []byte, off int64) (int, error) {
	if err := f.check("write", needsWritable); err != nil {
		return 0, err
	}
	free := f.fs.free()
	n := f.node
	n.mu.Lock()
	defer n.mu.Unlock()
	growth := off + int64(len(p)) - int64(len(n.data))
	full := growth > free
	if full {
		excess := growth - free
		p = p[:max(0, int64(len(p))-excess)]
	}
	if end := off + int64(len(p)); end > int64(len(n.data)) && len(p) > 0 {
		n.resize(end)
	}
	copy(n.data[min(off, int64(len(n.data))):], p)
	n.markDirty(off, off+int64(len(p)))
	if full {
		return len(p), &fs.PathError{Op: "write", Path: f.name, Err: syscall.ENOSPC}
	}
	return len(p), nil
}

// resize sets the length of the file. Bytes that are cut off are cleared, so that they read as zeros if the file grows
// again. n.mu is held.
func (n *memNode) resize(size int64) {
	old := int64(len(n.data))
	if size < old {
		clear(n.data[size:])
		n.data = n.data[:size]
	} else if size <= int64(cap(n.data)) {
		n.data = n.data[:size]
	} else {
		grown := make([]byte, size, max(size, 2*old))
		copy(grown, n.data)
		n.data = grown
	}
	n.markDirty(min(old, size), max(old, size))
}

// markDirty records that [lo,hi) may differ from the synced bytes.
func (n *memNode) markDirty(lo, hi int64) {
	if lo >= hi {
		return
	}
	if n.dirtyFrom == n.dirtyTo { // nothing was dirty
		n.dirtyFrom = lo
		n.dirtyTo = hi
		return
	}
	n.dirtyFrom = min(n.dirtyFrom, lo)
	n.dirtyTo = max(n.dirtyTo, hi)
}

// Sync brings n.synced, the content that survives a power loss, up to date. It copies only the dirty range.
func (f *memFile) Sync() error {
	if err := f.check("sync", anyMode); err != nil {
		return err
	}
	n := f.node
	n.mu.Lock()
	defer n.mu.Unlock()
	size := len(n.data)
	if cap(n.synced) < size {
		grown := make([]byte, len(n.synced), cap(n.data))
		copy(grown, n.synced)
		n.synced = grown
	}
	n.synced = n.synced[:size]
	if hi := min(n.dirtyTo, int64(size)); n.dirtyFrom < hi {
		copy(n.synced[n.dirtyFrom:hi], n.data[n.dirtyFrom:hi])
	}
	n.dirtyFrom = 0
	n.dirtyTo = 0
	return nil
}

func (f *memFile) Writeback(_, _ int64) error { return f.check("writeback", anyMode) }

func (f *memFile) WriteOut(_, _ int64) error { return f.check("writeout", anyMode) }

func (f *memFile) Truncate(size int64) error {
	if err := f.check("truncate", needsWritable); err != nil {
		return err
	}
	f.node.mu.Lock()
	defer f.node.mu.Unlock()
	f.node.resize(size)
	return nil
}

func (f *memFile) Size() (int64, error) {
	if err := f.check("stat", anyMode); err != nil {
		return 0, err
	}
	f.node.mu.RLock()
	defer f.node.mu.RUnlock()
	return int64(len(f.node.data)), nil
}

// PunchHole fills the range with zeros, and counts the whole pages in it as freed. A page that has only zeros is taken
// for an earlier hole, and is not counted again.
func (f *memFile) PunchHole(off, n int64) error {
	if err := f.check("punch", needsWritable); err != nil {
		return err
	}
	f.node.mu.Lock()
	defer f.node.mu.Unlock()
	end := min(off+n, int64(len(f.node.data)))
	if off < end {
		firstWholePage := (off + vfs.PageSize - 1) / vfs.PageSize * vfs.PageSize
		for page := firstWholePage; page+vfs.PageSize <= end; page += vfs.PageSize {
			if !allZero(f.node.data[page : page+vfs.PageSize]) {
				f.node.punched += vfs.PageSize
			}
		}
		clear(f.node.data[off:end])
		f.node.markDirty(off, end)
	}
	return nil
}

// Allocated counts the pages that are not all zeros. Pages of zeros count as holes.
func (f *memFile) Allocated() (int64, error) {
	if err := f.check("stat", anyMode); err != nil {
		return 0, err
	}
	f.node.mu.RLock()
	defer f.node.mu.RUnlock()
	var n int64
	for page := range slices.Chunk(f.node.data, vfs.PageSize) {
		if !allZero(page) {
			n += vfs.PageSize
		}
	}
	return n, nil
}

func allZero(p []byte) bool {
	for _, b := range p {
		if b != 0 {
			return false
		}
	}
	return true
}

func (f *memFile) DropCache(_, _ int64) error { return f.check("fadvise", anyMode) }

func (f *memFile) Prefetch(_, _ int64) error { return f.check("fadvise", anyMode) }

func (f *memFile) Close() error {
	if f.closed.Swap(true) {
		return &fs.PathError{Op: "close", Path: f.name, Err: fs.ErrClosed}
	}
	return nil
}
