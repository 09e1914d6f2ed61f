package erasure_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/mini-ozone/mini-ozone/datanode/erasure"
	"github.com/mini-ozone/mini-ozone/datanode/store"
	"github.com/mini-ozone/mini-ozone/datanode/store/shardfile"
	"github.com/mini-ozone/mini-ozone/datanode/vfs"
	"github.com/mini-ozone/mini-ozone/datanode/vfs/vfstest"
	"github.com/mini-ozone/mini-ozone/internal/crc32c"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const unit = 256 << 10

var ctx = context.Background()

func unthrottled(context.Context, int) error { return nil }

// node is a store on a disk in memory. It implements erasure.Peer.
type node struct {
	mem    *vfstest.Mem
	fault  *vfstest.Fault
	set    *store.Set
	down   atomic.Bool  // calls fail
	frozen atomic.Bool  // calls do not return
	reads  atomic.Int64 // calls of ReadShard
}

func openNode(t testing.TB, mem *vfstest.Mem, dirs ...string) *node {
	t.Helper()
	n := &node{mem: mem, fault: vfstest.NewFault(mem, nil)}
	opt := store.DefaultOptions()
	opt.MinFree = 0
	var disks []store.Disk
	for _, dir := range append(dirs, "/d") {
		disks = append(disks, store.Disk{Dir: dir, FS: n.fault})
	}
	var err error
	if n.set, err = store.Open(disks, opt); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = n.set.Close(ctx) }) // the test may have closed it, or broken its disk
	return n
}

func (n *node) reach(ctx context.Context) error {
	if n.frozen.Load() {
		<-ctx.Done()
		return ozerr.Ended(ctx, "calling")
	}
	if n.down.Load() {
		return ozerr.New(ozerr.Unavailable, "down")
	}
	return nil
}

func (n *node) Served() uint64 { return 0 }

func (n *node) WriteShard(ctx context.Context, req *dnpb.WriteShardRequest, data []byte) error {
	if err := n.reach(ctx); err != nil {
		return err
	}
	return n.set.WriteShard(ctx, req, data, false)
}

func (n *node) replaceShard(ctx context.Context, req *dnpb.WriteShardRequest, data []byte) error {
	return n.set.WriteShard(ctx, req, data, true)
}

func (n *node) ReadShard(ctx context.Context, req *dnpb.ReadShardRequest, buf []byte) error {
	n.reads.Add(1)
	if err := n.reach(ctx); err != nil {
		return err
	}
	r, err := n.set.ReadShard(ctx, req, buf)
	if err == nil {
		copy(buf, r.Payload)
		r.Release()
	}
	return err
}

// files returns the names in the node's folder for shards.
func (n *node) files() []string {
	names, _ := n.mem.List("/d/encoded") // it may not exist
	return names
}

func shardName(epoch uint64, number int) string {
	return fmt.Sprintf("/d/encoded/%016x-%016x-%02d.shard", 1, epoch, number)
}

// content returns the file of a shard without its header, which has the time; nil if there is none.
func (n *node) content(epoch uint64, number int) []byte {
	b, _ := vfs.ReadFile(n.mem, shardName(epoch, number), 1<<30)
	return b[min(len(b), shardfile.HeaderSize):]
}

// flip changes a byte of a shard.
func (n *node) flip(t testing.TB, epoch uint64, number int, off uint64) {
	t.Helper()
	f, err := n.mem.OpenWrite(shardName(epoch, number))
	if err != nil {
		t.Fatal(err)
	}
	b := []byte{0}
	_, rerr := f.ReadAt(b, int64(off))
	_, werr := f.WriteAt([]byte{^b[0]}, int64(off))
	if err := errors.Join(rerr, werr, f.Sync(), f.Close()); err != nil {
		t.Fatal(err)
	}
}

// cluster has container 1, whose shard i is on node i. It implements erasure.Cluster.
type cluster struct {
	t      testing.TB
	data   int
	nodes  []*node
	blocks []erasure.Block
	bytes  map[uint64][]byte
}

