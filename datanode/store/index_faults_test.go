package store_test

import (
	"errors"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/datanode/store"
	"github.com/mini-ozone/mini-ozone/datanode/vfs/vfstest"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// withoutIndex starts again after the checkpoint was lost. The container then counts as open.
func (d pagedDisk) withoutIndex() pagedDisk {
	mem := d.mem.Kill()
	must(d.t, mem.Remove(firstLog+".idx"))
	return d.on(mem)
}

func TestStartWithoutAnIndexKeepsNoRows(t *testing.T) {
	first := newPagedDisk(t).withoutIndex()
	for start, d := range []pagedDisk{first, first.on(first.mem.Kill())} {
		var usesFile atomic.Bool
		d.fault.AfterRead(func(op vfstest.Op) { usesFile.CompareAndSwap(false, op.Name == firstLog+".idx") })
		d.check()
		if !usesFile.Load() {
			t.Errorf("after start %d, the rows are in memory", start)
		}
	}
}

func TestOpenContainerWithAPagedIndex(t *testing.T) {
	d := newPagedDisk(t)
	must(t, d.dropEvery(6))
	d = d.withoutIndex()
	d.damageAt(".idx", 5000)
	must(t, errors.Join(put(d.Set, 2, smallBlock(2)), put(d.Set, 35, smallBlock(35)), d.dropEvery(10)))
	d.want[35] = true
	for local, want := range map[uint64]error{4: ozerr.BlockConflict, 606: ozerr.BlockNotFound} {
		if err := put(d.Set, local, []byte("late")); !errors.Is(err, want) {
			t.Errorf("block %d: got %v, want %v", local, err, want)
		}
	}
	d.on(d.mem.Kill()).check()
	must(t, d.Maintain(ctx, time.Now()))
	if strings.Contains(string(d.file(firstLog+".idx")), "damage") {
		t.Error("the checkpoint was not written again")
	}
	d.check()
}

func TestRebuildReadsOnlyWhatTheIndexCovers(t *testing.T) {
	d := newPagedDisk(t)
	for local := uint64(1); local < 40; local += 2 {
		d.repairWith(local)
		d.want[local] = true
	}
	last := int64(strings.Index(string(d.file(firstLog+".log")), string(smallBlock(39))))
	d.damageAt(".idx", 5000)
	d.fault.AfterRead(func(op vfstest.Op) {
		if op.Name == firstLog+".log" && op.Off+int64(len(op.Data)) > last {
			t.Errorf("the log was read at %d", op.Off)
		}
	})
	holds(t, d.Set, block(1, 500), smallBlock(500))
}

// useIndex starts a Set on d.fault, and does everything that reads or writes a checkpoint. Any step may fail, but no
// block may look absent.
func (d pagedDisk) useIndex() {
	opt := store.DefaultOptions()
	opt.MinFree, opt.IndexMemory = 0, 0
	var err error
	if d.Set, err = store.Open([]store.Disk{{Dir: "/d", FS: d.fault}}, opt); err != nil {
		return
	}
	defer func() { _ = d.Close(ctx) }()
	for _, step := range []func() error{
		func() error { return d.CloseContainer(ctx, 1) },
		func() error { return d.dropEvery(6) }, // repeats an order
		func() error { return d.Maintain(ctx, time.Now()) },
		func() error { return d.Scrubber("/d", unbounded).Pass(ctx) },
		d.compact,
	} {
		_ = step()
		if _, _, err := read(ctx, d.Set, &dnpb.ReadRequest{Block: block(1, 802)}); errors.Is(err, ozerr.BlockNotFound) {
			d.t.Fatal(err)
		}
	}
	if got, err := d.listed(); err == nil && len(got) != len(d.want) {
		d.t.Fatalf("%d of %d blocks are listed", len(got), len(d.want))
	}
}

// Each operation on a checkpoint of several pages fails once. The power fails at that moment, and at the end.
func TestEveryIndexOperationFails(t *testing.T) {
	testenv.Medium(t)
	first := newPagedDisk(t)
	must(t, first.dropEvery(6))
	for _, cause := range []error{syscall.EIO, syscall.EMFILE, syscall.ENOSPC}[:testenv.Cases(3)] {
		for n := int64(1); ; n++ {
			d, rng := first, rand.New(rand.NewPCG(uint64(n), testenv.Seed(t)-1))
			var operations atomic.Int64
			var cut *vfstest.Mem
			d.mem = first.mem.Kill()
			d.fault = vfstest.NewFault(d.mem, func(op vfstest.Op) error {
				if !strings.Contains(op.Name, ".idx") || op.Kind == vfstest.OpClose || operations.Add(1) != n {
					return nil
				}
				cut = d.mem.Crash(rng)
				t.Logf("operation %d (%s) fails: %v", n, op.Kind, cause)
				return cause
			})
			d.useIndex()
			if cut == nil {
				break
			}
			d.on(cut).check()
			d.on(d.mem.Crash(rng)).check()
		}
	}
}
