package state

import (
	"fmt"
	"testing"

	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// The rows of the earlier level are what a log of that level must still produce.
func TestWhatACopyFromAnotherStoreQueues(t *testing.T) {
	const date = 1234
	for _, c := range []struct {
		level      uint32
		replicated bool
		want       string
	}{
		{ompb.ForwardedImportLevel, false, "left out 0; sent"},
		{ompb.ForwardedImportLevel, true, "left out 0; checked"},
		{ompb.ForwardedImportLevel - 1, false, "left out 1;"},
		{ompb.ForwardedImportLevel - 1, true, "left out 1;"},
	} {
		m := testMachineAtLevel(t, c.level)
		m.must(setVersions("bkt", enabled))
		s := m.replicate("bkt", true)
		s.catchUp(m)
		req := commit("bkt", "k", nil, block(1, 1))
		req.GetCommitKey().ModifiedNs = date
		req.Replica, req.Replicated = true, c.replicated
		wantEqual(t, "date", m.must(req).GetKey().Key.ModifiedNs, date)

		list := m.must(ompb.New(&ompb.ListUnsent{BucketId: s.target.BucketId, Target: s.target.Id})).GetUnsent()
		got := fmt.Sprintf("left out %d;", list.Target.LeftOut)
		for _, row := range list.Rows {
			got += map[bool]string{false: " sent", true: " checked"}[row.OnlyCheck]
		}
		wantEqual(t, fmt.Sprint("level ", c.level, ", replicated ", c.replicated), got, c.want)

		tx, end := m.view()
		wantEqual(t, "lifecycle rules wait", holdsAny(table.UnsentCount.Iter(tx, nil)), got == "left out 0; sent")
		end()
	}
}
