package store_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mini-ozone/mini-ozone/datanode/store"
	"github.com/mini-ozone/mini-ozone/datanode/vfs"
	"github.com/mini-ozone/mini-ozone/datanode/vfs/vfstest"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// twoDisks opens a set on /good and on /bad, whose file system can be made to fail. Containers 1
// to 20 have one block each. on lists the containers of each disk.
func twoDisks(t *testing.T, change func(*store.Options)) (s *store.Set, bad *vfstest.Fault, on [2][]uint64) {
	t.Helper()
	mem := vfstest.NewMem(0)
	bad = vfstest.NewFault(mem, nil)
	opt := store.DefaultOptions()
	opt.MinFree = 0
	if change != nil {
		change(&opt)
	}
	s, err := store.Open([]store.Disk{{Dir: "/bad", FS: bad}, {Dir: "/good", FS: mem}}, opt)
	must(t, err)
	t.Cleanup(func() {
		bad.SetHook(nil)
		_ = s.Close(ctx) // may fail on the bad disk
	})
	for c := uint64(1); c <= 20; c++ {
		must(t, s.Write(ctx, commitReq(block(c, 1), 0, small, small), small))
		disk := 0
		if _, err := mem.Open(fmt.Sprintf("/bad/containers/%016x.log", c)); err != nil {
			disk = 1
		}
		on[disk] = append(on[disk], c)
	}
	if len(on[0]) == 0 || len(on[1]) == 0 {
		t.Skip("one of a million: all containers are on one disk")
	}
	return s, bad, on
}

var small = bytesFor(1, 100)

// A disk that hangs in any operation only delays callers that need this disk, until their
// deadline. Then it is isolated, and all others continue.
func TestHungDisk(t *testing.T) {
	for _, kind := range []vfstest.Kind{vfstest.OpSync, vfstest.OpWrite, vfstest.OpRead, vfstest.OpUsage, vfstest.OpCreate, vfstest.OpPunch, vfstest.OpSyncDir} {
		t.Run(string(kind), func(t *testing.T) {
			t.Parallel() // most of the time is spent waiting
			s, bad, on := twoDisks(t, func(o *store.Options) { o.Check.Timeout = 5 * time.Second })
			thaw := make(chan struct{})
			bad.SetHook(func(op vfstest.Op) error {
				if op.Kind == kind {
					<-thaw
				}
				return nil
			})
			var stuck sync.WaitGroup
			defer stuck.Wait()
			defer close(thaw)
			short, cancel := context.WithTimeout(ctx, 50*time.Millisecond)
			defer cancel()
			hung := on[0][0]
			stuck.Go(func() { _ = s.Write(short, commitReq(block(hung, 2), 0, small, small), small) })
			stuck.Go(func() { _, _, _ = read(short, s, &dnpb.ReadRequest{Block: block(hung, 1), Length: 100}) })
			stuck.Go(func() { _ = s.Delete(ctx, []*commonpb.BlockID{block(on[0][1], 1)}) }) // must get to the hole, however busy the machine is
			stuck.Go(func() { s.CheckDisks(ctx) })
			for i := range uint64(30) { // some of them go to the bad disk
				stuck.Go(func() { _ = s.Write(short, commitReq(block(100+i, 1), 0, small, small), small) })
			}
			<-short.Done()

			work := func(local uint64) {
				t.Helper()
				for _, c := range on[1] {
					must(t, s.Write(ctx, commitReq(block(c, local), 0, small, small), small))
					holds(t, s, block(c, 1), small)
					must(t, s.Delete(ctx, []*commonpb.BlockID{block(c, local)}))
				}
				reports, _, _ := s.Reports(0)
				if len(reports) < 20 {
					t.Fatalf("containers: got %v, want at least 20", len(reports))
				}
				if got := len(s.Disks()); got != 2 {
					t.Fatalf("disks: got %v, want 2", got)
				}
			}
			work(2)
			_, before, _ := s.Reports(0)
			// The disk is isolated as soon as an operation of this kind hangs for too long.
			testenv.Eventually(t, "the disk is given up", func() bool {
				s.IsolateHanging(time.Now())
				return s.Disks()[0].Failed
			})
			work(3)
			switch d := s.Disks(); {
			case !strings.Contains(d[0].Reason, "has not answered"):
				t.Fatalf("got %q, want it to contain %q", d[0].Reason, "has not answered")
			case d[0].Remaining != 0:
				t.Fatalf("remaining bytes of the hanging disk: got %d, want 0", d[0].Remaining)
			case d[1].Failed:
				t.Fatalf("second disk: got %v, want it to work", d[1])
			}
			if _, _, err := read(ctx, s, &dnpb.ReadRequest{Block: block(hung, 1), Length: 100}); !errors.Is(err, ozerr.DiskFailed) {
				t.Errorf("read of a disk that hangs: %v", err)
			}
			if err := s.Write(ctx, commitReq(block(hung, 9), 0, small, small), small); !errors.Is(err, ozerr.DiskFailed) {
				t.Errorf("write to a disk that hangs: %v", err)
			}
			if err := s.Delete(ctx, []*commonpb.BlockID{block(hung, 1)}); !errors.Is(err, ozerr.DiskFailed) {
				t.Errorf("delete: %v", err)
			}
			if err := s.CloseContainer(ctx, hung); !errors.Is(err, ozerr.DiskFailed) {
				t.Errorf("close: %v", err)
			}
			must(t, s.Maintain(ctx, time.Now()))
			must(t, s.CloseContainer(ctx, on[1][0]))
			reports, _, full := s.Reports(before)
			unhealthy := 0
			for _, r := range reports {
				if r.State == dnpb.ContainerState_UNHEALTHY {
					unhealthy++
				}
			}
			if !full {
				t.Error("got a partial report, want a full one")
			}
			if unhealthy < len(on[0]) {
				t.Errorf("containers reported as unhealthy: got %v, want at least %v", unhealthy, len(on[0]))
			}
			_ = s.Close(ctx) // must return, with an error because of the bad disk
		})
	}
}

