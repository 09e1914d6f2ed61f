package store

import (
	"context"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/datanode/vfs/vfstest"
	"github.com/mini-ozone/mini-ozone/internal/crc32c"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// A sync for earlier bytes can cover a commit record before its writer has queued it. The block must still be readable
// when the write returns. The clock is read just in between, so the test syncs there.
func TestCommitThatAnEarlierSyncCovers(t *testing.T) {
	var syncing atomic.Pointer[container]
	opt := DefaultOptions()
	opt.MinFree = 0
	opt.Now = func() time.Time {
		if c := syncing.Swap(nil); c != nil {
			if err := c.syncTo(t.Context(), c.logEnd()); err != nil {
				t.Error(err)
			}
		}
		return time.Now()
	}
	set, err := Open([]Disk{{Dir: "/d", FS: vfstest.NewMem(0)}}, opt)
	if err != nil {
		t.Fatal(err)
	}
	defer set.Close(context.Background())
	data := []byte("content")
	for _, local := range []uint64{1, 2} {
		req := &dnpb.WriteRequest{Block: &commonpb.BlockID{Container: 1, Local: local}, Crc32C: crc32c.Sum(data),
			Commit: true, BlockLength: uint64(len(data)), BlockCrc32C: crc32c.Sum(data)}
		if err := set.Write(t.Context(), req, data); err != nil {
			t.Fatal(err)
		}
		c, err := set.find(logFor(req))
		if err != nil {
			t.Fatal(err)
		}
		if c.isGone(local) {
			t.Errorf("block %d is acknowledged, but cannot be read", local)
		}
		if local == 1 {
			syncing.Store(c)
		}
	}
}

// A sync makes durable only what was written before it began. A commit that arrives during one needs the next.
func TestCommitDuringASyncWaitsForTheNext(t *testing.T) {
	opt := DefaultOptions()
	opt.MinFree = 0
	disk := vfstest.NewFault(vfstest.NewMem(0), nil)
	set, err := Open([]Disk{{Dir: "/d", FS: disk}}, opt)
	if err != nil {
		t.Fatal(err)
	}
	defer set.Close(context.Background())
	data := []byte("content")
	write := func(local uint64) *dnpb.WriteRequest {
		req := &dnpb.WriteRequest{Block: &commonpb.BlockID{Container: 1, Local: local}, Crc32C: crc32c.Sum(data),
			Commit: true, BlockLength: uint64(len(data)), BlockCrc32C: crc32c.Sum(data)}
		if err := set.Write(t.Context(), req, data); err != nil {
			t.Error(err)
		}
		return req
	}
	c, err := set.find(logFor(write(1)))
	if err != nil {
		t.Fatal(err)
	}
	waiting := func() int {
		c.mu.Lock()
		defer c.mu.Unlock()
		return len(c.committing)
	}
	var syncs atomic.Int32
	var late sync.WaitGroup
	disk.SetHook(func(op vfstest.Op) error {
		if op.Kind == vfstest.OpSync && syncs.Add(1) == 1 {
			late.Go(func() { write(3) })
			for waiting() < 2 && !t.Failed() {
				runtime.Gosched()
			}
		}
		return nil
	})
	write(2)
	late.Wait()
	if got := syncs.Load(); got < 2 {
		t.Errorf("got %v syncs, want at least 2: a block was acknowledged after a sync that began before its write",
			got)
	}
}
