package client

import (
	"bytes"
	"io"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// pausingReader waits before each read.
type pausingReader struct {
	io.Reader
	pause time.Duration
}

func (r pausingReader) Read(p []byte) (int, error) {
	time.Sleep(r.pause)
	return r.Reader.Read(p)
}

// chunkSizes reads a body of n bytes and returns the sizes of its chunks.
func chunkSizes(t *testing.T, pool *chunkPool, n int, pause time.Duration) []int {
	t.Helper()
	s := newBodySource(t.Context(), pausingReader{bytes.NewReader(make([]byte, n)), pause}, pool, 2)
	defer s.stop()
	var sizes []int
	for last := false; !last; {
		c, err := s.next(time.Time{})
		if err != nil {
			t.Fatal(err)
		}
		sizes, last = append(sizes, len(c.data)), c.last
		c.release()
	}
	return sizes
}

// TestLargeChunks: the chunks of a large body grow, unless it is slow, or too many transfers use
// large chunks already.
func TestLargeChunks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := DefaultConfig()
		cfg.ChunkSize, cfg.LargeChunk, cfg.LargeTransfers = 64, 256, 1
		pool := newChunkPool(cfg)
		const size = 8*64 + 3*256
		usual := slices.Repeat([]int{64}, size/64)
		large := append(slices.Repeat([]int{64}, 8), 256, 256, 256)
		for range 2 { // the second transfer can use large chunks again
			if got := chunkSizes(t, pool, size, 0); !slices.Equal(got, large) {
				t.Errorf("chunks of %v bytes", got)
			}
		}
		other := chunkSize{pool: pool}
		if other.next(size) != 256 {
			t.Error("a transfer that has come as far does not get large chunks")
		}
		if got := chunkSizes(t, pool, size, 0); !slices.Equal(got, usual) {
			t.Errorf("chunks of %v bytes beside another large transfer", got)
		}
		other.end()
		if got := chunkSizes(t, pool, size, 2*slowChunk); !slices.Equal(got, usual) {
			t.Errorf("chunks of %v bytes of a slow body", got)
		}
	})
}
