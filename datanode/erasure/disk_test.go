package erasure_test

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mini-ozone/mini-ozone/datanode/erasure"
	"github.com/mini-ozone/mini-ozone/datanode/store/shardfile"
	"github.com/mini-ozone/mini-ozone/datanode/vfs/vfstest"
	"github.com/mini-ozone/mini-ozone/internal/crc32c"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// work writes shard 0 of an epoch on node 0.
type work struct {
	name    string
	epoch   uint64
	prepare func(c *cluster)
	run     func(c *cluster) error
}

func works() []work {
	rebuild := func(c *cluster) error { return c.group(1).Rebuild(ctx, 0, c.nodes[0].replaceShard, unthrottled) }
	return []work{
		{"encode", 1, func(*cluster) {}, func(c *cluster) error { return c.encodeFrom(1, c.replica) }},
		{"encode again", 2, func(c *cluster) { c.encode() }, func(c *cluster) error { return c.encodeAgain(2, 1) }},
		{"rebuild", 1, func(c *cluster) { c.encode().nodes[0] = openNode(c.t, vfstest.NewMem(0)) }, rebuild},
		{"repair", 1, func(c *cluster) { c.encode().nodes[0].flip(c.t, 1, 0, shardfile.HeaderSize+1) }, rebuild},
	}
}

func (w work) cluster(t *testing.T) *cluster {
	c := newCluster(t, 2, 1, 100, 20_000, 0, 5000)
	w.prepare(c)
	return c
}

// result returns the shard that the work writes.
func (w work) result(t *testing.T) []byte {
	return newCluster(t, 2, 1, 100, 20_000, 0, 5000).encode().nodes[0].content(1, 0)
}

// checkStart starts a node on the disk. It must have the shard from before the work, or else the whole new one, which
// is required if the work was done. It must have nothing else.
func (w work) checkStart(t *testing.T, disk *vfstest.Mem, before, want []byte, done bool) {
	t.Helper()
	n := openNode(t, disk)
	got := n.content(w.epoch, 0)
	if w.epoch > 1 && !bytes.Equal(n.content(1, 0), before) {
		t.Fatal("the old epoch has changed")
	}
	if w.epoch > 1 {
		before = nil
	}
	if !bytes.Equal(got, want) && (done || !bytes.Equal(got, before)) {
		t.Fatalf("a shard of %d bytes is neither the old nor the new one; done: %t", len(got), done)
	}
	p := n.set.Shard(&dnpb.ShardID{Container: 1, Epoch: w.epoch})
	if bytes.Equal(got, want) && p.Verify(ctx, unthrottled) != nil {
		t.Fatalf("the new shard is damaged: %v", p.Verify(ctx, unthrottled))
	}
	if len(n.files()) != len(n.set.AllShards()) {
		t.Fatalf("files %v for %d shards", n.files(), len(n.set.AllShards()))
	}
}

func TestPowerLossAtEveryDiskOperation(t *testing.T) {
	for _, w := range works() {
		t.Run(w.name, func(t *testing.T) {
			t.Parallel()
			c, want, rng := w.cluster(t), w.result(t), rand.New(rand.NewPCG(1, 2))
			n := c.nodes[0]
			before := n.content(1, 0)
			var mu sync.Mutex
			var disks []*vfstest.Mem
			n.fault.SetHook(func(vfstest.Op) error {
				mu.Lock()
				defer mu.Unlock()
				disks = append(disks, n.mem.Kill())
				for range 8 {
					disks = append(disks, n.mem.Crash(rng))
				}
				return nil
			})
			if err := w.run(c); err != nil {
				t.Fatal(err)
			}
			mu.Lock()
			defer mu.Unlock()
			for range 20 {
				w.checkStart(t, n.mem.Crash(rng), before, want, true)
			}
			for _, disk := range disks {
				w.checkStart(t, disk, before, want, false)
			}
			if len(disks) < 100 {
				t.Errorf("only %d disks were checked", len(disks))
			}
		})
	}
}

func TestErrorAtEveryDiskOperation(t *testing.T) {
	for _, w := range works() {
		for _, errno := range []syscall.Errno{syscall.ENOSPC, syscall.EIO} {
			t.Run(w.name+"/"+errno.Error(), func(t *testing.T) {
				t.Parallel()
				want, failures := w.result(t), 0
				for nth, reached := int64(1), true; reached; nth++ {
					var failed bool
					if reached, failed = w.failAt(t, nth, errno, want); failed {
						failures++
					}
				}
				if failures < 8 {
					t.Errorf("the work failed only %d times", failures)
				}
			})
		}
	}
}

// failAt fails the nth operation on the disk of node 0.
func (w work) failAt(t *testing.T, nth int64, errno error, want []byte) (reached, failed bool) {
	c := w.cluster(t)
	n := c.nodes[0]
	before := n.content(1, 0)
	var count atomic.Int64
	n.fault.SetHook(func(vfstest.Op) error {
		if count.Add(1) == nth {
			return errno
		}
		return nil
	})
	err := w.run(c)
	n.fault.SetHook(nil)
	w.checkStart(t, n.mem.Crash(rand.New(rand.NewPCG(1, uint64(nth)))), before, want, err == nil)
	if slices.ContainsFunc(n.files(), func(name string) bool { return strings.HasSuffix(name, ".new") }) {
		t.Fatalf("operation %d: %v, and %v are left", nth, err, n.files())
	}
	if w.name != "encode" {
		c.check(1, 1)
	}
	if err != nil && errors.Is(errno, syscall.ENOSPC) { // the disk stays in use
		if w.name == "encode" || w.name == "encode again" {
			c.removeAll(w.epoch)
		}
		if err := w.run(c); err != nil || !bytes.Equal(n.content(w.epoch, 0), want) {
			t.Fatalf("after operation %d has failed: %v", nth, err)
		}
	}
	return count.Load() >= nth, err != nil
}

