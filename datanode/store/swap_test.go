package store_test

import (
	"math/rand/v2"
	"strings"
	"sync"
	"testing"

	"github.com/mini-ozone/mini-ozone/datanode/store"
	"github.com/mini-ozone/mini-ozone/datanode/vfs"
	"github.com/mini-ozone/mini-ozone/datanode/vfs/vfstest"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// A new log replaces an unhealthy one, and the power fails at each operation from the rename on.
// The old log never counts as healthy, because its .bad file is removed only when the name of
// the new log is durable. When the repair has returned, the new log survives a power loss.
func TestSwapAndPowerLoss(t *testing.T) {
	mem := vfstest.NewMem(0)
	fault := vfstest.NewFault(mem, nil)
	open := func(fsys vfs.FS) *store.Set {
		opt := store.DefaultOptions()
		opt.MinFree = 0
		s, err := store.Open([]store.Disk{{Dir: "/d1", FS: fsys}}, opt)
		must(t, err)
		return s
	}
	old, lacking := bytesFor(1, 5000), bytesFor(2, unit+9)
	s := open(fault)
	keep(t, s, block(1, 1), old)
	must(t, s.CloseContainer(ctx, 1))
	must(t, s.Close(ctx))
	must(t, vfs.WriteFile(mem, "/d1/containers/0000000000000001.bad", []byte("a write failed")))
	s = open(fault)
	defer func() { _ = s.Close(ctx) }()

	outcome := map[dnpb.ContainerState]int{}
	crash := func(seed uint64) *vfstest.Mem { return mem.Crash(rand.New(rand.NewPCG(seed, 0))) }
	look := func(left *vfstest.Mem, done bool) {
		t.Helper()
		after := open(left)
		defer func() { must(t, after.Close(ctx)) }()
		r := reportOf(after, 1)
		outcome[r.GetState()]++
		if r.GetState() == dnpb.ContainerState_CLOSED {
			holds(t, after, block(1, 1), old)
			holds(t, after, block(1, 2), lacking)
		} else if done || r.GetState() != dnpb.ContainerState_UNHEALTHY {
			t.Fatalf("done %v: %v", done, r)
		}
	}
	var mu sync.Mutex // another goroutine closes the old log
	swapping := false
	var left []*vfstest.Mem // checked later, because the hook is called with locks held
	fault.SetHook(func(op vfstest.Op) error {
		mu.Lock()
		defer mu.Unlock()
		swapping = swapping || op.Kind == vfstest.OpRename && strings.HasSuffix(op.Name, ".new")
		if swapping {
			for seed := range testenv.Seeds(t, testenv.Cases(40)) {
				left = append(left, crash(seed))
			}
		}
		return nil
	})
	r := begin(t, s, 1)
	must(t, r.Put(ctx, stored(1, old), source(old)))
	must(t, r.Put(ctx, stored(2, lacking), source(lacking)))
	must(t, r.Finish(ctx))
	fault.SetHook(nil)
	mu.Lock()
	defer mu.Unlock()
	for _, m := range left {
		look(m, false)
	}
	switch {
	case !swapping:
		t.Fatal("the swap of the logs has not begun")
	case outcome[dnpb.ContainerState_UNHEALTHY] == 0:
		t.Fatalf("got %v, want a power loss that leaves the old, unhealthy log", outcome)
	case outcome[dnpb.ContainerState_CLOSED] == 0:
		t.Fatalf("got %v, want a power loss that leaves the new, closed log", outcome)
	}
	for seed := range testenv.Seeds(t, testenv.Cases(40)) {
		look(crash(seed), true)
	}
}
