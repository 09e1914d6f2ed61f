package client

import (
	"sync"
	"sync/atomic"
	"time"
)

// smallChunk is the size of the buffers for small objects, unless chunks are even smaller. It keeps
// concurrent small transfers from using a full chunk each.
const smallChunk = 64 << 10

// chunk is pooled memory with some bytes of a body or a block. It returns to the pool when the
// last holder has released it.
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

// share holds c until release is called.
func (c *chunk) share() (release func()) {
	c.hold()
	return c.release
}

// chunkPool provides chunks of three sizes, and larger ones for stripes.
type chunkPool struct {
	smallSize, size, largeSize int
	small, usual, large        sync.Pool
	stripes                    [22]sync.Pool // by their size in MiB
	transfers                  chan struct{} // one element for each transfer that uses large chunks
}

func newChunkPool(cfg Config) *chunkPool {
	return &chunkPool{
		smallSize: min(cfg.ChunkSize, smallChunk), size: cfg.ChunkSize, largeSize: max(cfg.ChunkSize, cfg.LargeChunk),
		transfers: make(chan struct{}, cfg.LargeTransfers),
	}
}

// get returns a chunk with room for n bytes. The caller must release it.
func (p *chunkPool) get(n int) *chunk {
	var home *sync.Pool
	size, mebibytes := n, (n+1<<20-1)>>20
	switch {
	case n <= p.smallSize:
		home, size = &p.small, p.smallSize
	case n <= p.size:
		home, size = &p.usual, p.size
	case n == p.largeSize:
		home, size = &p.large, p.largeSize
	case mebibytes < len(p.stripes):
		home, size = &p.stripes[mebibytes], mebibytes<<20
	}
	var c *chunk
	if home != nil {
		c, _ = home.Get().(*chunk)
	}
	if c == nil {
		c = &chunk{mem: make([]byte, size), home: home}
	}
	c.data, c.last = nil, false
	c.refs.Store(1)
	return c
}

const (
	// largeAfter is the number of chunks of the usual size before a transfer uses larger ones.
	largeAfter = 8
	// slowChunk is the time for one chunk above which a body gets no more large chunks.
	// Otherwise a datanode would wait too long for the next write.
	slowChunk = time.Second
	// quickFraction is the fraction of its time limit within which a call on a datanode counts as quick. Only a quick
	// call is followed by a larger one, which can take four times as long on a slow link.
	quickFraction = 8
)

// chunkSize decides how large the next chunk of a transfer is. Each chunk ends with a wait for a
// datanode, or for all replicas, so large ones are faster. But they need more memory, so only
// Config.LargeTransfers hold them at the same time.
type chunkSize struct {
	pool  *chunkPool
	done  int  // bytes transferred
	slow  bool // the last chunk took long, so a large chunk would take too long
	large bool // holds a place in pool.transfers
}

// next returns the size of the next chunk after one of n bytes.
func (s *chunkSize) next(n int) int {
	s.done += n
	if s.slow { // a place in pool.transfers is kept, because earlier large chunks may still be in memory
		return s.pool.size
	}
	if !s.large && s.done >= largeAfter*s.pool.size {
		select {
		case s.pool.transfers <- struct{}{}:
			s.large = true
		default:
		}
	}
	if s.large {
		return s.pool.largeSize
	}
	return s.pool.size
}

// end lets another transfer use large chunks.
func (s *chunkSize) end() {
	if s.large {
		s.large = false
		<-s.pool.transfers
	}
}
