package store_test

import (
	"bytes"
	"errors"
	"fmt"
	"sync"
	"testing"

	"github.com/mini-ozone/mini-ozone/datanode/store"
	"github.com/mini-ozone/mini-ozone/datanode/vfs/vfstest"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

func openOn(t *testing.T, disks ...store.Disk) *store.Set {
	opt := store.DefaultOptions()
	opt.MinFree = 0
	s, err := store.Open(disks, opt)
	must(t, err)
	return s
}

// TestATrailerReplacesTheLastCell: the block ends at an earlier stripe, also after a restart without a checkpoint.
func TestATrailerReplacesTheLastCell(t *testing.T) {
	mem, shard := vfstest.NewMem(0), uint32(dnpb.NewShard(4, 2, 5))
	s := openOn(t, store.Disk{Dir: "/d", FS: mem})
	cells, trailer := bytesFor(1, 2*unit), bytesFor(2, 20)
	want := append(bytes.Clone(cells[:unit]), trailer...)
	end := commitReq(block(1, 1), unit, trailer, want)
	end.Truncate = true
	for i, req := range []*dnpb.WriteRequest{
		chunkReq(block(1, 1), 0, cells[:unit]), chunkReq(block(1, 1), unit, cells[unit:]), end, end,
	} {
		req.Shard = shard
		must(t, s.Write(ctx, req, [][]byte{cells[:unit], cells[unit:], trailer, trailer}[i]))
	}
	killed := mem.Kill()
	_ = s.Close(ctx) // its disk is gone
	s = openOn(t, store.Disk{Dir: "/d", FS: killed})
	defer s.Close(ctx)
	req := &dnpb.ReadRequest{Block: block(1, 1), Shard: shard, Length: 2 * unit}
	if _, got, err := read(ctx, s, req); err != nil {
		t.Errorf("reading the shard: got error %v, want none", err)
	} else if !bytes.Equal(got, want) {
		t.Errorf("reading the shard: got %d bytes that differ from the %d wanted", len(got), len(want))
	}
	if _, _, err := read(ctx, s, &dnpb.ReadRequest{Block: block(1, 1)}); !errors.Is(err, ozerr.ContainerNotFound) {
		t.Errorf("the shard answers as a replica: %v", err)
	}
}

// TestNoShardOfAClosedContainerIsCreated: a writer comes after the order to close, or after the last deletion.
func TestNoShardOfAClosedContainerIsCreated(t *testing.T) {
	s := openOn(t, store.Disk{Dir: "/d", FS: vfstest.NewMem(0)})
	defer s.Close(ctx)
	write := func(id *commonpb.BlockID) error {
		req := commitReq(id, 0, []byte("x"), []byte("x"))
		req.Shard = uint32(dnpb.NewShard(2, 2, 0))
		return s.Write(ctx, req, []byte("x"))
	}
	must(t, write(block(1, 1)))
	for container := uint64(1); container <= 2; container++ {
		must(t, s.CloseContainer(ctx, container))
		must(t, s.Delete(ctx, []*commonpb.BlockID{block(container, 1)}))
		if err := write(block(container, 2)); !errors.Is(err, ozerr.ContainerClosed) {
			t.Errorf("container %d: %v", container, err)
		}
	}
}

func TestOpenContainersSpreadOverTheDisks(t *testing.T) {
	var disks []store.Disk
	for i := range 12 {
		disks = append(disks, store.Disk{Dir: fmt.Sprint("/d", i), FS: vfstest.NewMem(0)})
	}
	s := openOn(t, disks...)
	defer s.Close(ctx)
	var wg sync.WaitGroup
	for container := range uint64(12) {
		wg.Go(func() {
			if err := s.Write(ctx, commitReq(block(container+1, 1), 0, []byte("x"), []byte("x")), []byte("x")); err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
	idle := 0
	for _, d := range s.Disks() {
		if d.Used == 0 {
			idle++
		}
	}
	if idle > 2 {
		t.Errorf("%d of 12 disks have no container", idle)
	}
}
