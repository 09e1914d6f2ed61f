package repair

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/mini-ozone/mini-ozone/om/raftnode/nodetest"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Whatever the size of the pages, the list has each object with a missing block once, and no other.
func TestListOfMissingObjects(t *testing.T) {
	m := &Manager{node: nodetest.Open(t)}
	must := func(req *ompb.Request) *ompb.Response {
		t.Helper()
		resp, err := m.node.Change(t.Context(), req)
		if err != nil {
			t.Fatal(err)
		}
		return resp
	}
	block := func(container, local uint64) *commonpb.Block {
		return &commonpb.Block{Id: &commonpb.BlockID{Container: container, Local: local}, BlockLength: 1, Length: 1}
	}
	const etag = "d41d8cd98f00b204e9800998ecf8427e"
	ref := &ompb.BucketRef{Volume: "vol", Bucket: "bkt"}
	put := func(key string, blocks ...*commonpb.Block) {
		must(ompb.New(&ompb.CommitKey{Ref: ref, Key: key, Etag: etag, Size: uint64(len(blocks)), Blocks: blocks}))
	}
	must(ompb.New(&ompb.RegisterNode{Node: &commonpb.Node{Id: "n"}}))
	must(ompb.New(&ompb.CreateContainer{Nodes: []string{"n"}}))
	must(ompb.New(&ompb.CreateContainer{Nodes: []string{"n"}}))
	must(ompb.New(&ompb.CreateBucket{Volume: "vol", Bucket: "bkt", S3: true}))
	put("a", block(1, 1), block(1, 2), block(1, 3))
	must(ompb.New(&ompb.CopyKey{Source: ref, SourceKey: "a", Ref: ref, Key: "copy of a"}))
	put("b", block(1, 4))
	put("c", block(1, 5), block(2, 5))
	put("d", block(2, 6))
	upload := must(ompb.New(&ompb.CreateUpload{Ref: ref, Key: "upload"})).GetUpload()
	must(ompb.New(&ompb.CommitPart{Ref: ref, Key: "upload", UploadId: upload.UploadId, Number: 1, Etag: etag,
		Size: 1, Blocks: []*commonpb.Block{block(2, 7)}}))

	missing := map[uint64]*missingBlocks{1: {blockIDs: []uint64{2, 3, 5}}, 2: {wholeContainer: true}}
	for past, want := range map[bool][]string{false: {"a", "copy of a", "c", "d"}, true: {"upload"}} {
		for limit := 1; limit <= len(want); limit++ {
			var got []string
			var after []byte
			for more := true; more && len(got) <= len(want); more = after != nil {
				page, err := m.missingObjects(t.Context(), missing, past, after, limit)
				if err != nil {
					t.Fatal(err)
				}
				if len(page.Objects) > limit {
					t.Errorf("got a page of %d objects, want at most %d", len(page.Objects), limit)
				}
				for _, object := range page.Objects {
					got = append(got, object.Key)
				}
				after = page.Next
			}
			if !slices.Equal(got, want) {
				t.Errorf("past %v, pages of %d: got %q, want %q", past, limit, got, want)
			}
		}
	}

	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := m.missingObjects(canceled, missing, false, nil, 10); !errors.Is(err, context.Canceled) {
		t.Errorf("a list that was broken off: got %v, want %v", err, context.Canceled)
	}
}

// A new leader learns of lost blocks only from the metadata.
func TestMissingBlocksAreStoredAfterAFailure(t *testing.T) {
	c := newCluster(t, "a", 1)
	var stored []uint64
	answer := errInjected
	c.repl.propose = func(_ context.Context, req *ompb.Request) (*ompb.Response, error) {
		if answer == nil {
			stored = req.GetSetMissingBlocks().Locals
		}
		return nil, answer
	}
	c.repl.missing.recordRepair(1, nil, []uint64{1, 2, 3})
	c.repl.missing.recordRepair(1, []uint64{2, 3}, []uint64{3}) // says nothing about block 1
	if err := c.repl.round(t.Context(), c.now); !errors.Is(err, errInjected) {
		t.Errorf("the first round: got %v, want %v", err, errInjected)
	}
	answer = nil
	if err := c.repl.round(t.Context(), c.now); err != nil {
		t.Errorf("the second round: %v", err)
	}
	if want := []uint64{1, 3}; !slices.Equal(stored, want) {
		t.Errorf("got the stored blocks %v, want %v", stored, want)
	}
	if !c.repl.LacksBlocks() {
		t.Error("lacks blocks: got false, want true")
	}
}
