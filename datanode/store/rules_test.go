package store_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync"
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

// TestWriteRules checks the rules of dnpb.WriteRequest, request by request.
func TestWriteRules(t *testing.T) {
	b := block(1, 10)
	two := bytesFor(1, 2*unit)
	odd := bytesFor(2, 1000)
	other := bytesFor(3, 1000)
	type step struct {
		req  *dnpb.WriteRequest
		data []byte
		want ozerr.Code // "" for success
	}
	with := func(r *dnpb.WriteRequest, change func(*dnpb.WriteRequest)) *dnpb.WriteRequest {
		change(r)
		return r
	}
	seal := func(n int) *dnpb.WriteRequest {
		return with(commitReq(b, 0, nil, two[:n]), func(r *dnpb.WriteRequest) { r.Truncate = true })
	}
	first, second := chunkReq(b, 0, two[:unit]), chunkReq(b, unit, two[unit:])
	for _, c := range []struct {
		name  string
		steps []step
		holds []byte // the final content of the block; nil: it does not exist
	}{
		{"one chunk with commit", []step{{commitReq(b, 0, odd, odd), odd, ""}}, odd},
		{"empty block", []step{{commitReq(b, 0, nil, nil), nil, ""}}, []byte{}},
		{"chunks, then commit with the last", []step{
			{first, two[:unit], ""}, {commitReq(b, unit, two[unit:], two), two[unit:], ""}}, two},
		{"chunks, then commit alone", []step{
			{first, two[:unit], ""}, {second, two[unit:], ""}, {commitReq(b, 2*unit, nil, two), nil, ""}}, two},
		{"uncommitted is not visible", []step{{first, two[:unit], ""}}, nil},
		{"last chunk again", []step{
			{first, two[:unit], ""}, {first, two[:unit], ""}, {second, two[unit:], ""}, {second, two[unit:], ""},
			{commitReq(b, unit, two[unit:], two), two[unit:], ""}}, two},
		{"commit again", []step{
			{commitReq(b, 0, odd, odd), odd, ""}, {commitReq(b, 0, odd, odd), odd, ""}}, odd},
		{"commit of other bytes", []step{
			{commitReq(b, 0, odd, odd), odd, ""}, {commitReq(b, 0, other, other), other, ozerr.BlockConflict}}, odd},
		{"chunk for a committed block", []step{
			{commitReq(b, 0, odd, odd), odd, ""}, {chunkReq(b, 1000, odd), odd, ozerr.BlockConflict}}, odd},
		{"other bytes at the same offset", []step{
			{chunkReq(b, 0, odd), odd, ""}, {chunkReq(b, 0, other), other, ozerr.BlockConflict}}, nil},
		{"gap", []step{{first, two[:unit], ""}, {chunkReq(b, 2*unit, odd), odd, ozerr.InvalidRequest}}, nil},
		{"nothing before", []step{{second, two[unit:], ozerr.BlockNotFound}}, nil},
		{"chunk after a partial unit", []step{
			{chunkReq(b, 0, odd), odd, ""}, {chunkReq(b, 1000, odd), odd, ozerr.InvalidRequest}}, nil},
		{"wrong checksum of the chunk", []step{
			{with(commitReq(b, 0, odd, odd), func(r *dnpb.WriteRequest) { r.Crc32C ^= 1 }), odd, ozerr.ChecksumMismatch}}, nil},
		{"wrong checksum of the block", []step{
			{with(commitReq(b, 0, odd, odd), func(r *dnpb.WriteRequest) { r.BlockCrc32C ^= 1 }), odd, ozerr.ChecksumMismatch},
			{commitReq(b, 0, odd, odd), odd, ""}}, odd},
		{"wrong length of the block", []step{
			{with(commitReq(b, 0, odd, odd), func(r *dnpb.WriteRequest) { r.BlockLength++ }), odd, ozerr.BlockConflict}}, nil},
		{"seal on a unit", []step{{first, two[:unit], ""}, {second, two[unit:], ""}, {seal(unit), nil, ""}}, two[:unit]},
		{"seal inside a unit", []step{{first, two[:unit], ""}, {second, two[unit:], ""}, {seal(unit + 77), nil, ""}}, two[:unit+77]},
		{"seal to nothing", []step{{first, two[:unit], ""}, {seal(0), nil, ""}}, []byte{}},
		{"seal beyond what is there", []step{{first, two[:unit], ""}, {seal(2 * unit), nil, ozerr.BlockConflict}}, nil},
		{"seal of nothing known", []step{{seal(unit), nil, ozerr.BlockNotFound}}, nil},
		{"seal again", []step{{first, two[:unit], ""}, {seal(99), nil, ""}, {seal(99), nil, ""}}, two[:99]},
		{"neither bytes nor commit", []step{{chunkReq(b, 0, nil), nil, ozerr.InvalidArgument}}, nil},
		{"id 0", []step{{commitReq(block(1, 0), 0, odd, odd), odd, ozerr.InvalidArgument},
			{commitReq(block(0, 1), 0, odd, odd), odd, ozerr.InvalidArgument}, {commitReq(nil, 0, odd, odd), odd, ozerr.InvalidArgument}}, nil},
		{"chunk too large", []step{{commitReq(b, 0, make([]byte, 4<<20+1), nil), make([]byte, 4<<20+1), ozerr.InvalidArgument}}, nil},
		{"absurd offset", []step{{chunkReq(b, -1, odd), odd, ozerr.InvalidArgument}}, nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := memSet(t, vfstest.NewMem(0))
			for i, st := range c.steps {
				if err := s.Write(ctx, st.req, st.data); ozerr.CodeOf(err) != st.want {
					t.Fatalf("step %d: %v, want %q", i, err, st.want)
				}
			}
			holds(t, s, b, c.holds)
		})
	}
}

