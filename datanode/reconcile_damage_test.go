package datanode_test

import (
	"bytes"
	"context"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/mini-ozone/mini-ozone/datanode/store/format"
	"github.com/mini-ozone/mini-ozone/datanode/vfs/vfstest"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// newLostUnitRig has two replicas of block 1, which both have a bad bit in the byte at offset bad.
func newLostUnitRig(t *testing.T) (r *rig, data []byte, bad int) {
	r, data, bad = newRig(t, 2), blockData(1, 3<<20), 1<<20+500
	r.om.know(1, data)
	for i := range 2 {
		putBig(t, r.dn[i], 1, data)
		r.closeContainer(i)
		flip(t, r.cfg[i], data[bad:][:64])
	}
	return r, data, bad
}

func (r *rig) logContent(i int) []byte {
	r.t.Helper()
	content, err := os.ReadFile(logs(r.cfg[i])[0])
	if err != nil {
		r.t.Fatal(err)
	}
	return content
}

func TestANewLogKeepsADamagedBlock(t *testing.T) {
	for _, sources := range [][]int{{1}, nil} {
		r, data, bad := newLostUnitRig(t)
		if err := os.Remove(logs(r.cfg[0])[0]); err != nil {
			t.Fatal(err)
		}
		resp, err := r.dn[0].ListBlocks(ctx, &dnpb.ListBlocksRequest{Container: 1, Inspect: dnpb.ListBlocksRequest_FILE})
		if resp.GetDamage() == "" {
			t.Fatalf("the inspection: %v, %v", resp, err)
		}
		if f := r.reconcile(0, nil, sources...); !slices.Equal(f.GetLost(), []uint64{1}) {
			t.Fatalf("with the sources %v: %v", sources, f)
		}
		r.stop(0)
		r.start(0)
		damaged := slices.Clone(data[bad:][:64])
		damaged[0] ^= 1
		flip(t, r.cfg[0], damaged) // all other bytes, and all checksums, must be the original ones
		r.check(0, map[uint64][]byte{1: data})
	}
}

func TestAFutileRepairWritesNothing(t *testing.T) {
	r, data, _ := newLostUnitRig(t)
	f := r.reconcile(0, func(o *dnpb.ReconcileContainer) { o.Locals = []uint64{1} }, 1)
	n := bytes.Count(r.logContent(0), data[:64])
	if n != 1 {
		t.Errorf("copies of the block's beginning in the log: got %v, want 1\n%v", n, f)
	}
	if f.GetCode() != string(ozerr.BlockNotFound) {
		t.Errorf("code of the repair: got %q, want %q\n%v", f.GetCode(), string(ozerr.BlockNotFound), f)
	}
}

// The index lacks a block whose header is damaged, but the bytes of the block are still in the log.
func TestTheOnlyLogStaysWhileItHidesABlock(t *testing.T) {
	r, data := newRig(t, 1), blockData(1, 1000)
	r.om.know(1, data)
	putBig(t, r.dn[0], 1, data)
	r.closeContainer(0)
	r.stop(0)
	flip(t, r.cfg[0], r.logContent(0)[format.NewLogSize:][:8])
	if err := os.Remove((&shardRig{rig: r}).files(0, "*.idx")[0]); err != nil {
		t.Fatal(err)
	}
	_, disk := r.restartWithFile(".bad", "suspect: damage")
	disk.SetHook(func(op vfstest.Op) error {
		if op.Kind == vfstest.OpCreate && strings.Contains(op.Name, ".new") {
			t.Error("the log is copied in vain")
		}
		return nil
	})
	if f := r.reconcile(0, nil); len(f.GetLost()) != 1 {
		t.Errorf("blocks that the repair names as lost: got %v, want 1\n%v", len(f.GetLost()), f)
	} else if !bytes.Contains(r.logContent(0), data) {
		t.Errorf("the repair has removed the block's bytes, want them in the log\n%v", f)
	}
}

// asBackup lets a datanode stand in for the backup.
type asBackup struct {
	client.Nodes
	node *commonpb.Node
}

func (b asBackup) Node(*commonpb.Node) client.Blocks { return backupSource{b.Nodes.Node(b.node)} }

type backupSource struct{ client.Blocks }

func (s backupSource) Read(ctx context.Context, req *dnpb.ReadRequest, buf []byte) (*dnpb.ReadResponse, []byte, error) {
	req.Node = ""
	return s.Blocks.Read(ctx, req, buf)
}

func TestAHiddenBlockDoesNotPreventHealing(t *testing.T) {
	r, hidden, saved := newRig(t, 2), blockData(1, 1000), blockData(2, 1000)
	for i, data := range [][]byte{hidden, saved} {
		r.om.know(uint64(i+1), data)
		putBig(t, r.dn[0], uint64(i+1), data)
	}
	putBig(t, r.dn[1], 2, saved)
	r.closeContainer(0)
	r.stop(0)
	flip(t, r.cfg[0], r.logContent(0)[format.NewLogSize:][:8])
	flip(t, r.cfg[0], saved[:64])
	if err := os.Remove((&shardRig{rig: r}).files(0, "*.idx")[0]); err != nil {
		t.Fatal(err)
	}
	r.cfg[0].Nodes = asBackup{r.pool, r.node(1)}
	r.start(0)
	f := r.reconcile(0, func(o *dnpb.ReconcileContainer) { o.Sources[0].Id = ompb.BackupNode }, 1)
	if !slices.Equal(f.GetLost(), []uint64{1}) {
		t.Errorf("lost blocks: got %v, want the hidden block 1\n%v", f.GetLost(), f)
	} else if !bytes.Contains(r.logContent(0), hidden) {
		t.Errorf("the repair has removed the hidden block's bytes, want them in the log\n%v", f)
	}
	r.stop(0)
	r.start(0)
	r.check(0, map[uint64][]byte{2: saved})
}

func TestTheOnlyLogIsHealedWithoutSpaceForACopy(t *testing.T) {
	r, lost, saved := newRig(t, 2), blockData(1, 1000), blockData(2, 1000)
	for i, data := range [][]byte{lost, saved} {
		r.om.know(uint64(i+1), data)
		putBig(t, r.dn[0], uint64(i+1), data)
	}
	putBig(t, r.dn[1], 2, saved)
	r.closeContainer(0)
	flip(t, r.cfg[0], lost[:64])
	flip(t, r.cfg[0], saved[:64])
	r.cfg[0].Nodes = asBackup{r.pool, r.node(1)}
	r.restartDamagedOnFullDisk()
	f := r.reconcile(0, func(o *dnpb.ReconcileContainer) { o.Sources[0].Id = ompb.BackupNode }, 1)
	if !slices.Equal(f.GetLost(), []uint64{1}) {
		t.Errorf("lost blocks: got %v, want [1]\n%v", f.GetLost(), f)
	}
	if f.GetReadable() {
		t.Errorf("readable: got true, want false\n%v", f)
	}
	r.check(0, map[uint64][]byte{2: saved})

	putBig(t, r.dn[1], 1, lost)
	f = r.reconcile(0, func(o *dnpb.ReconcileContainer) { o.Sources[0].Id = ompb.BackupNode }, 1)
	if !f.GetReadable() {
		t.Errorf("the repair does not say that all blocks are healed: %v", f)
	}
	r.check(0, map[uint64][]byte{1: lost, 2: saved})
}

// restartDamagedOnFullDisk restarts datanode 0 with a log that counts as damaged, and without space for a new log.
func (r *rig) restartDamagedOnFullDisk() {
	_, disk := r.restartWithFile(".bad", "suspect: damage")
	disk.SetHook(func(op vfstest.Op) error {
		if op.Kind == vfstest.OpCreate && strings.Contains(op.Name, ".new") {
			return syscall.ENOSPC
		}
		return nil
	})
}

func TestAReplicaIsHealedWithoutSpaceForACopy(t *testing.T) {
	r, rotten, lacking := newRig(t, 2), blockData(1, 1000), blockData(2, 1000)
	for i, data := range [][]byte{rotten, lacking} {
		r.om.know(uint64(i+1), data)
		putBig(t, r.dn[1], uint64(i+1), data)
	}
	putBig(t, r.dn[0], 1, rotten)
	r.closeContainer(0)
	flip(t, r.cfg[0], rotten[:64])
	r.restartDamagedOnFullDisk()
	f := r.reconcile(0, nil, 1)
	if f.GetCode() != string(ozerr.DiskFull) {
		t.Errorf("code of the repair: got %q, want %q\n%v", f.GetCode(), string(ozerr.DiskFull), f)
	}
	if !f.GetReadable() {
		t.Errorf("readable: got false, want true, as only the new log is lacking\n%v", f)
	}
	r.stop(0)
	r.start(0)
	r.check(0, map[uint64][]byte{1: rotten, 2: lacking})
}
