package client

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mini-ozone/mini-ozone/datanode/store"
	"github.com/mini-ozone/mini-ozone/datanode/vfs/vfstest"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// throttledDisk transfers a limited number of bytes per second. It has a page cache: a sync
// transfers the bytes that were written before it, and a second read of the same range waits for
// the first one.
type throttledDisk struct {
	rate   atomic.Int64 // bytes per second
	device chan struct{}
	mu     sync.Mutex
	dirty  map[string]int
	cached map[string]chan struct{} // closed when the range is in memory
}

func newThrottledDisk(rate int) *throttledDisk {
	d := &throttledDisk{device: make(chan struct{}, 1), dirty: map[string]int{}, cached: map[string]chan struct{}{}}
	d.rate.Store(int64(rate))
	return d
}

func (d *throttledDisk) read(node string, op vfstest.Op) {
	name := fmt.Sprint(node, op.Name, op.Off, len(op.Data))
	d.mu.Lock()
	ready, known := d.cached[name]
	if !known {
		ready = make(chan struct{})
		d.cached[name] = ready
	}
	d.mu.Unlock()
	if known {
		<-ready
		return
	}
	d.transfer(len(op.Data))
	close(ready)
}

func (d *throttledDisk) hook(op vfstest.Op) error {
	d.mu.Lock()
	var transfer int
	switch op.Kind {
	case vfstest.OpWrite:
		d.dirty[op.Name] += len(op.Data)
	case vfstest.OpWriteOut:
		transfer = min(d.dirty[op.Name], 16<<20) // the largest step
	case vfstest.OpSync:
		transfer = d.dirty[op.Name]
	}
	d.dirty[op.Name] -= transfer
	d.mu.Unlock()
	d.transfer(transfer)
	return nil
}

func (d *throttledDisk) transfer(n int) {
	if n == 0 {
		return
	}
	d.device <- struct{}{}
	time.Sleep(time.Duration(n) * time.Second / time.Duration(d.rate.Load()))
	<-d.device
}

// throttledWorld is a cluster whose datanodes have real container stores on one throttled disk.
type throttledWorld struct {
	*world
	disk *throttledDisk
	sets map[string]*store.Set
}

func newThrottledWorld(t *testing.T, nodes, rate int) *throttledWorld {
	disk := newThrottledDisk(rate)
	w := &throttledWorld{world: newWorld(nodes, nodes, nodes), disk: disk, sets: map[string]*store.Set{}}
	w.blockSize = 256 << 20
	w.holds = func(*commonpb.Node, *commonpb.Block) bool { return true }
	for _, n := range w.nodes {
		opt := store.DefaultOptions()
		opt.MinFree = 0
		fsys := vfstest.NewFault(vfstest.NewMem(0), disk.hook)
		fsys.AfterRead(func(op vfstest.Op) { disk.read(n.node.Id, op) })
		set, err := store.Open([]store.Disk{{Dir: "/d", FS: fsys}}, opt)
		if err != nil {
			t.Fatal(err)
		}
		w.sets[n.node.Id] = set
	}
	return w
}

func (w *throttledWorld) Node(n *commonpb.Node) Blocks { return throttledNode{w.sets[n.GetId()]} }

type throttledNode struct{ *store.Set }

func (n throttledNode) Read(ctx context.Context, req *dnpb.ReadRequest, _ []byte) (*dnpb.ReadResponse, []byte, error) {
	return readStore(ctx, n.Set, req)
}

// readStore reads a block as a datanode does.
func readStore(ctx context.Context, s *store.Set, req *dnpb.ReadRequest) (*dnpb.ReadResponse, []byte, error) {
	r, err := s.Read(ctx, req, nil)
	if err != nil {
		return nil, nil, err
	}
	defer r.Release()
	return r.ReadResponse, bytes.Clone(r.Payload), nil
}

