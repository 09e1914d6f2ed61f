package store_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"runtime"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/mini-ozone/mini-ozone/datanode/store"
	"github.com/mini-ozone/mini-ozone/datanode/vfs"
	"github.com/mini-ozone/mini-ozone/internal/conf"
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

// BenchmarkShortLivedBlocks writes and deletes one block for each iteration, and keeps one of 10,000. It measures what
// is left after the compactions, without a restart. Run it with -benchtime 5000000x.
func BenchmarkShortLivedBlocks(b *testing.B) {
	const each, keptEvery = 1 << 17, 10_000
	dir, opt := b.TempDir(), store.DefaultOptions()
	opt.IsFenced = func(context.Context, uint64) bool { return true }
	s, err := store.Open([]store.Disk{{Dir: dir, FS: vfs.Disk{}}}, opt)
	must(b, err)
	before := liveHeap()
	for c, left := uint64(1), b.N; left > 0; c, left = c+1, left-each {
		var shortLived []*commonpb.BlockID
		for i := range min(left, each) {
			if i%keptEvery != 0 {
				shortLived = append(shortLived, block(c, uint64(1+i)))
			}
		}
		must(b, errors.Join(writeTogether(s, c, min(left, each)), s.CloseContainer(ctx, c)))
		for order := range slices.Chunk(shortLived, 10_000) {
			must(b, errors.Join(s.Delete(ctx, order), s.Maintain(ctx, time.Now())))
		}
		_, err := s.Compact(ctx, dir, conf.WithDefaults(store.Compaction{}), unbounded)
		must(b, err)
	}
	b.ReportMetric((liveHeap()-before)/1024, "heap-KiB")
	b.ReportMetric(fileBytes(b, dir+"/containers")/1024, "files-KiB")
	must(b, s.Close(ctx))
}

// writeTogether fills a container with small blocks, from so many writers that it needs few syncs.
func writeTogether(s *store.Set, container uint64, blocks int) error {
	var writers errgroup.Group
	var last atomic.Uint64
	data := make([]byte, 100)
	for range 1024 {
		writers.Go(func() (err error) {
			for local := last.Add(1); local <= uint64(blocks) && err == nil; local = last.Add(1) {
				err = s.Write(ctx, commitReq(block(container, local), 0, data, data), data)
			}
			return err
		})
	}
	return writers.Wait()
}

// fileBytes returns the length of all files in a folder, with their holes.
func fileBytes(b *testing.B, dir string) (sum float64) {
	files, err := os.ReadDir(dir)
	must(b, err)
	for _, f := range files {
		info, err := f.Info()
		must(b, err)
		sum += float64(info.Size())
	}
	return sum
}
