package datanode_test

import (
	"bytes"
	"cmp"
	"context"
	"os"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/mini-ozone/mini-ozone/datanode"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/client/dnclient"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// unreliable stands between a datanode and its peers, om and the sources. It fails one of the calls to them, and lets
// the sources list their blocks in small pages.
type unreliable struct {
	om    client.Submitter
	nodes client.Nodes
	left  *atomic.Int64 // the call that takes this number to zero fails
}

func (u unreliable) fault() error {
	if u.left.Add(-1) == 0 {
		return ozerr.New(ozerr.Unavailable, "this call fails")
	}
	return nil
}

func (u unreliable) Submit(ctx context.Context, req *ompb.Request) (*ompb.Response, error) {
	if err := u.fault(); err != nil {
		return nil, err
	}
	return u.om.Submit(ctx, req)
}

func (u unreliable) Node(n *commonpb.Node) client.Blocks {
	return unreliableSource{u.nodes.Node(n).(source), u}
}

type source interface {
	client.Blocks
	ListBlocks(context.Context, *dnpb.ListBlocksRequest) (*dnpb.ListBlocksResponse, error)
}

type unreliableSource struct {
	source
	unreliable
}

func (s unreliableSource) Read(ctx context.Context, req *dnpb.ReadRequest, buf []byte) (*dnpb.ReadResponse, []byte, error) {
	if err := s.fault(); err != nil {
		return nil, nil, err
	}
	return s.source.Read(ctx, req, buf)
}

func (s unreliableSource) ListBlocks(ctx context.Context, req *dnpb.ListBlocksRequest) (*dnpb.ListBlocksResponse, error) {
	if err := s.fault(); err != nil {
		return nil, err
	}
	req.Limit = 3
	return s.source.ListBlocks(ctx, req)
}

// newUnreliableRig has nine small blocks on datanode 0, of which om lists all but some.
func newUnreliableRig(t *testing.T, unlisted ...uint64) (r *shardRig, left *atomic.Int64) {
	left = new(atomic.Int64)
	r = &shardRig{blocks: map[uint64][]byte{}, rig: newRigWith(t, 2, dnclient.Options{}, func(cfg *datanode.Config) {
		peers := unreliable{cfg.Leader, cfg.Nodes, left}
		cfg.Leader, cfg.Nodes, cfg.Dirs = peers, peers, []string{testenv.FastTempDir(t)}
	})}
	for local := uint64(1); local <= 9; local++ {
		r.blocks[local] = blockData(local, 1000)
		putBig(t, r.dn[0], local, r.blocks[local])
		if !slices.Contains(unlisted, local) {
			r.om.know(local, r.blocks[local])
		}
	}
	r.closeContainer(0)
	return r, left
}

// eachFault lets the first call of an order fail, then the second, and so on, until the order runs without a fault.
// check gets each result but Unavailable, after which om orders the same again.
func eachFault(t *testing.T, left *atomic.Int64, order func() *dnpb.OrderFailure, check func(*dnpb.OrderFailure)) {
	for n, struck := int64(1), true; struck && !t.Failed(); n++ {
		left.Store(n)
		f := order()
		if struck = left.Swap(0) <= 0; !struck || f.GetCode() != string(ozerr.Unavailable) {
			t.Logf("with a fault in call %d: %v", n, f)
			check(f)
		}
	}
}

// om removes the source after a conversion. So a shard needs all blocks: also those that a slow writer may commit, on
// both sides of the end of a page, and a freed one that may still be read.
func TestNoFailedCallLeavesAShardIncomplete(t *testing.T) {
	r, left := newUnreliableRig(t, 1, 6, 9)
	r.om.free(3)
	shards := &shardRig{rig: r.rig, blocks: r.blocks, scheme: ompb.Scheme{Data: 1, Parity: 3}}
	eachFault(t, left, func() *dnpb.OrderFailure { return r.build(1, shards.scheme, 0) }, func(f *dnpb.OrderFailure) {
		shards.mustRead(1)
		if f = cmp.Or(f, r.remove(1, shards.scheme)); f != nil {
			t.Fatal(f)
		}
	})
}

// The source lacks block 20, and has other bytes than om has committed for block 8.
func TestExactlyTheLostBlocksAreReported(t *testing.T) {
	r, left := newUnreliableRig(t)
	r.om.know(20, []byte("lost"))
	r.om.know(8, blockData(88, 1000))
	delete(r.blocks, 8)
	eachFault(t, left, func() *dnpb.OrderFailure { return r.reconcile(1, nil, 0) }, func(f *dnpb.OrderFailure) {
		r.check(1, r.blocks)
		if !slices.Equal(f.GetLost(), []uint64{8, 20}) {
			t.Errorf("the result is %v", f)
		}
	})
}

func TestAReplicaStaysWhileOMCannotBeAsked(t *testing.T) {
	r, left := newUnreliableRig(t)
	r.om.mu.Lock()
	r.om.nodes = []string{r.dn[0].ID()}
	r.om.mu.Unlock()
	eachFault(t, left, func() *dnpb.OrderFailure { return r.remove(0, r.scheme) }, func(*dnpb.OrderFailure) {
		r.check(0, r.blocks)
	})
}

// The wrong block has the right length, and is on the last page of om's list.
func TestAWrongBlockIsFoundAndReplaced(t *testing.T) {
	r, _ := newUnreliableRig(t)
	r.blocks[9] = blockData(99, 1000)
	putBig(t, r.dn[1], 9, r.blocks[9])
	r.om.know(9, r.blocks[9])
	r.om.mu.Lock()
	r.om.nodes, r.om.restarted = []string{r.dn[0].ID()}, r.dn[0].ID()
	r.om.mu.Unlock()
	r.until("the report of an incomplete replica", func() bool { return r.om.bad[0] != "" })
	if f := r.reconcile(0, nil, 1); f != nil {
		t.Fatal(f)
	}
	r.check(0, r.blocks)
}

// A slow writer may still commit block 2, which only the damaged replica has.
func TestANewLogKeepsUnlistedBlocks(t *testing.T) {
	r, _ := newUnreliableRig(t, 2)
	putBig(t, r.dn[1], 9, r.blocks[9])
	r.stop(0)
	name := logs(r.cfg[0])[0]
	content, err := os.ReadFile(name)
	if err = cmp.Or(err, os.Truncate(name, int64(bytes.Index(content, r.blocks[9])))); err != nil {
		t.Fatal(err)
	}
	r.start(0)
	r.settled(0, "an unhealthy replica", func(c *dnpb.ContainerReport) bool {
		return c.GetState() == dnpb.ContainerState_UNHEALTHY
	})
	if f := r.reconcile(0, nil, 1); f != nil {
		t.Fatal(f)
	}
	r.check(0, r.blocks)
}

// firstDiskFailed is a set of sources in which the datanode with shard 0 cannot read its index.
type firstDiskFailed struct {
	source
	nodes client.Nodes
}

func (f firstDiskFailed) Node(n *commonpb.Node) client.Blocks {
	return firstDiskFailed{source: f.nodes.Node(n).(source)}
}

func (f firstDiskFailed) ListBlocks(ctx context.Context, req *dnpb.ListBlocksRequest) (*dnpb.ListBlocksResponse, error) {
	if dnpb.Shard(req.Shard) == (ompb.Scheme{Data: 2, Parity: 2}).Shard(0) {
		return nil, ozerr.New(ozerr.DiskFailed, "the disk hangs")
	}
	return f.source.ListBlocks(ctx, req)
}

func TestAFailedDiskDoesNotHoldUpARebuild(t *testing.T) {
	r := &shardRig{blocks: map[uint64][]byte{1: blockData(1, 1000)}}
	r.rig = newRigWith(t, 5, dnclient.Options{}, func(cfg *datanode.Config) { cfg.Nodes = firstDiskFailed{nodes: cfg.Nodes} })
	putBig(t, r.dn[0], 1, r.blocks[1])
	r.om.know(1, r.blocks[1])
	r.closeContainer(0)
	r.convert(ompb.Scheme{Data: 2, Parity: 2})
	r.wipe(3)
	if f := r.build(3, r.scheme, 0, 1, 2); f != nil {
		t.Fatal(f)
	}
	r.mustRead(2, 3)
}
