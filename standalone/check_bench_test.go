package standalone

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

	"github.com/mini-ozone/mini-ozone/internal/client"
)

var checkObjects = flag.Int("check.objects", 1_000_000, "the larger number of objects for BenchmarkCheck")

var checkData = flag.Bool("check.data", false, "BenchmarkCheck reads all data")

// BenchmarkCheck measures at two sizes the time and the memory of a check of an idle store, and then how much of their
// rate clients keep during a check.
//
//	go test ./standalone -run - -bench Check -benchtime 1x -timeout 1h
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
	for _, objects := range []int{*checkObjects / 4, *checkObjects} {
		load.run(1024, func() bool { return load.next.Load() < int64(objects) }, false)
		b.Run(fmt.Sprint("objects=", objects), load.measureIdle)
	}
	b.Run("clients", load.measureRate)
}

// measureIdle reports the memory that a check holds, and how far the heap has moved meanwhile for other reasons.
func (l *checkLoad) measureIdle(b *testing.B) {
	for b.Loop() {
		l.check(b.Context(), nil)
	}
	before, largest := liveHeap(), int64(0)
	l.check(b.Context(), func(float64) { largest = max(largest, liveHeap()) })
	b.ReportMetric(float64(largest-before)/(1<<20), "held-MiB")
	b.ReportMetric(float64(liveHeap()-before)/(1<<20), "drift-MiB")
}

// measureRate lets periods with and without a check take turns, so that other programs slow down both. A period with a
// check ends when the check does.
func (l *checkLoad) measureRate(b *testing.B) {
	const rounds, period = 4, 5 * time.Second
	var with, without float64
	for range rounds {
		end := time.Now().Add(period)
		without += l.run(32, func() bool { return time.Now().Before(end) }, true)
		var checks errgroup.Group
		running, ended := context.WithCancel(b.Context())
		begun, begin := context.WithCancel(running)
		checks.Go(func() error {
			defer ended()
			l.check(b.Context(), func(done float64) {
				if done > 0 {
					begin()
				}
			})
			return nil
		})
		<-begun.Done()
		end = time.Now().Add(period)
		with += l.run(32, func() bool { return running.Err() == nil && time.Now().Before(end) }, true)
		_ = checks.Wait() // check reports errors
	}
	b.ReportMetric(without/rounds, "pairs/s")
	b.ReportMetric(100*with/without, "%-of-rate")
}

func liveHeap() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

type checkLoad struct {
	*client.Client
	b    *testing.B
	next atomic.Int64
}

func (l *checkLoad) check(ctx context.Context, progress func(float64)) {
	if r, err := l.Check(ctx, client.CheckOptions{ReadData: *checkData, Progress: progress}); err != nil {
		l.b.Errorf("check: %v", err)
	} else if !r.Passed {
		l.b.Errorf("check: got %v, want it to pass", r)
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
