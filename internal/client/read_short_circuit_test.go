package client

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/crc32c"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/system/fdpass"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// localWorld is a cluster on the client's machine.
type localWorld struct {
	*world
	dir    string
	opened atomic.Int32
	asked  [3]atomic.Int32 // reads of each node over the network
	change func([]byte)    // changes a block's bytes in the file
	hangs  bool            // the first datanode does not answer requests for files
}

type localNode struct {
	*fakeNode
	w *localWorld
}

func (w *localWorld) Node(n *commonpb.Node) Blocks {
	return &localNode{w.world.Node(n).(*fakeNode), w}
}

func (n *localNode) Read(ctx context.Context, req *dnpb.ReadRequest, buf []byte) (*dnpb.ReadResponse, []byte, error) {
	n.w.asked[n.index].Add(1)
	return n.fakeNode.Read(ctx, req, buf)
}

// OpenFile returns a file with the block in two pieces, in reverse order.
func (n *localNode) LocalAndIdle() bool { return false }

func (n *localNode) OpenFile(ctx context.Context, req *dnpb.ReadRequest) (*dnpb.ReadResponse, *os.File, error) {
	n.w.opened.Add(1)
	if n.w.hangs && n.index == 0 {
		<-ctx.Done()
		return nil, nil, ozerr.Ended(ctx, "opening a file")
	}
	n.mu.Lock()
	data := bytes.Clone(n.blocks[[2]uint64{req.Block.Container, req.Block.Local}].data)
	n.mu.Unlock()
	resp := &dnpb.ReadResponse{BlockLength: uint64(len(data)), Unit: usualUnit, Checksums: crc32c.Units(nil, data, usualUnit)}
	if n.w.change != nil {
		n.w.change(data)
	}
	const first = 1000
	rest := len(data) - first
	resp.Location = &dnpb.BlockLocation{Pieces: []*dnpb.BlockPiece{{Offset: uint64(rest), Length: first}, {Length: uint32(rest)}}}
	name := filepath.Join(n.w.dir, n.node.Id)
	if err := os.WriteFile(name, append(data[first:], data[:first]...), 0o600); err != nil {
		return nil, nil, err
	}
	f, err := os.Open(name)
	return resp, f, err
}

// reads returns the number of reads over the network, and of the nodes that they used.
func (w *localWorld) reads() (n int32, nodes int) {
	for i := range w.asked {
		if a := w.asked[i].Swap(0); a > 0 {
			n, nodes = n+a, nodes+1
		}
	}
	return n, nodes
}

func TestReadLocalFiles(t *testing.T) {
	w := &localWorld{world: newWorld(3, 3, 2), dir: t.TempDir()}
	w.blockSize, w.unit = 8<<20, usualUnit
	data := testBytes(20<<20+12345, 3)
	synctest.Test(t, func(t *testing.T) {
		w.ended = make(chan struct{})
		c := New(w, w, DefaultConfig())
		defer c.Close()
		mustPut(t, c, "k", data)

		mustHave(t, c, "k", data)
		if n, _ := w.reads(); n > 0 || w.opened.Load() != 3 {
			t.Errorf("%d reads over the network, %d files opened", n, w.opened.Load())
		}
		if got, err := get(c, "k", 7<<20+77, 5<<20); err != nil || !bytes.Equal(got, data[7<<20+77:][:5<<20]) {
			t.Errorf("range: %d bytes, %v", len(got), err)
		}
		w.reads()
		w.opened.Store(0)
		if got, err := get(c, "k", 77, 100_000); err != nil || !bytes.Equal(got, data[77:][:100_000]) || w.opened.Load() > 0 {
			t.Errorf("small range: %d bytes, %v, %d files opened", len(got), err, w.opened.Load())
		}

		// Wrong bytes in a file: the client asks its datanode, and reports it if it returns them too.
		w.reads()
		w.change = func(b []byte) { b[len(b)-1] ^= 1 }
		if got, err := get(c, "k", 0, 8<<20); err != nil || !bytes.Equal(got, data[:8<<20]) {
			t.Errorf("damaged file: %d bytes, %v", len(got), err)
		}
		if n, nodes := w.reads(); n != 1 || nodes != 1 || len(w.reports) > 0 {
			t.Errorf("%d reads from %d nodes, reports %v", n, nodes, w.reports)
		}

		// A datanode that hangs delays one read. The client does not request files from it again.
		w.hangs, w.change = true, nil
		start := time.Now()
		for range testenv.Cases(10) {
			mustHave(t, c, "k", data)
		}
		if took := time.Since(start); took > c.cfg.HedgeAfter {
			t.Errorf("one datanode that hangs delayed the reads by %v", took)
		}
	})
}

// TestLocalDiskHangs: the client abandons a read from a file that waits for the disk. Its memory and
// the file are freed when the read returns.
func TestLocalDiskHangs(t *testing.T) {
	w := &localWorld{world: newWorld(3, 3, 2), dir: t.TempDir()}
	w.blockSize, w.unit = 8<<20, usualUnit
	data := testBytes(20<<20, 3)
	synctest.Test(t, func(t *testing.T) {
		w.ended = make(chan struct{})
		c := New(w, w, DefaultConfig())
		defer c.Close()
		mustPut(t, c, "k", data)
		works := make(chan struct{})
		var first sync.Once
		var disk string
		var hung atomic.Int32
		c.readCached = func(f *os.File, p []byte, off int64) bool {
			first.Do(func() { disk = f.Name() })
			if f.Name() == disk {
				hung.Add(1)
				<-works
			}
			return fdpass.ReadCached(f, p, off)
		}
		start := time.Now()
		for range testenv.Cases(10) {
			mustHave(t, c, "k", data)
		}
		if took := time.Since(start); took > c.cfg.HedgeAfter || hung.Load() != 1 {
			t.Errorf("the disk delayed %d reads by %v", hung.Load(), took)
		}
		close(works)
	})
}