// A repair whose new log is on a disk that hangs ends, and the next one uses the other disk.
func TestRepairOntoAHungDisk(t *testing.T) {
	for _, name := range []string{"abort missing", "abort unhealthy", "finish missing", "finish unhealthy"} {
		t.Run(name, func(t *testing.T) {
			s, bad, r := repairOntoBadDisk(t, strings.HasSuffix(name, "unhealthy"))
			must(t, r.Put(ctx, stored(1, small), source(small)))
			thaw := make(chan struct{})
			defer close(thaw)
			bad.SetHook(func(vfstest.Op) error {
				s.IsolateHanging(time.Now().Add(time.Hour))
				<-thaw
				return nil
			})
			if strings.HasPrefix(name, "abort") {
				_ = r.Put(ctx, stored(2, small), source(small)) // returns when the disk is isolated
				r.Abort()
			} else if err := r.Finish(ctx); !errors.Is(err, ozerr.DiskFailed) {
				t.Fatalf("finish: %v", err)
			}
			testenv.Eventually(t, "the next repair starts", func() bool {
				r, _ = s.Repair(ctx, store.LogID{Container: 1}, unbounded)
				return r != nil
			})
			must(t, r.Put(ctx, stored(1, small), source(small)))
			must(t, r.Finish(ctx))
			holds(t, s, block(1, 1), small)
		})
	}
}

// repairOntoBadDisk starts a repair of container 1 whose new log is on the disk bad. The replica is missing, or
// unhealthy and on the other disk.
func repairOntoBadDisk(t *testing.T, unhealthy bool) (s *store.Set, bad *vfstest.Fault, r *store.Repair) {
	good, bad := vfstest.NewFault(vfstest.NewMem(0), nil), vfstest.NewFault(vfstest.NewMem(0), nil)
	opt := store.DefaultOptions()
	opt.MinFree = 0
	s, err := store.Open([]store.Disk{{Dir: "/a", FS: good}, {Dir: "/b", FS: bad}}, opt)
	must(t, err)
	t.Cleanup(func() { _ = s.Close(ctx) }) // fails on the bad disk
	has := func(f *vfstest.Fault, suffix string) bool {
		_, errA := f.Open("/a/containers/0000000000000001" + suffix)
		_, errB := f.Open("/b/containers/0000000000000001" + suffix)
		return errA == nil || errB == nil
	}
	if unhealthy {
		keep(t, s, block(1, 1), small)
		if has(bad, ".log") {
			good, bad = bad, good
		}
		good.SetHook(func(op vfstest.Op) error {
			if op.Kind == vfstest.OpSync {
				return errors.New("only this file fails")
			}
			return nil
		})
		_ = s.Write(ctx, commitReq(block(1, 2), 0, small, small), small)
		good.SetHook(nil)
	}
	for r = begin(t, s, 1); !has(bad, ".new"); r = begin(t, s, 1) { // the disk is picked at random
		r.Abort()
	}
	return s, bad, r
}

// Close returns when its context ends, even if a disk hangs and has not been isolated yet. The
// other disk gets its checkpoints.
func TestCloseWithAHungDisk(t *testing.T) {
	s, bad, _ := twoDisks(t, nil)
	thaw := make(chan struct{})
	bad.SetHook(func(vfstest.Op) error { <-thaw; return nil })
	defer close(thaw)
	short, cancel := context.WithTimeout(ctx, 200*time.Millisecond)
	defer cancel()
	if err := s.Close(short); !errors.Is(err, ozerr.Timeout) {
		t.Fatalf("close: %v", err)
	}
}

