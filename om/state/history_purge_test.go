package state

import (
	"fmt"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// A purge that ended with its first page would leave data that its user takes to be erased.
func TestPurgeGoesOnAfterAFullPage(t *testing.T) {
	t.Parallel()
	m := undoMachine(t)
	var writes []*ompb.Request
	var keys []string
	for i := range dropPageSize + 1 {
		keys = append(keys, fmt.Sprint(i))
		writes = append(writes, commit("bkt", keys[i], nil))
		writes[i].TimeNs = m.now
	}
	applyAll(t, m.db, writes, m.index, 1)
	m.index += uint64(len(writes))
	m.wants(remove("bkt", keys...), ozerr.InvalidArgument) // S3's limit is 1000 keys
	m.must(remove("bkt", keys[:dropPageSize]...))
	m.must(remove("bkt", keys[dropPageSize:]...))

	req := purge("bkt", "", false)
	first := m.must(req).GetDropped()
	wantEqual(t, "versions in the first page", first.Objects, dropPageSize)
	wantEqual(t, "another page follows", first.Next != nil, true)
	req.GetPurgeHistory().After = first.Next
	last := m.must(req).GetDropped()
	wantEqual(t, "versions in the last page", last.Objects, 1)
	wantEqual(t, "another page follows the last", last.Next != nil, false)
}

// The backup may hold deleted objects that the history no longer has.
func TestEvenAnEmptyPurgeReachesTheBackup(t *testing.T) {
	t.Parallel()
	m := testMachine(t)
	m.must(purge("bkt", "", false))
	tx, end := m.view()
	defer end()
	wantEqual(t, "the time of the last purge", table.Backup.Get(tx, nil).GetPurgedNs(), m.now)
}
