package om

import (
	"testing"

	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func TestPurgeReportsAnyBlockThatRemains(t *testing.T) {
	const etag = "d41d8cd98f00b204e9800998ecf8427e"
	cfg, _ := testConfig(t, t.TempDir())
	cfg.History = DefaultConfig().History
	s := openServer(t, cfg)
	defer closeServer(t, s)
	startNodes(t, s, 3)
	ref := makeBucket(t, s)

	// putWithCopy writes an object of three blocks, and copies one byte of each of the named blocks to another object.
	putWithCopy := func(key, copyKey string, copied ...int) {
		var blocks []*commonpb.Block
		for range 3 {
			blocks = append(blocks, &commonpb.Block{Id: leaseBlocks(t, s, 1, "THREE")[0].Id, BlockLength: 10, Length: 10})
		}
		submit(t, s, ompb.New(&ompb.CommitKey{Ref: ref, Key: key, Size: 30, Etag: etag, Blocks: blocks}))
		id := submit(t, s, ompb.New(&ompb.CreateUpload{Ref: ref, Key: copyKey})).GetUpload().UploadId
		part := &ompb.CommitPart{Ref: ref, Key: copyKey, UploadId: id, Number: 1, Etag: etag, Shared: true}
		for _, i := range copied {
			part.Blocks = append(part.Blocks, &commonpb.Block{Id: blocks[i].Id, BlockLength: 10, Length: 1})
			part.Size++
		}
		submit(t, s, ompb.New(part))
		parts := []*ompb.Part{{Number: 1, Etag: etag}}
		submit(t, s, ompb.New(&ompb.CompleteUpload{Ref: ref, Key: copyKey, UploadId: id, Parts: parts}))
		deleteKey(t, s, ref, key)
	}
	putWithCopy("none/original", "copy0")
	putWithCopy("first/original", "copy1", 0)
	putWithCopy("middle/original", "copy2", 1)
	putWithCopy("last/original", "copy3", 2)
	putWithCopy("both/original", "both/copy", 1)
	deleteKey(t, s, ref, "both/copy")
	putWithCopy("kept/original", "kept/copy", 2)
	submit(t, s, ompb.New(&ompb.CreateSnapshot{Ref: ref}))
	deleteKey(t, s, ref, "kept/copy")

	for _, c := range []struct {
		name, prefix    string
		sequence        uint64
		objects, shared uint64
	}{
		{"no block is shared", "none/", 1, 1, 0},
		{"the first block is shared", "first/", 2, 1, 1},
		{"a block in the middle is shared", "middle/", 3, 1, 1},
		{"the last block is shared", "last/", 4, 1, 1},
		{"the client repeats that request", "last/", 4, 1, 1},
		{"the copy is purged too", "both/", 5, 2, 0},
		{"a snapshot keeps the copy", "kept/", 6, 1, 1},
	} {
		req := ompb.New(&ompb.PurgeHistory{Ref: ref, Prefix: c.prefix})
		req.ClientId = "client"
		req.Sequence = c.sequence
		dropped := submit(t, s, req).GetDropped()
		if dropped.Objects != c.objects {
			t.Errorf("%s: purged objects: got %d, want %d", c.name, dropped.Objects, c.objects)
		}
		if dropped.Shared != c.shared {
			t.Errorf("%s: objects whose bytes may remain: got %d, want %d", c.name, dropped.Shared, c.shared)
		}
	}
}
