package store_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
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

// scrubbed opens a set on one disk that adds the reported bad blocks to bad.
func scrubbed(t *testing.T, fsys vfs.FS, bad map[uint64]bool) *store.Set {
	t.Helper()
	opt := store.DefaultOptions()
	opt.MinFree = 0
	opt.OnBadBlock = func(id *commonpb.BlockID, _ error) { bad[id.Local] = true }
	s, err := store.Open([]store.Disk{{Dir: "/d1", FS: fsys}}, opt)
	must(t, err)
	t.Cleanup(func() { _ = s.Close(ctx) }) // the test may have closed it
	return s
}

// The scrubber finds every bad payload, without making its container unhealthy. After a restart
// it continues where it was.
func TestScrub(t *testing.T) {
	mem := vfstest.NewMem(0)
	bad := map[uint64]bool{}
	s := scrubbed(t, mem, bad)
	for local := uint64(1); local <= 40; local++ {
		data := bytesFor(local, 3000)
		if local%10 == 0 {
			data = bytesFor(100+local, 2*unit+5) // shares no bytes with the small ones
		}
		keep(t, s, block(local%3+1, local), data)
		if local == 7 || local == 20 || local == 33 {
			rot(t, mem, data[len(data)-100:len(data)-10])
		}
	}
	must(t, s.CloseContainer(ctx, 1))
	must(t, s.CloseContainer(ctx, 2))
	errEnough := errors.New("enough")
	passes := 0
	for ; ; passes++ {
		n := 0
		x := s.Scrubber("/d1", func(context.Context, int) error {
			if n++; n > 9 {
				return errEnough
			}
			return nil
		})
		err := x.Pass(ctx)
		if err == nil {
			switch st := x.State(); {
			case st.Running:
				t.Fatalf("got %+v, want the pass to have ended", st)
			case st.Finished.IsZero():
				t.Fatalf("got %+v, want the time of the end", st)
			case st.Bad != 3:
				t.Fatalf("bad blocks: got %d, want 3", st.Bad)
			case !x.Due(time.Hour).After(time.Now()):
				t.Fatalf("the next pass is due at %v, want a time in the future", x.Due(time.Hour))
			}
			break
		}
		if !errors.Is(err, errEnough) {
			t.Fatalf("the pass: got error %v, want %v", err, errEnough)
		}
		if passes > 100 {
			t.Fatalf("passes: got %v, want at most 100", passes)
		}
		must(t, s.Close(ctx))
		mem = mem.Kill()
		s = scrubbed(t, mem, bad)
	}
	if passes < 3 {
		t.Fatalf("passes: got %v, want at least 3", passes)
	}
	if fmt.Sprint(bad) != fmt.Sprint(map[uint64]bool{7: true, 20: true, 33: true}) {
		t.Fatalf("bad blocks: got %v, want 7, 20 and 33", bad)
	}
	if isUnhealthy(s) {
		t.Fatal("a container is unhealthy for one bad payload")
	}
}

// The scrubber reads a log once and from front to back, also if its blocks are interleaved. It finds damage in any
// of their chunks.
func TestScrubInFileOrder(t *testing.T) {
	mem, bad := vfstest.NewMem(0), map[uint64]bool{}
	var offsets []int64
	s := scrubbed(t, vfstest.NewFault(mem, func(op vfstest.Op) error {
		if op.Kind == vfstest.OpRead && strings.HasSuffix(op.Name, ".log") && op.Off > 0 {
			offsets = append(offsets, op.Off)
		}
		return nil
	}), bad)
	for off := 0; off < 3*unit; off += unit {
		for _, local := range []uint64{3, 1, 2} {
			data := bytesFor(local, 3*unit)
			req := chunkReq(block(1, local), off, data[off:][:unit])
			if off == 2*unit {
				req = commitReq(block(1, local), off, data[off:], data)
			}
			must(t, s.Write(ctx, req, data[off:][:unit]))
		}
	}
	must(t, s.CloseContainer(ctx, 1))
	offsets = nil
	must(t, s.Scrubber("/d1", unbounded).Pass(ctx))
	switch {
	case len(offsets) < 9:
		t.Errorf("got %d reads, want at least 9", len(offsets))
	case !slices.IsSorted(offsets):
		t.Errorf("got reads at %v, want them in file order", offsets)
	case len(bad) > 0:
		t.Errorf("got bad blocks %v, want none", bad)
	}
	rot(t, mem, bytesFor(1, 3*unit)[100:190])
	must(t, s.Scrubber("/d1", unbounded).Pass(ctx))
	if len(bad) != 1 {
		t.Errorf("bad blocks: got %v, want exactly one", bad)
	} else if !bad[1] {
		t.Errorf("bad blocks: got %v, want block 1", bad)
	}
}

