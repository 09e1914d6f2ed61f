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

func TestOnlyAResyncSettlesWhatWasLeftOutBeforeTheUpgrade(t *testing.T) {
	m := testMachineAtLevel(t, ompb.ForwardedImportLevel-1)
	target := m.replicate("bkt", false).target
	id := target.Id
	req := commit("bkt", "k", nil, block(1, 1))
	req.Replica, req.GetCommitKey().ModifiedNs = true, 1234
	m.must(req)
	m.must(ompb.New(&ompb.SetFeatureLevel{Level: ompb.ForwardedImportLevel}))
	leftOutAfter := func(change *ompb.ChangeTargets) uint64 {
		m.must(changeTargets("bkt", change))
		return m.must(ompb.New(&ompb.ListUnsent{BucketId: target.BucketId, Target: id})).GetUnsent().Target.LeftOut
	}

	rules := &ompb.ChangeTargets_Rules{Document: []byte("more rules"), Rules: []*ompb.ReplicationRule{
		{Target: id}, {Target: id, Prefix: "other/", Existing: true}}}
	wantEqual(t, "after a new rule", leftOutAfter(&ompb.ChangeTargets{Change: &ompb.ChangeTargets_Rules_{Rules: rules}}), 1)
	wantEqual(t, "after a resync", leftOutAfter(&ompb.ChangeTargets{Target: id, Change: &ompb.ChangeTargets_Resync{Resync: true}}), 0)
}
