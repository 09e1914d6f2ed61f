package store_test

import (
	"bytes"
	"slices"
	"testing"

	"github.com/mini-ozone/mini-ozone/datanode/store"
	"github.com/mini-ozone/mini-ozone/datanode/vfs"
	"github.com/mini-ozone/mini-ozone/datanode/vfs/vfstest"
	"github.com/mini-ozone/mini-ozone/internal/crc32c"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// Bytes in the page cache are read into the caller's memory. If that is too small, or the file
// system cannot tell what is cached, other memory is used.
func TestReadIntoMemory(t *testing.T) {
	dir := t.TempDir()
	s, err := store.Open([]store.Disk{{Dir: dir, FS: vfs.Disk{}}}, store.DefaultOptions())
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close(ctx)
	for local, size := range []int{100, unit, 2*unit + 5} {
		data, id := bytesFor(uint64(local), size), block(1, uint64(local+1))
		if err := s.Write(ctx, commitReq(id, 0, data, data), data); err != nil {
			t.Fatal(err)
		}
		for _, memSize := range []int{0, size - 1, size, size + 1} {
			mem := make([]byte, memSize)
			r, err := s.Read(ctx, &dnpb.ReadRequest{Block: id, Length: uint64(size)}, mem)
			if err != nil {
				t.Fatal(err)
			}
			if !bytes.Equal(r.Payload, data) {
				t.Fatalf("block of %d bytes, memory of %d: wrong payload", size, memSize)
			}
			if memSize < size && !bytes.Equal(mem, make([]byte, memSize)) {
				t.Errorf("memory of %d bytes was used for %d", memSize, size)
			}
			r.Release()
		}
	}
}

// The manifest of a large block is behind its bytes. It is read only once, so that the log is read in order.
func TestLargeBlockIsReadInOrder(t *testing.T) {
	fsys := vfstest.NewFault(vfstest.NewMem(1<<30), nil)
	s, data := memSet(t, fsys), bytesFor(1, 3<<20)
	if err := put(s, 1, data); err != nil {
		t.Fatal(err)
	}
	var offsets []int64
	fsys.AfterRead(func(op vfstest.Op) { offsets = append(offsets, op.Off) })
	for off := uint64(0); off < 3<<20; off += 1 << 20 {
		got, err := verified(s, block(1, 1), off, 1<<20, uint64(crc32c.Sum(data)))
		if err != nil {
			t.Fatalf("the chunk at %v: got error %v, want none", off, err)
		}
		if !bytes.Equal(got, data[off:][:1<<20]) {
			t.Fatalf("the chunk at %v: got %d bytes that differ from the %d wanted",
				off, len(got), len(data[off:][:1<<20]))
		}
	}
	if len(offsets) != 4 {
		t.Errorf("the log was read at %v, want 4 reads", offsets)
	} else if !slices.IsSorted(offsets[1:]) {
		t.Errorf("the log was read at %v, want ascending offsets after the first", offsets)
	}
}
