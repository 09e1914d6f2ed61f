package state

import (
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// A client that uses up the limit of snapshots must not stop the schedule.
func TestLimitsOfSnapshotsAndForks(t *testing.T) {
	t.Parallel()
	m := testMachine(t)
	m.damage(func(tx *table.Txn) { // quicker than two thousand requests
		almostFull := &ompb.BucketHistory{Snapshots: maxSnapshots - 1, Pins: make([]uint64, maxSnapshots+maxForks-2)}
		table.Histories.Put(tx, table.U64(1), almostFull)
	})
	m.refuses(createSnapshot("bkt", "last"), "")
	m.refuses(createSnapshot("bkt", "further"), ozerr.QuotaExceeded)
	m.refuses(ompb.New(&ompb.CreateSnapshot{Ref: ref("bkt"), Name: "scheduled", Schedule: "daily"}), "")
	m.refuses(fork("bkt", "last", nil), "")
	m.refuses(fork("bkt", "further", nil), ozerr.Unavailable)
}
