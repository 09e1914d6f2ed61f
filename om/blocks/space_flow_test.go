package blocks

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/diskspace"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func TestFreedBlocksAreComingUntilTheyAreDeleted(t *testing.T) {
	g, node, blocks := freed(t) // two blocks of ten bytes
	m := &Manager{cfg: *g.cfg, node: node, gc: g}
	wantComing := func(when string, want uint64) {
		t.Helper()
		if got := m.BytesAwaitingDeletion(); got != want {
			t.Errorf("%s: got %d bytes, want %d", when, got, want)
		}
	}
	wantComing("during the grace period", 20)
	wantComing("at the next call", 20)

	later := time.Now().Add(2 * time.Hour)
	if err := g.readers.keep(blocks[:1], later); err != nil {
		t.Fatal(err)
	}
	if err := g.step(t.Context(), later, node.View); err != nil {
		t.Fatal(err)
	}
	wantComing("while a reader keeps one, and the other is being deleted", 10)

	orders := g.orders.Pending("dn1", later, 1)
	g.orders.Done("dn1", []uint64{orders[0].Id})
	wantComing("after the deletion", 0)
}

func TestDeletionsOnASilentDatanodeStopCounting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var f flow
		f.noteCollected(nil, 0, []*pendingDelete{{row: &ompb.DeletedBlock{Length: 10}}})
		time.Sleep(time.Minute)
		if _, unconfirmed := f.recentDeletions(); unconfirmed != 0 {
			t.Errorf("got %d bytes, want 0", unconfirmed)
		}
	})
}

func TestWrittenIsWhatTheDisksHaveTaken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := &Manager{gc: &collector{}}
		wantWritten := func(when string, capacity, free, want uint64) {
			t.Helper()
			time.Sleep(time.Second)
			if got := m.RecentlyWritten(diskspace.Usable{Capacity: capacity, Free: free}); got != want {
				t.Errorf("%s: got %d bytes, want %d", when, got, want)
			}
		}
		wantWritten("at first", 1000, 500, 0)
		wantWritten("after an upload", 1000, 400, 100)

		block := &pendingDelete{row: &ompb.DeletedBlock{Length: 50}}
		m.gc.flow.noteCollected(nil, 0, []*pendingDelete{block})
		wantWritten("while a block is being deleted", 1000, 400, 100)
		m.gc.flow.confirm(block)
		wantWritten("after an upload has taken its space", 1000, 400, 150)

		time.Sleep(time.Minute)
		wantWritten("after a pause", 1000, 400, 0)
		wantWritten("after the loss of a disk", 700, 200, 0)
	})
}
