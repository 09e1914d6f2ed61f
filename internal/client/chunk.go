package client

import (
	"slices"
	"sync"
	"sync/atomic"
)

// SmallBody is the size in bytes up to which an object waits in none of the client's queues.
// The caller limits how many such requests run at the same time.
const SmallBody = 64 << 10

// chunk is pooled memory with some bytes of a body or a block. It returns to the pool when the
// last holder has released it. A chunk that is never released is left to the garbage collector.
type chunk struct {
	mem  []byte
	data []byte // a slice of mem
	last bool   // of a body: nothing follows
	refs atomic.Int32
	home *sync.Pool
}

func (c *chunk) hold() { c.refs.Add(1) }

func (c *chunk) release() {
	if c.refs.Add(-1) == 0 && c.home != nil {
		c.home.Put(c)
	}
}

// chunkSizes are the capacities of pooled chunks. The largest has room for a cell of a stripe with its trailer.
var chunkSizes = [...]int{16 << 10, SmallBody + 8<<10, 256 << 10, 512 << 10, 1<<20 + 8<<10}

// chunkPool reuses the memory of chunks. It limits nothing: its callers have waited for that memory in a queue.
type chunkPool [len(chunkSizes)]sync.Pool

// get returns a chunk with n bytes of memory. The caller must release it.
func (p *chunkPool) get(n int) *chunk {
	var c *chunk
	if class, _ := slices.BinarySearch(chunkSizes[:], n); class == len(chunkSizes) {
		c = &chunk{mem: make([]byte, n)}
	} else if c, _ = p[class].Get().(*chunk); c == nil {
		c = &chunk{mem: make([]byte, chunkSizes[class]), home: &p[class]}
	}
	c.mem, c.data, c.last = c.mem[:n], nil, false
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
