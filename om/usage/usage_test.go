package usage

import (
	"fmt"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/mini-ozone/mini-ozone/om/raftnode/nodetest"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// TestTheLargestBucketIsFoundAndKept: it is the last one, so the third collection finds it.
func TestTheLargestBucketIsFoundAndKept(t *testing.T) {
	node := nodetest.Open(t)
	var g errgroup.Group
	g.SetLimit(256)
	change := func(requests ...*ompb.Request) {
		for _, req := range requests {
			g.Go(func() error { _, err := node.Change(t.Context(), req); return err })
		}
		if err := g.Wait(); err != nil {
			t.Fatal(err)
		}
	}
	change(ompb.New(&ompb.InitCluster{ClusterId: "c", FeatureLevel: ompb.FeatureLevel}))
	change(ompb.New(&ompb.RegisterNode{Node: &commonpb.Node{Id: "n"}}))
	requests := []*ompb.Request{ompb.New(&ompb.CreateContainer{Nodes: []string{"n"}})}
	for i := range 2*maxBuckets + 1 {
		requests = append(requests, ompb.New(&ompb.CreateBucket{Volume: "vol", Bucket: fmt.Sprintf("b%04d", i), S3: true}))
	}
	change(requests...)
	change(ompb.New(&ompb.CommitKey{Ref: &ompb.BucketRef{Bucket: "b2000"}, Key: "k", Size: 5,
		Blocks: []*commonpb.Block{{Id: &commonpb.BlockID{Container: 1, Local: 1}, Length: 5, BlockLength: 5}}}))
	c := &Collector{Node: node}
	for i, want := range []string{"b0000", "b0000", "b2000", "b2000", "b2000"} {
		list, err := node.Read(c.largestBuckets)
		if err != nil {
			t.Fatalf("collection %d: %v", i, err)
		}
		if len(list) != maxBuckets {
			t.Fatalf("collection %d has %d buckets, want %d", i, len(list), maxBuckets)
		}
		if list[0].Name != want {
			t.Fatalf("collection %d begins with %s, want %s", i, list[0].Name, want)
		}
	}
}
