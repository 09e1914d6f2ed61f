package state

import (
	"slices"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func TestRetentionCanBeExtendedAllDay(t *testing.T) {
	m := withLockedBucket(t, testMachineAtLevel(t, ompb.LockExtensionLevel-1))
	m.must(commit("locked", "k", nil, block(1, 1)))
	extend := func(times int, pause time.Duration, want ozerr.Code) {
		for range times {
			m.now += int64(pause)
			m.retain("k", "", compliance, m.in(1e6), false, want)
		}
	}
	extend(49, time.Minute, "")
	extend(1, time.Minute, ozerr.InvalidRequest) // as an older om does
	m.must(ompb.New(&ompb.SetFeatureLevel{Level: ompb.LockExtensionLevel}))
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

// Of three changes of a retention, the second may be forgotten only if it is a mere step between the other two.
func TestWhichExtensionIsForgotten(t *testing.T) {
	t.Parallel()
	type changes = []*ompb.LockChange
	for _, c := range []struct {
		name      string
		alter     func(changes)
		forgotten bool
	}{
		{"two extensions", func(changes) {}, true},
		{"the same date again", func(c changes) { c[1].Retention.UntilNs = 10 }, true},
		{"the longest gap", func(c changes) { c[2].By.TimeNs = int64(extensionGap) }, true},
		{"too long a gap", func(c changes) { c[2].By.TimeNs = int64(extensionGap) + 1 }, false},
		{"too long a gap after a step back", func(c changes) { c[0].By.TimeNs = int64(extensionGap) + 1 }, false},
		{"another user's", func(c changes) { c[1].By.User = "bob" }, false},
		{"another access key's", func(c changes) { c[1].By.AccessKey = "OTHER" }, false},
		{"a legal hold", func(c changes) { c[1].LegalHold = new(true) }, false},
		{"the bucket's default", func(c changes) { c[1].DefaultAt = []byte{1} }, false},
		{"the first retention", func(c changes) { c[0].Retention = nil }, false},
		{"a shortening", func(c changes) { c[1].Retention.UntilNs = 9 }, false},
		{"shortened afterwards", func(c changes) { c[2].Retention.UntilNs = 19 }, false},
		{"another mode afterwards", func(c changes) { c[2].Retention.Mode = compliance }, false},
	} {
		version := &ompb.KeyInfo{}
		for _, until := range []int64{10, 20, 30} {
			version.LockChanges = append(version.LockChanges, &ompb.LockChange{
				By:        &ompb.Author{User: "alice", AccessKey: "KEY"},
				Retention: &ompb.Retention{Mode: governance, UntilNs: until},
			})
		}
		c.alter(version.LockChanges)
		second := version.LockChanges[1]
		forgetExtension(version, "alice", "KEY")
		wantEqual(t, c.name+": forgotten", !slices.Contains(version.LockChanges, second), c.forgotten)
		wantEqual(t, c.name+": changes that are left", len(version.LockChanges), 3-btoi(c.forgotten))
	}
}