// TestScrubPositionDamaged: the scrubber begins a new pass if any bit of the saved position is
// wrong, or if its time is in the future because the clock was wrong. Otherwise the year 9026
// instead of 2026 would end all verification.
func TestScrubPositionDamaged(t *testing.T) {
	testenv.Medium(t)
	mem := vfstest.NewMem(0)
	s := scrubbed(t, mem, map[uint64]bool{})
	keep(t, s, block(1, 1), bytesFor(1, 5000))
	must(t, s.Scrubber("/d1", unbounded).Pass(ctx))
	ended := s.Scrubber("/d1", unbounded).State()
	if s.Scrubber("/d1", unbounded).Due(time.Hour).IsZero() {
		t.Fatal("a pass that ended is forgotten")
	}
	good, err := vfs.ReadFile(mem, "/d1/scrub", 1<<20)
	must(t, err)
	for bit := range len(good) * 8 {
		b := bytes.Clone(good)
		b[bit/8] ^= 1 << (bit % 8)
		must(t, vfs.WriteFile(mem, "/d1/scrub", b))
		if x := s.Scrubber("/d1", unbounded); x.State() != ended && !x.Due(time.Hour).IsZero() {
			t.Fatalf("bit %d: %s is taken for %+v", bit, b, x.State())
		}
	}
	for n := range len(good) {
		must(t, vfs.WriteFile(mem, "/d1/scrub", good[:n]))
		if x := s.Scrubber("/d1", unbounded); !x.Due(time.Hour).IsZero() {
			t.Fatalf("cut at %d: %+v", n, x.State())
		}
	}
	must(t, vfs.WriteFile(mem, "/d1/scrub", good))
	opt := store.DefaultOptions()
	opt.MinFree, opt.Now = 0, func() time.Time { return time.Now().Add(-100 * time.Hour) }
	must(t, s.Close(ctx))
	s, err = store.Open([]store.Disk{{Dir: "/d1", FS: mem}}, opt)
	must(t, err)
	t.Cleanup(func() { must(t, s.Close(ctx)) })
	if x := s.Scrubber("/d1", unbounded); !x.Due(time.Hour).IsZero() {
		t.Fatalf("a pass that begins in 100 hours is waited for: %+v", x.State())
	}
}

// A caller that stops waiting for a pass saves the position while the pass may still be running.
// The two must not overlap. The race detector checks this.
func TestScrubGivenUp(t *testing.T) {
	s := scrubbed(t, vfstest.NewMem(0), map[uint64]bool{})
	keep(t, s, block(1, 1), bytesFor(1, 5000))
	given, giveUp := context.WithCancel(ctx)
	giveUp()
	for range 300 {
		x := s.Scrubber("/d1", func(ctx context.Context, _ int) error { return ctx.Err() })
		if err := x.Pass(given); err == nil {
			t.Fatal("a canceled pass has succeeded, want an error")
		}
	}
}

