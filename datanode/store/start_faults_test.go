package store_test

import (
	"bytes"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/datanode/store"
	"github.com/mini-ozone/mini-ozone/datanode/vfs"
	"github.com/mini-ozone/mini-ozone/datanode/vfs/vfstest"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// startWith starts again with faults that end with the start.
func (d pagedDisk) startWith(hook func(vfstest.Op) error) pagedDisk {
	opt := store.DefaultOptions()
	opt.MinFree = 0
	d.mem = d.mem.Kill()
	d.fault = vfstest.NewFault(d.mem, hook)
	var err error
	d.Set, err = store.Open([]store.Disk{{Dir: "/d", FS: d.fault}}, opt)
	must(d.t, err)
	d.t.Cleanup(func() { _ = d.Close(ctx) })
	d.fault.SetHook(nil)
	return d
}

func (d pagedDisk) readErr(local uint64) error {
	_, _, err := read(ctx, d.Set, &dnpb.ReadRequest{Block: block(1, local), Length: 5})
	return err
}

func TestReadErrorAtAStartHidesNoBlock(t *testing.T) {
	for _, from := range []int64{0, 4096} { // the header can be read, or not
		d := newPagedDisk(t)
		must(t, d.drop(4))
		delete(d.want, 4)
		d = d.startWith(func(op vfstest.Op) error {
			if op.Kind == vfstest.OpRead && op.Name == firstLog+".log" && op.Off >= from {
				return syscall.ETIMEDOUT
			}
			return nil
		})
		if _, err := d.listed(); err == nil {
			t.Error("the listing: got no error, want one")
		} else if err := d.readErr(802); !errors.Is(err, ozerr.DiskFailed) {
			t.Errorf("reading block 802: got error %v, want %v", err, ozerr.DiskFailed)
		}
		next := d.on(d.mem.Kill())
		next.check()
		if state := reportOf(next.Set, 1).State; state != dnpb.ContainerState_CLOSED {
			t.Error("after the next start, the container is", state)
		}
	}
}

// shortLog returns a container whose log has lost its end, which the checkpoint still covers.
func shortLog(t *testing.T) pagedDisk {
	d := newPagedDisk(t)
	d.change(firstLog+".log", smallBlock(1000), vfs.File.Truncate)
	return d.on(d.mem.Kill())
}

func TestShortLogKeepsADeletion(t *testing.T) {
	d := shortLog(t)
	must(t, d.drop(2))
	holds(t, d.Set, block(1, 2), nil)
	must(t, d.Close(ctx))
	d = d.on(d.mem.Kill())
	if got, _ := d.listed(); got[0] == 2 {
		t.Errorf("the deleted block is listed; read: %v", d.readErr(2))
	}
}

func TestShortLogKeepsARepair(t *testing.T) {
	for _, by := range []string{"restart", "deletion"} {
		t.Run(by, func(t *testing.T) {
			d := shortLog(t)
			r, err := d.BeginInPlaceRepair(ctx, store.LogID{Container: 1}, unbounded)
			must(t, err)
			data := bytesFor(1, 3000)
			must(t, errors.Join(r.Put(ctx, stored(1200, data), source(data)), r.Finish(ctx)))
			holds(t, d.Set, block(1, 1200), data)
			if by == "restart" {
				must(t, d.Close(ctx))
				d = d.on(d.mem.Kill())
			} else {
				must(t, d.drop(1010))
			}
			holds(t, d.Set, block(1, 1200), data)
		})
	}
}

func TestRebuiltPagesAreCached(t *testing.T) {
	d := pagedDisk{soleDisk{t: t}, nil, new(atomic.Bool)}.on(vfstest.NewMem(0))
	for c := uint64(1); c <= 5; c++ {
		for l := uint64(1); l <= 400; l++ {
			keep(t, d.Set, block(c, l), bytes.Repeat([]byte("x"), 300))
		}
		must(t, d.CloseContainer(ctx, c))
	}
	d = d.startWith(nil)
	for c := 1; c <= 5; c++ {
		must(t, d.mem.Remove(fmt.Sprint(firstLog[:len(firstLog)-1], c, ".idx")))
	}
	d.fault.SetHook(func(op vfstest.Op) error {
		if op.Kind == vfstest.OpCreate {
			return syscall.ENOSPC
		}
		return nil
	})
	var reads atomic.Int64
	d.fault.AfterRead(func(op vfstest.Op) {
		if strings.HasSuffix(op.Name, ".log") {
			reads.Add(1)
		}
	})
	for range 4 {
		_ = d.Maintain(ctx, time.Now())
		reads.Store(0)
		for c := uint64(1); c <= 5; c++ {
			holds(t, d.Set, block(c, 7), bytes.Repeat([]byte("x"), 300))
		}
	}
	if reads.Load() > 20 {
		t.Errorf("the fourth round of the same five reads took %d reads of logs", reads.Load())
	}
}

// failOn returns a hook that fails one kind of operation on the files whose names match a pattern.
func failOn(kind vfstest.Kind, pattern string, cause error) func(vfstest.Op) error {
	names := regexp.MustCompile(pattern)
	return func(op vfstest.Op) error {
		if op.Kind == kind && names.MatchString(op.Name) {
			return cause
		}
		return nil
	}
}

func openDirs(files vfs.FS, dirs ...string) (*store.Set, error) {
	opt := store.DefaultOptions()
	opt.MinFree = 0
	var disks []store.Disk
	for _, dir := range dirs {
		disks = append(disks, store.Disk{Dir: dir, FS: files})
	}
	return store.Open(disks, opt)
}

func TestStartWithoutDescriptorsLeavesNoDiskOut(t *testing.T) {
	files := vfstest.NewFault(newPagedDisk(t).mem.Kill(), failOn(vfstest.OpOpen, `\.idx$`, syscall.EMFILE))
	if _, err := openDirs(files, "/d", "/other"); !errors.Is(err, syscall.EMFILE) {
		t.Error("the start:", err)
	}
}

func TestUnreadLogIsNotSetAsideForAnOlderOne(t *testing.T) {
	mem := newPagedDisk(t).mem.Kill()
	s, err := openDirs(mem, "/new")
	must(t, err)
	r, err := s.Repair(ctx, store.LogID{Container: 1}, unbounded)
	must(t, err)
	must(t, errors.Join(r.Put(ctx, stored(3, smallBlock(3)), source(smallBlock(3))), r.Finish(ctx), s.Close(ctx)))
	s, err = openDirs(vfstest.NewFault(mem, failOn(vfstest.OpRead, `^/new/.*\.log$`, syscall.EIO)), "/d", "/new")
	must(t, err)
	must(t, s.Close(ctx))
	s, err = openDirs(mem, "/d", "/new")
	must(t, err)
	holds(t, s, block(1, 3), smallBlock(3))
	must(t, s.Close(ctx))
}

func TestUnreadQuarantineMakesNoBlockLive(t *testing.T) {
	d := newPagedDisk(t)
	r, err := d.Repair(ctx, store.LogID{Container: 1}, unbounded)
	must(t, err)
	r.Quarantine(2)
	must(t, r.Finish(ctx))
	if got, err := d.startWith(failOn(vfstest.OpOpen, `\.quar$`, syscall.EIO)).listed(); err == nil {
		t.Errorf("%d blocks are listed", len(got))
	}
}

func TestShortLogStaysUnhealthyWithoutItsNote(t *testing.T) {
	d := newPagedDisk(t)
	d.change(firstLog+".log", smallBlock(1000), vfs.File.Truncate)
	d = d.startWith(failOn(vfstest.OpCreate, `\.bad`, syscall.ENOSPC))
	_ = d.drop(2) // may be refused
	d.startWith(nil).wantUnhealthy()
}

func TestTornRecordOfADamagedLogHidesNoLaterRecord(t *testing.T) {
	d, first := startOn(t, vfstest.NewMem(0)), bytesFor(1, 5000)
	d.put(1, 2, 3, 4)
	d.change(firstLog+".log", first, func(f vfs.File, at int64) error { return overwrite(f, at-40) })
	d.change(firstLog+".log", bytesFor(4, 5000), func(f vfs.File, at int64) error { return f.Truncate(at + 1000) })
	d = d.killed()
	must(t, d.drop(2))
	r, err := d.BeginInPlaceRepair(ctx, store.LogID{Container: 1}, unbounded)
	must(t, err)
	must(t, errors.Join(r.Put(ctx, stored(1, first), source(first)), r.Finish(ctx)))
	d = d.killed()
	d.has(1)
	holds(t, d.Set, block(1, 2), nil)
}

func TestDamagedLogDoesNotReplaceAnUnreadIndex(t *testing.T) {
	for _, local := range []uint64{802, 1200} { // damage to the last records looks like a torn write
		d := newPagedDisk(t)
		d.damageRecordOf(local)
		d.damageAt(".log", int64(len(d.file(firstLog+".log")))-20)
		d = d.startWith(failOn(vfstest.OpRead, `\.idx$`, syscall.EIO))
		if err := d.readErr(local); errors.Is(err, ozerr.BlockNotFound) {
			t.Error(err)
		}
		holds(t, d.startWith(nil).Set, block(1, local), smallBlock(local))
	}
}

func TestEndOfALogIsKeptWhileItsIndexHasABadSector(t *testing.T) {
	d := newPagedDisk(t)
	d.damageRecordOf(1200)
	d.damageAt(".log", int64(len(d.file(firstLog+".log")))-20)
	d = d.startWith(func(op vfstest.Op) error {
		if op.Kind == vfstest.OpRead && op.Name == firstLog+".idx" && op.Off < 4096 {
			return syscall.EIO
		}
		return nil
	})
	holds(t, d.Set, block(1, 802), smallBlock(802))
	holds(t, d.startWith(nil).Set, block(1, 1200), smallBlock(1200))
}

func TestUnreadNoteIsKept(t *testing.T) {
	d := shortLog(t)
	must(t, d.drop(2))
	must(t, d.startWith(failOn(vfstest.OpOpen, `\.bad$`, syscall.EIO)).startWith(nil).drop(6))
}
