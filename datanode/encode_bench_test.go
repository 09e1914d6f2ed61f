package datanode_test

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/client/dnclient"
	"github.com/mini-ozone/mini-ozone/datanode"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
)

var blockMiB = flag.Int("block-mib", 64, "size of the five large blocks in the benchmarks of encoded containers")

// The container of the benchmarks has small blocks, and then five large ones. With 4+2, the small ones and the first
// large one are in shard 0. The second is split between shards 0 and 1.
const (
	smallBlocks = 500
	firstLarge  = smallBlocks + 1
)

var sixNodes = []int{0, 1, 2, 3, 4, 5}

// benchRig returns seven datanodes. The last one has a replica of size bytes.
func benchRig(b *testing.B, socket string) (r *rig, size int64) {
	r = newRigWith(b, 7, dnclient.Options{}, func(cfg *datanode.Config) { cfg.FileSocket, cfg.Scrub = socket, false })
	r.om.mu.Lock()
	r.om.limit = 10_000
	r.om.mu.Unlock()
	for local := uint64(1); local < firstLarge+5; local++ {
		data := blockData(local, 4096)
		if local >= firstLarge {
			data = blockData(local, *blockMiB<<20)
		}
		putBig(b, r.dn[6], local, data)
		r.om.know(local, data)
		size += int64(len(data))
	}
	r.closeContainer(6)
	r.logs(nil, 6)
	return r, size
}

// BenchmarkEncodedRead reads with a client from a replica, from 4+2, and from 4+2 without the shard that has the
// blocks: over loopback, and like a client on the machine of the datanodes.
func BenchmarkEncodedRead(b *testing.B) {
	socket := "@" + b.TempDir()
	r, _ := benchRig(b, socket)
	reads := func(state string) {
		for _, way := range []struct{ name, socket string }{{"network", ""}, {"direct", socket}} {
			c := r.newClient(way.socket)
			for i, block := range []string{"large", "split"} {
				b.Run(fmt.Sprintf("%s/%s/%s", block, way.name, state), func(b *testing.B) {
					b.SetBytes(int64(*blockMiB) << 20)
					timeReads(b, func() error { return readBlock(c, firstLarge+uint64(i)) })
				})
			}
		}
		c := r.newClient("")
		b.Run("4K/"+state, func(b *testing.B) {
			timeReads(b, func() error { return readBlock(c, 1+rand.Uint64N(smallBlocks)) })
		})
	}
	reads("replica")
	r.logs(r.encode(6, 4, sixNodes...), sixNodes...)
	reads("healthy")
	r.stop(0)
	reads("degraded")
}

// timeReads reports the median, the 99th percentile, and the processor time of client and datanodes.
// Earlier reads fill the page cache.
func timeReads(b *testing.B, read func() error) {
	for start := time.Now(); time.Since(start) < time.Second/2; {
		if err := read(); err != nil {
			b.Fatal(err)
		}
	}
	var times []time.Duration
	before := processorTime(b)
	for b.Loop() {
		start := time.Now()
		if err := read(); err != nil {
			b.Fatal(err)
		}
		times = append(times, time.Since(start))
	}
	b.ReportMetric(float64((processorTime(b)-before).Microseconds())/float64(len(times)), "cpu-µs")
	slices.Sort(times)
	b.ReportMetric(float64(times[len(times)/2].Microseconds()), "p50-µs")
	b.ReportMetric(float64(times[len(times)*99/100].Microseconds()), "p99-µs")
}

func processorTime(b *testing.B) time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		b.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// timed runs work, and then undo without the timer. MB/s and the processor time are for n bytes.
func timed(b *testing.B, n int64, work, undo func()) {
	b.SetBytes(n)
	var used time.Duration
	for b.Loop() {
		before := processorTime(b)
		work()
		used += processorTime(b) - before
		b.StopTimer()
		undo()
		b.StartTimer()
	}
	b.ReportMetric(float64(used.Microseconds())/float64(b.N)/(float64(n)/(1<<20)), "cpu-µs/MiB")
}

// BenchmarkEncodedUpkeep compares encoding as 4+2 and rebuilding with copying. MB/s counts the bytes that are written.
// A rebuild reads four times as many.
func BenchmarkEncodedUpkeep(b *testing.B) {
	r, size := benchRig(b, "")
	var e *commonpb.Encoding
	run := func(name string, n int64, work, undo func()) {
		b.Run(name, func(sub *testing.B) {
			r.t = sub
			timed(sub, n, work, undo)
		})
		r.t = b
	}
	run("copy replica", size, func() {
		if f := r.reconcile(0, nil, 6); f != nil {
			r.t.Fatal(f)
		}
	}, func() { r.do(0, deleteReplica()) })
	run("encode", size*3/2, func() { e = r.encode(6, 4, sixNodes...) }, func() {
		for _, i := range sixNodes {
			r.do(i, deleteShard(e))
		}
	})
	e = r.encode(6, 4, sixNodes...)
	r.logs(e, sixNodes...)
	run("copy shard", size/4, func() { r.do(6, r.rebuildOrder(e, 0, sixNodes...)) }, func() { r.do(6, deleteShard(e)) })
	run("rebuild shard", size/4, func() { r.do(6, r.rebuildOrder(e, 0, -1, 1, 2, 3, 4, 5)) }, func() { r.do(6, deleteShard(e)) })
}

// BenchmarkEncodedBesideClients counts small reads without and with upkeep that has no limit of bytes per second:
// from the source of an encoding, and from a datanode whose shard an idle datanode reads for a rebuild. That one
// chooses four of the five shards. If it leaves out this one, it does not pause, and only the processors are shared.
func BenchmarkEncodedBesideClients(b *testing.B) {
	r, _ := benchRig(b, "")
	var e *commonpb.Encoding
	run := func(name string, work, undo func()) {
		b.Run(name, func(sub *testing.B) {
			r.t = sub
			besideReads(sub, r, work, undo)
		})
		r.t = b
	}
	run("encode", func() {
		order := r.encodeOrder(4, sixNodes...)
		r.do(6, order)
		e = &commonpb.Encoding{Epoch: order.Id}
	}, func() {
		for _, i := range sixNodes {
			r.do(i, deleteShard(e))
		}
	})
	e = r.encode(6, 4, sixNodes...)
	r.logs(e, sixNodes...)
	run("rebuild", func() { r.do(6, r.rebuildOrder(e, 1, 0, -1, 2, 3, 4, 5)) }, func() { r.do(6, deleteShard(e)) })
}

// besideReads reports how many small reads eight clients make during work, in percent of those without it.
func besideReads(b *testing.B, r *rig, work, undo func()) {
	c := r.newClient("")
	var reads atomic.Int64
	var wg sync.WaitGroup
	running, stop := context.WithCancel(ctx)
	for range 8 {
		wg.Go(func() {
			for running.Err() == nil {
				if err := readBlock(c, 1+rand.Uint64N(smallBlocks)); err != nil {
					b.Error(err)
					return
				}
				reads.Add(1)
			}
		})
	}
	rate := func(during func()) float64 {
		start, before := time.Now(), reads.Load()
		during()
		return float64(reads.Load()-before) / time.Since(start).Seconds()
	}
	var ratios []float64
	for b.Loop() {
		alone := rate(func() { time.Sleep(2 * time.Second) })
		ratios = append(ratios, rate(work)/alone)
		undo()
	}
	stop()
	wg.Wait()
	slices.Sort(ratios)
	b.ReportMetric(100*ratios[len(ratios)/2], "%-of-reads")
}
