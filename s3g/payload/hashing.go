package payload

import (
	"hash"
	"sync"
	"sync/atomic"
)

const (
	// queued is how many reads can wait for a slow hash, so that the network is not blocked while
	// MD5 gets little CPU time.
	queued        = 2
	pieceSize     = 256 << 10 // smaller reads are collected before they go through a lane
	copySize      = 64 << 10  // the same for reads that must be copied
	largeBodySize = 64 << 10  // larger bodies are hashed in lanes
)

// piece holds the bytes of one read on their way through a lane.
type piece struct {
	bytes   []byte
	release func()
}

// sum is one hash of the body.
type sum struct {
	alg    *algorithm
	hash   hash.Hash
	inLane bool // hashed by a goroutine of its own
}

// digester computes all hashes of one body. write computes those of small bodies. For larger
// bodies, startLanes moves each slow hash to a goroutine (a lane), which reads the bytes while they
// are being stored. CRCs are fast enough to stay in write.
type digester struct {
	sums  []sum
	array [3]sum // what sums starts on: MD5, a checksum, the content's SHA-256

	lanes  []chan piece
	buffer *laneBuffer // not in a lane yet
	wg     sync.WaitGroup
}

// findOrAdd returns the index in sums of the hash with that algorithm, and adds the hash if there is none. A new hash
// must be added before the first write.
func (d *digester) findOrAdd(a *algorithm) int {
	if d.sums == nil {
		d.sums = d.array[:0] // saves an allocation
	}
	for i := range d.sums {
		if d.sums[i].alg == a {
			return i
		}
	}
	d.sums = append(d.sums, sum{alg: a, hash: a.get()})
	return len(d.sums) - 1
}

// startLanes gives each slow hash a lane: a goroutine that hashes the pieces from a channel while the body is being
// stored. A hash continues from the bytes that it has got so far.
func (d *digester) startLanes() {
	for i := range d.sums {
		s := &d.sums[i]
		if !s.alg.slow {
			continue
		}
		s.inLane = true
		lane := make(chan piece, queued)
		d.lanes = append(d.lanes, lane)
		d.wg.Go(func() {
			for p := range lane {
				s.hash.Write(p.bytes)
				p.release()
			}
		})
	}
}

// write adds p to all hashes. Fast hashes are computed at once. Each slow hash runs in its own goroutine (a lane), and
// write blocks only if the lanes fall behind.
//
// A lane may still need the bytes after write has returned. hold keeps p from being reused until release is called. If
// hold is nil, the lanes get a copy of p.
func (d *digester) write(p []byte, hold func() (release func())) {
	for i := range d.sums {
		if s := &d.sums[i]; !s.inLane {
			s.hash.Write(p)
		}
	}
	if len(d.lanes) == 0 {
		return
	}
	if hold == nil {
		d.bufferForLanes(p)
		return
	}
	d.flushBuffer() // bytes that were collected earlier must be hashed first
	d.send(p, hold)
}

func (d *digester) send(p []byte, hold func() func()) {
	for _, lane := range d.lanes {
		lane <- piece{p, hold()}
	}
}

// bufferForLanes passes p to the hashing goroutines as a copy, because the caller will reuse p. It collects copySize
// bytes before it sends them, so that the goroutines do not wake up for a few bytes.
func (d *digester) bufferForLanes(p []byte) {
	for len(p) > 0 {
		if d.buffer == nil {
			d.buffer = laneBuffers.Get().(*laneBuffer)
			d.buffer.hold() // keeps the buffer out of the pool until flushBuffer has passed it on
		}
		buffer := d.buffer
		n := min(len(p), copySize-len(buffer.bytes))
		buffer.bytes = append(buffer.bytes, p[:n]...)
		p = p[n:]
		if len(buffer.bytes) == copySize {
			d.flushBuffer()
		}
	}
}

// flushBuffer passes the bytes that bufferForLanes has collected to the lanes.
func (d *digester) flushBuffer() {
	if c := d.buffer; c != nil {
		d.buffer = nil
		d.send(c.bytes, c.hold)
		c.release()
	}
}

// laneBuffer is a copy of some bytes of the body. Its memory is reused after the last holder has
// released it.
type laneBuffer struct {
	bytes []byte
	holds atomic.Int32
}

var laneBuffers = sync.Pool{New: func() any { return &laneBuffer{bytes: make([]byte, 0, copySize)} }}

func (c *laneBuffer) hold() (release func()) {
	c.holds.Add(1)
	return c.release
}

func (c *laneBuffer) release() {
	if c.holds.Add(-1) == 0 {
		c.bytes = c.bytes[:0]
		laneBuffers.Put(c)
	}
}

// finish waits until everything has been hashed, and ends the lanes.
func (d *digester) finish() {
	d.flushBuffer()
	for _, lane := range d.lanes {
		close(lane)
	}
	d.wg.Wait()
	d.lanes = nil
}

// close ends the lanes and returns the hashes to the pool.
func (d *digester) close() {
	d.finish()
	for i := range d.sums {
		d.sums[i].alg.put(d.sums[i].hash)
	}
	d.sums = nil
}