// The scrubber checks the files that a start reads. It replaces a damaged checkpoint. A damaged
// log makes its container unhealthy.
func TestScrubOfFiles(t *testing.T) {
	mem := vfstest.NewMem(0)
	s := scrubbed(t, mem, map[uint64]bool{})
	keep(t, s, block(1, 1), bytesFor(1, 5000))
	keep(t, s, block(2, 1), bytesFor(2, 5000))
	keep(t, s, block(2, 2), bytesFor(3, 5000))
	must(t, s.Delete(ctx, []*commonpb.BlockID{block(2, 2)}))
	must(t, s.CloseContainer(ctx, 1))
	must(t, s.CloseContainer(ctx, 2))
	flipAt := func(name string, at int64) {
		t.Helper()
		f, err := mem.OpenWrite(name)
		must(t, err)
		p := make([]byte, 1)
		_, err = f.ReadAt(p, at)
		must(t, err)
		_, err = f.WriteAt([]byte{p[0] ^ 1}, at)
		must(t, errors.Join(err, f.Sync(), f.Close()))
	}
	flipAt("/d1/containers/0000000000000001.idx", 50)
	flipAt("/d1/containers/0000000000000002.log", 4160+68+5000+4+68+5000+4+20) // in the delete record
	must(t, s.Scrubber("/d1", unbounded).Pass(ctx))
	if got := reportOf(s, 1).State; got != dnpb.ContainerState_CLOSED {
		t.Fatalf("a damaged checkpoint: %v", got)
	}
	if got := reportOf(s, 2).State; got != dnpb.ContainerState_UNHEALTHY {
		t.Fatalf("a damaged log: %v", got)
	}
	must(t, s.Close(ctx))
	s = scrubbed(t, mem, map[uint64]bool{})
	if got := reportOf(s, 1).State; got != dnpb.ContainerState_CLOSED {
		t.Fatalf("the checkpoint was not written again: %v", got)
	}
}

// If a container is on two disks, the healthy log is used, else the later one. The other log is
// kept until a repair has shown that nothing is missing.
func TestTwoDisks(t *testing.T) {
	data, old := bytesFor(1, 5000), bytesFor(2, 100)
	one, two := vfstest.NewMem(0), vfstest.NewMem(0)
	open := func(disks ...store.Disk) *store.Set {
		t.Helper()
		opt := store.DefaultOptions()
		opt.MinFree = 0
		s, err := store.Open(disks, opt)
		must(t, err)
		return s
	}
	d1, d2 := store.Disk{Dir: "/d1", FS: one}, store.Disk{Dir: "/d2", FS: two}
	s := open(d1)
	keep(t, s, block(1, 1), data)
	keep(t, s, block(1, 2), old)
	must(t, s.Close(ctx))
	s = open(d2) // while the first disk is away
	r := begin(t, s, 1)
	must(t, r.Put(ctx, stored(1, data), source(data)))
	must(t, r.Finish(ctx))
	must(t, s.Close(ctx))
	aside := func() bool {
		names, err := one.List("/d1/containers")
		must(t, err)
		return strings.Contains(strings.Join(names, " "), ".aside")
	}
	for range 2 { // the result is the same after a restart
		s = open(d1, d2)
		holds(t, s, block(1, 1), data)
		holds(t, s, block(1, 2), nil)
		got := reportOf(s, 1)
		if got.State != dnpb.ContainerState_CLOSED {
			t.Fatalf("state: got %v, want %v", got.State, dnpb.ContainerState_CLOSED)
		}
		if !aside() {
			t.Fatal("set aside: got false, want true")
		}
		must(t, s.Close(ctx))
	}
	s = open(d1) // now the other one is away: what there is is used
	holds(t, s, block(1, 2), old)
	must(t, s.Close(ctx))
	rot2, err := two.OpenWrite("/d2/containers/0000000000000001.log")
	must(t, err)
	must(t, errors.Join(rot2.Truncate(100), rot2.Sync(), rot2.Close()))
	s = open(d1, d2)
	holds(t, s, block(1, 1), data)
	holds(t, s, block(1, 2), old)
	must(t, s.RemoveSpares(store.LogID{Container: 1}))
	must(t, s.Close(ctx))
}