// Checks find a disk that fails or returns wrong bytes. They tolerate a single failure.
func TestDiskTrials(t *testing.T) {
	failing := func(kind vfstest.Kind, err error) func(vfstest.Op) error {
		return func(op vfstest.Op) error {
			if op.Kind == kind && strings.HasPrefix(op.Name, "/bad/disk-check") {
				return err
			}
			return nil
		}
	}
	for _, kind := range []vfstest.Kind{vfstest.OpCreate, vfstest.OpWrite, vfstest.OpSync, vfstest.OpOpen, vfstest.OpRead, vfstest.OpRemove} {
		t.Run(string(kind), func(t *testing.T) {
			s, bad, on := twoDisks(t, nil)
			bad.SetHook(failing(kind, syscall.EIO))
			if !s.CheckDisks(ctx) {
				t.Fatal("CheckDisks asks for no second check after a failed one")
			}
			if s.Disks()[0].Failed {
				t.Fatal("the disk is isolated after a single failed check")
			}
			if s.CheckDisks(ctx) {
				t.Fatal("CheckDisks asks for a third check after two failed ones")
			}
			d := s.Disks()[0]
			if !d.Failed {
				t.Fatalf("after two checks: got the disk %v, want it failed", d)
			}
			if !strings.Contains(d.Reason, "2 of its last 2 checks failed") {
				t.Fatalf("after two checks: reason: got %q, want it to contain %q",
					d.Reason, "2 of its last 2 checks failed")
			}
			for _, c := range on[0] { // readable blocks are still served
				holds(t, s, block(c, 1), small)
			}
		})
	}
	t.Run("once in three", func(t *testing.T) {
		s, bad, _ := twoDisks(t, nil)
		for range 4 {
			bad.SetHook(failing(vfstest.OpSync, syscall.EIO))
			s.CheckDisks(ctx)
			bad.SetHook(nil)
			s.CheckDisks(ctx)
			s.CheckDisks(ctx)
		}
		if s.Disks()[0].Failed {
			t.Fatalf("got %v, want the disk to stay in use", s.Disks()[0])
		}
	})
	t.Run("other bytes", func(t *testing.T) {
		s, bad, _ := twoDisks(t, nil)
		bad.AfterRead(func(op vfstest.Op) {
			if len(op.Data) > 0 && strings.HasPrefix(op.Name, "/bad/disk-check") {
				op.Data[0] ^= 1
			}
		})
		s.CheckDisks(ctx)
		s.CheckDisks(ctx)
		if d := s.Disks()[0]; !d.Failed {
			t.Fatalf("got the disk %v, want it failed", d)
		} else if !strings.Contains(d.Reason, "other bytes") {
			t.Fatalf("reason: got %q, want it to contain %q", d.Reason, "other bytes")
		}
	})
	for _, full := range []error{syscall.ENOSPC, syscall.EDQUOT} {
		t.Run(full.Error(), func(t *testing.T) {
			s, bad, _ := twoDisks(t, nil)
			bad.SetHook(failing(vfstest.OpWrite, full))
			for range 3 {
				if s.CheckDisks(ctx) {
					t.Fatal("CheckDisks of a full disk: got true, want false, as it is not broken")
				}
				if d := s.Disks()[0]; d.Failed {
					t.Fatalf("a full disk is taken for a broken one: got %v, want it not failed", d)
				}
			}
		})
	}
}

// If the file that marks a directory is missing, its disk is not mounted any more.
func TestDiskWithoutItsMark(t *testing.T) {
	mem := vfstest.NewMem(0)
	for _, dir := range []string{"/d1", "/d2"} {
		must(t, mem.MkdirAll(dir))
		must(t, vfs.WriteFile(mem, dir+"/mark", []byte("x")))
	}
	s, err := store.Open([]store.Disk{{Dir: "/d1", FS: mem, Mark: "mark"}, {Dir: "/d2", FS: mem, Mark: "mark"}}, store.DefaultOptions())
	must(t, err)
	defer func() { _ = s.Close(ctx) }()
	s.CheckDisks(ctx)
	must(t, mem.Remove("/d1/mark"))
	s.CheckDisks(ctx)
	s.CheckDisks(ctx)
	switch d := s.Disks(); {
	case !d[0].Failed:
		t.Fatalf("first disk: got %v, want it to have failed", d[0])
	case !strings.Contains(d[0].Reason, "mounted"):
		t.Fatalf("got %q, want it to contain %q", d[0].Reason, "mounted")
	case d[1].Failed:
		t.Fatalf("second disk: got %v, want it to work", d[1])
	}
}

