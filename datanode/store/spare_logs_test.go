package store_test

import (
	"testing"

	"github.com/mini-ozone/mini-ozone/datanode/store"
	"github.com/mini-ozone/mini-ozone/datanode/vfs/vfstest"
)

// A container is deleted while the disk with its spare log is away.
func TestSpareLogBringsNoDeletedContainerBack(t *testing.T) {
	withDisks := func(work func(*store.Set), disks ...store.Disk) {
		options := store.DefaultOptions()
		options.MinFree = 0
		s, err := store.Open(disks, options)
		must(t, err)
		work(s)
		must(t, s.Close(ctx))
	}
	data := bytesFor(1, 5000)
	ofSpare := store.Disk{Dir: "/d1", FS: vfstest.NewMem(0)}
	other := store.Disk{Dir: "/d2", FS: vfstest.NewMem(0)}
	withDisks(func(s *store.Set) { keep(t, s, block(1, 1), data) }, ofSpare)
	withDisks(func(s *store.Set) {
		repair := begin(t, s, 1)
		must(t, repair.Put(ctx, stored(1, data), source(data)))
		must(t, repair.Finish(ctx))
	}, other)
	withDisks(func(s *store.Set) { holds(t, s, block(1, 1), data) }, ofSpare, other)

	withDisks(func(s *store.Set) { must(t, s.DeleteContainer(ctx, store.LogID{Container: 1})) }, other)
	withDisks(func(s *store.Set) {
		if report := reportOf(s, 1); report.GetBlocks() > 0 {
			t.Errorf("the deleted container is back: %v", report)
		}
	}, ofSpare, other)
}
