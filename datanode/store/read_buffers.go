package store

import (
	"context"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/semaphore"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

// bufferSizes suit small blocks, a checksum unit, common chunks widened to units, and the
// largest payload.
var bufferSizes = [...]int{16 << 10, 256 << 10, 1280 << 10, 4352 << 10, maxRead}

// buffers is the response memory of one disk. A disk that hangs does not use up the memory of the others.
type buffers struct {
	free  *semaphore.Weighted // bytes
	pools [len(bufferSizes)]sync.Pool
}

func newBuffers(size int64) *buffers {
	return &buffers{free: semaphore.NewWeighted(max(size, maxRead))}
}

// buffer is used by the caller of the read, and by the disk if that fills it. It is free when
// both have released it, because a read can return before the disk has finished. A buffer in the
// caller's memory has no users.
type buffer struct {
	bytes []byte
	from  *buffers
	class int
	users atomic.Int32
}

// get returns a pooled buffer of the smallest size class that holds n bytes. n must not exceed maxRead. The buffer's
// reference count (users) starts at one. If the memory budget is used up, get waits until ctx ends.
func (b *buffers) get(ctx context.Context, n int) (*buffer, error) {
	class := 0
	for bufferSizes[class] < n {
		class++
	}
	if err := b.free.Acquire(ctx, int64(bufferSizes[class])); err != nil {
		return nil, &ozerr.Error{
			Code:    ozerr.Unavailable,
			Message: "too many responses wait to be read",
			Detail:  ozerr.Busy,
			Err:     err,
		}
	}
	buf, ok := b.pools[class].Get().(*buffer)
	if !ok {
		buf = &buffer{bytes: make([]byte, bufferSizes[class]), from: b, class: class}
	}
	buf.users.Store(1)
	return buf, nil
}

func (b *buffer) release() {
	if b != nil && b.users.Add(-1) == 0 {
		b.from.pools[b.class].Put(b)
		b.from.free.Release(int64(len(b.bytes)))
	}
}

// wrapOrGet is like get, but returns the caller's memory if that holds n bytes.
func (b *buffers) wrapOrGet(ctx context.Context, mem []byte, n int) (*buffer, error) {
	if len(mem) >= n {
		return &buffer{bytes: mem}, nil
	}
	return b.get(ctx, n)
}

// fill takes a buffer from pool, lets read fill its first n bytes, and returns it. After a timeout, read may still be
// running. So the buffer returns to the pool only when read has ended.
func (d *disk) fill(ctx context.Context, pool *buffers, n int, read func(data []byte) error) (*buffer, error) {
	buf, err := pool.get(ctx, n)
	if err != nil {
		return nil, err
	}
	buf.users.Add(1) // both the caller and the goroutine below must release the buffer
	err = d.do(ctx, func() error {
		defer buf.release()
		return read(buf.bytes[:n])
	})
	if err != nil {
		buf.release()
		return nil, err
	}
	return buf, nil
}
