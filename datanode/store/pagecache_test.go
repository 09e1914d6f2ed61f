package store_test

import (
	"sync"
	"testing"

	"github.com/mini-ozone/mini-ozone/datanode/vfs/vfstest"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

// TestLargeWritesLeaveTheCache: the latest 128 MiB of large writes stay in the page cache. Older
// ones are dropped when they are durable. Small blocks are left to the kernel.
func TestLargeWritesLeaveTheCache(t *testing.T) {
	testenv.Slow(t)
	testenv.WithoutRace(t)
	var mu sync.Mutex
	large, synced := map[int64]int{}, 0 // offsets of the large writes, and how many of them are synced
	var dropped []int64
	s := memSet(t, vfstest.NewFault(vfstest.NewMem(1<<30), func(op vfstest.Op) error {
		mu.Lock()
		defer mu.Unlock()
		switch {
		case op.Kind == vfstest.OpWrite && len(op.Data) == 1<<20:
			large[op.Off] = len(large) + 1
		case op.Kind == vfstest.OpSync:
			synced = len(large)
		case op.Kind == vfstest.OpDropCache:
			if n := large[op.Off]; n != len(dropped)+1 || n > synced {
				t.Errorf("dropped write %d (0: none) at %d after %d others, with %d synced", n, op.Off, len(dropped), synced)
			}
			dropped = append(dropped, op.Off)
		}
		return nil
	}))
	const writes = 140
	for i := range uint64(writes) {
		for n, size := range []int{1 << 20, 4 << 10} {
			id, data := block(1, 2*i+uint64(n)+1), bytesFor(i, size)
			if err := s.Write(ctx, commitReq(id, 0, data, data), data); err != nil {
				t.Fatal(err)
			}
		}
	}
	if err := s.Close(ctx); err != nil { // waits until the cache has been dropped
		t.Fatal(err)
	}
	if len(large) != writes || len(dropped) != writes-128 {
		t.Errorf("dropped %d of %d large writes, want all but 128", len(dropped), len(large))
	}
}
