package rpc

import (
	"math/bits"
	"sync"
)

// Smallest and largest size class of a pool, as powers of two.
const (
	minClass = 9  // 512 B
	maxClass = 23 // 8 MiB
)

// pool provides byte buffers in size classes. The zero value is ready to use.
type pool struct {
	classes [maxClass - minClass + 1]sync.Pool
}

// buffer is a byte slice of a pool. free returns it, once.
type buffer struct {
	b    []byte
	home *sync.Pool
}

// get returns a buffer of n bytes, which is not zeroed. Buffers are pooled by size class: those of class c have a
// capacity of 1<<c. A buffer that is too large for any class is not pooled.
func (p *pool) get(n int) *buffer {
	exponent := bits.Len(uint(max(n, 1) - 1)) // of the next power of two: 10 for 513 to 1024 bytes
	class := max(exponent, minClass)
	if class > maxClass {
		return &buffer{b: make([]byte, n)}
	}
	home := &p.classes[class-minClass]
	if b, ok := home.Get().(*buffer); ok {
		b.b = b.b[:n]
		return b
	}
	return &buffer{b: make([]byte, n, 1<<class), home: home}
}

func (b *buffer) free() {
	if b != nil && b.home != nil {
		b.home.Put(b)
	}
}
