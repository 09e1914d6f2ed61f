package store_test

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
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

// session records what was acknowledged before the first error.
type session struct {
	acked   map[uint64][]byte // local ids in container 1 and 2
	deleted map[uint64]bool
}

func sessionBlock(local uint64) *commonpb.BlockID { return block(local%2+1, local) }

func (x *session) run(fsys vfs.FS) error {
	x.acked, x.deleted = nil, nil
	s, err := openMem(fsys)
	if err != nil {
		return err
	}
	if err = x.work(s); err == nil {
		err = x.mend(s)
	}
	return errors.Join(err, s.Close(ctx))
}

// mend repairs the closed container in place, puts a block in quarantine, compacts, and creates
// a replica from scratch.
func (x *session) mend(s *store.Set) error {
	steps := []struct{ container, local uint64 }{{1, 8}, {1, 2}, {2, 9}}
	for i, step := range steps {
		if i == 2 { // removes container 2 and creates it again, as on another datanode
			if err := s.DeleteContainer(ctx, store.LogID{Container: 2}); err != nil {
				for _, local := range []uint64{1, 3, 5} {
					x.deleted[local] = false // the outcome is unknown
				}
				return err
			}
			for _, local := range []uint64{1, 3, 5} {
				delete(x.acked, local)
				x.deleted[local] = true
			}
		}
		r, err := s.Repair(ctx, store.LogID{Container: step.container}, unbounded)
		if err != nil {
			return err
		}
		if r.WritesNewLog() { // the container is unhealthy or missing
			blocks, err := r.Blocks(ctx, 0, 100)
			if err != nil {
				r.Abort()
				return err
			}
			for _, local := range slices.Sorted(maps.Keys(blocks)) {
				if err := r.Keep(ctx, local); err != nil {
					r.Abort()
					return err
				}
			}
		}
		data := bytesFor(step.local, int(step.local)*1000)
		if err := r.Put(ctx, stored(step.local, data), source(data)); err != nil {
			r.Abort()
			return err
		}
		if step.container == 1 {
			r.Quarantine(4)
		} else {
			r.EndQuarantine(4)
		}
		if err := r.Finish(ctx); err != nil {
			return err
		}
		x.acked[step.local] = data
		for _, dir := range []string{"/d1", "/d2"} {
			if _, err := s.Compact(ctx, dir, eager, unbounded); err != nil {
				return err
			}
		}
	}
	return nil
}

func (x *session) work(s *store.Set) error {
	x.acked, x.deleted = map[uint64][]byte{}, map[uint64]bool{}
	for local := uint64(1); local <= 6; local++ {
		data := bytesFor(local, int(local)*1000)
		if err := s.Write(ctx, commitReq(sessionBlock(local), 0, data, data), data); err != nil {
			return err
		}
		x.acked[local] = data
	}
	long := bytesFor(7, unit+5)
	if err := s.Write(ctx, chunkReq(sessionBlock(7), 0, long[:unit]), long[:unit]); err != nil {
		return err
	}
	if err := s.Write(ctx, commitReq(sessionBlock(7), unit, long[unit:], long), long[unit:]); err != nil {
		return err
	}
	x.acked[7] = long
	for _, local := range []uint64{6, 7} {
		data := x.acked[local]
		delete(x.acked, local)
		if err := s.Delete(ctx, []*commonpb.BlockID{sessionBlock(local)}); err != nil {
			x.acked[local] = data // the outcome is unknown; see check
			x.deleted[local] = false
			return err
		}
		x.deleted[local] = true
	}
	if err := s.Maintain(ctx, time.Now()); err != nil {
		return err
	}
	return s.CloseContainer(ctx, 1)
}

// check opens the remaining files without faults, and compares them with what was acknowledged.
func (x *session) check(t *testing.T, fsys vfs.FS) {
	t.Helper()
	s, err := openMem(fsys)
	must(t, err)
	defer func() { _ = s.Close(ctx) }()
	for local, data := range x.acked {
		got, err := verified(s, sessionBlock(local), 0, uint64(len(data)), uint64(commitReq(nil, 0, nil, data).BlockCrc32C))
		if _, tried := x.deleted[local]; tried && (errors.Is(err, ozerr.BlockNotFound) || errors.Is(err, ozerr.ContainerNotFound)) {
			continue
		}
		if err != nil {
			t.Fatalf("block %v: got error %v, want none", local, err)
		}
		if !bytes.Equal(got, data) {
			t.Fatalf("block %v: got %d bytes that differ from the %d wanted", local, len(got), len(data))
		}
	}
	for local, done := range x.deleted {
		if _, _, err := read(ctx, s, &dnpb.ReadRequest{Block: sessionBlock(local)}); done && err == nil {
			t.Fatalf("deleted block %d is back", local)
		}
	}
}

