package takeback

import (
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/om/state"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// A lock that is renewed all the time still becomes final, and a release leaves what was there a day ago.
func TestOnlyTheLastDayIsReleased(t *testing.T) {
	v, now := &ompb.KeyInfo{}, time.Now()
	for i := range 100 {
		now = now.Add(time.Hour)
		by := &ompb.Author{User: "app", TimeNs: now.UnixNano(), Position: table.PositionKey(uint64(i+1), 0)}
		retention := &ompb.Retention{Mode: "COMPLIANCE", UntilNs: int64(i)}
		v.AddLockChange(&ompb.LockChange{By: by, Retention: retention}, now.Add(-state.Guarded).UnixNano())
	}
	r := &release{request: &ompb.ReleaseLocks{Names: []string{"app"}}, now: now.Add(-30 * time.Hour)}
	if left := r.leftOf(v); len(left) != 26 {
		t.Errorf("%d changes from the future are left", len(left))
	}
	r.now = now
	if v.SetLocks(r.leftOf(v)); v.Retention.GetUntilNs() != 74 {
		t.Errorf("the release leaves %v", v)
	}
}

func TestFloodOfSettingsEnds(t *testing.T) {
	for fullDisk, want := range map[bool]int{false: 127, true: 1} {
		var budgets Budgets
		req := ompb.New(&ompb.SetBucket{Change: &ompb.SetBucket_Website{Website: make([]byte, 1<<20)}})
		accepted, now := 0, time.Now()
		for accepted < 1000 && budgets.Charge(req, now, fullDisk) == nil {
			accepted++
		}
		req.User = "another"
		if err := budgets.Charge(req, now, fullDisk); err != nil || accepted != want {
			t.Errorf("%d changes are accepted, want %d; another user gets %v", accepted, want, err)
		}
	}
}
