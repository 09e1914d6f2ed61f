package raftnode

import (
	"fmt"
	"testing"

	"github.com/hashicorp/raft"
	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/om/table"
)

// Oms that apply the same entries in other batches, and stand at other entries, still have a sum to compare.
func TestBusyOMsHaveACommonSum(t *testing.T) {
	var logs []*raft.Log
	for index := range uint64(sumInterval + 50) {
		body, err := proto.Marshal(createVolume(fmt.Sprint("volume-", index)))
		if err != nil {
			t.Fatal(err)
		}
		entry := appendRequest(newEntry(0, 1, 0), body, stamp{time: 1}, make([]byte, 16))
		logs = append(logs, &raft.Log{Index: index + 1, Term: 1, Data: entry})
	}
	var common []proto.Message
	for _, batch := range []int{7, 100} {
		db, err := table.Open(t.TempDir(), table.Options{})
		if err != nil {
			t.Fatal(err)
		}
		defer db.Close()
		n := &Node{fsm: &fsm{db: db, saveIdentity: func() {}}}
		for at := 0; at+batch <= len(logs); at += batch {
			n.fsm.ApplyBatch(logs[at : at+batch])
		}
		sums, err := n.RowSums()
		if err != nil {
			t.Fatal(err)
		}
		if len(sums) != 2 {
			t.Fatalf("got the sums %v, want two", sums)
		}
		if sums[0].Rows < sumInterval {
			t.Fatalf("the first sum covers %d rows, want at least %d", sums[0].Rows, sumInterval)
		}
		common = append(common, sums[0])
	}
	if !proto.Equal(common[0], common[1]) {
		t.Error(common)
	}
}
