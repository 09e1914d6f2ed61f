package datanode_test

import (
	"errors"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/client/dnclient"
	"github.com/mini-ozone/mini-ozone/datanode"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/rpc"
	"github.com/mini-ozone/mini-ozone/internal/security/blocktoken"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// nodes returns these datanodes; -1 is an unknown one.
func (r *rig) nodes(on ...int) (nodes []*commonpb.Node) {
	for _, i := range on {
		if nodes = append(nodes, &commonpb.Node{}); i >= 0 {
			nodes[len(nodes)-1] = r.node(i)
		}
	}
	return nodes
}

// logs makes om's log say that the container is fenced, and is on these datanodes.
func (r *rig) logs(e *commonpb.Encoding, on ...int) {
	r.om.mu.Lock()
	defer r.om.mu.Unlock()
	r.om.fenced, r.om.encoding, r.om.holders, r.om.nodes = true, e, r.nodes(on...), nil
	for _, n := range r.om.holders {
		r.om.nodes = append(r.om.nodes, n.Id)
	}
}

func (r *rig) encodeOrder(data int, on ...int) *dnpb.Order {
	e := &commonpb.Encoding{Data: uint32(data), Parity: uint32(len(on) - data)}
	return &dnpb.Order{What: &dnpb.Order_EncodeContainer{
		EncodeContainer: &dnpb.EncodeContainer{Container: 1, Encoding: e, Nodes: r.nodes(on...)},
	}}
}

// encode lets a datanode encode the container, and returns the encoding when all shards are reported.
func (r *rig) encode(source, data int, on ...int) (e *commonpb.Encoding) {
	r.t.Helper()
	order := r.encodeOrder(data, on...)
	r.do(source, order)
	for number, i := range on {
		e = r.shard(i, order.Id, "a shard", func(p *dnpb.ShardReport) bool { return p != nil && p.Shard == uint32(number) }).Encoding
	}
	return e
}

// shard waits until ok accepts datanode i's report of a shard, which is nil if it has none.
func (r *rig) shard(i int, epoch uint64, what string, ok func(*dnpb.ShardReport) bool) (p *dnpb.ShardReport) {
	r.t.Helper()
	r.until(what, func() bool { p = r.om.shards[r.dn[i].ID()][epoch]; return ok(p) })
	return p
}

// encoded fills the container on datanode 0, converts it, and removes the replica.
func (r *rig) encoded(data int, on ...int) (map[uint64][]byte, *commonpb.Encoding) {
	r.t.Helper()
	blocks := r.fillSmall()
	e := r.encode(0, data, on...)
	r.logs(e, on...)
	r.do(0, deleteReplica())
	return blocks, e
}

// fillSmall gives datanode 0 a closed, fenced replica with blocks in every shard, and one across shards.
func (r *rig) fillSmall() map[uint64][]byte {
	blocks := map[uint64][]byte{}
	for i, size := range []int{0, 1, 4096, 256 << 10, 1<<20 + 77, 300_000, 5, 6} {
		local := uint64(3*i + 1)
		blocks[local] = blockData(local, size)
		putBig(r.t, r.dn[0], local, blocks[local])
		r.om.know(local, blocks[local])
	}
	r.closeContainer(0)
	r.logs(nil, 0)
	return blocks
}

func (r *rig) rebuildOrder(e *commonpb.Encoding, shard int, on ...int) *dnpb.Order {
	return &dnpb.Order{What: &dnpb.Order_RebuildShard{
		RebuildShard: &dnpb.RebuildShard{Container: 1, Encoding: e, Shard: uint32(shard), Nodes: r.nodes(on...)},
	}}
}

func deleteReplica() *dnpb.Order {
	return &dnpb.Order{What: &dnpb.Order_DeleteContainer{DeleteContainer: &dnpb.DeleteContainer{Container: 1}}}
}

func deleteShard(e *commonpb.Encoding) *dnpb.Order {
	return &dnpb.Order{What: &dnpb.Order_DeleteShard{DeleteShard: &dnpb.DeleteShard{Container: 1, Epoch: e.Epoch}}}
}

func deleteBlock(local uint64) *dnpb.Order {
	blocks := []*commonpb.BlockID{{Container: 1, Local: local}}
	return &dnpb.Order{What: &dnpb.Order_DeleteBlocks{DeleteBlocks: &dnpb.DeleteBlocks{Blocks: blocks}}}
}

// forget removes a block from om's list, as after its deletion.
func (l *leader) forget(local uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.blocks, local)
}

