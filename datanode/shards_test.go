package datanode_test

import (
	"bytes"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/crc32c"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// shardRig has five datanodes and the blocks of container 1. Datanode i has shard i of the present scheme, or
// without one the first has a replica.
type shardRig struct {
	*rig
	scheme ompb.Scheme
	blocks map[uint64][]byte
}

// unlistedBlock is committed on the datanodes, but not at om.
const unlistedBlock = 5

func newShardRig(t *testing.T) *shardRig {
	r := &shardRig{rig: newRig(t, 5), blocks: map[uint64][]byte{}}
	for i, n := range []int{1, 70_001, 2 << 20, 3<<20 + 7, 300_000} {
		local, data := uint64(i+1), make([]byte, n)
		_, _ = rand.NewChaCha8([32]byte{byte(i)}).Read(data)
		r.blocks[local] = data
		sum := crc32c.Sum(data)
		err := r.dn[0].Write(t.Context(), &dnpb.WriteRequest{Block: &commonpb.BlockID{Container: 1, Local: local},
			Crc32C: sum, Commit: true, BlockLength: uint64(n), BlockCrc32C: sum}, data)
		if err != nil {
			t.Fatal(err)
		}
		if local != unlistedBlock {
			r.om.know(local, data)
		}
	}
	r.closeContainer(0)
	return r
}

func (r *shardRig) replicaSet() []int { return []int{0, 1, 2, 3, 4}[:max(r.scheme.Shards(), 1)] }

// build orders datanode i to make its shard of a scheme from datanodes.
func (r *shardRig) build(i int, s ompb.Scheme, from ...int) *dnpb.OrderFailure {
	return r.reconcile(i, func(o *dnpb.ReconcileContainer) {
		o.Shard = uint32(s.Shard(i))
		for _, source := range from {
			o.SourceShards = append(o.SourceShards, uint32(r.scheme.Shard(source)))
		}
	}, from...)
}

func (r *shardRig) remove(i int, s ompb.Scheme) *dnpb.OrderFailure {
	what := &dnpb.DeleteContainer{Container: 1, Shard: uint32(s.Shard(i))}
	return r.order(i, &dnpb.Order{What: &dnpb.Order_DeleteContainer{DeleteContainer: what}})
}

// convert does what om does.
func (r *shardRig) convert(to ompb.Scheme) {
	r.t.Helper()
	var nodes []string
	for i := range max(to.Shards(), 1) {
		if f := r.build(i, to, r.replicaSet()...); f != nil {
			r.t.Fatal(f)
		}
		nodes = append(nodes, r.dn[i].ID())
	}
	r.om.mu.Lock()
	r.om.encoding, r.om.nodes = to.Encoding(), nodes
	r.om.mu.Unlock()
	for _, i := range r.replicaSet() {
		if f := r.remove(i, r.scheme); f != nil {
			r.t.Fatal(f)
		}
	}
	r.scheme = to
}

// mustRead reads all blocks from some datanodes.
func (r *shardRig) mustRead(from ...int) {
	r.t.Helper()
	c := client.New(r.om, r.pool, client.DefaultConfig())
	defer c.Close()
	var holders []client.Holder
	for _, i := range from {
		holders = append(holders, client.Holder{Node: r.node(i), Number: i})
	}
	for local, want := range r.blocks {
		b := &commonpb.Block{Id: &commonpb.BlockID{Container: 1, Local: local}, BlockLength: uint64(len(want)), Crc32C: crc32c.Sum(want)}
		got := make([]byte, len(want))
		err := c.ReadStripes(b, r.scheme, holders).ReadAt(r.t.Context(), got, 0)
		if err != nil {
			r.t.Fatalf("block %v from the shards %v of %v: got error %v, want none", local, from, r.scheme, err)
		}
		if !bytes.Equal(got, want) {
			r.t.Fatalf("block %v from the shards %v of %v: got %d bytes that differ from the %d wanted",
				local, from, r.scheme, len(got), len(want))
		}
	}
}

func (r *shardRig) files(i int, pattern string) (paths []string) {
	for _, dir := range r.cfg[i].Dirs {
		found, _ := filepath.Glob(filepath.Join(dir, "containers", pattern))
		paths = append(paths, found...)
	}
	return paths
}

func (r *shardRig) wipe(i int) {
	r.stop(i)
	for _, log := range r.files(i, "*") {
		if err := os.Remove(log); err != nil {
			r.t.Fatal(err)
		}
	}
	r.start(i)
}

// TestConversionsKeepEveryBlock: also one that om does not list yet, and also into shards that were removed before.
func TestConversionsKeepEveryBlock(t *testing.T) {
	testenv.Medium(t)
	r := newShardRig(t)
	for _, s := range []ompb.Scheme{{Data: 2, Parity: 2}, {Data: 3, Parity: 2}, {}, {Data: 1, Parity: 3}, {Data: 2, Parity: 2}} {
		r.convert(s)
		if s.Data > 0 {
			r.mustRead(r.replicaSet()[s.Parity:]...)
		}
	}
	if r.remove(1, r.scheme) == nil {
		t.Error("a datanode of the replica set has removed its shard")
	}
	r.until("the same digest from all shards, and nothing else", func() bool {
		first := r.om.shards[r.dn[0].ID()][uint32(r.scheme.Shard(0))]
		return !slices.ContainsFunc(r.replicaSet(), func(i int) bool {
			own := r.om.shards[r.dn[i].ID()]
			return len(own) != 1 || own[uint32(r.scheme.Shard(i))].GetContent() != first.GetContent() || first.GetBlocks() != 5
		})
	})
}

func TestShardsAreRebuilt(t *testing.T) {
	testenv.Medium(t)
	r := newShardRig(t)
	r.convert(ompb.Scheme{Data: 2, Parity: 2})
	for _, pair := range [][4]int{{0, 3, 1, 2}, {1, 2, 0, 3}} {
		lost, left := pair[:2], pair[2:]
		r.wipe(lost[0])
		r.wipe(lost[1])
		if f := r.build(lost[0], r.scheme, left[0]); f.GetCode() != string(ozerr.BlockNotFound) {
			t.Fatalf("from one shard: code: got %q, want %q\n%v", f.GetCode(), string(ozerr.BlockNotFound), f)
		} else if len(f.Lost) < 3 {
			t.Fatalf("from one shard: lost blocks: got %v, want at least 3\n%v", len(f.Lost), f)
		}
		for _, i := range lost {
			if f := r.build(i, r.scheme, left...); f != nil {
				t.Fatal(f)
			}
		}
		r.mustRead(lost...)
	}
}

// TestAConversionWaitsForAllSources: one that does not answer may be needed for a block that om does not list yet.
func TestAConversionWaitsForAllSources(t *testing.T) {
	testenv.Medium(t)
	r := newShardRig(t)
	r.convert(ompb.Scheme{Data: 2, Parity: 2})
	r.stop(3)
	wider := ompb.Scheme{Data: 3, Parity: 2}
	if r.build(4, wider, r.replicaSet()...) == nil {
		t.Error("a source was skipped before the fence")
	}
	r.om.mu.Lock()
	r.om.fenced = true
	r.om.mu.Unlock()
	if f := r.build(4, wider, r.replicaSet()...); f != nil {
		t.Error(f)
	}
}

// TestDamagedPiecesAreReplaced: the logs of three shards are damaged, each in another block.
func TestDamagedPiecesAreReplaced(t *testing.T) {
	testenv.Medium(t)
	r := newShardRig(t)
	r.convert(ompb.Scheme{Data: 2, Parity: 2})
	for i, piece := range [][]byte{r.blocks[2][100:200], r.blocks[3][1<<20:][:100], nil} {
		logs := r.files(i, "*-2-2-*.log")
		content, err := os.ReadFile(logs[0])
		if err != nil {
			t.Fatal(err)
		}
		at := bytes.Index(content, piece)
		if piece == nil { // parity, of which only the trailer is known
			at = bytes.Index(content, []byte{0xe0, 0x93, 0x04, 0, 0, 0, 0, 0}) - 20 // before the length 300,000
			r.om.know(unlistedBlock, r.blocks[unlistedBlock])
		}
		content[at] ^= 1
		if err := os.WriteFile(logs[0], content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	r.mustRead(r.replicaSet()...)
	for i := range 3 {
		others := slices.Delete(r.replicaSet(), i, i+1)
		f := r.reconcile(i, func(o *dnpb.ReconcileContainer) {
			o.Shard, o.Verify = uint32(r.scheme.Shard(i)), true
			for _, source := range others {
				o.SourceShards = append(o.SourceShards, uint32(r.scheme.Shard(source)))
			}
		}, others...)
		if f != nil {
			t.Fatal(f)
		}
	}
	r.mustRead(0, 1)
	r.mustRead(2, 3)
}
