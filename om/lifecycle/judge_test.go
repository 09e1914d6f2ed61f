package lifecycle

import (
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/s3rules/expiration"
	"github.com/mini-ozone/mini-ozone/om/raftnode/nodetest"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// judged returns an expirer that has evaluated a rule for a new bucket after some requests, and has deleted nothing.
func judged(t *testing.T, rule *expiration.Rule, requests ...*ompb.Request) *expirer {
	node, ref := nodetest.Open(t), judgedBucket()
	content, err := expiration.Encode(&expiration.Config{Rules: []*expiration.Rule{rule}})
	if err != nil {
		t.Fatal(err)
	}
	created, err := node.Change(t.Context(),
		ompb.New(&ompb.CreateBucket{Volume: ref.Volume, Bucket: ref.Bucket, S3: true, Replication: "ONE"}))
	rules := &ompb.SetBucket_Document{Document: &ompb.BucketDocument{Kind: lifecycleDocument, Content: content}}
	for _, req := range append(requests, ompb.New(&ompb.SetBucket{Ref: ref, Change: rules})) {
		if err == nil {
			_, err = node.Change(t.Context(), req)
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	space := func(*ompb.Request) error { return nil }
	x := New(DefaultConfig(), zerolog.Nop(), goodClock{}, space, prometheus.NewRegistry()).
		expirer(node, created.GetBucket())
	err = node.View(func(tx *table.Txn) error {
		err := x.reloadBucket(tx)
		x.findVersions(tx, &ompb.ListVersions{Ref: ref}, time.Now().AddDate(1, 0, 0))
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return x
}

func judgedBucket() *ompb.BucketRef { return &ompb.BucketRef{Volume: "s3u", Bucket: "bucket"} }

func TestEachVersionIsJudgedByItsOwnTags(t *testing.T) {
	ref, tags := judgedBucket(), map[string]string{"life": "short"}
	put := func(key string, tags map[string]string) *ompb.Request {
		return ompb.New(&ompb.CommitKey{Ref: ref, Key: key, Meta: &ompb.KeyMeta{Tags: tags}})
	}
	x := judged(t, &expiration.Rule{Id: "1", Enabled: true, NoncurrentDays: 1, Tags: tags},
		ompb.New(&ompb.SetBucket{Ref: ref, Change: &ompb.SetBucket_Versioning{Versioning: "Enabled"}}),
		put("goes", tags), put("goes", nil), put("stays", nil), put("stays", tags))
	if len(x.deletions) != 1 {
		t.Errorf("got the deletions %v, want one", x.deletions)
	} else if x.deletions[0].Key != "goes" {
		t.Errorf("the key to delete: got %q, want %q", x.deletions[0].Key, "goes")
	}
}

func TestAppendAfterTheEvaluationKeepsTheObject(t *testing.T) {
	x := judged(t, &expiration.Rule{Id: "1", Enabled: true, ExpireDays: 1},
		ompb.New(&ompb.RegisterNode{Node: &commonpb.Node{Id: "n1", Address: "h:1"}}),
		ompb.New(&ompb.CreateContainer{Replication: "ONE", Nodes: []string{"n1"}}),
		ompb.New(&ompb.CommitKey{Ref: judgedBucket(), Key: "log"}))
	_, err := x.node.Change(t.Context(), ompb.New(&ompb.CommitKey{
		Ref: judgedBucket(), Key: "log", Size: 1, WriteOffset: new(uint64(0)),
		Blocks: []*commonpb.Block{{Id: &commonpb.BlockID{Container: 1, Local: 1}, Length: 1, BlockLength: 1}},
	}))
	if err != nil {
		t.Fatalf("the append: got %v, want no error", err)
	}
	if len(x.deletions) != 1 {
		t.Fatalf("got the deletions %v, want one", x.deletions)
	}
	if err := x.deleteCollected(t.Context()); err != nil {
		t.Errorf("deleteCollected: got %v, want no error", err)
	}
	if x.removed != 0 {
		t.Errorf("%d were removed, want none", x.removed)
	}
}