func (r *rig) refuses(i int, o *dnpb.Order, code ozerr.Code) *dnpb.OrderFailure {
	r.t.Helper()
	f := r.order(i, o)
	if f.GetCode() != string(code) {
		r.t.Fatalf("%v: %v, want %s", o, f, code)
	}
	return f
}

// shardFiles returns the files in the folders for shards of datanode i.
func (r *rig) shardFiles(i int) (files []string) {
	for _, dir := range r.cfg[i].Dirs {
		found, _ := filepath.Glob(filepath.Join(dir, "encoded", "*"))
		files = append(files, found...)
	}
	return files
}

func hasBlocks(n int) func(*dnpb.ShardReport) bool {
	return func(p *dnpb.ShardReport) bool { return p.GetBlocks() == uint64(n) }
}

// TestLifeOfAnEncodedContainer converts a container, loses and rebuilds a shard, encodes the container again, and
// converts it back.
func TestLifeOfAnEncodedContainer(t *testing.T) {
	t.Parallel()
	r := newRig(t, 5)
	blocks := r.fillSmall()
	replica := r.report(0)
	first := r.encode(0, 2, 0, 1, 2, 3)
	if p := r.shard(3, first.Epoch, "parity", hasBlocks(len(blocks))); p.Content != replica.Content || p.LiveBytes != replica.UsedBytes {
		t.Fatalf("shard %v of replica %v", p, replica)
	}
	r.refuses(0, deleteReplica(), ozerr.InvalidRequest)

	// A deletion before the switch reaches only the replica. One after it reaches the shards.
	r.do(0, deleteBlock(7))
	r.om.forget(7)
	r.logs(first, 0, 1, 2, 3)
	r.do(0, deleteReplica())
	r.om.free(10)
	r.do(2, deleteBlock(10))
	r.shard(1, first.Epoch, "the deletion before the switch", hasBlocks(len(blocks)-1))
	r.shard(2, first.Epoch, "both deletions", hasBlocks(len(blocks)-2))
	if err := r.has(2, 10, blocks[10]); !errors.Is(err, ozerr.BlockNotFound) {
		t.Errorf("deleted block: %v", err)
	}
	r.om.forget(10)
	delete(blocks, 7)
	delete(blocks, 10)

	// The shard survives the removal of the replica and a start, and learns the deletions again.
	r.stop(0)
	r.start(0)
	r.logs(first, 0, 1, 2, 3)
	r.refuses(0, deleteShard(first), ozerr.InvalidRequest)
	r.shard(0, first.Epoch, "the deletions after a start", hasBlocks(len(blocks)))
	for i := range 4 {
		r.check(i, blocks)
	}

	r.stop(1)
	r.check(2, blocks)
	r.do(4, r.rebuildOrder(first, 1, 0, -1, 2, 3))
	r.logs(first, 0, 4, 2, 3)
	r.shard(4, first.Epoch, "the deletions in a rebuilt shard", hasBlocks(len(blocks)))

	// The next epoch has another scheme, and is written while a shard is missing.
	r.stop(0)
	second := r.encode(2, 2, 4, 3, 2)
	r.check(2, blocks)
	r.logs(second, 4, 3, 2)
	for _, i := range []int{2, 3, 4} {
		r.do(i, deleteShard(first))
		r.shard(i, first.Epoch, "the removal", func(p *dnpb.ShardReport) bool { return p == nil })
	}
	r.check(2, blocks)
	if p := r.shard(2, second.Epoch, "the new shard", hasBlocks(len(blocks))); p.LiveBytes != p.EncodedBytes {
		t.Errorf("deleted blocks were encoded again: %v", p)
	}

	r.om.free(16) // it may still be read
	if f := r.reconcile(2, nil, 2, 3, 4); f != nil {
		t.Fatal(f)
	}
	r.logs(nil, 2)
	r.do(2, deleteShard(second))
	r.stop(3)
	r.stop(4)
	r.check(2, blocks)
	if files := r.shardFiles(2); len(files) > 0 {
		t.Errorf("left: %v", files)
	}
}