// A read error does not isolate a disk, but requests a check of it.
func TestReadErrorAsksForATrial(t *testing.T) {
	s, bad, on := twoDisks(t, nil)
	bad.SetHook(vfstest.FailKind(vfstest.OpRead, syscall.EIO))
	if _, _, err := read(ctx, s, &dnpb.ReadRequest{Block: block(on[0][0], 1), Length: 100}); !errors.Is(err, ozerr.DiskFailed) {
		t.Fatalf("read: %v", err)
	}
	select {
	case <-s.CheckRequests():
	default:
		t.Fatal("no check was requested")
	}
	if s.Disks()[0].Failed {
		t.Fatal("the disk is isolated after a single failed read")
	}
}

// A failed directory is reported and not used.
func TestDiskLeftOut(t *testing.T) {
	mem := vfstest.NewMem(0)
	out := vfstest.NewFault(mem, func(vfstest.Op) error { return syscall.EIO })
	s, err := store.Open([]store.Disk{{Dir: "/out", FS: out, Failed: errors.New("not mounted")}, {Dir: "/d1", FS: mem}}, store.DefaultOptions())
	must(t, err)
	defer func() { must(t, s.Close(ctx)) }()
	s.CheckDisks(ctx)
	switch d := s.Disks(); {
	case !d[0].Failed:
		t.Fatalf("first disk: got %v, want it to have failed", d[0])
	case !strings.Contains(d[0].Reason, "not mounted"):
		t.Fatalf("got %q, want it to contain %q", d[0].Reason, "not mounted")
	case out.Count() > 0:
		t.Fatalf("got %d operations on the excluded disk, want none", out.Count())
	}
}

// The used space of a disk is the space of its containers, without other files.
func TestUsedSpace(t *testing.T) {
	testenv.Medium(t)
	mem := vfstest.NewMem(1 << 30)
	must(t, mem.MkdirAll("/other"))
	f, err := mem.Create("/other/file")
	must(t, err)
	_, err = f.WriteAt(make([]byte, 100<<20), 0)
	must(t, errors.Join(err, f.Close()))
	opt := store.DefaultOptions()
	opt.MinFree = 0
	s, err := store.Open([]store.Disk{{Dir: "/d", FS: mem}}, opt)
	must(t, err)
	defer s.Close(ctx)
	data := bytesFor(1, 1<<20)
	must(t, s.Write(ctx, commitReq(block(1, 1), 0, data, data), data))
	switch d := s.Disks()[0]; {
	case d.Used < 1<<20 || d.Used > 2<<20:
		t.Errorf("got %d used bytes, want 1 to 2 MiB", d.Used)
	case d.Capacity != 1<<30:
		t.Errorf("capacity: got %v, want %v", d.Capacity, 1<<30)
	}
}

// TestReadEndsWithItsContext: a read returns when its context ends, even if the disk hangs. Its
// memory is reused only after the disk has finished.
func TestReadEndsWithItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		thaw := make(chan struct{})
		fault := vfstest.NewFault(vfstest.NewMem(0), nil)
		s := memSet(t, fault)
		id := block(1, 1)
		must(t, s.Write(t.Context(), commitReq(id, 0, small, small), small))
		fault.SetHook(func(op vfstest.Op) error {
			if op.Kind == vfstest.OpRead {
				<-thaw
			}
			return nil
		})
		short, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		start := time.Now()
		_, _, err := read(short, s, &dnpb.ReadRequest{Block: id, Length: 10})
		if !errors.Is(err, ozerr.Timeout) {
			t.Errorf("read: got error %v, want %v", err, ozerr.Timeout)
		}
		if took := time.Since(start); took != time.Second {
			t.Errorf("duration of the read: got %v, want %v", took, time.Second)
		}
		close(thaw)
		holds(t, s, id, small)
		must(t, s.Close(t.Context()))
	})
}

// On a busy machine, even the query of the free space can take seconds.
func TestALateAnswerAboutFreeSpaceIsNoFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfstest.NewFault(vfstest.NewMem(0), nil)
		s, err := store.Open([]store.Disk{{Dir: "/d", FS: disk}}, store.DefaultOptions())
		must(t, err)
		must(t, s.Write(ctx, commitReq(block(1, 1), 0, small, small), small))
		disk.SetHook(func(op vfstest.Op) error {
			if op.Kind == vfstest.OpUsage {
				time.Sleep(5 * time.Second)
			}
			return nil
		})
		time.Sleep(time.Second) // the known value becomes old
		must(t, s.Write(ctx, commitReq(block(1, 2), 0, small, small), small))
		must(t, s.Write(ctx, commitReq(block(2, 1), 0, small, small), small))
		if report := s.Disks()[0]; report.Remaining == 0 {
			t.Errorf("want a disk with space, got %v", report)
		}
		must(t, s.Close(ctx))
	})
}

func TestOpenWithoutDisks(t *testing.T) {
	if _, err := store.Open(nil, store.DefaultOptions()); !errors.Is(err, ozerr.DiskFailed) {
		t.Errorf("got %v, want %v", err, ozerr.DiskFailed)
	}
}
