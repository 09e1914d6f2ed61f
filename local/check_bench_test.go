package local

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/mini-ozone/mini-ozone/client"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
)

var checkObjects = flag.Int("check.objects", 1_000_000, "the number of objects for BenchmarkCheck")

// BenchmarkCheck measures the time of a check of an idle store, and how much of their rate clients keep during a check.
//
//	go test ./local -run - -bench Check -benchtime 1x -timeout 1h
func BenchmarkCheck(b *testing.B) {
	c, err := Start(b.Context(), Options{DataDir: b.TempDir()})
	if err != nil {
		b.Fatal(err)
	}
	defer c.Close()
	load := &checkLoad{Client: c.Client(), b: b}
	if _, err := load.CreateBucket(b.Context(), client.CreateBucketOptions{Volume: "s3v", Bucket: "bucket", S3: true}); err != nil {
		b.Fatal(err)
	}
	load.run(1024, func() bool { return load.next.Load() < int64(*checkObjects) }, false)
	heap := liveHeap()
	for b.Loop() {
		load.check(b.Context(), nil)
	}
	var largest uint64
	load.check(b.Context(), func(float64) { largest = max(largest, liveHeap()) })
	b.ReportMetric(float64(int64(largest-heap)>>20), "more-heap-MiB")

	// Periods with and without a check take turns, so that a growing store and other programs slow down both.
	var with, without float64
	for range 3 {
		end := time.Now().Add(8 * time.Second)
		without += load.run(32, func() bool { return time.Now().Before(end) }, true)
		var checks errgroup.Group
		checks.Go(func() error { load.check(b.Context(), nil); return nil })
		end = time.Now().Add(9 * time.Second)
		ticks.Sleep(b.Context(), time.Second) // om begins a check within this time
		with += load.run(32, func() bool { return time.Now().Before(end) }, true)
		_ = checks.Wait() // check reports errors
	}
	b.ReportMetric(without/3, "pairs/s")
	b.ReportMetric(100*with/without, "%-of-rate")
}

func liveHeap() uint64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return m.HeapAlloc
}

type checkLoad struct {
	*client.Client
	b    *testing.B
	next atomic.Int64
}

func (l *checkLoad) check(ctx context.Context, progress func(float64)) {
	if r, err := l.Check(ctx, client.CheckOptions{Progress: progress}); err != nil || !r.Passed {
		l.b.Errorf("check: %v, %v", r, err)
	}
}

// run has clients write small objects, and perhaps look each one up. It returns the objects per second.
func (l *checkLoad) run(clients int, goOn func() bool, lookUp bool) float64 {
	began, first, body := time.Now(), l.next.Load(), make([]byte, 100)
	g, ctx := errgroup.WithContext(l.b.Context())
	for range clients {
		g.Go(func() (err error) {
			for err == nil && goOn() {
				ref := client.KeyRef{BucketRef: client.S3Bucket("bucket"), Key: fmt.Sprintf("photos/%012d.jpg", l.next.Add(1))}
				if _, err = l.PutObject(ctx, ref, bytes.NewReader(body), client.PutOptions{}); err == nil && lookUp {
					_, err = l.GetObject(ctx, ref, "")
				}
			}
			return err
		})
	}
	if err := g.Wait(); err != nil {
		l.b.Fatal(err)
	}
	return float64(l.next.Load()-first) / time.Since(began).Seconds()
}