// Uploads and downloads on a slow disk take long, but succeed. A datanode times out if its disk
// stops working, not if it has much work.
func TestSlowDisk(t *testing.T) {
	testenv.Long(t)
	for _, c := range []struct {
		nodes, rate, clients, size int
		burst                      bool // the disk is fast at first
	}{
		{nodes: 1, rate: 5 << 20, clients: 3, size: 40 << 20},
		{nodes: 3, rate: 5 << 20, clients: 3, size: 8 << 20}, // the replicas share the disk
		{nodes: 1, rate: 1 << 20, clients: 60, size: 1 << 20},
		{nodes: 1, rate: 2 << 20, clients: 3, size: 40 << 20, burst: true},
	} {
		t.Run(fmt.Sprintf("%d nodes, %d MiB per s, %d x %d MiB, burst %t", c.nodes, c.rate>>20, c.clients, c.size>>20, c.burst), func(t *testing.T) {
			if c.clients*c.size > 64<<20 {
				testenv.WithoutRace(t)
			}
			synctest.Test(t, func(t *testing.T) {
				w := newThrottledWorld(t, c.nodes, c.rate)
				cl := New(w, w, DefaultConfig())
				defer func() {
					_ = cl.Close()
					for _, s := range w.sets {
						_ = s.Close(context.Background())
					}
				}()
				body := bytes.Repeat([]byte("slowdisk"), c.size/8)
				each := func(f func(i int) error) {
					t.Helper()
					begun := time.Now()
					errs := make([]error, c.clients)
					var wg sync.WaitGroup
					for i := range c.clients {
						wg.Go(func() { errs[i] = f(i) })
					}
					wg.Wait()
					for i, err := range errs {
						if err != nil {
							t.Fatalf("client %d after %v: %v", i, time.Since(begun), err)
						}
					}
				}
				if c.burst { // like cloud disks that have used up their burst credits
					w.disk.rate.Store(1 << 30)
					each(func(i int) error {
						_, err := cl.PutObject(context.Background(), keyNamed(fmt.Sprint("burst", i)), bytes.NewReader(bytes.Repeat(body, 2)), PutOptions{})
						return err
					})
					w.disk.rate.Store(int64(c.rate))
				}
				objects := make([]Object, c.clients)
				each(func(i int) (err error) {
					ref := KeyRef{BucketRef: S3Bucket("b"), Key: fmt.Sprint(i)}
					if _, err = cl.PutObject(context.Background(), ref, bytes.NewReader(body), PutOptions{}); err != nil {
						return err
					}
					objects[i], err = cl.GetObject(context.Background(), ref, "")
					return err
				})
				each(func(i int) error {
					r := cl.ReadObject(context.Background(), objects[i], 0, int64(c.size))
					defer r.Close()
					got, err := io.ReadAll(r)
					if err == nil && !bytes.Equal(got, body) {
						err = errors.New("wrong bytes")
					}
					return err
				})
				if len(w.reports) > 0 {
					t.Errorf("replicas were reported as bad: %v", w.reports)
				}
			})
		})
	}
}

// lateNode is a datanode whose responses arrive after the client has stopped waiting for them.
type lateNode struct {
	Blocks
	writes *atomic.Int32
}

func (n lateNode) Node(*commonpb.Node) Blocks { return n }

func (n lateNode) Write(context.Context, *dnpb.WriteRequest, []byte) error {
	n.writes.Add(1)
	time.Sleep(DefaultConfig().Silence + time.Second)
	return ozerr.New(ozerr.InProgress, "the disk is slow")
}

// A write that the client has given up is not repeated, even if the caller's context does not end.
func TestAbandonedWriteEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := lateNode{writes: new(atomic.Int32)}
		c := New(newWorld(1, 1, 1), n, DefaultConfig())
		if _, err := c.PutObject(t.Context(), keyNamed("k"), strings.NewReader("x"), PutOptions{}); err == nil {
			t.Fatal("the object was stored")
		}
		before := n.writes.Load()
		time.Sleep(10 * time.Minute)
		if after := n.writes.Load(); after != before {
			t.Errorf("got %d more writes, want none", after-before)
		}
		if err := c.Close(); err != nil {
			t.Errorf("Close: %v", err)
		}
	})
}
