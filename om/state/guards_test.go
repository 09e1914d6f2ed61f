package state

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// TestOneBadBlockRefusesTheWrite puts each kind of bad block in each position of each kind of write.
func TestOneBadBlockRefusesTheWrite(t *testing.T) {
	m := testMachine(t)
	m.must(ompb.New(&ompb.CreateContainer{Replication: "ONE", Nodes: []string{"n1"}}))
	m.must(ompb.New(&ompb.SetContainerState{Container: 2, State: dnpb.ContainerState_CLOSED}))
	m.must(ompb.New(&ompb.FenceContainers{Containers: []uint64{2}}))
	m.must(commit("bkt", "k", nil, block(1, 10)))
	m.must(ompb.New(&ompb.ReleaseBlocks{Blocks: []*commonpb.Block{block(2, 10)}}))
	id := m.must(createUpload("bkt", "k")).GetUpload().UploadId
	for name, c := range map[string]struct {
		spoil func(*commonpb.Block)
		want  ozerr.Code
	}{
		"fenced":            {func(b *commonpb.Block) { b.Id.Container = 2 }, ozerr.ContainerClosed},
		"unknown container": {func(b *commonpb.Block) { b.Id.Container = 3 }, ozerr.ContainerNotFound},
		"freed":             {func(b *commonpb.Block) { b.Id.Local = 2 }, ozerr.InvalidRequest},
		"other length":      {func(b *commonpb.Block) { b.Id.Local, b.BlockLength = 1, 11 }, ozerr.InvalidRequest},
		"beyond its end":    {func(b *commonpb.Block) { b.Id.Local, b.Offset = 1, 1 }, ozerr.InvalidRequest},
		"incomplete":        {func(b *commonpb.Block) { b.Length-- }, ozerr.InvalidRequest},
	} {
		for at := range 3 {
			t.Run(fmt.Sprint(name, " ", at), func(t *testing.T) {
				blocks := []*commonpb.Block{block(11, 10), block(12, 10), block(13, 10)}
				c.spoil(blocks[at])
				appended := commit("bkt", "k", nil, blocks...)
				m.t, appended.GetCommitKey().WriteOffset = t, new(uint64(10))
				m.wants(commit("bkt", "k", nil, blocks...), c.want)
				m.wants(appended, c.want)
				m.wants(part("bkt", "k", id, 1, md5Hex("1"), blocks...), c.want)
			})
		}
	}
}

// A block whose deletion is complete has no row, so it looks like a new one.
func TestASharedPartNeedsAllBlocksOfItsSource(t *testing.T) {
	m := testMachine(t)
	m.must(commit("bkt", "source", nil, block(1, 10), block(2, 10)))
	id := m.must(createUpload("bkt", "k")).GetUpload().UploadId
	for at := range 3 {
		blocks := slices.Insert([]*commonpb.Block{block(1, 10), block(2, 10)}, at, block(3, 10))
		req := part("bkt", "k", id, 1, md5Hex("1"), blocks...)
		req.GetCommitPart().Shared = true
		m.wants(req, ozerr.InvalidRequest)
	}
}

// Writers still add blocks to a container that is closing.
func TestAClosingContainerIsNeitherFencedNorEncoded(t *testing.T) {
	m := testMachine(t)
	m.must(ompb.New(&ompb.RegisterNode{Node: &commonpb.Node{Id: "n2", Address: "h:2"}}))
	m.must(ompb.New(&ompb.SetContainerState{Container: 1, State: dnpb.ContainerState_CLOSING}))
	m.wants(ompb.New(&ompb.FenceContainers{Containers: []uint64{1}}), ozerr.InvalidRequest)
	m.wants(ompb.New(&ompb.SetContainerShards{Container: 1, Encoding: &commonpb.Encoding{Data: 1, Parity: 1},
		Nodes: []string{"n1", "n2"}, Replaces: []string{"n1"}}), ozerr.InvalidRequest)
}