// TestEveryDiskOperationFails fails operation 0, 1, 2 … until a session succeeds, with each kind
// of error, and then simulates a power loss. Everything that was acknowledged must be there.
func TestEveryDiskOperationFails(t *testing.T) {
	testenv.Medium(t)
	for _, cause := range []error{syscall.EIO, syscall.ENOSPC, syscall.EDQUOT, syscall.EROFS}[:testenv.Cases(4)] {
		t.Run(cause.Error(), func(t *testing.T) {
			for n := 0; ; n++ {
				mem := vfstest.NewMem(0)
				fault := vfstest.NewFault(mem, vfstest.FailNth(n, cause))
				var x session
				err := x.run(fault)
				for seed := range testenv.Seeds(t, 3) {
					x.check(t, mem.Crash(rand.New(rand.NewPCG(seed, uint64(n)))))
				}
				x.check(t, mem)
				if err == nil && fault.Count() <= n {
					if n < 50 {
						t.Fatalf("a session took only %d operations", n)
					}
					return
				}
			}
		})
	}
}

// TestDamage flips a bit or truncates a file at a random offset, after a stop or a kill. Reads
// never return wrong bytes, no deleted block comes back, and damage to the data that the
// datanode itself relies on is reported.
func TestDamage(t *testing.T) {
	var lost, unhealthy int
	for seed := range testenv.Seeds(t, testenv.Cases(600)) {
		rng := rand.New(rand.NewPCG(seed, 99))
		mem := vfstest.NewMem(0)
		s, err := openMem(mem)
		must(t, err)
		var x session
		must(t, x.work(s))
		must(t, s.Maintain(ctx, time.Now()))
		after := mem.Kill()
		must(t, s.Close(ctx))
		stopped := rng.IntN(2) == 0
		if stopped {
			after = mem
		}
		what := damage(t, after, rng)
		s, err = openMem(after)
		must(t, err)
		missing := 0
		for local, data := range x.acked {
			got, err := verified(s, sessionBlock(local), 0, uint64(len(data)), uint64(commitReq(nil, 0, nil, data).BlockCrc32C))
			if err == nil && !bytes.Equal(got, data) {
				t.Fatalf("seed %d, %s: block %d has wrong bytes that pass their checksums", seed, what, local)
			}
			if errors.Is(err, ozerr.BlockNotFound) || errors.Is(err, ozerr.ContainerNotFound) {
				missing++
			}
			if err != nil {
				lost++
			}
		}
		for local := range x.deleted {
			if _, _, err := read(ctx, s, &dnpb.ReadRequest{Block: sessionBlock(local)}); err == nil && !strings.Contains(what, "idx") && !isUnhealthy(s) {
				t.Fatalf("seed %d, %s: deleted block %d is back", seed, what, local)
			}
		}
		if isUnhealthy(s) {
			unhealthy++
		} else if openLogCut := !stopped && strings.Contains(what, "2.log cut"); missing > 0 && !openLogCut {
			// A truncated open log looks like one after a power loss, unless a checkpoint (from
			// a close or a clean stop) has its length.
			t.Fatalf("seed %d, %s: %d blocks are missing and nothing is unhealthy", seed, what, missing)
		}
		_ = s.Close(ctx) // may fail for a damaged container
	}
	t.Logf("%d blocks lost, %d times unhealthy", lost, unhealthy)
	if lost == 0 {
		t.Fatal("the damage did no harm, so the test tests nothing: lost blocks: got 0, want at least 1")
	}
	if unhealthy == 0 {
		t.Fatal("the damage did no harm, so the test tests nothing: unhealthy containers: got 0, want at least 1")
	}
}

// onlyLog returns the path of the log of container 1.
func onlyLog(t *testing.T, mem *vfstest.Mem) string {
	t.Helper()
	for _, dir := range []string{"/d1/containers", "/d2/containers"} {
		if names, _ := mem.List(dir); len(names) > 0 {
			return dir + "/0000000000000001.log"
		}
	}
	t.Fatal("there is no log")
	return ""
}

