package store_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/datanode/store"
	"github.com/mini-ozone/mini-ozone/datanode/vfs"
	"github.com/mini-ozone/mini-ozone/datanode/vfs/vfstest"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// pagedDisk has one closed container with an index of several pages, and knows which blocks it should have.
type pagedDisk struct {
	soleDisk
	want   map[uint64]bool
	fenced *atomic.Bool
}

// pagedBlocks is the number of blocks. Their ids are even, so that there are unknown ids on each page.
const pagedBlocks = 600

func smallBlock(local uint64) []byte { return fmt.Appendf(nil, "block %d.", local) }

// on returns the same expectation for a Set on other files, whose cache has a single page.
func (d pagedDisk) on(mem *vfstest.Mem) pagedDisk {
	opt := store.DefaultOptions()
	opt.MinFree, opt.IndexMemory = 0, 0
	opt.IsFenced = func(context.Context, uint64) bool { return d.fenced.Load() }
	fault := vfstest.NewFault(mem, nil)
	s, err := store.Open([]store.Disk{{Dir: "/d", FS: fault}}, opt)
	must(d.t, err)
	d.t.Cleanup(func() { _ = s.Close(ctx) }) // fails for a damaged container
	return pagedDisk{soleDisk{s, d.t, mem, fault}, maps.Clone(d.want), d.fenced}
}

func newPagedDisk(t *testing.T) pagedDisk {
	d := pagedDisk{soleDisk{t: t}, map[uint64]bool{}, new(atomic.Bool)}.on(vfstest.NewMem(0))
	for local := uint64(2); local <= 2*pagedBlocks; local += 2 {
		keep(t, d.Set, block(1, local), smallBlock(local))
		d.want[local] = true
	}
	must(t, d.CloseContainer(ctx, 1))
	return d
}

// dropEvery deletes the blocks whose ids are multiples of step, except the last block.
func (d pagedDisk) dropEvery(step uint64) error {
	var ids []*commonpb.BlockID
	for local := step; local < 2*pagedBlocks; local += step {
		ids = append(ids, block(1, local))
		delete(d.want, local)
	}
	return d.Delete(ctx, ids)
}

func (d pagedDisk) listed() (locals []uint64, _ error) {
	for req := (&dnpb.ListBlocksRequest{Container: 1, Limit: 250}); ; {
		page, err := d.List(ctx, req)
		for _, b := range page.GetBlocks() {
			locals, req.AfterLocal = append(locals, b.Local), b.Local
		}
		if !page.GetTruncated() {
			return locals, err
		}
	}
}

// check compares the listing, the report and a sample of reads with the expectation.
func (d pagedDisk) check() {
	d.t.Helper()
	for local := uint64(1); local <= 2*pagedBlocks; local += 17 {
		if d.want[local] {
			holds(d.t, d.Set, block(1, local), smallBlock(local))
		} else {
			holds(d.t, d.Set, block(1, local), nil)
		}
	}
	got, err := d.listed()
	r := reportOf(d.Set, 1)
	if want := slices.Sorted(maps.Keys(d.want)); !slices.Equal(got, want) {
		d.t.Fatalf("listed blocks: got %v, want %v (error: %v)", got, want, err)
	}
	if int(r.Blocks) != len(got) {
		d.t.Fatalf("reported blocks: got %v, want %v", int(r.Blocks), len(got))
	}
}

func (d pagedDisk) repairWith(local uint64) {
	r, err := d.Repair(ctx, store.LogID{Container: 1}, unbounded)
	must(d.t, err)
	must(d.t, errors.Join(r.Put(ctx, stored(local, smallBlock(local)), source(smallBlock(local))), r.Finish(ctx)))
}

func (d pagedDisk) damageAt(suffix string, off int64) {
	d.change(firstLog+suffix, nil, func(f vfs.File, _ int64) error { return overwrite(f, off) })
}

// damageRecordOf damages the header of a block's record, which ends four bytes before the content.
func (d pagedDisk) damageRecordOf(local uint64) {
	d.damageAt(".log", int64(bytes.Index(d.file(firstLog+".log"), smallBlock(local)))-40)
}

