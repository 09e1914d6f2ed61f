package om

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/om/tasks"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Ten times the buckets cost about ten times the rows at most, and a page costs the same.
func TestRowsReadWithManyBuckets(t *testing.T) {
	testenv.Medium(t)
	const few, many = 100, 1000
	smallPasses, smallPages := countRowsRead(t, few)
	largePasses, largePages := countRowsRead(t, many)
	for name, rows := range largePasses {
		t.Logf("%s: %d and %d rows", name, smallPasses[name], rows)
		const ofOwnStatus = 6 * many // om may look at its status meanwhile
		if rows > 11*smallPasses[name]+ofOwnStatus {
			t.Errorf("%s grows faster than the store", name)
		}
	}
	for name, rows := range largePages {
		t.Logf("%s: %d and %d rows", name, smallPages[name], rows)
		if rows > 2*smallPages[name] {
			t.Errorf("%s grows with the store", name)
		}
	}
}

// countRowsRead returns the cost of the work that may pass over all buckets, and of the work that must not.
func countRowsRead(t *testing.T, buckets int) (passes, pages map[string]uint64) {
	o := newBenchOM(t, 24*time.Hour, func(c *Config) { c.TaskInterval = time.Hour }) // the test runs the tasks
	concurrently(buckets, func(i int) {
		ref := &ompb.BucketRef{Bucket: fmt.Sprintf("bucket-%06d", i)}
		o.ask(ompb.New(&ompb.CreateBucket{Volume: "s3v", Bucket: ref.Bucket, Owner: "u", S3: true}))
		o.put(ref, 0)
		o.ask(ompb.New(&ompb.DeleteKeys{Ref: ref, Keys: []*ompb.KeyToDelete{{Key: benchKey(0)}}}))
		if i%5 == 0 {
			o.ask(ompb.New(&ompb.DeleteBucket{Ref: ref}))
		}
	})
	total := func() uint64 {
		rows, err := o.node.Read((*table.Txn).RowsReadByAll)
		if err != nil {
			t.Fatal(err)
		}
		return rows
	}
	count := func(req *ompb.Request) uint64 {
		before := total()
		o.ask(req)
		return total() - before
	}
	least := func(req *ompb.Request) uint64 { return min(count(req), count(req), count(req)) }

	passes = map[string]uint64{
		"status":              count(ompb.New(&ompb.GetStatus{})),
		"buckets of an owner": count(ompb.New(&ompb.ListBuckets{Owner: "another"})),
	}
	for _, task := range o.backgroundTasks() {
		before := total()
		for more := true; more; {
			var err error
			if more, err = task.Batch(t.Context()); err != nil && !errors.Is(err, tasks.ErrNotYet) {
				t.Fatalf("%s: %v", task.Name, err)
			}
		}
		passes[task.Name] = total() - before
	}
	return passes, map[string]uint64{
		"repeated status":         least(ompb.New(&ompb.GetStatus{})),
		"page of buckets":         least(ompb.New(&ompb.ListBuckets{After: "bucket-00005", Limit: 10})),
		"page of deleted buckets": least(ompb.New(&ompb.ListDeletedBuckets{Limit: 10})),
	}
}