// conditional returns each kind of request with a condition about the key k. The key "other" and the upload exist.
func conditional(cond *ompb.Condition, upload string, size uint64) []*ompb.Request {
	appended, bucket := commit("bkt", "k", cond, block(9, 1)), ref("bkt")
	appended.GetCommitKey().WriteOffset = &size
	return []*ompb.Request{
		commit("bkt", "k", cond), appended,
		ompb.New(&ompb.CompleteUpload{Ref: bucket, Key: "k", UploadId: upload, Condition: cond,
			Parts: []*ompb.Part{{Number: 1, Etag: md5Hex("1")}}}),
		ompb.New(&ompb.CopyKey{Source: bucket, SourceKey: "other", Ref: bucket, Key: "k", Condition: cond}),
		ompb.New(&ompb.CopyKey{Source: bucket, SourceKey: "k", Ref: bucket, Key: "other", SourceCondition: cond}),
		ompb.New(&ompb.RenameKey{Ref: bucket, Key: "other", To: "k", Replace: true, Condition: cond}),
		ompb.New(&ompb.RenameKey{Ref: bucket, Key: "k", To: "other", Replace: true, SourceCondition: cond}),
		ompb.New(&ompb.DeleteKeys{Ref: bucket, Keys: []*ompb.KeyToDelete{{Key: "k", Condition: cond}}}),
		ompb.New(&ompb.DeleteKeys{Ref: bucket, Keys: []*ompb.KeyToDelete{{Key: "k", VersionId: "null", Condition: cond}}}),
	}
}

// TestEveryRequestHeedsEveryCondition uses conditions that only just fail, in each state of versioning.
func TestEveryRequestHeedsEveryCondition(t *testing.T) {
	m := testMachine(t)
	k := m.must(commit("bkt", "k", nil, block(1, 10))).GetKey().Key
	m.must(commit("bkt", "other", nil, block(2, 10)))
	id := m.must(createUpload("bkt", "k")).GetUpload().UploadId
	m.must(part("bkt", "k", id, 1, md5Hex("1"), block(3, 10)))
	second := time.Unix(0, k.ModifiedNs).Truncate(time.Second).UnixNano()
	for _, versioning := range []string{"", "Enabled", "Suspended"} {
		if versioning != "" {
			m.must(ompb.New(&ompb.SetBucket{Ref: ref("bkt"), Change: &ompb.SetBucket_Versioning{Versioning: versioning}}))
		}
		for _, cond := range []*ompb.Condition{
			{IfMatch: []string{"x"}}, {IfNoneMatch: []string{"*"}}, {IfNoneMatch: []string{"x", k.Etag, "y"}},
			{IfUnmodifiedSinceNs: second - 1}, {IfModifiedSinceNs: second},
			{IfModifiedNs: second - 1}, {IfModifiedNs: second + int64(time.Second)},
			{IfGeneration: k.Generation - 1}, {IfGeneration: k.Generation + 1, IfMatch: []string{k.Etag}},
			{IfSize: new(uint64(0))}, {IfSize: new(k.Size + 1), IfMatch: []string{k.Etag}},
		} {
			for _, req := range conditional(cond, id, k.Size) {
				resp := m.do(req)
				failure := resp.Error
				for _, result := range resp.GetDeletes().GetResults() {
					failure = result.Error
				}
				if failure.GetCode() != string(ozerr.PreconditionFailed) {
					t.Fatalf("with the versioning %q, %v gets %v", versioning, req, resp)
				}
			}
		}
	}
}

// A row that cannot be read looks like a missing one.
func TestAFailedReadIsNoAnswer(t *testing.T) {
	tx := testMachine(t).db.View()
	defer tx.Discard()
	tx.Fail(errors.New("a block cannot be read"))
	for _, req := range []*ompb.Request{get("bkt", "k"), ompb.New(&ompb.ListKeys{Ref: ref("bkt")}),
		ompb.New(&ompb.ListContainerBlocks{Container: 1})} {
		if resp := Read(tx, req); !strings.Contains(resp.GetError().GetMessage(), "cannot be read") {
			t.Errorf("%v gets %v", req, resp)
		}
	}
}
