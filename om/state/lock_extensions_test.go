package state

import (
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func TestRetentionCanBeExtendedAllDay(t *testing.T) {
	m := lockedMachine(t)
	m.must(commit("locked", "k", nil, block(1, 1)))
	extend := func(times int, pause time.Duration, want ozerr.Code) {
		for range times {
			m.now += int64(pause)
			m.retain("k", "", compliance, m.in(1e6), false, want)
		}
	}
	extend(49, time.Minute, "")
	extend(1, time.Minute, ozerr.InvalidRequest) // as an older om does
	m.must(ompb.New(&ompb.SetFeatureLevel{Level: extensionLevel}))
	extend(400, 5*time.Minute, "")
	extend(100, 0, "") // a flood must not displace what a release returns to
	tx, end := m.view()
	defer end()
	c := &call{tx: tx}
	changes := c.current(c.bucketRow("vol", "locked"), "k").LockChanges
	age := time.Duration(m.now - changes[0].By.TimeNs)
	if age < Guarded {
		t.Errorf("age of the oldest change: got %v, want at least %v", age, Guarded)
	}
	if len(changes) > 50 {
		t.Errorf("lock changes: got %v, want at most 50", len(changes))
	}
	for i, change := range changes[1:] {
		if gap := time.Duration(change.By.TimeNs - changes[i].By.TimeNs); gap > time.Hour {
			t.Errorf("no retention is recorded for %v", gap)
		}
	}
}
