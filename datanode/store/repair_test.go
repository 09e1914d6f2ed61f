package store_test

import (
	"bytes"
	"context"
	"errors"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/datanode/store"
	"github.com/mini-ozone/mini-ozone/datanode/vfs"
	"github.com/mini-ozone/mini-ozone/datanode/vfs/vfstest"
	"github.com/mini-ozone/mini-ozone/internal/crc32c"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

func unbounded(context.Context, int) error { return nil }

// source returns a function that reads a block's bytes for Repair.Put.
func source(data []byte) func(uint64, int) ([]byte, error) {
	return func(off uint64, n int) ([]byte, error) { return data[off:][:n], nil }
}

func stored(local uint64, data []byte) store.Block {
	return store.Block{Local: local, Length: uint64(len(data)), CRC: crc32c.Sum(data)}
}

func begin(t testing.TB, s *store.Set, id uint64) *store.Repair {
	t.Helper()
	r, err := s.Repair(ctx, store.LogID{Container: id}, unbounded)
	must(t, err)
	return r
}

func keep(t testing.TB, s *store.Set, id *commonpb.BlockID, data []byte) {
	t.Helper()
	must(t, s.Write(ctx, commitReq(id, 0, data, data), data))
}

func reportOf(s *store.Set, id uint64) *dnpb.ContainerReport {
	reports, _, _ := s.Reports(0)
	for _, r := range reports {
		if r.Id == id {
			return r
		}
	}
	return nil
}

// The digest is compared between replicas of different versions: it must never change.
func TestContentDigest(t *testing.T) {
	a, b := memSet(t, vfstest.NewMem(0)), memSet(t, vfstest.NewMem(0))
	one, two := []byte("hello"), []byte("")
	keep(t, a, block(1, 1), one)
	keep(t, a, block(1, 2), two)
	keep(t, b, block(1, 2), two)
	keep(t, b, block(1, 3), two)
	keep(t, b, block(1, 1), one)
	if reportOf(a, 1).Content == reportOf(b, 1).Content {
		t.Fatal("containers with different blocks have the same digest")
	}
	must(t, b.Delete(ctx, []*commonpb.BlockID{block(1, 3)}))
	const want uint64 = 0xd0342fd4b0daf9a5
	x, y := reportOf(a, 1).Content, reportOf(b, 1).Content
	if x != y {
		t.Fatalf("digests: got %x and %x, want them equal", x, y)
	}
	if x != want {
		t.Fatalf("digest: got %x, want %x", x, want)
	}
}

// A new replica is invisible until it is complete. After a power loss it is either complete or missing.
func TestRepairBuilds(t *testing.T) {
	mem := vfstest.NewMem(0)
	s := memSet(t, mem)
	must(t, s.CloseContainer(ctx, 1)) // clients must not create it
	small, large := bytesFor(1, 100), bytesFor(2, 3*unit+9)
	r := begin(t, s, 1)
	if !r.WritesNewLog() {
		t.Fatal("the repair of a missing replica writes no new log")
	}
	if _, err := s.Repair(ctx, store.LogID{Container: 1}, unbounded); !errors.Is(err, ozerr.Unavailable) {
		t.Fatalf("a second repair: %v", err)
	}
	must(t, r.Put(ctx, stored(1, small), source(small)))
	must(t, r.Put(ctx, stored(2, large), source(large)))
	must(t, r.Put(ctx, stored(3, nil), source(nil)))
	must(t, r.Put(ctx, stored(4, small), source(small)))
	must(t, s.Delete(ctx, []*commonpb.BlockID{block(1, 4), block(1, 5)})) // also applies to the new log
	must(t, r.Put(ctx, stored(5, small), source(small)))
	wrong := stored(6, small)
	wrong.CRC ^= 1
	if err := r.Put(ctx, wrong, source(small)); !errors.Is(err, ozerr.ChecksumMismatch) {
		t.Fatalf("wrong bytes: %v", err)
	}
	if err := s.Write(ctx, commitReq(block(1, 9), 0, small, small), small); !errors.Is(err, ozerr.ContainerClosed) {
		t.Fatalf("a write meanwhile: %v", err)
	}
	for seed := range testenv.Seeds(t, 20) {
		half := memSet(t, mem.Crash(rand.New(rand.NewPCG(seed, 0))))
		if r := reportOf(half, 1); r != nil {
			t.Fatalf("half a replica: %v", r)
		}
	}
	holds(t, s, block(1, 1), nil)
	must(t, r.Finish(ctx))
	check := func(s *store.Set) {
		t.Helper()
		holds(t, s, block(1, 1), small)
		holds(t, s, block(1, 2), large)
		holds(t, s, block(1, 3), []byte{})
		for local := uint64(4); local <= 6; local++ {
			holds(t, s, block(1, local), nil)
		}
		got := reportOf(s, 1)
		if got.State != dnpb.ContainerState_CLOSED {
			t.Fatalf("state: got %v, want %v", got.State, dnpb.ContainerState_CLOSED)
		}
		if got.Blocks != 3 {
			t.Fatalf("blocks: got %v, want 3", got.Blocks)
		}
		if err := s.Write(ctx, commitReq(block(1, 9), 0, small, small), small); !errors.Is(err, ozerr.ContainerClosed) {
			t.Fatalf("a late write: %v", err)
		}
	}
	check(s)
	for seed := range testenv.Seeds(t, 20) {
		check(memSet(t, mem.Crash(rand.New(rand.NewPCG(seed, 1)))))
	}
}

// A container that is removed while it is created or rewritten does not come back.
func TestRemovedDuringARepair(t *testing.T) {
	for _, there := range []bool{false, true} {
		mem := vfstest.NewMem(0)
		s := memSet(t, mem)
		data := bytesFor(1, 100)
		if there {
			keep(t, s, block(1, 1), data)
			must(t, s.CloseContainer(ctx, 1))
		}
		r := begin(t, s, 1)
		must(t, r.Put(ctx, stored(1, data), source(data)))
		must(t, s.DeleteContainer(ctx, store.LogID{Container: 1}))
		if err := r.Finish(ctx); err == nil {
			t.Fatal("a repair of what was removed succeeded")
		}
		for _, s := range []*store.Set{s, memSet(t, mem.Kill())} {
			if r := reportOf(s, 1); r != nil {
				t.Fatalf("it is back: %v", r)
			}
		}
	}
}

// rot flips a bit of what in every log that contains it.
func rot(t testing.TB, m *vfstest.Mem, what []byte) {
	t.Helper()
	n := 0
	for _, d := range []string{"/d1/containers", "/d2/containers"} {
		names, _ := m.List(d) // the set may have one disk only
		for _, name := range names {
			if !strings.HasSuffix(name, ".log") {
				continue
			}
			b, err := vfs.ReadFile(m, d+"/"+name, 1<<30)
			must(t, err)
			at := bytes.Index(b, what)
			if at < 0 {
				continue
			}
			f, err := m.OpenWrite(d + "/" + name)
			must(t, err)
			_, err = f.WriteAt([]byte{what[0] ^ 0x40}, int64(at))
			must(t, errors.Join(err, f.Sync(), f.Close()))
			n++
		}
	}
	if n == 0 {
		t.Fatal("no file has the bytes that the test wants to damage")
	}
}

// A bad block is repaired in place, and stays good after every kind of restart. The container is
// never unhealthy because of it.
func TestRepairReplaces(t *testing.T) {
	for _, closed := range []bool{false, true} {
		mem := vfstest.NewMem(0)
		s := memSet(t, mem)
		small, large, other := bytesFor(1, 5000), bytesFor(2, 2*unit+9), bytesFor(3, 100)
		keep(t, s, block(1, 1), small)
		keep(t, s, block(1, 2), large)
		keep(t, s, block(1, 3), other)
		if closed {
			must(t, s.CloseContainer(ctx, 1))
		}
		before := reportOf(s, 1)
		rot(t, mem, small[10:60])
		rot(t, mem, large[unit+5:unit+60])
		r := begin(t, s, 1)
		for local, data := range map[uint64][]byte{1: small, 2: large, 3: other} {
			err := r.Verify(ctx, local)
			if (local == 3) != (err == nil) {
				t.Fatalf("verifying block %d: %v", local, err)
			}
			if err != nil {
				must(t, r.Put(ctx, stored(local, data), source(data)))
			}
		}
		must(t, r.Finish(ctx))
		must(t, s.Maintain(ctx, time.Now()))
		check := func(s *store.Set) {
			t.Helper()
			holds(t, s, block(1, 1), small)
			holds(t, s, block(1, 2), large)
			holds(t, s, block(1, 3), other)
			got := reportOf(s, 1)
			switch {
			case got.State != before.State:
				t.Fatalf("state: got %v, want %v", got.State, before.State)
			case got.Content != before.Content:
				t.Fatalf("digest: got %v, want %v", got.Content, before.Content)
			case got.UsedBytes != before.UsedBytes:
				t.Fatalf("used bytes: got %v, want %v", got.UsedBytes, before.UsedBytes)
			}
		}
		check(s)
		for seed := range testenv.Seeds(t, 20) {
			check(memSet(t, mem.Crash(rand.New(rand.NewPCG(seed, 1)))))
		}
		must(t, s.Close(ctx))
		check(memSet(t, mem))
	}
}

// Blocks in quarantine survive restarts, do not count as live, and can be read. A block leaves
// quarantine when a repair takes it out, or when it expires.
func TestQuarantine(t *testing.T) {
	mem := vfstest.NewMem(0)
	now := time.Unix(1_000_000, 0)
	clock := func() time.Time { return now }
	s, err := openMemAt(mem, clock)
	must(t, err)
	defer func() { _ = s.Close(ctx) }() // the test may have closed it
	data := bytesFor(1, 100)
	for local := uint64(1); local <= 3; local++ {
		keep(t, s, block(1, local), data)
	}
	digest := reportOf(s, 1).Content
	keep(t, s, block(1, 4), data)
	must(t, s.CloseContainer(ctx, 1))
	r := begin(t, s, 1)
	r.Quarantine(4)
	r.Quarantine(77) // does not exist
	must(t, r.Finish(ctx))
	aside := func(blocks, aside uint64) {
		t.Helper()
		switch got := reportOf(s, 1); {
		case got.Blocks != blocks:
			t.Fatalf("live blocks: got %v, want %v", got.Blocks, blocks)
		case got.Quarantined != aside:
			t.Fatalf("blocks in quarantine: got %v, want %v", got.Quarantined, aside)
		case (blocks == 3) != (got.Content == digest):
			t.Fatalf("digest of %d blocks: got %x, want %x exactly with 3 blocks", blocks, got.Content, digest)
		}
		list, err := s.List(ctx, &dnpb.ListBlocksRequest{Container: 1})
		if err != nil {
			t.Fatalf("List: got error %v, want none", err)
		}
		if len(list.Blocks) != int(blocks) {
			t.Fatalf("listed blocks: got %v, want %v", len(list.Blocks), int(blocks))
		}
		holds(t, s, block(1, 4), data)
	}
	again := func(m *vfstest.Mem) {
		t.Helper()
		must(t, s.Close(ctx))
		mem = m
		s, err = openMemAt(mem, clock)
		must(t, err)
	}
	aside(3, 1)
	again(mem.Crash(rand.New(rand.NewPCG(testenv.Seed(t), 1))))
	aside(3, 1)
	r = begin(t, s, 1)
	r.EndQuarantine(4)
	must(t, r.Finish(ctx))
	aside(4, 0)
	r = begin(t, s, 1)
	r.Quarantine(4)
	must(t, r.Finish(ctx))
	now = now.Add(3 * 24 * time.Hour)
	again(mem.Kill())
	r = begin(t, s, 1)
	r.Quarantine(4) // must not extend the time in quarantine
	must(t, r.Finish(ctx))
	must(t, s.Delete(ctx, []*commonpb.BlockID{block(1, 1), block(1, 2), block(1, 3)}))
	must(t, s.Maintain(ctx, now))
	switch got := reportOf(s, 1); {
	case got == nil:
		t.Fatal("the container was removed, although it has a block in quarantine")
	case got.Blocks != 0:
		t.Fatalf("live blocks: got %d, want 0", got.Blocks)
	case got.Quarantined != 1:
		t.Fatalf("blocks in quarantine: got %d, want 1", got.Quarantined)
	}
	holds(t, s, block(1, 4), data)
	now = now.Add(4 * 24 * time.Hour)
	must(t, s.Maintain(ctx, now))
	if got := reportOf(s, 1); got != nil {
		t.Fatalf("after its time: %v", got)
	}
	again(mem.Kill())
	if names, _ := mem.List("/d1/containers"); strings.Contains(strings.Join(names, " "), ".quar") {
		t.Fatalf("left behind: %q", names)
	}
}

var eager = store.Compaction{MinDead: 1, Ratio: 0.01}

// compactAll compacts both disks.
func compactAll(s *store.Set) (freed int64, err error) {
	for _, dir := range []string{"/d1", "/d2"} {
		n, cerr := s.Compact(ctx, dir, eager, unbounded)
		freed, err = freed+n, errors.Join(err, cerr)
	}
	return freed, err
}

// Compaction frees the space of deleted blocks. It loses no blocks, and keeps the list of
// deleted ones. A container with a bad block is not changed.
func TestCompact(t *testing.T) {
	mem := vfstest.NewMem(0)
	s := memSet(t, mem)
	left := map[uint64][]byte{}
	var gone []*commonpb.BlockID
	for local := uint64(1); local <= 100; local++ {
		data := bytesFor(local, 3000)
		if local == 50 {
			data = bytesFor(local, 2*unit+5)
		}
		keep(t, s, block(1, local), data)
		if local%10 == 0 {
			left[local] = data
		} else {
			gone = append(gone, block(1, local))
		}
	}
	must(t, s.Delete(ctx, gone))
	if n, err := compactAll(s); err != nil {
		t.Fatalf("compaction with an open container: got error %v, want none", err)
	} else if n != 0 {
		t.Fatalf("compaction with an open container: bytes freed: got %v, want 0", n)
	}
	must(t, s.CloseContainer(ctx, 1))
	r := begin(t, s, 1)
	r.Quarantine(20)
	must(t, r.Finish(ctx))
	must(t, s.Maintain(ctx, time.Now()))
	before := reportOf(s, 1)
	rot(t, mem, left[30][100:200])
	if n, err := compactAll(s); n != 0 {
		t.Fatalf("with a bad block: bytes freed: got %v, want 0", n)
	} else if !errors.Is(err, ozerr.ChecksumMismatch) {
		t.Fatalf("with a bad block: got error %v, want %v", err, ozerr.ChecksumMismatch)
	}
	r = begin(t, s, 1)
	must(t, r.Put(ctx, stored(30, left[30]), source(left[30])))
	must(t, r.Finish(ctx))
	freed, err := compactAll(s)
	if err != nil {
		t.Fatalf("compaction: got error %v, want none", err)
	}
	if freed < 80*3000 {
		t.Fatalf("bytes freed: got %v, want at least %v", freed, 80*3000)
	}
	check := func(s *store.Set) {
		t.Helper()
		for local, data := range left {
			holds(t, s, block(1, local), data)
		}
		for _, id := range gone {
			holds(t, s, id, nil)
		}
		got := reportOf(s, 1)
		switch {
		case got.State != before.State:
			t.Fatalf("state: got %v, want %v", got.State, before.State)
		case got.Content != before.Content:
			t.Fatalf("digest: got %v, want %v", got.Content, before.Content)
		case got.Blocks != before.Blocks:
			t.Fatalf("live blocks: got %v, want %v", got.Blocks, before.Blocks)
		case got.Quarantined != 1:
			t.Fatalf("blocks in quarantine: got %d, want 1", got.Quarantined)
		}
		if got.DiskBytes > before.DiskBytes-uint64(freed)/2 {
			t.Fatalf("%v, before %v, %d freed", got, before, freed)
		}
		x := bytesFor(1, 100)
		r := begin(t, s, 1)
		must(t, r.Put(ctx, stored(gone[0].Local, x), source(x)))
		must(t, r.Finish(ctx))
		holds(t, s, gone[0], nil)
	}
	check(s)
	for seed := range testenv.Seeds(t, 10) {
		check(memSet(t, mem.Crash(rand.New(rand.NewPCG(seed, 1)))))
	}
	if n, err := compactAll(s); n != 0 && err == nil && n > 100 {
		t.Fatalf("compacted again: %d", n)
	}
}

func TestDamageIsRepairedOnAFullDisk(t *testing.T) {
	mem, data := vfstest.NewMem(12<<20), bytesFor(1, 50_000)
	open := func() *store.Set {
		s, err := store.Open([]store.Disk{{Dir: "/d1", FS: mem}}, store.DefaultOptions())
		must(t, err)
		return s
	}
	s := open()
	keep(t, s, block(1, 1), data)
	keep(t, s, block(2, 1), data)
	must(t, errors.Join(s.CloseContainer(ctx, 1), s.CloseContainer(ctx, 2), s.Close(ctx)))
	must(t, vfs.WriteFile(mem, "/d1/containers/0000000000000002.bad", []byte("suspect: damage")))
	s = open()
	defer func() { must(t, s.Close(ctx)) }()
	must(t, vfs.WriteFile(mem, "/other", bytes.Repeat([]byte{1}, int(s.Disks()[0].Remaining))))

	for id := uint64(1); id <= 2; id++ {
		r := begin(t, s, id)
		must(t, errors.Join(r.Put(ctx, stored(1, data), source(data)), r.Finish(ctx)))
		holds(t, s, block(id, 1), data)
		if got, want := r.WritesNewLog(), id == 2; got != want {
			t.Errorf("container %v: WritesNewLog: got %v, want %v", id, got, want)
		} else if state := reportOf(s, id).State; state != dnpb.ContainerState_CLOSED {
			t.Errorf("container %v: state after the repair: got %v, want %v", id, state, dnpb.ContainerState_CLOSED)
		}
	}
	r := begin(t, s, 1)
	defer r.Abort()
	if err := r.Put(ctx, stored(2, data), source(data)); !errors.Is(err, ozerr.DiskFull) {
		t.Errorf("a block that replaces nothing has used the reserve: %v", err)
	}
}

func TestARewriteBeginsOnlyIfItFits(t *testing.T) {
	mem, data := vfstest.NewMem(12<<20), bytesFor(1, 1<<20)
	disks := []store.Disk{{Dir: "/d1", FS: mem}}
	s, err := store.Open(disks, store.DefaultOptions())
	must(t, err)
	keep(t, s, block(1, 1), data)
	must(t, errors.Join(s.CloseContainer(ctx, 1), s.Close(ctx)))
	must(t, vfs.WriteFile(mem, "/d1/containers/0000000000000001.bad", []byte("suspect: damage")))
	s, err = store.Open(disks, store.DefaultOptions())
	must(t, err)
	defer func() { must(t, s.Close(ctx)) }()
	must(t, vfs.WriteFile(mem, "/other", bytes.Repeat([]byte{1}, int(s.Disks()[0].Remaining))))
	if _, err := s.Repair(ctx, store.LogID{Container: 1}, nil); !errors.Is(err, ozerr.DiskFull) {
		t.Fatalf("a rewrite without space: %v", err)
	}
	must(t, mem.Remove("/other"))
	r := begin(t, s, 1)
	must(t, errors.Join(r.Keep(ctx, 1), r.Finish(ctx)))
	holds(t, s, block(1, 1), data)
}