// Somebody deletes or replaces the logs of a running datanode. A write or a scrub shows it for all of them, and a repair
// saves the blocks from the open files.
func TestDeletedLogs(t *testing.T) {
	harms := map[string]func(dir string) error{
		"folder": os.RemoveAll,
		"replaced": func(dir string) error {
			logs, err := filepath.Glob(dir + "/*.log")
			for _, name := range logs {
				same, errRead := os.ReadFile(name)
				err = errors.Join(err, errRead, vfs.WriteFile(vfs.Disk{}, name, same))
			}
			return err
		},
	}
	for name, harm := range harms {
		for _, by := range []string{"write", "scrub", "check", "waiting"} {
			t.Run(name+"/"+by, func(t *testing.T) {
				dir, opt := t.TempDir(), store.DefaultOptions()
				opt.MinFree = 0
				disks := []store.Disk{{Dir: dir, FS: vfs.Disk{}}}
				s, err := store.Open(disks, opt)
				must(t, err)
				defer func() { must(t, s.Close(ctx)) }()
				keep(t, s, block(1, 1), bytesFor(1, 3000))
				must(t, s.CloseContainer(ctx, 1))
				must(t, s.Maintain(ctx, time.Now()))
				keep(t, s, block(2, 2), bytesFor(2, 3000))
				must(t, harm(dir+"/containers"))
				switch by {
				case "write":
					refusesWrite(t, s, block(2, 3))
					must(t, s.Maintain(ctx, time.Now()))
				case "waiting":
					must(t, s.Maintain(ctx, time.Now().Add(time.Minute)))
				case "scrub":
					must(t, s.Scrubber(dir, unbounded).Pass(ctx))
				case "check":
					for id := uint64(1); id <= 2; id++ {
						_, _, err := s.Inspect(ctx, store.LogID{Container: id}, false)
						must(t, err)
					}
				}
				reports, _, _ := s.Reports(0)
				for _, c := range reports {
					if c.State != dnpb.ContainerState_UNHEALTHY {
						t.Fatalf("container %d is %v", c.Id, c.State)
					}
					r, err := s.Repair(ctx, store.LogID{Container: c.Id}, unbounded)
					must(t, err)
					must(t, r.Keep(ctx, c.Id))
					must(t, r.Finish(ctx))
				}
				must(t, s.Close(ctx))
				s, err = store.Open(disks, opt)
				must(t, err)
				for id := uint64(1); id <= 2; id++ {
					_, got, err := read(ctx, s, &dnpb.ReadRequest{Block: block(id, id), Length: 3000})
					switch {
					case err != nil:
						t.Errorf("block %d after a restart: %v", id, err)
					case !bytes.Equal(got, bytesFor(id, 3000)):
						t.Errorf("block %d has other bytes after a restart", id)
					case isUnhealthy(s):
						t.Error("a container is unhealthy after a restart")
					}
				}
			})
		}
	}
}

// The logs of a disk that was unmounted are missing too, but nothing may be written below its mount point.
func TestDeletedLogsOfAnUnmountedDisk(t *testing.T) {
	dir, opt := t.TempDir()+"/disk", store.DefaultOptions()
	opt.MinFree = 0
	s, err := store.Open([]store.Disk{{Dir: dir, FS: vfs.Disk{}, Mark: "mark"}}, opt)
	must(t, err)
	defer s.Close(ctx) //nolint:errcheck // its disk is gone
	must(t, os.WriteFile(dir+"/mark", nil, 0o600))
	keep(t, s, block(1, 1), bytesFor(1, 3000))
	must(t, os.Rename(dir, dir+".away"))
	refusesWrite(t, s, block(1, 2))
	_ = s.Maintain(ctx, time.Now()) // it may say so
	if _, err := os.Stat(dir); err == nil {
		t.Error("the folder exists again, want it to stay away")
	} else if len(s.CheckRequests()) == 0 {
		t.Error("requested checks: got 0, want at least 1")
	}
}

func refusesWrite(t *testing.T, s *store.Set, id *commonpb.BlockID) {
	t.Helper()
	data := bytesFor(id.Local, 3000)
	if err := s.Write(ctx, commitReq(id, 0, data, data), data); !errors.Is(err, ozerr.DiskFailed) {
		t.Errorf("a write to a log that the next start would not find: %v", err)
	}
}

func TestAStopWithADeletedLogFails(t *testing.T) {
	for _, noticed := range []bool{false, true} {
		mem := vfstest.NewMem(0)
		s := memSet(t, mem)
		keep(t, s, block(1, 1), bytesFor(1, 3000))
		must(t, mem.Remove(onlyLog(t, mem)))
		if noticed {
			refusesWrite(t, s, block(1, 2))
		}
		if s.Close(ctx) == nil {
			t.Errorf("the stop has lost a block without an error (noticed before: %v)", noticed)
		}
	}
}

