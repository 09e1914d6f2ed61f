package datanode_test

import (
	"bytes"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/datanode"
	"github.com/mini-ozone/mini-ozone/datanode/vfs"
	"github.com/mini-ozone/mini-ozone/datanode/vfs/vfstest"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// restartWithFaults restarts a datanode with faults that end with the start, and returns its file system.
func restartWithFaults(r *rig, i int, faults func(vfstest.Op) error) *vfstest.Fault {
	r.stop(i)
	disk := vfstest.NewFault(vfs.Disk{}, faults)
	s, err := datanode.Open(withFiles(r.cfg[i], disk), []datanode.OM{r.ask[i]}, zerolog.Nop())
	if err != nil {
		r.t.Fatal(err)
	}
	disk.SetHook(nil)
	r.dn[i], r.down[i] = s, false
	return disk
}

func failedReadsOf(suffix string) func(vfstest.Op) error {
	return func(op vfstest.Op) error {
		if op.Kind == vfstest.OpRead && strings.HasSuffix(op.Name, suffix) {
			return syscall.EIO
		}
		return nil
	}
}

func zeroLog(r *rig, i, offset, length int) {
	content := r.logContent(i)
	clear(content[offset : offset+length])
	if err := os.WriteFile(logs(r.cfg[i])[0], content, 0o600); err != nil {
		r.t.Fatal(err)
	}
}

func TestUnreadLogIsReplacedOnlyByACompleteOne(t *testing.T) {
	r, data := newRig(t, 3), blockData(1, 1000)
	r.om.know(1, data)
	for i := range 3 {
		putBig(t, r.dn[i], 1, data)
		r.closeContainer(i)
	}
	restartWithFaults(r, 0, failedReadsOf(".log"))
	restartWithFaults(r, 1, failedReadsOf(".log"))
	for _, sources := range [][]int{{1}, {}, {2}} {
		err := r.reconcile(0, nil, sources...)
		if hasGoodSource := slices.Contains(sources, 2); (err == nil) != hasGoodSource {
			t.Errorf("the repair from %v: %v", sources, err)
		}
		if len(logs(r.cfg[0])) == 0 {
			t.Fatalf("the repair from %v has left no log, want one with the block", sources)
		}
		if !bytes.Contains(r.logContent(0), data) {
			t.Fatalf("the repair from %v has erased the block, want it in the log", sources)
		}
	}
}

func TestLogStaysWhileOnlyItsUnreadIndexHasTheSalt(t *testing.T) {
	r, first, last := newRig(t, 2), blockData(1, 20000), blockData(2, 1000)
	r.om.know(1, first)
	r.om.know(2, last)
	for i := range 2 {
		putBig(t, r.dn[i], 1, first)
		putBig(t, r.dn[i], 2, last)
		r.closeContainer(i)
		r.stop(i)
	}
	zeroLog(r, 0, 0, 8192)
	zeroLog(r, 1, bytes.Index(r.logContent(1), last), 8)
	r.start(1)
	restartWithFaults(r, 0, failedReadsOf(".idx"))
	if err := r.reconcile(0, nil, 1); !bytes.Contains(r.logContent(0), last) {
		t.Error("the repair has erased the last good copy:", err)
	}
}

// The index is the only way to a block behind a damaged record, and a sector that fails may be readable later.
func TestRepairReadsAWeakSectorOfTheIndexAgain(t *testing.T) {
	r, data := newRig(t, 2), blockData(2, 1000)
	for i := range 2 {
		for local := uint64(1); local <= 3; local++ {
			r.om.know(local, blockData(local, 1000))
			putBig(t, r.dn[i], local, blockData(local, 1000))
		}
		r.closeContainer(i)
		r.stop(i)
	}
	zeroLog(r, 0, bytes.Index(r.logContent(0), data)-40, 40)
	zeroLog(r, 1, bytes.Index(r.logContent(1), data), 8)
	r.start(1)
	restartWithFaults(r, 0, failedReadsOf(".idx"))
	if err := r.reconcile(0, nil, 1); err != nil {
		t.Errorf("the repair: got error %v, want none", err)
	} else if !bytes.Contains(r.logContent(0), data) {
		t.Error("the repair has removed the last good copy, want it in the log")
	}
}

func TestRepairReadsAWeakSectorOfTheLogAgain(t *testing.T) {
	r, unlisted := newRig(t, 1), blockData(2, 9000)
	r.om.know(3, blockData(3, 9000))
	for local := uint64(1); local <= 3; local++ {
		putBig(t, r.dn[0], local, blockData(local, 9000))
	}
	r.closeContainer(0)
	r.stop(0)
	log := logs(r.cfg[0])[0]
	if err := os.Remove(strings.TrimSuffix(log, ".log") + ".idx"); err != nil {
		t.Fatal(err)
	}
	restartWithFaults(r, 0, vfstest.BadSector(log, int64(bytes.Index(r.logContent(0), unlisted)-40)))
	if err := r.reconcile(0, nil); err != nil {
		t.Errorf("the repair: got error %v, want none", err)
	} else if !bytes.Contains(r.logContent(0), unlisted) {
		t.Error("the repair has removed the block of a slow writer, want it in the log")
	}
}

func TestUnreadLogsKeepTheBlockOfASlowWriter(t *testing.T) {
	r, listed, unlisted := newRig(t, 3), blockData(1, 1000), blockData(2, 1000)
	r.om.know(1, listed)
	for i := range 3 {
		putBig(t, r.dn[i], 1, listed)
	}
	for i := range 2 {
		putBig(t, r.dn[i], 2, unlisted)
		r.closeContainer(i)
		restartWithFaults(r, i, failedReadsOf(".log"))
	}
	if err := r.reconcile(0, nil, 1, 2); !bytes.Contains(r.logContent(0), unlisted) {
		t.Error("the repair has erased the block:", err)
	}
	r.om.mu.Lock()
	r.om.fenced = true
	r.om.mu.Unlock()
	if err := r.reconcile(0, nil, 1, 2); err != nil {
		t.Error("after the fence:", err)
	}
}

func TestFenceDuringARepairKeepsTheBlockOfASlowWriter(t *testing.T) {
	r, late := newRig(t, 3), blockData(1, 1000)
	for i := range 3 {
		for local := uint64(2); local < 9; local++ { // two pages
			r.om.know(local, blockData(local, 1000))
			putBig(t, r.dn[i], local, blockData(local, 1000))
		}
	}
	for i := range 2 {
		putBig(t, r.dn[i], 1, late)
		r.closeContainer(i)
		restartWithFaults(r, i, failedReadsOf(".log"))
	}
	r.om.mu.Lock()
	r.om.fencesLaterPages = true // the writer commits after the first page, so no page lists the block
	r.om.mu.Unlock()
	if err := r.reconcile(0, nil, 1, 2); !bytes.Contains(r.logContent(0), late) {
		t.Error("the repair has erased the block:", err)
	}
}

func TestReadErrorInARewriteKeepsTheBlockOfASlowWriter(t *testing.T) {
	r, unlisted := newRig(t, 1), blockData(9, 1000)
	for local := uint64(1); local < 6; local++ {
		r.om.know(local, blockData(local, 1000))
		putBig(t, r.dn[0], local, blockData(local, 1000))
	}
	putBig(t, r.dn[0], 9, unlisted)
	r.closeContainer(0)
	r.stop(0)
	zeroLog(r, 0, 0, 4096)
	payload := int64(bytes.Index(r.logContent(0), unlisted))
	restartWithFaults(r, 0, nil).SetHook(func(op vfstest.Op) error {
		probesASector, readsTheBlock := op.Len == 1, op.Off > payload-90 && op.Off <= payload
		if probesASector || readsTheBlock {
			return failedReadsOf(".log")(op)
		}
		return nil
	})
	if err := r.reconcile(0, nil); !bytes.Contains(r.logContent(0), unlisted) {
		t.Error("the repair has erased the block:", err)
	}
}

func TestConversionWaitsForTheUnreadBlockOfASlowWriter(t *testing.T) {
	r := newShardRig(t)
	at := int64(bytes.Index(r.logContent(0), r.blocks[unlistedBlock][:100]))
	name := logs(r.cfg[0])[0]
	restartWithFaults(r.rig, 0, nil).SetHook(func(op vfstest.Op) error {
		if op.Kind == vfstest.OpRead && op.Name == name && op.Off >= at {
			return syscall.ETIMEDOUT
		}
		return nil
	})
	if r.build(1, ompb.Scheme{Data: 3, Parity: 2}, 0) == nil {
		t.Error("a shard was built without the block")
	}
}

func TestDestroyedLogIsRebuiltDespiteALostBlock(t *testing.T) {
	r, good := newRig(t, 2), blockData(1, 5000)
	r.om.know(1, good)
	r.om.know(2, blockData(2, 5000))
	for i := range 2 {
		putBig(t, r.dn[i], 1, good)
		r.closeContainer(i)
	}
	r.stop(0)
	zeroLog(r, 0, 0, len(r.logContent(0)))
	if err := os.Truncate(strings.TrimSuffix(logs(r.cfg[0])[0], ".log")+".idx", 0); err != nil {
		t.Fatal(err)
	}
	r.start(0)
	if err := r.reconcile(0, nil, 1); !bytes.Contains(r.logContent(0), good) {
		t.Error("the log was not rebuilt:", err)
	}
}