// newCluster returns a cluster with blocks of these sizes, which are not encoded yet.
func newCluster(t testing.TB, data, parity int, sizes ...int) *cluster {
	c := &cluster{t: t, data: data, bytes: map[uint64][]byte{}}
	for range data + parity {
		c.nodes = append(c.nodes, openNode(t, vfstest.NewMem(0)))
	}
	random := rand.NewChaCha8([32]byte{1})
	for i, size := range sizes {
		local, b := uint64(3*i+1), make([]byte, size)
		_, _ = random.Read(b)
		c.blocks, c.bytes[local] = append(c.blocks, erasure.Block{Local: local, Length: uint64(size), CRC: crc32c.Sum(b)}), b
	}
	return c
}

func (c *cluster) ID() string                { return "" }
func (c *cluster) Token(uint64, bool) []byte { return nil }

func (c *cluster) Peer(n *commonpb.Node) (erasure.Peer, error) {
	i, err := strconv.Atoi(n.Id)
	return c.nodes[i], err
}

// group returns the shards of an epoch, as a datanode sees them that has not read any.
func (c *cluster) group(epoch uint64) *erasure.Group {
	var nodes []*commonpb.Node
	for i := range c.nodes {
		nodes = append(nodes, &commonpb.Node{Id: strconv.Itoa(i)})
	}
	e := &commonpb.Encoding{Epoch: epoch, Data: uint32(c.data), Parity: uint32(len(nodes) - c.data)}
	g, err := erasure.NewCoder(c).Group(1, e, nodes)
	if err != nil {
		c.t.Fatal(err)
	}
	return g
}

// replica is an erasure.Source.
func (c *cluster) replica(_ context.Context, local, off uint64, buf []byte) ([]uint32, error) {
	copy(buf, c.bytes[local][off:])
	return crc32c.Units(nil, c.bytes[local], unit), nil
}

func (c *cluster) encodeFrom(epoch uint64, source erasure.Source) error {
	return c.group(epoch).Encode(ctx, c.blocks, func() erasure.Source { return source }, unthrottled)
}

// encode encodes the blocks as epoch 1.
func (c *cluster) encode() *cluster {
	c.t.Helper()
	if err := c.encodeFrom(1, c.replica); err != nil {
		c.t.Fatal(err)
	}
	return c
}

// encodeAgain writes an epoch from the shards of epoch 1, with the index of one node.
func (c *cluster) encodeAgain(epoch uint64, on int) error {
	p := c.shard(1, on)
	return c.group(epoch).Encode(ctx, c.blocks, func() erasure.Source {
		stream := &erasure.ReadAhead{Stream: c.stream(1, on)}
		return func(ctx context.Context, local, off uint64, buf []byte) ([]uint32, error) {
			r, err := p.Gather(ctx, request(local, off, len(buf)), buf, stream)
			return r.GetChecksums(), err
		}
	}, unthrottled)
}

func (c *cluster) shard(epoch uint64, number int) *store.Shard {
	return c.nodes[number].set.Shard(&dnpb.ShardID{Container: 1, Epoch: epoch, Number: uint32(number)})
}

func (c *cluster) stream(epoch uint64, on int) erasure.Stream {
	return erasure.Stream{Group: c.group(epoch), ShardLen: c.shard(epoch, on).ShardLen(), Patience: erasure.Patience(time.Hour)}
}

func request(local, off uint64, n int) *dnpb.ReadRequest {
	return &dnpb.ReadRequest{Block: &commonpb.BlockID{Container: 1, Local: local}, Offset: off, Length: uint64(n), WantChecksums: true}
}

// read reads a block with the index of one node, and compares it.
func (c *cluster) read(epoch uint64, on int, stream store.Stream, local uint64) error {
	r, err := c.shard(epoch, on).Gather(ctx, request(local, 0, len(c.bytes[local])), nil, stream)
	if err != nil {
		return err
	}
	defer r.Release()
	if !bytes.Equal(r.Payload, c.bytes[local]) {
		c.t.Fatalf("block %d has other bytes on node %d", local, on)
	}
	return nil
}

// check reads all blocks with the index of one node.
func (c *cluster) check(epoch uint64, on int) {
	c.t.Helper()
	stream := c.stream(epoch, on)
	for local := range c.bytes {
		if err := c.read(epoch, on, stream, local); err != nil {
			c.t.Fatalf("block %d on node %d: %v", local, on, err)
		}
	}
}
