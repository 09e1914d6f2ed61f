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
	testenv.Long(t)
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
			if n := large[op.Off]; n != len(dropped)+1 {
				t.Errorf("dropped write %v (0: none) at %v, want write %v", n, op.Off, len(dropped)+1)
			} else if n > synced {
				t.Errorf("dropped write %v at %v, want one of the %v synced writes", n, op.Off, synced)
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
	if len(large) != writes {
		t.Errorf("large writes: got %v, want %v", len(large), writes)
	}
	if len(dropped) != writes-128 {
		t.Errorf("dropped writes: got %v, want %v (all but 128)", len(dropped), writes-128)
	}
}
