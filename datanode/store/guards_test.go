package store_test

import (
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/datanode/store"
	"github.com/mini-ozone/mini-ozone/datanode/vfs"
	"github.com/mini-ozone/mini-ozone/datanode/vfs/vfstest"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// fillClosed writes the blocks 1 to 5 of container 1, and closes the container.
func fillClosed(t *testing.T, s *store.Set) {
	for local := uint64(1); local <= 5; local++ {
		keep(t, s, block(1, local), bytesFor(local, 5000))
	}
	must(t, s.CloseContainer(ctx, 1))
}

// TestNoFailedStartLosesABlock lets each operation of a start after a crash fail. No error may pass for the end of a
// log, or for an empty container.
func TestNoFailedStartLosesABlock(t *testing.T) {
	mem := vfstest.NewMem(0)
	before := memSet(t, mem)
	fillClosed(t, before)
	keep(t, before, block(2, 1), bytesFor(1, 5000))
	keep(t, before, block(2, 2), bytesFor(2, 5000))
	must(t, before.Write(ctx, chunkReq(block(2, 3), 0, pool[:unit]), pool[:unit]))
	for n, struck := 0, true; struck; n++ {
		left := mem.Crash(rand.New(rand.NewPCG(testenv.Seed(t), 1)))
		fault := vfstest.NewFault(left, vfstest.FailNth(n, syscall.EIO))
		if s, err := openMem(fault); err == nil {
			_ = errors.Join(s.CloseContainer(ctx, 2), s.Maintain(ctx, time.Now()), s.Close(ctx)) // the fault may strike here
		}
		struck = fault.Count() > n
		s := memSet(t, left.Kill())
		for _, id := range []*commonpb.BlockID{block(1, 1), block(1, 5), block(2, 1), block(2, 2)} {
			holds(t, s, id, bytesFor(id.Local, 5000))
		}
	}
}

// The kernel reports an error of the disk only once, so the sync after a failed write-out succeeds.
func TestFailedWriteOutFailsTheBlock(t *testing.T) {
	s := memSet(t, vfstest.NewFault(vfstest.NewMem(0), vfstest.FailKind(vfstest.OpWriteOut, syscall.EIO)))
	if err := s.Write(ctx, commitReq(block(1, 1), 0, pool, pool), pool); !errors.Is(err, ozerr.DiskFailed) {
		t.Errorf("the write: %v", err)
	}
}

// A repair puts those blocks of a page in quarantine that om does not list on the same page.
func TestRepairSeesExactlyOnePage(t *testing.T) {
	s := memSet(t, vfstest.NewMem(0))
	fillClosed(t, s)
	r := begin(t, s, 1)
	defer r.Abort()
	blocks, err := r.Blocks(ctx, 1, 3)
	must(t, err)
	if got := slices.Sorted(maps.Keys(blocks)); !slices.Equal(got, []uint64{2, 3}) {
		t.Errorf("the page has %v", got)
	}
}

func TestQuarantineCanBeKept(t *testing.T) {
	s := memSet(t, vfstest.NewMem(0))
	fillClosed(t, s)
	r := begin(t, s, 1)
	r.Quarantine(4)
	must(t, r.Finish(ctx))
	s.KeepQuarantine(true)
	must(t, s.Maintain(ctx, time.Now().AddDate(1, 0, 0)))
	holds(t, s, block(1, 4), bytesFor(4, 5000))
}

// TestHolesSpareLiveBytes abandons one block and truncates another. Their dead bytes are erased after the close.
func TestHolesSpareLiveBytes(t *testing.T) {
	mem := vfstest.NewMem(0)
	s, data := memSet(t, mem), bytesFor(1, 3*unit)
	must(t, s.Write(ctx, chunkReq(block(1, 1), 0, data), data))
	must(t, s.Write(ctx, chunkReq(block(1, 2), 0, data[:unit]), data[:unit]))
	must(t, s.Write(ctx, chunkReq(block(1, 2), unit, data[unit:]), data[unit:]))
	truncation := commitReq(block(1, 2), unit, nil, data[:unit])
	truncation.Truncate = true
	must(t, s.Write(ctx, truncation, nil))
	keep(t, s, block(1, 3), data[:100])
	for range 2 {
		must(t, s.Maintain(ctx, time.Now().AddDate(0, 0, 1)))
		for seed := range testenv.Seeds(t, 8) {
			s := memSet(t, mem.Crash(rand.New(rand.NewPCG(seed, 0))))
			holds(t, s, block(1, 2), data[:unit])
			holds(t, s, block(1, 3), data[:100])
			if r := reportOf(s, 1); r.State == dnpb.ContainerState_UNHEALTHY {
				t.Fatal(r)
			}
		}
		must(t, s.CloseContainer(ctx, 1))
	}
}

func TestLogUnderAnotherNameIsNotServed(t *testing.T) {
	mem := vfstest.NewMem(0)
	fillClosed(t, memSet(t, mem))
	for _, dir := range []string{"/d1/containers/", "/d2/containers/"} {
		if log, err := vfs.ReadFile(mem, dir+"0000000000000001.log", 1<<20); err == nil {
			must(t, vfs.WriteFile(mem, dir+"0000000000000002.log", log))
		}
	}
	if r := reportOf(memSet(t, mem.Kill()), 2); r.GetState() != dnpb.ContainerState_UNHEALTHY {
		t.Errorf("state: got %v, want %v", r.GetState(), dnpb.ContainerState_UNHEALTHY)
	} else if r.Blocks > 0 {
		t.Errorf("blocks: got %v, want 0", r.Blocks)
	}
}