// TestBlocksOfARestoredOM: om lists blocks again that were deleted after its backup.
func TestBlocksOfARestoredOM(t *testing.T) {
	t.Parallel()
	r := newRig(t, 3)
	blocks, e := r.encoded(2, 0, 1, 2)
	r.om.free(7)
	r.do(0, deleteBlock(7))
	r.shard(0, e.Epoch, "the deletion", hasBlocks(len(blocks)-1))

	r.om.know(7, blocks[7])
	r.om.know(8, []byte("deleted before the encoding"))
	r.om.mu.Lock()
	r.om.restarted = r.dn[0].ID()
	r.om.mu.Unlock()
	r.shard(0, e.Epoch, "the lacking block", func(p *dnpb.ShardReport) bool { return slices.Equal(p.Lacking, []uint64{8}) })
	r.check(0, blocks)

	r.om.free(8)
	r.do(0, deleteBlock(8))
	r.shard(0, e.Epoch, "its deletion", func(p *dnpb.ShardReport) bool { return len(p.Lacking) == 0 })
}

func TestEncodingIsRefused(t *testing.T) {
	t.Parallel()
	r := newRig(t, 3)
	blocks := r.fillSmall()
	order := func() *dnpb.Order { return r.encodeOrder(2, 0, 1, 2) }

	r.om.know(100, []byte("lost"))
	if f := r.refuses(0, order(), ozerr.BlockNotFound); !slices.Equal(f.Lost, []uint64{100}) {
		t.Errorf("lost blocks: %v", f)
	}
	r.om.free(100)

	r.om.forget(7)
	r.refuses(0, order(), ozerr.InvalidRequest)
	r.om.know(7, blocks[7])
	r.om.free(7) // it is encoded, because it may still be read

	r.om.mu.Lock()
	r.om.fenced = false
	r.om.mu.Unlock()
	r.refuses(0, order(), ozerr.InvalidRequest)
	r.logs(nil, 0)

	unreachable := order()
	r.stop(2)
	if r.order(0, unreachable) == nil {
		t.Error("encoded without a datanode")
	}
	r.start(2)

	e := r.encode(0, 2, 0, 1, 2)
	r.logs(e, 0, 1, 2)
	r.check(2, blocks)
}

func TestDamagedReplicaIsNotEncoded(t *testing.T) {
	t.Parallel()
	r := newRig(t, 3)
	r.fillSmall()
	for _, dir := range r.cfg[0].Dirs {
		if logs, _ := filepath.Glob(filepath.Join(dir, "containers", "*.log")); len(logs) > 0 {
			flipByte(t, logs[0], 600_000)
		}
	}
	r.refuses(0, r.encodeOrder(2, 0, 1, 2), ozerr.ChecksumMismatch)
	r.until("the report of the block", func() bool { return r.om.bad[13] != "" })
}