func TestRandomChangesOfAPagedIndex(t *testing.T) {
	d, rng, deleted := newPagedDisk(t), testenv.Rand(t), map[uint64]bool{}
	for range 10 * testenv.Cases(60) {
		switch local := 1 + rng.Uint64N(2*pagedBlocks-20); rng.IntN(7) {
		case 0:
			for end := local + 20; local < end; local++ {
				must(t, d.drop(local))
				deleted[local] = true
				delete(d.want, local)
			}
		case 1, 2:
			d.repairWith(local)
			if !deleted[local] {
				d.want[local] = true
			}
		case 3:
			must(t, d.Maintain(ctx, time.Now()))
		case 4:
			must(t, d.compact())
		case 5:
			d.damageAt(".idx", int64(local)*12)
		case 6:
			d = d.on(d.mem.Crash(rng))
			must(t, d.CloseContainer(ctx, 1)) // as om does if a damaged checkpoint has left the container open
		}
		d.check()
	}
}

func TestIndexFailsWhileItIsInUse(t *testing.T) {
	for name, damage := range map[string]func(d pagedDisk, older []byte){
		"deleted":    func(d pagedDisk, _ []byte) { must(d.t, d.mem.Remove(firstLog+".idx")) },
		"cut":        func(d pagedDisk, older []byte) { must(d.t, vfs.WriteFile(d.mem, firstLog+".idx", older[:48])) },
		"older":      func(d pagedDisk, older []byte) { must(d.t, vfs.WriteFile(d.mem, firstLog+".idx", older)) },
		"bad sector": func(d pagedDisk, _ []byte) { d.fault.SetHook(vfstest.BadSector(firstLog+".idx", 5000)) },
		"and the log elsewhere": func(d pagedDisk, _ []byte) {
			d.damageAt(".idx", 100)
			d.damageRecordOf(1000)
		},
	} {
		t.Run(name, func(t *testing.T) {
			d := newPagedDisk(t)
			older := d.file(firstLog + ".idx")
			must(t, errors.Join(d.dropEvery(6), d.Maintain(ctx, time.Now())))
			rows := d.file(firstLog + ".idx")[48:]
			damage(d, older)
			d.check()
			d.fault.SetHook(nil)
			must(t, d.Maintain(ctx, time.Now()))
			if got := d.file(firstLog + ".idx")[48:]; !bytes.Equal(got, rows) {
				t.Errorf("rows of the checkpoint: got %d bytes that differ from the %d wanted", len(got), len(rows))
			}
			if bytes.Equal(rows, older[48:]) {
				t.Error("the rows equal those of the older checkpoint, want them to differ")
			}
			d.on(d.mem.Kill()).check()
		})
	}
}

func TestCompactionDoesNotHideALostRow(t *testing.T) {
	d := newPagedDisk(t)
	d.damageAt(".idx", 100)
	d.damageRecordOf(20)
	if d.compact() == nil {
		t.Error("the compaction has succeeded")
	}
	d.wantUnhealthy()
	d.killed().wantUnhealthy()
}

// From each disk operation on, the disk fails, and at that moment the power may fail too.
func TestNoFaultMakesABlockLookAbsent(t *testing.T) {
	testenv.Medium(t)
	first := newPagedDisk(t)
	must(t, first.dropEvery(6))
	for n := int64(1); ; n++ {
		d := first.on(first.mem.Kill())
		d.damageAt(".idx", 9000)
		var operations atomic.Int64
		d.fault.SetHook(func(vfstest.Op) error {
			if operations.Add(1) >= n {
				return syscall.ENODEV
			}
			return nil
		})
		for _, local := range []uint64{2, 802, 1198} {
			if _, _, err := read(ctx, d.Set, &dnpb.ReadRequest{Block: block(1, local)}); errors.Is(err, ozerr.BlockNotFound) {
				t.Fatalf("operation %d: %v", n, err)
			}
		}
		_ = d.Maintain(ctx, time.Now()) // writes the checkpoint, unless the disk fails
		if got, err := d.listed(); err == nil && len(got) != len(d.want) {
			t.Fatalf("operation %d: %d of %d blocks are listed", n, len(got), len(d.want))
		}
		d.on(d.mem.Crash(rand.New(rand.NewPCG(uint64(n), testenv.Seed(t)-1)))).check()
		if operations.Load() < n {
			return
		}
	}
}