func (c *cluster) removeAll(epoch uint64) {
	for i := range c.nodes {
		if p := c.shard(epoch, i); p != nil {
			if err := p.Remove(ctx); err != nil {
				c.t.Fatal(err)
			}
		}
	}
}

func TestDiskWithoutRoomIsNotBegun(t *testing.T) {
	c := newCluster(t, 2, 1, 3<<20)
	c.nodes[1].mem.SetCapacity(1<<20 + 100_000) // for the first step
	c.nodes[1].fault.SetHook(vfstest.FailKind(vfstest.OpCreate, errors.New("a file was created")))
	if err := c.encodeFrom(1, c.replica); !errors.Is(err, ozerr.DiskFull) {
		t.Errorf("%v", err)
	}
}

// TestBlocksLeaveRoomForAShard: a disk that clients have filled can still replace its shard.
func TestBlocksLeaveRoomForAShard(t *testing.T) {
	c := newCluster(t, 2, 1, 1<<20).encode()
	n, data := c.nodes[0], make([]byte, 32<<10)
	n.mem.SetCapacity(2 << 20)
	var err error
	for local := uint64(1); err == nil; local++ {
		err = n.set.Write(ctx, &dnpb.WriteRequest{Block: &commonpb.BlockID{Container: 99, Local: local}, Crc32C: crc32c.Sum(data)}, data)
	}
	if d := n.set.Disks()[0]; !errors.Is(err, ozerr.DiskFull) || d.Kept != c.shard(1, 0).Report().DiskBytes {
		t.Fatalf("%v on %v", err, d)
	}
	if err := c.encodeAgain(2, 0); err != nil {
		t.Fatal(err)
	}
	c.removeAll(1)
	c.removeAll(2)
	if d := n.set.Disks()[0]; d.Kept > 0 {
		t.Errorf("without shards: %v", d)
	}
}

// TestShardIsVerifiedBeforeItIsComplete: a disk that returns other bytes than it was given gets no shard.
func TestShardIsVerifiedBeforeItIsComplete(t *testing.T) {
	c := newCluster(t, 2, 1, 20_000)
	c.nodes[2].fault.AfterRead(func(op vfstest.Op) {
		if op.Off == shardfile.HeaderSize {
			op.Data[0]++
		}
	})
	if err := c.encodeFrom(1, c.replica); err == nil || len(c.nodes[2].files()) > 0 {
		t.Errorf("%v, files %v", err, c.nodes[2].files())
	}
}

// TestFailedDiskReturns: a shard is rebuilt on another disk of its datanode, and the old file cannot be removed.
func TestFailedDiskReturns(t *testing.T) {
	c := newCluster(t, 2, 1, 20_000).encode()
	c.nodes[0].flip(t, 1, 0, shardfile.HeaderSize)
	n := openNode(t, c.nodes[0].mem.Kill(), "/other")
	c.nodes[0] = n
	n.fault.SetHook(func(op vfstest.Op) error {
		if strings.HasPrefix(op.Name, "/d") && op.Kind != vfstest.OpClose {
			return syscall.EIO
		}
		return nil
	})
	for failed := 0; failed == 0; failed, _ = n.set.FailedDisks() {
		n.set.CheckDisks(ctx)
	}
	if !c.shard(1, 0).Report().Damaged {
		t.Error("a shard on a failed disk counts as good")
	}
	if err := c.group(1).Rebuild(ctx, 0, n.replaceShard, unthrottled); err != nil {
		t.Fatal(err)
	}
	n = openNode(t, n.mem.Kill(), "/other")
	c.nodes[0] = n
	if err := errors.Join(c.shard(1, 0).Verify(ctx, unthrottled), n.set.Close(ctx)); err != nil || len(n.files()) > 0 {
		t.Errorf("%v; on the old disk: %v", err, n.files())
	}
}

// TestHangingDisk: neither a read nor a rebuild waits for the disk of a shard, and its datanode can stop.
func TestHangingDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 2, 1, 100, 20_000).encode()
		n, release := c.nodes[0], make(chan struct{})
		defer close(release)
		n.fault.SetHook(func(vfstest.Op) error { <-release; return nil })
		stream, start := c.stream(1, 1), time.Now()
		stream.Patience = erasure.ForClient
		if err := c.read(1, 1, stream, 4); err != nil || time.Since(start) > time.Duration(erasure.ForClient) {
			t.Errorf("read: %v after %v", err, time.Since(start))
		}
		fresh := openNode(t, vfstest.NewMem(0))
		if err := c.group(1).Rebuild(ctx, 0, fresh.replaceShard, unthrottled); err != nil {
			t.Errorf("rebuild: %v", err)
		}
		n.set.IsolateHanging(time.Now().Add(time.Hour))
		if err := n.set.Close(ctx); !errors.Is(err, ozerr.DiskFailed) || !c.shard(1, 0).Report().Damaged {
			t.Errorf("close: %v, %v", err, c.shard(1, 0).Report())
		}
	})
}
