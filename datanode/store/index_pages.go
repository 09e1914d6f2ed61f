// This file reads the index of a container from its checkpoint, one page at a time.

package store

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"
	"sort"
	"sync/atomic"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/mini-ozone/mini-ozone/datanode/store/format"
	"github.com/mini-ozone/mini-ozone/datanode/vfs"
	"github.com/mini-ozone/mini-ozone/internal/crc32c"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
)

const (
	pageRows  = 170 // as many as fit into 4 KiB
	pageBytes = pageRows * rowSize
	// cachedPageBytes is the memory that a page takes in the cache.
	cachedPageBytes = 4096 + 160
)

// storedIndex describes one version of the checkpoint of a container.
type storedIndex struct {
	covered int64 // bytes of the log
	rows    int
	pages   []pageSummary

	hasFailed atomic.Bool           // a page could not be read, so the file has to be written again
	rebuilt   atomic.Pointer[[]row] // all rows, for some time after that

	fileMu     ticks.Mutex // held while the file is replaced, or its rows are rebuilt; guards the rest
	superseded bool        // the container has a newer checkpoint
	rebuildErr error       // of the last rebuild
	rebuildEnd time.Time
}

type pageSummary struct {
	first uint64 // id
	crc   uint32
}

// add appends a page, in its encoded form.
func (x *storedIndex) add(page []byte) {
	x.pages = append(x.pages, pageSummary{binary.LittleEndian.Uint64(page), crc32c.Sum(page)})
	x.rows += len(page) / rowSize
}

// pageOf returns the number of the only page that can have an id.
func (x *storedIndex) pageOf(local uint64) int {
	after := sort.Search(len(x.pages), func(n int) bool { return x.pages[n].first > local })
	return max(after-1, 0)
}

// lastOf returns the highest id that belongs to a page.
func (x *storedIndex) lastOf(n int) uint64 {
	if n+1 >= len(x.pages) {
		return math.MaxUint64
	}
	return x.pages[n+1].first - 1
}

// pageKey names a page in the cache.
type pageKey struct {
	index  *storedIndex
	number int
}

// pageCache is shared by all containers of a Set. Nobody changes the rows of a page.
type pageCache struct{ *lru.Cache[pageKey, []row] }

func newPageCache(bytes int64) pageCache {
	cache, _ := lru.New[pageKey, []row](max(1, int(bytes/cachedPageBytes))) // fails only without a size
	return pageCache{cache}
}

// forget removes the pages of an index, which may be nil.
func (c pageCache) forget(x *storedIndex) {
	if x == nil {
		return
	}
	for n := range x.pages {
		c.Remove(pageKey{x, n})
	}
}

// source says from where a lookup may take a page.
type source int

const (
	fromMemory   source = iota // the lookup fails with vfs.ErrNotCached otherwise
	fromDisk                   // the lookup may hang with the disk, so it must run in disk.do
	fromDiskOnce               // likewise, but the page is not cached, as befits a pass over all pages
)

// errSuperseded tells a lookup to begin again, with the newer checkpoint.
var errSuperseded = errors.New("the checkpoint was written again")

// page returns the rows of page n of the checkpoint x.
//
// Invariant: the rows have the checksum of the page, unless the container has become unhealthy.
func (c *container) page(x *storedIndex, n int, from source) ([]row, error) {
	if x.rows == 0 {
		return nil, nil
	}
	if all := x.rebuilt.Load(); all != nil { // the file has failed, and its rows were rebuilt from the log
		return between(*all, x.pages[n].first, x.lastOf(n)), nil
	}
	if rows, ok := c.pages.Get(pageKey{x, n}); ok {
		return rows, nil
	}
	if from == fromMemory {
		return nil, vfs.ErrNotCached
	}
	rows, err := c.readPage(x, n)
	if err != nil {
		// The log has the same rows. They are cloned, so that a cached page does not keep the whole index in memory.
		all, rebuildErr := c.rebuildIndex(x, err)
		if rebuildErr != nil {
			return nil, rebuildErr
		}
		rows = slices.Clone(between(all, x.pages[n].first, x.lastOf(n)))
	}
	if from == fromDisk { // not with fromDiskOnce: a pass over all pages would flood the cache
		c.pages.Add(pageKey{x, n}, rows)
	}
	return rows, nil
}

// readPage reads page n of the checkpoint x from its file, and verifies it. Only the last page may have fewer rows than
// pageRows.
func (c *container) readPage(x *storedIndex, n int) ([]row, error) {
	f, err := c.disk.FS.Open(fileName(c.disk, c.name, ".idx"))
	if err != nil {
		return nil, err
	}
	defer f.Close()
	page := make([]byte, min(pageRows, x.rows-n*pageRows)*rowSize)
	if err := format.ReadFull(f, page, indexHeader+int64(n)*pageBytes); err != nil {
		return nil, err
	}
	if crc32c.Sum(page) != x.pages[n].crc {
		return nil, c.noteBadSector(f, fmt.Errorf("%w: checksum of page %d of the checkpoint", format.ErrInvalid, n))
	}
	return parseRows(nil, page), nil
}
