package datanode_test

import (
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/datanode"
	"github.com/mini-ozone/mini-ozone/datanode/vfs"
	"github.com/mini-ozone/mini-ozone/datanode/vfs/vfstest"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// restartWithFile restarts datanode 0 with another file beside its log. It returns the file's name, and the disk.
func (r *rig) restartWithFile(suffix, content string) (string, *vfstest.Fault) {
	r.t.Helper()
	r.stop(0)
	name, disk := strings.TrimSuffix(logs(r.cfg[0])[0], ".log")+suffix, vfstest.NewFault(vfs.Disk{}, nil)
	if err := os.WriteFile(name, []byte(content), 0o600); err != nil {
		r.t.Fatal(err)
	}
	s, err := datanode.Open(withFiles(r.cfg[0], disk), []datanode.OM{r.ask[0]}, zerolog.Nop())
	if err != nil {
		r.t.Fatal(err)
	}
	r.dn[0], r.down[0] = s, false
	return name, disk
}

func (r *rig) succeeds(f *dnpb.OrderFailure) {
	r.t.Helper()
	if f != nil {
		r.t.Fatal(f)
	}
}

func (l *leader) fence() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.fenced = true
}

func onlyFirstBlock(o *dnpb.ReconcileContainer) { o.Locals = []uint64{1} }

func TestASpareLogStaysUntilTheReplicaIsComplete(t *testing.T) {
	r, _ := newUnreliableRig(t)
	spare, _ := r.restartWithFile(".aside", "a log")
	after := func(what string, f *dnpb.OrderFailure, stays bool) {
		if _, err := os.Stat(spare); (err == nil) != stays {
			t.Fatalf("the spare after %s (%v): %v", what, f, err)
		}
	}
	r.om.know(20, []byte("missing"))
	after("the repair of one block", r.reconcile(0, onlyFirstBlock), true)
	after("a repair with a lost block", r.reconcile(0, nil), true)
	putBig(t, r.dn[1], 20, []byte("missing"))
	after("a complete repair", r.reconcile(0, nil, 1), false)
}

// Block 2 is in quarantine, but om knows it again when the new log is built.
func TestANewLogHasAllBlocksWhicheverWereOrdered(t *testing.T) {
	r, _ := newUnreliableRig(t, 2)
	r.om.fence()
	r.succeeds(r.reconcile(0, nil))
	r.restartWithFile(".bad", "suspect: damage")
	r.om.know(2, r.blocks[2])
	r.succeeds(r.reconcile(0, onlyFirstBlock))
	r.check(0, r.blocks)
	if r.report(0).GetQuarantined() > 0 {
		t.Errorf("the report is %v", r.report(0))
	}
}

func TestAReadErrorDoesNotCostTheOnlyCopy(t *testing.T) {
	r, _ := newUnreliableRig(t)
	putBig(t, r.dn[1], 9, r.blocks[9])
	_, disk := r.restartWithFile(".bad", "suspect: damage")
	disk.SetHook(func(op vfstest.Op) error {
		if op.Kind == vfstest.OpRead && strings.HasSuffix(op.Name, ".log") {
			return syscall.EIO
		}
		return nil
	})
	if f := r.reconcile(0, nil, 1); f == nil {
		t.Error("the repair has succeeded, want a failure")
	} else if len(f.Lost) > 0 {
		t.Errorf("lost blocks: got %v, want none", f.Lost)
	}
	disk.SetHook(nil)
	r.check(0, r.blocks)
}

func TestNoFailedCallLeavesADecodedReplicaIncomplete(t *testing.T) {
	r, left := newUnreliableRig(t, 1, 9)
	shards := &shardRig{rig: r.rig, scheme: ompb.Scheme{Data: 1, Parity: 3}}
	r.succeeds(r.build(1, shards.scheme, 0))
	r.succeeds(r.remove(0, r.scheme))
	eachFault(t, left, func() *dnpb.OrderFailure { return shards.build(0, r.scheme, 1) }, func(f *dnpb.OrderFailure) {
		r.succeeds(f)
		r.check(0, r.blocks)
		r.succeeds(r.remove(0, r.scheme))
	})
}

func TestABlockIsNotLostWhileAnySourceIsAway(t *testing.T) {
	r := newRig(t, 3)
	r.om.know(1, []byte("on the source that is away"))
	putBig(t, r.dn[1], 2, []byte("another block"))
	r.om.fence()
	r.stop(0)
	for _, sources := range [][]int{{0, 1}, {1, 0}} {
		if f := r.reconcile(2, nil, sources...); f.GetCode() != string(ozerr.Unavailable) {
			t.Errorf("from the sources %v: %v", sources, f)
		}
	}
}

// A piece gets new checksums, so nothing would show later that its source was wrong.
func TestWrongBytesAreNeverEncoded(t *testing.T) {
	r := &shardRig{rig: newRig(t, 2)}
	for local, at := range map[uint64]int{1: 0, 2: 1<<20 - 100, 3: 1 << 20} {
		data := blockData(local, 1<<20+100)
		putBig(t, r.dn[0], local, data)
		r.om.know(local, data)
		flip(t, r.cfg[0], data[at:][:100])
	}
	putBig(t, r.dn[0], 4, []byte("wrong"))
	r.om.know(4, []byte("right"))
	if f := r.build(1, ompb.Scheme{Data: 1, Parity: 3}, 0); !slices.Equal(f.GetLost(), []uint64{1, 2, 3, 4}) {
		t.Errorf("the result is %v", f)
	}
}

func TestALateRepairDoesNotAdmitALateRemoval(t *testing.T) {
	r, _ := newUnreliableRig(t)
	for _, r.next = range []uint64{100, 20} {
		r.succeeds(r.reconcile(1, nil, 0))
	}
	for range 2 {
		if f := r.remove(1, r.scheme); f.GetCode() != string(ozerr.InvalidRequest) {
			t.Errorf("the result is %v", f)
		}
	}
	r.check(1, r.blocks)
}
