package store_test

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/datanode/store"
	"github.com/mini-ozone/mini-ozone/datanode/vfs"
	"github.com/mini-ozone/mini-ozone/datanode/vfs/vfstest"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
)

const smallBlocks, smallLength = 12, 1500

// afterSmallBlocks returns a disk with a log of six sectors, after a stop or a crash.
func afterSmallBlocks(t *testing.T, end string) *vfstest.Mem {
	mem := vfstest.NewMem(0)
	s := memSet(t, mem)
	for local := uint64(1); local <= smallBlocks; local++ {
		keep(t, s, block(1, local), bytesFor(local, smallLength))
	}
	must(t, s.Maintain(ctx, time.Now()))
	if end == "stop" {
		must(t, s.Close(ctx))
	}
	return mem.Kill()
}

func TestNoSectorCostsMoreThanItsBlocks(t *testing.T) {
	for _, fault := range []string{"zeroed", "unreadable"} {
		for _, end := range []string{"stop", "crash"} {
			for start := 0; start < 6*sector; start += sector {
				t.Run(fmt.Sprint(fault, " ", end, " ", start), func(t *testing.T) { loseSector(t, fault, end, start) })
			}
		}
	}
}

func loseSector(t *testing.T, fault, end string, start int) {
	mem := afterSmallBlocks(t, end)
	log := onlyLog(t, mem)
	content, err := vfs.ReadFile(mem, log, 1<<20)
	must(t, err)
	disk := vfstest.NewFault(mem, vfstest.BadSector(log, int64(start)))
	if fault == "zeroed" {
		disk.SetHook(nil)
		writeAt(t, mem, log, int64(start), make([]byte, min(sector, len(content)-start)))
	}
	s := memSet(t, disk)
	for local := uint64(1); local <= smallBlocks; local++ {
		const header = 64 + 4
		data := bytesFor(local, smallLength)
		if at := bytes.Index(content, data); at+smallLength <= start || at-header >= start+sector {
			holds(t, s, block(1, local), data)
		} else if err := s.Delete(ctx, []*commonpb.BlockID{block(1, local)}); err != nil && !isUnhealthy(s) {
			t.Errorf("a damaged block can be neither deleted nor left behind by a repair: %v", err)
		}
	}
	if failed, _ := s.FailedDisks(); failed > 0 {
		t.Errorf("a disk was given up: %v", s.Disks())
	}
}

// No later record says that the last one was durable, so zeros in its place would be a torn write.
func TestBadSectorIsNoTornWrite(t *testing.T) {
	mem := vfstest.NewMem(0)
	keep(t, memSet(t, mem), block(1, 1), bytesFor(1, 20_000))
	mem = mem.Kill()
	must(t, memSet(t, vfstest.NewFault(mem, vfstest.BadSector(onlyLog(t, mem), 3*sector))).Close(ctx))
	holds(t, memSet(t, mem), block(1, 1), bytesFor(1, 20_000))
}

func TestUnreadableCheckpointIsReplaced(t *testing.T) {
	mem, _, checkpoint := threeBlocks(t)
	s := memSet(t, vfstest.NewFault(mem, vfstest.BadSector(checkpoint, 0)))
	holds(t, s, block(1, 3), bytesFor(3, 300_000))
	for _, want := range []bool{true, false} {
		damage, mended, err := s.Inspect(ctx, store.LogID{Container: 1}, true)
		switch {
		case err != nil:
			t.Errorf("Inspect: %v", err)
		case damage != "":
			t.Errorf("got damage %q, want none", damage)
		case strings.Contains(mended, "index") != want:
			t.Errorf("mended %q, want the index to be mended: %t", mended, want)
		}
	}
}

func TestFailingDiskIsNotFull(t *testing.T) {
	s := memSet(t, vfstest.NewFault(vfstest.NewMem(0), vfstest.FailKind(vfstest.OpUsage, syscall.EIO)))
	if err := s.Write(ctx, commitReq(block(1, 1), 0, small, small), small); !errors.Is(err, ozerr.DiskFailed) {
		t.Errorf("got %v, want a failure of the disk", err)
	}
}

func TestBadLastSectorStopsNoDeletion(t *testing.T) {
	for _, end := range []string{"stop", "crash"} {
		mem := afterSmallBlocks(t, end)
		s := memSet(t, vfstest.NewFault(mem, vfstest.BadSector(onlyLog(t, mem), 5*sector)))
		must(t, s.Delete(ctx, []*commonpb.BlockID{block(1, 1)}))
		s = memSet(t, mem.Kill())
		holds(t, s, block(1, 1), nil)
		holds(t, s, block(1, 10), bytesFor(10, smallLength))
		if !isUnhealthy(s) {
			t.Errorf("after a %s, the damage is forgotten", end)
		}
	}
}

func TestFutileCompactionIsNotRepeated(t *testing.T) {
	d := filledDisk(t)
	content, err := vfs.ReadFile(d.mem, firstLog+".log", 1<<20)
	must(t, err)
	writeAt(t, d.mem, firstLog+".log", int64(bytes.Index(content, bytesFor(3, 5000))), make([]byte, 100))
	for range 2 {
		if err := d.compact(); !errors.Is(err, ozerr.ChecksumMismatch) {
			t.Fatalf("got %v, want the error of the bad block", err)
		}
		d.fault.SetHook(vfstest.FailKind(vfstest.OpWrite, syscall.ENOSPC))
	}
	d.fault.SetHook(nil)
	must(t, errors.Join(d.drop(3), d.compact()))
}