// Synced records are damaged, another block is acknowledged, and the power fails before a mark or a checkpoint.
func TestDamageIsNotTakenForTheEndOfTheLog(t *testing.T) {
	testenv.Medium(t)
	const header, size = 4096, 200
	for name, harm := range map[string]func(rest []byte){
		"flipped bit": func(rest []byte) { rest[0] ^= 1 },
		"zeros":       func(rest []byte) { clear(rest[:min(512, len(rest))]) },
	} {
		for at := header; at < header+2*size; at++ {
			mem := vfstest.NewMem(0)
			s := memSet(t, mem)
			keep(t, s, block(1, 1), bytesFor(1, size))
			keep(t, s, block(1, 2), bytesFor(2, size))
			content, err := vfs.ReadFile(mem, onlyLog(t, mem), 1<<20)
			must(t, err)
			harm(content[at:])
			f, err := mem.OpenWrite(onlyLog(t, mem))
			must(t, err)
			_, err = f.WriteAt(content, 0)
			must(t, errors.Join(err, f.Close()))
			keep(t, s, block(1, 3), bytesFor(3, size))

			s = memSet(t, mem.Crash(rand.New(rand.NewPCG(testenv.Seed(t), uint64(at)))))
			holds(t, s, block(1, 3), bytesFor(3, size))
			if first(s.Reports(0))[0].Blocks != 3 && !isUnhealthy(s) {
				t.Fatalf("%s at %d: a healthy log lacks blocks", name, at)
			}
		}
	}
}

func isUnhealthy(s *store.Set) bool {
	reports, _, _ := s.Reports(0)
	for _, r := range reports {
		if r.State == dnpb.ContainerState_UNHEALTHY {
			return true
		}
	}
	return false
}

// damage damages one file and describes the damage.
func damage(t *testing.T, m *vfstest.Mem, rng *rand.Rand) string {
	t.Helper()
	var names []string
	for _, d := range []string{"/d1/containers", "/d2/containers"} {
		list, err := m.List(d)
		must(t, err)
		for _, n := range list {
			names = append(names, d+"/"+n)
		}
	}
	name := names[rng.IntN(len(names))]
	f, err := m.OpenWrite(name)
	must(t, err)
	size, err := f.Size()
	must(t, err)
	if size == 0 {
		return "nothing"
	}
	at := rng.Int64N(size)
	if rng.IntN(3) == 0 {
		must(t, f.Truncate(at))
		must(t, f.Sync())
		must(t, f.Close())
		return fmt.Sprintf("%s cut at %d of %d", name, at, size)
	}
	p := make([]byte, 1)
	_, err = f.ReadAt(p, at)
	must(t, err)
	p[0] ^= 1 << rng.IntN(8)
	_, err = f.WriteAt(p, at)
	must(t, err)
	must(t, f.Sync())
	must(t, f.Close())
	return fmt.Sprintf("%s flipped at %d of %d", name, at, size)
}

// TestGolden opens a data directory that version 1 wrote. Every later version must be able to.
// For a new version of the format, run it with MINI_OZONE_GOLDEN=write to create the directory
// again.
func TestGolden(t *testing.T) {
	golden := filepath.Join("testdata", "v1")
	if os.Getenv("MINI_OZONE_GOLDEN") == "write" {
		must(t, os.RemoveAll(golden))
		s, err := store.Open([]store.Disk{{Dir: golden, FS: vfs.Disk{}}}, store.DefaultOptions())
		must(t, err)
		var x session
		must(t, errors.Join(x.work(s), s.Close(ctx)))
	}
	dir := t.TempDir()
	must(t, os.CopyFS(dir, os.DirFS(golden)))
	s := openDisk(t, dir, store.DefaultOptions())
	for local := uint64(1); local <= 5; local++ {
		holds(t, s, sessionBlock(local), bytesFor(local, int(local)*1000))
	}
	holds(t, s, sessionBlock(6), nil)
	holds(t, s, sessionBlock(7), nil)
	for _, r := range first(s.Reports(0)) {
		want := dnpb.ContainerState_OPEN
		if r.Id == 1 {
			want = dnpb.ContainerState_CLOSED
		}
		if r.State != want {
			t.Errorf("container %d is %v", r.Id, r.State)
		}
	}
	if _, err := os.Stat(filepath.Join(dir, "containers", "0000000000000001.idx")); errors.Is(err, fs.ErrNotExist) {
		t.Error("no checkpoint in the golden directory")
	}
}

func first[A, B, C any](a A, _ B, _ C) A { return a }
