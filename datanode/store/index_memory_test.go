package store_test

import (
	"testing"

	"github.com/mini-ozone/mini-ozone/datanode/store"
	"github.com/mini-ozone/mini-ozone/datanode/vfs"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

func TestRepairedContainerKeepsLessThanAByteForEachBlock(t *testing.T) {
	testenv.Medium(t)
	testenv.WithoutRace(t)
	const blocks = 40_000
	opt := store.DefaultOptions()
	opt.MinFree = 0
	s, err := store.Open([]store.Disk{{Dir: t.TempDir(), FS: vfs.Disk{}}}, opt)
	must(t, err)
	defer func() { must(t, s.Close(ctx)) }()
	before, data := liveHeap(), []byte("x")
	r, err := s.Repair(ctx, store.LogID{Container: 1}, unbounded)
	must(t, err)
	for local := uint64(1); local <= blocks; local++ {
		must(t, r.Put(ctx, stored(local, data), source(data)))
	}
	must(t, r.Finish(ctx))
	if kept := liveHeap() - before; kept > blocks {
		t.Errorf("%d blocks keep %.0f bytes", blocks, kept)
	}
}