// A log is moved away by mistake, and back after the datanode has noticed it.
func TestLogIsMovedBack(t *testing.T) {
	dir, opt := t.TempDir(), store.DefaultOptions()
	opt.MinFree = 0
	disks, log := []store.Disk{{Dir: dir, FS: vfs.Disk{}}}, dir+"/containers/0000000000000001.log"
	s, err := store.Open(disks, opt)
	must(t, err)
	defer func() { must(t, s.Close(ctx)) }()
	keep(t, s, block(1, 1), bytesFor(1, 3000))
	keep(t, s, block(1, 2), bytesFor(2, 3000))
	must(t, os.Rename(log, dir+"/away"))
	refusesWrite(t, s, block(1, 3))
	must(t, s.Maintain(ctx, time.Now()))
	if !isUnhealthy(s) {
		t.Fatal("the container is healthy, although its log was moved away")
	}
	must(t, os.Rename(dir+"/away", log))
	must(t, s.Close(ctx))
	s, err = store.Open(disks, opt)
	must(t, err)
	_, got, err := read(ctx, s, &dnpb.ReadRequest{Block: block(1, 2), Length: 3000})
	switch {
	case err != nil:
		t.Errorf("read after a restart: %v", err)
	case !bytes.Equal(got, bytesFor(2, 3000)):
		t.Error("the block has other bytes after a restart")
	case isUnhealthy(s):
		t.Error("the container is unhealthy after a restart")
	}
}

// An append would give a truncated log its length back, with zeros in the place of the lost bytes.
func TestTruncatedLogIsNotExtended(t *testing.T) {
	for name, appendTo := range map[string]func(*store.Set) error{
		"mark":  func(s *store.Set) error { return s.Maintain(ctx, time.Now()) },
		"block": func(s *store.Set) error { return s.Write(ctx, commitReq(block(1, 2), 0, pool[:9], pool[:9]), pool[:9]) },
	} {
		t.Run(name, func(t *testing.T) {
			dir, opt := t.TempDir(), store.DefaultOptions()
			opt.MinFree = 0
			s, err := store.Open([]store.Disk{{Dir: dir, FS: vfs.Disk{}}}, opt)
			must(t, err)
			defer func() { must(t, s.Close(ctx)) }()
			keep(t, s, block(1, 1), bytesFor(1, 3000))
			must(t, os.Truncate(dir+"/containers/0000000000000001.log", 5000))
			errAppend := appendTo(s)
			damage, _, err := s.Inspect(ctx, store.LogID{Container: 1}, false)
			switch {
			case errAppend == nil:
				t.Error("the append to the truncated log has succeeded, want an error")
			case err != nil:
				t.Errorf("Inspect: %v", err)
			case damage == "":
				t.Error("Inspect finds no damage in the truncated log")
			}
		})
	}
}

func TestInspectionReadsRecordsAndTheCheckpoint(t *testing.T) {
	for name, c := range map[string]struct {
		suffix         string
		offset         int64 // from the end, if it is negative
		damage, mended bool
	}{
		"payload, which the caller reads": {".log", 5000, false, false},
		"header":                          {".log", 4160 + 20, true, false},
		"table":                           {".log", 4160 + 65, true, false},
		"last mark":                       {".log", -20, true, false},
		"checkpoint":                      {".idx", -1, false, true},
		"checkpoint of an open container": {".idx", -1, false, true},
	} {
		t.Run(name, func(t *testing.T) {
			dir, opt := t.TempDir(), store.DefaultOptions()
			opt.MinFree = 0
			s, err := store.Open([]store.Disk{{Dir: dir, FS: vfs.Disk{}}}, opt)
			must(t, err)
			defer func() { must(t, s.Close(ctx)) }()
			keep(t, s, block(1, 1), bytesFor(1, 3001))
			if name == "checkpoint of an open container" {
				must(t, s.Close(ctx))
				s, err = store.Open([]store.Disk{{Dir: dir, FS: vfs.Disk{}}}, opt)
				must(t, err)
			} else {
				must(t, s.CloseContainer(ctx, 1))
			}
			path := dir + "/containers/0000000000000001" + c.suffix
			content, err := os.ReadFile(path)
			must(t, err)
			content[(c.offset+int64(len(content)))%int64(len(content))] ^= 1
			must(t, os.WriteFile(path, content, 0o600))
			damage, mended, err := s.Inspect(ctx, store.LogID{Container: 1}, true)
			switch {
			case err != nil:
				t.Errorf("Inspect: %v", err)
			case (damage != "") != c.damage:
				t.Errorf("got damage %q, want some: %t", damage, c.damage)
			case (mended != "") != c.mended:
				t.Errorf("mended %q, want something: %t", mended, c.mended)
			}
		})
	}
}
