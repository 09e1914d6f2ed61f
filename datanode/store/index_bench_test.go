package store_test

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/datanode/store"
	"github.com/mini-ozone/mini-ozone/datanode/vfs"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// BenchmarkClosedContainers measures the start, the heap and random reads with a million blocks in eight containers.
func BenchmarkClosedContainers(b *testing.B) {
	const containers, each = 8, 1 << 17
	dir, data := b.TempDir(), make([]byte, 100)
	check := func(err error) {
		if err != nil {
			b.Fatal(err)
		}
	}
	open := func(cache int64) *store.Set {
		opt := store.DefaultOptions()
		opt.IndexMemory = cache
		s, err := store.Open([]store.Disk{{Dir: dir, FS: vfs.Disk{}}}, opt)
		check(err)
		return s
	}
	readBlock := func(s *store.Set, id *commonpb.BlockID) {
		r, err := s.Read(ctx, &dnpb.ReadRequest{Block: id, Length: 100}, data)
		check(err)
		r.Release()
	}
	s := open(0)
	for c := uint64(1); c <= containers; c++ {
		r, err := s.Repair(ctx, store.LogID{Container: c}, unbounded) // needs no sync for each block
		check(err)
		for local := uint64(1); local <= each; local++ {
			check(r.Put(ctx, stored(local, data), source(data)))
		}
		check(r.Finish(ctx))
	}
	check(s.Close(ctx))
	for _, cache := range []int64{64 << 20, 256 << 10} {
		before, began := liveHeap(), time.Now()
		s := open(cache)
		start, heap := time.Since(began), liveHeap()-before
		for i := uint64(0); i < containers*each; i += 100 { // warms the cache
			readBlock(s, block(1+i/each, 1+i%each))
		}
		b.Run(fmt.Sprintf("cache=%dK", cache>>10), func(b *testing.B) {
			for b.Loop() {
				readBlock(s, block(1+rand.Uint64N(containers), 1+rand.Uint64N(each)))
			}
			b.ReportMetric(heap/containers/each, "heap-B/block")
			b.ReportMetric(start.Seconds()*1000, "start-ms")
		})
		check(s.Close(ctx))
	}
}

func liveHeap() float64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.GC() // empties the pools
	runtime.ReadMemStats(&stats)
	return float64(stats.HeapAlloc)
}
