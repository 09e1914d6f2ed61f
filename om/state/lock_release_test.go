package state

import (
	"slices"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// releasePlans returns plans that take all locks off the versions in a table.
func (m *machine) releasePlans(versions table.KeyTable) (plans []*ompb.ReplaceLocks_Version) {
	tx, end := m.view()
	defer end()
	it := versions.Iter(tx, nil)
	defer it.Close()
	for ok := it.Seek(nil); ok; ok = it.Next() {
		v := versions.Decode(it)
		plans = append(plans, &ompb.ReplaceLocks_Version{
			Key: v.Key, VersionId: v.VersionId, Found: v.LockChanges, PastRow: slices.Clone(it.Key()),
		})
	}
	return plans
}

// A release must not take off a lock that the owner has set since the release was planned.
func TestOneOutdatedPlanReleasesNoLock(t *testing.T) {
	t.Parallel()
	m := lockedMachine(t)
	m.must(configureHistory(time.Hour))
	m.must(defaultLock(compliance, 1, 0))
	for _, key := range []string{"a", "a", "b", "b"} { // each key gets a past version, and a current one
		m.must(commit("locked", key, nil))
	}
	for _, c := range []struct {
		name     string
		bucket   *ompb.BucketRef
		versions table.KeyTable
	}{
		{"past versions", nil, table.Past},
		{"current versions", ref("locked"), table.Keys},
	} {
		for outdated := range 2 {
			plans := m.releasePlans(c.versions)
			mustHaveLen(t, c.name, plans, 2)
			plans[outdated].Found = nil
			m.refuses(ompb.New(&ompb.ReplaceLocks{Ref: c.bucket, Versions: plans}), ozerr.PreconditionFailed)
		}
		plans := m.releasePlans(c.versions)
		plans[0].Left = plans[0].Found
		m.must(ompb.New(&ompb.ReplaceLocks{Ref: c.bucket, Versions: plans}))
		after := m.releasePlans(c.versions)
		wantEqual(t, c.name+": locks that the plan leaves", len(after[0].Found), 1)
		wantEqual(t, c.name+": locks that the plan releases", len(after[1].Found), 0)
	}
	m.deletes("a", m.must(get("locked", "a")).GetKey().Key.VersionId, true, ozerr.KeyLocked)
	m.deletes("b", m.must(get("locked", "b")).GetKey().Key.VersionId, false, "")
}

// If an attacker has changed the bucket's default, a release gives the earlier one to the versions that got it.
func TestLockChangesSayWhatCameFromTheDefault(t *testing.T) {
	t.Parallel()
	m := lockedMachine(t)
	chosen := &ompb.Retention{Mode: governance, UntilNs: m.in(1000)}
	for _, c := range []struct {
		name        string
		setting     *ompb.Request
		write       *ompb.CommitKey
		wantDefault bool
	}{
		{"no default", defaultLock("", 0, 0), &ompb.CommitKey{}, true},
		{"the default", defaultLock(governance, 1, 0), &ompb.CommitKey{}, true},
		{"the default for a copy", defaultLock(governance, 1, 0), &ompb.CommitKey{ModifiedNs: m.now}, true},
		{"the client's choice", defaultLock(governance, 1, 0), &ompb.CommitKey{Retention: chosen}, false},
	} {
		m.must(c.setting)
		c.write.Ref = ref("locked")
		c.write.Key = c.name
		req := ompb.New(c.write)
		req.LatestNs = m.in(1)
		m.must(req)
		changes := m.must(get("locked", c.name)).GetKey().Key.LockChanges
		mustHaveLen(t, "lock changes with "+c.name, changes, 1)
		wantEqual(t, c.name+": marked as a default", len(changes[0].DefaultAt) > 0, c.wantDefault)
	}
}
