package client

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/mini-ozone/mini-ozone/internal/crc32c"
)

// SmallBody is the size in bytes up to which an object waits in none of the client's queues.
// The caller limits how many such requests run at the same time.
const SmallBody = 64 << 10

// chunk is pooled memory with some bytes of a body or a block. It returns to the pool when the
// last holder has released it. A chunk that is never released is left to the garbage collector.
type chunk struct {
	mem  []byte
	data []byte   // a slice of mem
	sums []uint32 // see unitSums; nil until they are computed
	last bool     // of a body: nothing follows
	refs atomic.Int32
	home *sync.Pool
}

// unpooledChunk wraps memory that does not come from the pool. Like a pooled chunk, the result starts with one
// reference, which belongs to the caller.
func unpooledChunk(mem []byte) *chunk {
	wrapped := &chunk{mem: mem}
	wrapped.hold()
	return wrapped
}

// unitSums returns the checksum of each unit of data. Several checks need them, but the bytes are read only once.
func (c *chunk) unitSums() []uint32 {
	if c.sums == nil {
		c.sums = crc32c.Units(nil, c.data, checksumUnit)
	}
	return c.sums
}

// setData replaces the bytes of the chunk, and forgets the cached checksums of the old bytes.
func (c *chunk) setData(data []byte) {
	c.data = data
	c.sums = nil
}

// narrow reduces data to n bytes from an offset.
func (c *chunk) narrow(offset, n int) {
	if n < len(c.data) {
		c.data = c.data[offset:][:n]
		c.sums = nil
	}
}

func (c *chunk) hold() { c.refs.Add(1) }

func (c *chunk) release() {
	if c.refs.Add(-1) == 0 && c.home != nil {
		c.home.Put(c)
	}
}

// chunkSizes are the capacities of pooled chunks. The largest holds a cell of a stripe with its trailer.
var chunkSizes = [...]int{16 << 10, SmallBody + 8<<10, 256 << 10, 512 << 10, 1<<20 + 8<<10}

// chunkPool reuses the memory of chunks. It limits nothing: its callers have waited for that memory in a queue.
type chunkPool [len(chunkSizes)]sync.Pool

// get returns a chunk with n bytes of memory. The caller must release it.
func (p *chunkPool) get(n int) *chunk {
	var c *chunk
	class, _ := slices.BinarySearch(chunkSizes[:], n) // the smallest size that is enough
	if class == len(chunkSizes) {                     // too large for the pool
		c = &chunk{mem: make([]byte, n)}
	} else if pooled, ok := p[class].Get().(*chunk); ok {
		c = pooled
	} else {
		c = &chunk{mem: make([]byte, chunkSizes[class]), home: &p[class]}
	}
	c.mem = c.mem[:n]
	c.data = nil
	c.sums = nil
	c.last = false
	c.refs.Store(1)
	return c
}

// chunkMemory returns how much memory a chunk of n bytes takes.
func chunkMemory(n int) int64 {
	if class, _ := slices.BinarySearch(chunkSizes[:], n); class < len(chunkSizes) {
		n = chunkSizes[class]
	}
	return int64(n)
}
