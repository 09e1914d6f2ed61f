package om

import (
	"fmt"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// BenchmarkManyBuckets has 100,000 buckets with a history. Ten of them belong to one user, the rest to another.
func BenchmarkManyBuckets(b *testing.B) {
	o := newBenchOM(b, 24*time.Hour)
	var g errgroup.Group
	g.SetLimit(512)
	for i := range 100_000 {
		g.Go(func() error {
			ref, owner := &ompb.BucketRef{Bucket: fmt.Sprintf("bucket-%06d", i)}, "many"
			if i%10_000 == 0 {
				owner = "few"
			}
			o.ask(ompb.New(&ompb.CreateBucket{Volume: "s3" + owner, Bucket: ref.Bucket, Owner: owner, S3: true}))
			o.put(ref, 0)
			o.put(ref, 0)
			return nil
		})
	}
	_ = g.Wait() // ask reports errors
	o.timeWithManyBuckets(b)
}

func (o *benchOM) timeWithManyBuckets(b *testing.B) {
	list := func(op *ompb.ListBuckets) func() { return func() { o.ask(ompb.New(op)) } }
	for _, step := range []struct {
		name string
		do   func()
	}{
		{"status", func() { o.ask(ompb.New(&ompb.GetStatus{})) }},
		{"metrics", func() { _, _ = o.metrics.registry.Gather() }},
		{"page", list(&ompb.ListBuckets{After: "bucket-05"})},
		{"owner of few", list(&ompb.ListBuckets{Owner: "few"})},
		{"owner of many", list(&ompb.ListBuckets{Owner: "many"})},
	} {
		b.Run(step.name, func(b *testing.B) {
			first, least := time.Duration(0), time.Hour // background tasks and other programs add to the mean
			for b.Loop() {
				began := cpuTime(b)
				step.do()
				least = min(least, cpuTime(b)-began)
				if first == 0 {
					first = least
				}
			}
			b.ReportMetric(first.Seconds()*1000, "first-cpu-ms")
			b.ReportMetric(least.Seconds()*1000, "least-cpu-ms")
		})
	}
}