// holds checks the content of a block; nil means that it does not exist.
func holds(t *testing.T, s *store.Set, id *commonpb.BlockID, want []byte) {
	t.Helper()
	var crc uint64
	if want != nil {
		crc = uint64(commitReq(id, 0, nil, want).BlockCrc32C)
	}
	got, err := verified(s, id, 0, uint64(len(want)), crc)
	if want == nil {
		if !errors.Is(err, ozerr.BlockNotFound) && !errors.Is(err, ozerr.ContainerNotFound) {
			t.Fatalf("block is there: %v", err)
		}
		return
	}
	if err != nil {
		t.Fatalf("reading the block: got error %v, want none", err)
	}
	if !bytes.Equal(got, want) {
		t.Fatalf("reading the block: got %d bytes that differ from the %d wanted", len(got), len(want))
	}
}

func TestReadRules(t *testing.T) {
	s := memSet(t, vfstest.NewMem(0))
	const length = 3*unit + 10
	data := bytesFor(4, length)
	b := block(1, 1)
	for off := 0; off < length; off += unit {
		piece := data[off:min(off+unit, length)]
		req := chunkReq(b, off, piece)
		if off+len(piece) == length {
			req = commitReq(b, off, piece, data)
		}
		if err := s.Write(ctx, req, piece); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct {
		off, n, from, to uint64
		want             ozerr.Code
	}{
		{0, 1, 0, unit, ""},
		{unit - 1, 2, 0, 2 * unit, ""},
		{unit, unit, unit, 2 * unit, ""},
		{3*unit + 5, 1, 3 * unit, length, ""},
		{0, length, 0, length, ""},
		{0, 1 << 62, 0, length, ""}, // up to the end
		{5, 0, 0, 0, ""},
		{length, 10, 3 * unit, 3 * unit, ""},
		{length + 1, 1, 0, 0, ozerr.InvalidArgument},
		{1 << 63, 1 << 63, 0, 0, ozerr.InvalidArgument},
	} {
		t.Run(fmt.Sprintf("%d+%d", c.off, c.n), func(t *testing.T) {
			resp, p, err := read(ctx, s, &dnpb.ReadRequest{Block: b, Offset: c.off, Length: c.n})
			if ozerr.CodeOf(err) != c.want {
				t.Fatalf("%v, want %q", err, c.want)
			}
			if err != nil {
				return
			}
			switch {
			case resp.PayloadOffset != c.from:
				t.Fatalf("offset: got %v, want %v", resp.PayloadOffset, c.from)
			case !bytes.Equal(p, data[c.from:c.to]):
				t.Fatalf("the %d bytes of the payload differ from bytes %d to %d", len(p), c.from, c.to)
			case resp.BlockLength != length:
				t.Fatalf("block length: got %v, want %v", resp.BlockLength, length)
			case resp.Unit != unit:
				t.Fatalf("unit: got %v, want %v", resp.Unit, unit)
			}
			if want := (len(p) + unit - 1) / unit; len(resp.Checksums) != want {
				t.Errorf("%d checksums, want %d", len(resp.Checksums), want)
			}
		})
	}
}

func TestClosedContainer(t *testing.T) {
	mem := vfstest.NewMem(0)
	s := memSet(t, mem)
	data := bytesFor(1, 100)
	write := func(id *commonpb.BlockID) error { return s.Write(ctx, commitReq(id, 0, data, data), data) }
	if err := write(block(1, 1)); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(s.CloseContainer(ctx, 1), s.CloseContainer(ctx, 1), s.CloseContainer(ctx, 9)); err != nil {
		t.Fatal(err)
	}
	check := func() {
		t.Helper()
		for _, id := range []*commonpb.BlockID{block(1, 3), block(9, 1)} {
			if err := write(id); !errors.Is(err, ozerr.ContainerClosed) {
				t.Fatalf("write of %v: %v", id, err)
			}
		}
		if err := write(block(1, 1)); err != nil {
			t.Fatalf("repeated commit: %v", err)
		}
		holds(t, s, block(1, 1), data)
	}
	check()
	if err := s.Close(ctx); err != nil {
		t.Fatal(err)
	}
	s = memSet(t, mem)
	check()
	if err := s.Delete(ctx, []*commonpb.BlockID{block(1, 1)}); err != nil {
		t.Fatal(err)
	}
	if names, err := mem.List("/d1/containers"); err != nil {
		t.Fatalf("List: got error %v, want none", err)
	} else if len(names) > 2 {
		t.Fatalf("an empty closed container is still there: got %q, want at most 2 names", names)
	}
	if r, _, full := s.Reports(1 << 40); full {
		t.Fatal("got a full report, want a partial one")
	} else if len(r) != 0 {
		t.Fatalf("reports: got %v, want none", r)
	}
	if r, _, full := s.Reports(1); !full {
		t.Fatal("after a removal: got a partial report, want a full one")
	} else if len(r) != 0 {
		t.Fatalf("after a removal: reports: got %v, want none", r)
	}
	if err := write(block(1, 5)); !errors.Is(err, ozerr.ContainerClosed) {
		t.Fatalf("a removed container came back: %v", err)
	}
}

func TestEmptyContainerIsRemovedWhenItCloses(t *testing.T) {
	s := memSet(t, vfstest.NewMem(0))
	data := bytesFor(1, 100)
	must(t, s.Write(ctx, commitReq(block(1, 1), 0, data, data), data))
	must(t, s.Delete(ctx, []*commonpb.BlockID{block(1, 1)}))
	must(t, s.CloseContainer(ctx, 1))
	if r, _, _ := s.Reports(0); len(r) != 0 {
		t.Fatalf("reports %v", r)
	}
	must(t, s.CloseContainer(ctx, 1)) // the order is repeated
	must(t, s.Delete(ctx, []*commonpb.BlockID{block(1, 1)}))
	if err := s.Write(ctx, commitReq(block(1, 2), 0, data, data), data); !errors.Is(err, ozerr.ContainerClosed) {
		t.Fatal(err)
	}
}

func TestIdleBlocksAreForgotten(t *testing.T) {
	s := memSet(t, vfstest.NewMem(0))
	data := bytesFor(1, unit)
	if err := s.Write(ctx, chunkReq(block(1, 1), 0, data), data); err != nil {
		t.Fatal(err)
	}
	if err := s.Maintain(ctx, time.Now()); err != nil {
		t.Fatal(err)
	}
	next := chunkReq(block(1, 1), unit, data)
	if err := s.Write(ctx, next, data); err != nil {
		t.Fatalf("forgotten too early: %v", err)
	}
	if err := s.Maintain(ctx, time.Now().Add(time.Hour)); err != nil {
		t.Fatal(err)
	}
	if err := s.Write(ctx, chunkReq(block(1, 1), 2*unit, data), data); !errors.Is(err, ozerr.BlockNotFound) {
		t.Fatalf("not forgotten: %v", err)
	}
}

func TestFullDisk(t *testing.T) {
	mem := vfstest.NewMem(200_000)
	s := memSet(t, mem)
	data := bytesFor(1, 10_000)
	n := uint64(0)
	var err error
	for err == nil && n < 100 {
		n++
		err = s.Write(ctx, commitReq(block(1, n), 0, data, data), data)
	}
	if !errors.Is(err, ozerr.DiskFull) {
		t.Fatalf("after %d blocks: %v", n, err)
	}
	mem.SetCapacity(0)
	if err := s.Write(ctx, commitReq(block(1, n), 0, data, data), data); err != nil {
		t.Fatalf("with space again: %v", err)
	}
	for i := uint64(1); i <= n; i++ {
		holds(t, s, block(1, i), data)
	}
}

func TestDatanodesOnOneDiskKeepOneReserve(t *testing.T) {
	const capacity = 12 << 20
	mem := vfstest.NewMem(capacity)
	var sets []*store.Set
	for _, dir := range []string{"/a", "/b", "/c"} {
		s, err := store.Open([]store.Disk{{Dir: dir, FS: mem}}, store.DefaultOptions())
		must(t, err)
		defer func() { must(t, s.Close(ctx)) }()
		sets = append(sets, s)
	}
	must(t, vfs.WriteFile(mem, "/other", bytes.Repeat([]byte{1}, 10<<20)))
	for _, s := range sets {
		testenv.Eventually(t, "the datanode knows its space", func() bool { return s.Disks()[0].Remaining <= 1<<20 })
	}
	data := bytesFor(1, 50_000)
	for n := range uint64(60) {
		if err := sets[n%3].Write(ctx, commitReq(block(1, n+1), 0, data, data), data); !errors.Is(err, ozerr.DiskFull) {
			must(t, err)
		}
	}
	usage, err := mem.Usage("/")
	must(t, err)
	if usage.Free < 900<<10 {
		t.Errorf("%d bytes are free, want about the reserve of 1 MiB", usage.Free)
	}
}

// The disk may become full in the middle of a write, although there seemed to be enough space.
func TestFullInTheMiddleOfAWrite(t *testing.T) {
	mem := vfstest.NewMem(0)
	fault := vfstest.NewFault(mem, nil)
	s := memSet(t, fault)
	data := bytesFor(1, unit)
	must(t, s.Write(ctx, commitReq(block(1, 1), 0, data, data), data))
	fault.SetHook(vfstest.FailKind(vfstest.OpWrite, syscall.ENOSPC))
	if err := s.Write(ctx, commitReq(block(1, 2), 0, data, data), data); !errors.Is(err, ozerr.DiskFull) {
		t.Fatal(err)
	}
	fault.SetHook(nil)
	must(t, s.Write(ctx, commitReq(block(1, 2), 0, data, data), data))
	must(t, s.Close(ctx))
	s = memSet(t, mem)
	holds(t, s, block(1, 1), data)
	holds(t, s, block(1, 2), data)
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// A disk that fails is isolated. The other one stays in use.
func TestFailedDisk(t *testing.T) {
	mem := vfstest.NewMem(0)
	bad := vfstest.NewFault(mem, nil)
	opt := store.DefaultOptions()
	opt.MinFree = 0
	s, err := store.Open([]store.Disk{{Dir: "/bad", FS: bad}, {Dir: "/good", FS: mem}}, opt)
	must(t, err)
	defer func() { _ = s.Close(ctx) }() // may fail on the bad disk
	data := bytesFor(1, 100)
	for c := uint64(1); c <= 20; c++ { // some on each disk
		must(t, s.Write(ctx, commitReq(block(c, 1), 0, data, data), data))
	}
	bad.SetHook(vfstest.FailKind(vfstest.OpSync, syscall.EIO))
	failed := 0
	for c := uint64(1); c <= 20; c++ {
		if err := s.Write(ctx, commitReq(block(c, 2), 0, data, data), data); err != nil {
			failed++
			if !errors.Is(err, ozerr.DiskFailed) {
				t.Fatal(err)
			}
		}
	}
	bad.SetHook(nil) // a sync that would succeed now proves nothing
	unhealthy := 0
	reports, _, _ := s.Reports(0)
	for _, r := range reports {
		if r.State == dnpb.ContainerState_UNHEALTHY {
			unhealthy++
			if err := s.Write(ctx, commitReq(block(r.Id, 3), 0, data, data), data); !errors.Is(err, ozerr.DiskFailed) {
				t.Fatalf("an unhealthy container takes writes: %v", err)
			}
		}
		holds(t, s, block(r.Id, 1), data)
	}
	switch {
	case failed == 0 || failed == 20:
		t.Fatalf("%d of 20 writes failed, want some but not all", failed)
	case unhealthy != failed:
		t.Fatalf("unhealthy containers: got %v, want %v", unhealthy, failed)
	}
	for c := uint64(30); c < 40; c++ {
		must(t, s.Write(ctx, commitReq(block(c, 1), 0, data, data), data))
	}
	d := s.Disks()
	if !d[0].Failed {
		t.Fatalf("disk 0: got %v, want it failed", d[0])
	}
	if d[1].Failed {
		t.Fatalf("disk 1: got %v, want it not failed", d[1])
	}
}

// A frozen disk delays callers only until their deadline.
func TestFrozenDisk(t *testing.T) {
	fault := vfstest.NewFault(vfstest.NewMem(0), nil)
	s := memSet(t, fault)
	data := bytesFor(1, 100)
	must(t, s.Write(ctx, commitReq(block(1, 1), 0, data, data), data))
	thaw := make(chan struct{})
	fault.SetHook(func(op vfstest.Op) error {
		if op.Kind == vfstest.OpSync {
			<-thaw
		}
		return nil
	})
	short, cancel := context.WithTimeout(ctx, 20*time.Millisecond)
	defer cancel()
	if err := s.Write(short, commitReq(block(1, 2), 0, data, data), data); !errors.Is(err, ozerr.Timeout) {
		t.Fatal(err)
	}
	holds(t, s, block(1, 1), data)
	close(thaw)
	must(t, s.Write(ctx, commitReq(block(1, 2), 0, data, data), data))
	holds(t, s, block(1, 2), data)
}

// TestConcurrent writes, reads, lists and deletes concurrently. Readers get the right bytes or no block.
func TestConcurrent(t *testing.T) {
	testenv.Medium(t)
	s := openDisk(t, t.TempDir(), store.DefaultOptions())
	const writers, each = 8, 60
	var wg sync.WaitGroup
	for w := range uint64(writers) {
		wg.Go(func() {
			for i := range uint64(each) {
				local := w*1000 + i + 1
				id := block(i%3+1, local)
				data := bytesFor(local, 5000+int(local%3)*unit)
				if err := s.Write(ctx, commitReq(id, 0, data, data), data); err != nil {
					t.Error(err)
					return
				}
				var inner sync.WaitGroup
				inner.Go(func() {
					for range 3 {
						got, err := verified(s, id, 0, uint64(len(data)), uint64(commitReq(id, 0, nil, data).BlockCrc32C))
						if err != nil && !errors.Is(err, ozerr.BlockNotFound) {
							t.Errorf("%v: got error %v, want none or %v", id, err, ozerr.BlockNotFound)
						} else if err == nil && !bytes.Equal(got, data) {
							t.Errorf("%v: got %d bytes that differ from the %d wanted", id, len(got), len(data))
						}
					}
				})
				if i%2 == 0 {
					if err := s.Delete(ctx, []*commonpb.BlockID{id}); err != nil {
						t.Error(err)
					}
				}
				s.Reports(0)
				if _, err := s.List(ctx, &dnpb.ListBlocksRequest{Container: id.Container}); err != nil {
					t.Error(err)
				}
				inner.Wait()
			}
		})
	}
	wg.Wait()
	total := uint64(0)
	reports, _, _ := s.Reports(0)
	for _, r := range reports {
		total += r.Blocks
	}
	if total != writers*each/2 {
		t.Fatalf("%d blocks, want %d", total, writers*each/2)
	}
}
