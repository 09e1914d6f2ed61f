package datanode_test

import (
	"bytes"
	"path/filepath"
	"slices"
	"testing"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/datanode"
	"github.com/mini-ozone/mini-ozone/datanode/vfs"
	"github.com/mini-ozone/mini-ozone/datanode/vfs/vfstest"
	"github.com/mini-ozone/mini-ozone/internal/crc32c"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// restartWithBadSector restarts the first datanode on a disk that cannot read one byte of a file.
func (r *rig) restartWithBadSector(name string, off int) *vfstest.Fault {
	r.t.Helper()
	r.stop(0)
	disk := vfstest.NewFault(vfs.Disk{}, vfstest.BadSector(name, int64(off)))
	s, err := datanode.Open(withFiles(r.cfg[0], disk), []datanode.OM{r.ask[0]}, zerolog.Nop())
	if err != nil {
		r.t.Fatal(err)
	}
	r.dn[0], r.down[0] = s, false
	return disk
}

// badUnits returns the units of a block or piece that fail their checksums. All other units must have the wanted bytes.
func (r *rig) badUnits(i int, shard dnpb.Shard, local uint64, want []byte) (bad []int) {
	r.t.Helper()
	const unit = 256 << 10
	for n := range len(want) / unit {
		resp, got, err := r.dn[i].Read(ctx, &dnpb.ReadRequest{Block: &commonpb.BlockID{Container: 1, Local: local},
			Shard: uint32(shard), Offset: uint64(n * unit), Length: unit}, nil)
		switch {
		case err != nil:
			r.t.Fatal(err)
		case crc32c.Sum(got) != resp.Checksums[0]:
			bad = append(bad, n)
		case !bytes.Equal(got, want[n*unit:][:unit]):
			r.t.Fatalf("unit %d has wrong bytes with a valid checksum", n)
		}
	}
	return bad
}

func TestRebuildCopiesAllThatCanBeRead(t *testing.T) {
	r := newRig(t, 2)
	blocks := map[uint64][]byte{1: blockData(1, 2<<20), 2: blockData(2, 1000)}
	for local, data := range blocks {
		r.om.know(local, data)
		putBig(t, r.dn[0], local, data)
	}
	r.closeContainer(0)
	disk := r.restartWithBadSector(logs(r.cfg[0])[0], bytes.Index(r.logContent(0), blocks[1][300_000:][:64]))
	for range 2 { // the remains never pass for the block
		if f := r.reconcile(1, nil, 0); !slices.Equal(f.GetLost(), []uint64{1}) {
			t.Fatalf("the rebuild: %v", f)
		}
		r.stop(1)
		r.start(1)
	}
	r.check(1, map[uint64][]byte{2: blocks[2]})
	if bad := r.badUnits(1, 0, 1, blocks[1]); !slices.Equal(bad, []int{1}) {
		t.Errorf("the units %v are lost, want only the second", bad)
	}
	before := r.listed(1)
	disk.SetHook(nil)
	r.succeeds(r.reconcile(1, nil, 0))
	r.check(1, blocks)
	after := r.listed(1)
	if before != 1 {
		t.Errorf("blocks that count before the repair: got %v, want 1", before)
	}
	if after != 2 {
		t.Errorf("blocks that count after the repair: got %v, want 2", after)
	}
}

// listed returns how many blocks a datanode counts as live.
func (r *rig) listed(i int) int {
	resp, _ := r.dn[i].ListBlocks(ctx, &dnpb.ListBlocksRequest{Container: 1, Limit: 100})
	return len(resp.GetBlocks())
}

func TestRebuiltShardLacksOnlyTheDamagedStripe(t *testing.T) {
	testenv.Medium(t)
	r := newShardRig(t)
	r.convert(ompb.Scheme{Data: 1, Parity: 3})
	r.wipe(1)
	r.restartWithBadSector(logs(r.cfg[0])[0], bytes.Index(r.logContent(0), r.blocks[4][1_400_000:][:64]))
	if f := r.build(1, r.scheme, 0); !slices.Equal(f.GetLost(), []uint64{4}) {
		t.Fatalf("the rebuild: %v", f)
	}
	if bad := r.badUnits(1, r.scheme.Shard(1), 4, r.blocks[4]); !slices.Equal(bad, []int{4, 5, 6, 7}) {
		t.Errorf("the units %v are lost, want those of the second stripe", bad)
	}
	r.succeeds(r.build(1, r.scheme, 0, 2))
	r.mustRead(1)
}

func TestNoUnreadableFileStopsTheStart(t *testing.T) {
	r, data := newRig(t, 1), blockData(1, 1000)
	putBig(t, r.dn[0], 1, data)
	r.closeContainer(0)
	id := r.dn[0].ID()
	names, _ := filepath.Glob(filepath.Join(logs(r.cfg[0])[0], "../../*"))
	if len(names) < 7 {
		t.Fatalf("the directory has only %v", names)
	}
	for _, name := range names {
		r.restartWithBadSector(name, 0)
		if err := r.has(0, 1, data); err != nil {
			t.Errorf("%v: the block: got error %v, want none", name, err)
		} else if r.dn[0].ID() != id {
			t.Errorf("%v: id: got %v, want %v", name, r.dn[0].ID(), id)
		}
	}
}