func TestReadsDuringChangesOfTheIndex(t *testing.T) {
	d := newPagedDisk(t)
	stop := ticks.Go(ctx, func(reading context.Context) {
		for i := 0; reading.Err() == nil; i++ {
			local := []uint64{2, 502, 1018}[i%3] // twice a prime
			_, _, err := read(ctx, d.Set, &dnpb.ReadRequest{Block: block(1, local)})
			if got, failed := d.listed(); err != nil {
				t.Errorf("reading block %v: got error %v, want none", local, err)
			} else if !slices.Contains(got, local) {
				t.Errorf("got %v listed blocks without block %v, want it listed (error: %v)", len(got), local, failed)
			}
		}
	})
	defer stop()
	for step := uint64(20); step > 2; step-- {
		must(t, errors.Join(d.dropEvery(step), d.Maintain(ctx, time.Now()), d.compact()))
	}
	d.check()
}

func TestColdReadCostsOneMoreRead(t *testing.T) {
	d := newPagedDisk(t)
	var reads atomic.Int32
	d.fault.AfterRead(func(vfstest.Op) { reads.Add(1) })
	for _, want := range []int32{2, 1} {
		_, _, err := read(ctx, d.Set, &dnpb.ReadRequest{Block: block(1, 700), Length: 5})
		if got := reads.Swap(0); err != nil {
			t.Errorf("read: got error %v, want none", err)
		} else if got != want {
			t.Errorf("disk reads: got %v, want %v", got, want)
		}
	}
}

func TestDeletedBlocksLeaveNothingAfterTheFence(t *testing.T) {
	d := newPagedDisk(t)
	must(t, errors.Join(d.dropEvery(2), d.compact()))
	d.repairWith(2)
	d.check()

	d.fenced.Store(true)
	_, err := d.Compact(ctx, "/d", store.Compaction{MinDead: 10_000, Ratio: 0.33}, unbounded)
	must(t, err)
	index, log := len(d.file(firstLog+".idx")), len(d.file(firstLog+".log"))
	if index != 48+24 {
		t.Errorf("with one block: bytes of the index: got %v, want %v", index, 48+24)
	}
	if log > 4500 {
		t.Errorf("with one block: bytes of the log: got %v, want at most 4500", log)
	}
	must(t, d.mem.Remove(firstLog+".idx"))
	d = d.on(d.mem.Kill())
	if err := put(d.Set, 2, smallBlock(2)); !errors.Is(err, ozerr.ContainerClosed) {
		t.Errorf("a late write: %v", err)
	}
	d.check()
}

func TestDeletionDuringTheCompactionOfAFencedContainer(t *testing.T) {
	d, copied := newPagedDisk(t), 0
	d.fenced.Store(true)
	_, err := d.Compact(ctx, "/d", store.Compaction{MinDead: math.MinInt64, Ratio: -1}, func(context.Context, int) error {
		if copied++; copied == pagedBlocks/2 {
			return errors.Join(d.dropEvery(4), d.Maintain(ctx, time.Now()))
		}
		return nil
	})
	must(t, err)
	d.check()
	d.on(d.mem.Kill()).check()
}

// emptyDisk is the disk of this machine, as if that disk were empty. Holes are left alone on a nearly full disk.
type emptyDisk struct{ vfs.Disk }

func (d emptyDisk) Usage(dir string) (vfs.Usage, error) {
	usage, err := d.Disk.Usage(dir)
	usage.Free = usage.Capacity
	return usage, err
}

func TestHolesCountTowardsCompaction(t *testing.T) {
	dir := t.TempDir()
	s := openOn(t, store.Disk{Dir: dir, FS: emptyDisk{}})
	must(t, errors.Join(put(s, 1, smallBlock(1)), put(s, 2, make([]byte, 4<<20)), s.CloseContainer(ctx, 1),
		s.Delete(ctx, []*commonpb.BlockID{block(1, 2)}), s.Maintain(ctx, time.Now())))
	_, err := s.Compact(ctx, dir, store.Compaction{MinDead: 1 << 20, Ratio: 0.33}, unbounded)
	if size := reportOf(s, 1).FileBytes; err != nil {
		t.Errorf("Compact: got error %v, want none", err)
	} else if size > 10_000 {
		t.Errorf("bytes of the log: got %v, want at most %v", size, 10_000)
	}
}