func flipByte(t testing.TB, name string, off int64) {
	t.Helper()
	f, err := os.OpenFile(name, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	b := []byte{0}
	_, rerr := f.ReadAt(b, off)
	_, werr := f.WriteAt([]byte{^b[0]}, off)
	if err := errors.Join(rerr, werr, f.Close()); err != nil {
		t.Fatal(err)
	}
}

func TestScrubberFindsDamagedParity(t *testing.T) {
	t.Parallel()
	r := newRig(t, 3)
	_, e := r.encoded(2, 0, 1, 2)
	r.stop(2)
	flipByte(t, r.shardFiles(2)[0], 500_000)
	r.cfg[2].ScrubInterval = 20 * time.Millisecond
	r.start(2)
	r.shard(2, e.Epoch, "the damage", (*dnpb.ShardReport).GetDamaged)
	for page, want := range map[string]string{"/": `"bad">DAMAGED<`, "/metrics": `ozone_datanode_shards{state="DAMAGED"} 1`} {
		resp, err := http.Get("http://" + r.dn[2].HTTPAddr() + page)
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(resp.Body)
		if err := errors.Join(err, resp.Body.Close()); err != nil || !strings.Contains(string(body), want) {
			t.Errorf("%s lacks %s: %v", page, want, err)
		}
	}
	r.do(2, r.rebuildOrder(e, 2, 0, 1, -1))
	r.shard(2, e.Epoch, "the repair", func(p *dnpb.ShardReport) bool { return !p.Damaged })
}

func TestTooManyShardsAreLost(t *testing.T) {
	t.Parallel()
	r := newRig(t, 4)
	blocks, e := r.encoded(2, 0, 1, 2)
	r.stop(1)
	r.stop(2)
	for _, local := range slices.Sorted(maps.Keys(blocks)) {
		err := r.has(0, local, blocks[local])
		if living := local < 13; living && err != nil {
			t.Errorf("block %d is in the living shard: %v", local, err)
		} else if e, ok := errors.AsType[*ozerr.Error](err); !living && (!ok || e.Detail != ozerr.OtherShards) {
			t.Errorf("block %d needs a lost shard: %v", local, err)
		}
	}
	r.refuses(3, r.rebuildOrder(e, 1, 0, 1, 2), ozerr.BlockNotFound)
}

// TestEncodingAgainWithABadSector: a shard is lost, and another one damaged. So some blocks cannot be read, and the
// others get parity again when those are deleted.
func TestEncodingAgainWithABadSector(t *testing.T) {
	t.Parallel()
	r := newRig(t, 4)
	blocks, e := r.encoded(2, 0, 1, 2)
	r.stop(2)
	flipByte(t, r.shardFiles(1)[0], 700_000)
	f := r.refuses(0, r.encodeOrder(2, 0, 1, 3), ozerr.BlockNotFound)
	if !slices.Equal(f.Lost, []uint64{16}) {
		t.Fatalf("lost blocks: %v", f)
	}
	r.refuses(3, r.rebuildOrder(e, 2, 0, 1, -1), ozerr.BlockNotFound)
	for _, local := range f.Lost {
		r.om.free(local)
		delete(blocks, local)
	}
	r.logs(r.encode(0, 2, 0, 1, 3), 0, 1, 3)
	r.stop(1)
	r.check(3, blocks)
}

// TestLateDeleteShard: the order of a deposed leader must not remove a shard that is about to become a member.
func TestLateDeleteShard(t *testing.T) {
	t.Parallel()
	r := newRig(t, 4)
	_, e := r.encoded(2, 0, 1, 2)
	r.next += 10
	r.do(3, r.rebuildOrder(e, 1, 0, 1, 2))
	r.next -= 5
	r.refuses(3, deleteShard(e), ozerr.InvalidRequest)
	r.next += 10
	r.do(3, deleteShard(e))
}

func TestShardsInSecureMode(t *testing.T) {
	t.Parallel()
	opts := dnclient.Options{RPC: rpc.ClientOptions{Key: adminKey, DialTimeout: time.Minute}}
	r := newRigWith(t, 3, opts, func(cfg *datanode.Config) { cfg.AdminKey = adminKey })
	key := tokenKey(1)
	r.om.mu.Lock()
	r.om.keys = []*dnpb.TokenKey{key}
	r.om.mu.Unlock()
	om, id, data := blocktoken.NewMinter(key), &commonpb.BlockID{Container: 1, Local: 1}, blockData(1, 10_000)
	valid := time.Now().Add(time.Hour)
	putInTime(t, r.dn[0], commitOf(id, data, om.Write(id, 10_000, "u", valid)), data)
	r.om.know(1, data)
	for i := range 3 { // the response with the order also has the key
		r.closeContainer(i)
	}
	r.logs(nil, 0)
	e := r.encode(0, 2, 0, 1, 2)
	r.logs(e, 0, 1, 2)
	read := &dnpb.ReadRequest{Block: id, Length: 10_000, Token: om.Read(id, "u", valid)}
	if _, got, err := r.dn[2].Read(ctx, read, nil); err != nil || !slices.Equal(got, data) {
		t.Fatalf("%d bytes, %v", len(got), err)
	}

	peer, shard := r.pool.At(r.dn[1].RPCAddr()), &dnpb.ShardID{Container: 1, Epoch: e.Epoch, Number: 1}
	for name, token := range map[string][]byte{
		"none": nil, "to read a block": read.Token, "to write a block": om.Write(id, 1<<20, "u", valid),
		"for another container": om.Read(&commonpb.BlockID{Container: 2}, "u", valid),
	} {
		rerr := peer.ReadShard(ctx, &dnpb.ReadShardRequest{Shard: shard, Length: 1, Token: token}, make([]byte, 1))
		werr := peer.WriteShard(ctx, &dnpb.WriteShardRequest{Shard: shard, Abort: true, Token: token}, nil)
		if !errors.Is(rerr, ozerr.BlockTokenRefused) || !errors.Is(werr, ozerr.BlockTokenRefused) {
			t.Errorf("token %s: %v, %v", name, rerr, werr)
		}
	}
}
