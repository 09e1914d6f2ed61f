package state

import (
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/undowarning"
	"github.com/mini-ozone/mini-ozone/om/undoplan"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func (m *machine) setObjectACL(id string, acl *ompb.ACL) {
	m.must(ompb.New(&ompb.SetKeyACL{Ref: ref("bkt"), Key: "k", VersionId: id, Acl: acl}))
}

func (m *machine) isPublic() bool {
	return undoplan.IsPublicACL(m.must(get("bkt", "k")).GetKey().Key.Acl)
}

func TestUndoPublishesOnlyWhatWasPublicAtItsTime(t *testing.T) {
	publish := func(m *machine, id string) { m.setObjectACL(id, publicACL) }
	tag := func(m *machine, id string) {
		m.must(ompb.New(&ompb.SetKeyTags{Ref: ref("bkt"), Key: "k", VersionId: id, Tags: map[string]string{"a": "b"}}))
	}
	deleteKey := func(m *machine, _ string) { m.must(remove("bkt", "k")) }
	overwrite := func(m *machine, _ string) { m.put("bkt", "k", 2) }
	ignoreACLs := func(ignore bool) func(*machine, string) {
		return func(m *machine, _ string) { m.ignoreACLs(ignore) }
	}
	type steps = []func(m *machine, id string)

	for name, c := range map[string]struct {
		before, after           steps // the undo's point in time
		wantPublic, hasVersions bool
	}{
		"published and deleted":          {after: steps{publish, deleteKey}},
		"published and overwritten":      {after: steps{publish, overwrite}},
		"published, tagged and deleted":  {after: steps{publish, tag, deleteKey}},
		"published and hidden":           {after: steps{publish, deleteKey}, hasVersions: true},
		"published below a marker":       {after: steps{deleteKey, publish}, hasVersions: true},
		"published below a newer object": {after: steps{overwrite, publish}, hasVersions: true},
		"ignored then, but not now":      {before: steps{ignoreACLs(true), publish}, after: steps{deleteKey, ignoreACLs(false)}},
		"ignored then and now":           {before: steps{ignoreACLs(true), publish}, after: steps{deleteKey}, wantPublic: true},
		"ignored only in between":        {before: steps{publish}, after: steps{ignoreACLs(true), deleteKey, ignoreACLs(false)}},
		"ignored only before":            {before: steps{ignoreACLs(true), publish, ignoreACLs(false)}, after: steps{deleteKey}, wantPublic: true},
		"public before":                  {before: steps{publish}, after: steps{deleteKey}, wantPublic: true},
		"public before, and tagged":      {before: steps{publish}, after: steps{tag, deleteKey}, wantPublic: true},
		"public before, and hidden": {before: steps{publish}, after: steps{tag, deleteKey}, wantPublic: true,
			hasVersions: true},
	} {
		for _, exact := range []bool{false, true} {
			m := undoMachine(t)
			if c.hasVersions {
				m.must(setVersions("bkt", enabled))
			}
			id := m.put("bkt", "k", 1).VersionId
			for _, step := range c.before {
				step(m, id)
			}
			plan := &ompb.PlanUndo{Ref: ref("bkt"), At: m.thisState(), Exact: exact}
			for _, step := range c.after {
				step(m, id)
			}
			wantEqual(t, name+": warning", m.warning(plan, undowarning.RestoredPrivate).GetCount() > 0, !c.wantPublic)
			m.undo(plan)
			wantEqual(t, name+": size", m.must(get("bkt", "k")).GetKey().Key.Size, 1)
			wantEqual(t, name+": public", m.isPublic(), c.wantPublic)
		}
	}
}

func (m *machine) ignoreACLs(ignore bool) {
	block := &ompb.PublicAccessBlock{IgnorePublicAcls: ignore}
	m.must(setBucket("bkt", &ompb.SetBucket{Change: &ompb.SetBucket_PublicAccessBlock{PublicAccessBlock: block}}))
}

func TestUndoJudgesWhatIsYoungerThanItsTimeByItsUpload(t *testing.T) {
	for _, wasIgnored := range []bool{false, true} {
		m := undoMachine(t)
		m.ignoreACLs(true)
		plan := &ompb.PlanUndo{Ref: ref("bkt"), At: m.thisState()}
		m.ignoreACLs(wasIgnored)
		m.putPublic()
		m.must(remove("bkt", "k"))
		m.ignoreACLs(false)
		wantEqual(t, "warning", m.warning(plan, undowarning.RestoredPrivate).GetCount() > 0, wasIgnored)
		m.undo(plan)
		wantEqual(t, "public", m.isPublic(), !wasIgnored)
	}
}

func TestUndoFromADeletedBucketAsksWhetherThatHonoredACLs(t *testing.T) {
	for _, wasIgnored := range []bool{false, true} {
		m := undoMachine(t)
		m.ignoreACLs(wasIgnored)
		m.putPublic()
		plan := &ompb.PlanUndo{Ref: ref("bkt"), At: m.thisState()}
		m.must(remove("bkt", "k"))
		plan.DeletedId = m.must(ompb.New(&ompb.GetBucket{Ref: ref("bkt")})).GetBucket().Id
		m.must(ompb.New(&ompb.DeleteBucket{Ref: ref("bkt")}))
		m.must(createBucket("vol", "bkt", "alice", false))
		m.ignoreACLs(!wasIgnored)
		m.ignoreACLs(false)
		wantEqual(t, "warning", m.warning(plan, undowarning.RestoredPrivate).GetCount() > 0, wasIgnored)
		m.undo(plan)
		wantEqual(t, "public", m.isPublic(), !wasIgnored)
	}
}

// Below the level, an undo works as it did, and rows do not say when they were published. Such a row is treated with
// caution afterwards.
func TestUndoOfWhatWasPublishedBeforeTheUpgrade(t *testing.T) {
	for _, finalizes := range []bool{false, true} {
		m := testMachineAtLevel(t, ompb.PrivateUndoLevel-1)
		m.must(configureHistory(1 << 50))
		m.ignoreACLs(true)
		m.ignoreACLs(false)
		wantEqual(t, "AclsSince", m.must(ompb.New(&ompb.GetBucket{Ref: ref("bkt")})).GetBucket().AclsSince, 0)
		m.put("bkt", "k", 1)
		plan := &ompb.PlanUndo{Ref: ref("bkt"), At: m.thisState()}
		m.setObjectACL("", publicACL)
		wantEqual(t, "PublishedIndex", m.must(get("bkt", "k")).GetKey().Key.PublishedIndex, 0)
		m.must(remove("bkt", "k"))
		if finalizes {
			m.must(ompb.New(&ompb.SetFeatureLevel{Level: ompb.PrivateUndoLevel}))
		}
		wantEqual(t, "warning", m.warning(plan, undowarning.RestoredWithPublicACL).GetCount() > 0, !finalizes)
		m.undo(plan)
		wantEqual(t, "public", m.isPublic(), !finalizes)
	}
}
