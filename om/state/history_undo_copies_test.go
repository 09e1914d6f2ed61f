package state

import (
	"cmp"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/versionid"
	"github.com/mini-ozone/mini-ozone/internal/undowarning"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// A forged version has the size 1.
func TestExactUndoRemovesForgedVersions(t *testing.T) {
	for _, user := range []string{"", "mallory"} {
		for _, limit := range []uint32{0, 1, 2} {
			m := versionedMachine(t)
			older, current := m.putAs("app", 10), m.putAs("app", 20)
			at := m.thisState()
			for _, forged := range []copied{
				{date: 5, local: 1},
				{date: 6, marker: true},
				{id: versionid.Dashed(older), date: 7, local: 2},
				{id: versionid.Dashed(current), local: 3},
			} {
				m.must(by("mallory", forged.request()))
			}
			for range 2 {
				m.undo(&ompb.PlanUndo{Ref: ref("bkt"), At: at, By: user, Exact: true, Limit: limit})
				m.wantVersions(20, 20, 10)
			}
			for id, size := range map[string]uint64{older: 10, current: 20} {
				v := m.must(ompb.New(&ompb.GetKey{Ref: ref("bkt"), Key: "k", VersionId: id})).GetKey().Key
				if v.Size != size {
					t.Errorf("the id of the version with the size %d names %v", size, v)
				}
			}
			m.wantFreed()
		}
	}
}

func TestExactUndoRemovesAForgedVersionOfADeletedKey(t *testing.T) {
	m := versionedMachine(t)
	m.removed(remove("bkt", "k"))
	m.must(by("mallory", copied{date: 4, local: 1}.request()))
	at := m.thisState()
	m.must(by("replication", copied{date: 5, local: 2}.request()))
	want := m.versionsOf()
	m.must(by("mallory", copied{date: 6, local: 3}.request()))
	m.undo(&ompb.PlanUndo{Ref: ref("bkt"), At: at, By: "mallory", Exact: true})
	if got := m.versionsOf(); !slices.Equal(got, want) {
		t.Errorf("the versions are %v, want %v", got, want)
	}
}

// The null version has an empty id, which in other requests names the current version: here the forged one.
func TestExactUndoPutsTheNullVersionBackBesideAForgedOne(t *testing.T) {
	m := undoMachine(t)
	m.put("bkt", "k", 10)
	m.must(setVersions("bkt", enabled))
	at := m.thisState()
	want := m.versionsOf()
	m.must(by("mallory", removeVersion("bkt", "k", nullVersion)))
	m.must(by("mallory", copied{date: 5, local: 1}.request()))
	m.undo(&ompb.PlanUndo{Ref: ref("bkt"), At: at, Exact: true})
	if got := m.versionsOf(); !slices.Equal(got, want) {
		t.Errorf("the versions are %v, want %v", got, want)
	}
}

func TestExactUndoFailsForALockedCopy(t *testing.T) {
	m := versionedMachine(t)
	m.must(setBucket("bkt", &ompb.SetBucket{Change: &ompb.SetBucket_ObjectLock{}}))
	m.putAs("app", 10)
	at := m.thisState()
	m.hold("bkt", "k", m.must(copied{date: 5, local: 1}.request()).GetKey().Key.VersionId, true, "")
	plan := m.plan(&ompb.PlanUndo{Ref: ref("bkt"), At: at, Exact: true})
	errs := m.must(restoreKeys(ref("bkt"), plan.Steps)).GetRestores().Errors
	if len(errs) != 1 {
		t.Errorf("got the results %v, want one", errs)
	} else if errs[0].Code != string(ozerr.KeyLocked) {
		t.Errorf("error of the restore: got %q, want %q", errs[0].Code, string(ozerr.KeyLocked))
	}
	m.wantVersions(10, 1)
}

// The true copy arrives before or after the undo, and must be the current version in both cases.
func TestExactUndoOfACopyThatIsDatedAhead(t *testing.T) {
	for _, arrivesFirst := range []bool{false, true} {
		m := versionedMachine(t)
		m.putAs("app", 10)
		at := m.thisState()
		m.must(by("mallory", copied{date: m.now + int64(10*time.Minute), local: 1}.request()))
		replica := by("replication", commit("bkt", "k", nil, block(20, 20)))
		replica.GetCommitKey().ModifiedNs = m.now
		if arrivesFirst {
			m.must(replica)
		}
		m.undo(&ompb.PlanUndo{Ref: ref("bkt"), At: at, By: "mallory", Exact: true})
		if !arrivesFirst {
			m.must(replica)
		}
		m.wantVersions(20, 10)
		m.undo(&ompb.PlanUndo{Ref: ref("bkt"), At: at, By: "mallory", Exact: true})
		m.wantVersions(20, 10)
	}
}

func TestUndoNamesObjectsWithNewTagsOrACLs(t *testing.T) {
	m := undoMachine(t)
	for i, key := range []string{"deleted", "public", "tagged", "tagged before"} {
		m.put("bkt", key, uint64(i+1))
	}
	m.must(tag("tagged before"))
	at := m.thisState()
	m.put("bkt", "new", 5)
	for _, key := range []string{"deleted", "new", "tagged"} {
		m.must(tag(key))
	}
	m.must(remove("bkt", "deleted"))
	public := &ompb.ACL{Grants: []*ompb.Grant{{Uri: "all", Permission: "READ"}}}
	m.must(ompb.New(&ompb.SetKeyACL{Ref: ref("bkt"), Key: "public", Acl: public}))
	for exact, want := range map[bool]uint64{false: 1, true: 3} {
		got := m.warning(&ompb.PlanUndo{Ref: ref("bkt"), At: at, Exact: exact}, undowarning.Relabelled)
		if got.Count != want {
			t.Errorf("exact %v: relabelled keys: got %v, want %v", exact, got.Count, want)
		}
		if got.First != "deleted" {
			t.Errorf("exact %v: first relabelled key: got %q, want %q", exact, got.First, "deleted")
		}
	}
}

func TestExactUndoReplacesAForgedMarkerOfADeletedKey(t *testing.T) {
	m := versionedMachine(t)
	id := m.putAs("app", 10)
	m.removed(remove("bkt", "k"))
	at := m.thisState()
	m.must(copied{id: versionid.Dashed(id), date: m.now, marker: true}.request())
	for range 2 {
		m.undo(&ompb.PlanUndo{Ref: ref("bkt"), At: at, Exact: true})
		m.wantVersions(0, 0, 10)
	}
	if v := m.must(ompb.New(&ompb.GetKey{Ref: ref("bkt"), Key: "k", VersionId: id})).GetKey().Key; v.Size != 10 {
		t.Error(v)
	}
}

// Such a target keeps what the attacker has written, so only a newer version makes the true content current there.
func TestUndoReachesATargetThatGetsNoDeletionsOfVersions(t *testing.T) {
	ahead := func(m *machine) string {
		v := m.must(copied{date: m.now + int64(10*time.Minute), local: 2}.request()).GetKey().Key
		return v.VersionId
	}
	for name, attack := range map[string]func(*machine) string{
		"marker":     func(m *machine) string { return m.removed(remove("bkt", "k")).VersionId },
		"version":    func(m *machine) string { return m.putAs("mallory", 2) },
		"dated copy": ahead,
	} {
		for _, hidesTraces := range []bool{false, true} {
			m := versionedMachine(t)
			s := m.replicateWithoutVersionDeletions(true)
			m.putAs("app", 10)
			at := m.thisState()
			id := attack(m)
			s.receive(m, false, 0, func() bool { return false })
			if hidesTraces {
				m.removed(removeVersion("bkt", "k", id))
			}
			m.undo(&ompb.PlanUndo{Ref: ref("bkt"), At: at, Exact: true})
			s.receive(m, false, 0, func() bool { return false })
			newest := slices.MaxFunc(slices.Collect(maps.Values(s.copies)),
				func(a, b siteCopy) int { return cmp.Compare(a.date, b.date) })
			if v := m.must(get("bkt", "k")).GetKey().Key; v.Size != 10 {
				t.Errorf("%v, %v: size: got %v, want 10", name, hidesTraces, v.Size)
			} else if want := copyOfVersion(v).content; newest.content != want {
				t.Errorf("%v, %v: content at the target: got %q, want %q", name, hidesTraces, newest.content, want)
			}
			if steps := m.undo(&ompb.PlanUndo{Ref: ref("bkt"), At: at, Exact: true}); steps > 0 {
				t.Errorf("%s, %v: a repetition has %d steps", name, hidesTraces, steps)
			}
		}
	}
}

// The requested state is complete in both cases, but the undo needs more than that state.
func TestUndoSaysThatEvictionHasTakenWhatItNeeds(t *testing.T) {
	for _, unsent := range []bool{false, true} {
		m := versionedMachine(t)
		m.replicate("bkt", true)
		young := m.index + 1
		victim := m.putAs("app", 1)
		m.putAs("app", 2)
		m.must(createSnapshot("bkt", "s"))
		if unsent {
			victim = m.putAs("mallory", 3)
		}
		req := removeVersion("bkt", "k", victim)
		req.Replica, req.Replicated = unsent, unsent
		m.removed(req)
		r := &ompb.PlanUndo{Ref: ref("bkt"), At: atSnapshot("s"), Exact: true, AcceptIncomplete: true}
		before := m.plan(r)
		m.thin("bkt", young)
		after, target := m.plan(r), m.must(ompb.New(&ompb.ListTargets{})).GetTargets().Targets[0]
		t.Logf("the deletion is unsent: %v", unsent)
		wantEqual(t, "LostVersions before the eviction", before.LostVersions, false)
		wantEqual(t, "LostDeletions before the eviction", before.LostDeletions, false)
		wantEqual(t, "Incomplete after the eviction", after.Incomplete, false)
		if !unsent {
			wantEqual(t, "LostVersions after the eviction", after.LostVersions, true)
		}
		wantEqual(t, "LostDeletions after the eviction", after.LostDeletions, unsent)
		wantEqual(t, "LostDeletions of the target", target.LostDeletions, unsent)
		m.put("bkt", "ransom note", 9)
		m.undo(r)
		m.wantKeys("bkt", nil, "k 2")
	}
}

// The first undo cannot remove the forgery, because the undo is not exact or the forgery is locked.
func TestExactUndoReturnsAnIDThatAnEarlierUndoFoundTaken(t *testing.T) {
	for _, exact := range []bool{false, true} {
		for _, size := range []uint64{10, 20} {
			m := versionedMachine(t)
			m.must(setBucket("bkt", &ompb.SetBucket{Change: &ompb.SetBucket_ObjectLock{}}))
			target := m.replicate("bkt", true)
			id := map[uint64]string{10: m.putAs("app", 10), 20: m.putAs("app", 20)}[size]
			at := m.thisState()
			m.must(by("mallory", copied{id: versionid.Dashed(id), date: m.now, local: 1}.request()))
			m.hold("bkt", "k", id, true, "")
			m.must(restoreKeys(ref("bkt"), m.plan(&ompb.PlanUndo{Ref: ref("bkt"), At: at, Exact: exact}).Steps))
			target.catchUp(m)
			m.hold("bkt", "k", id, false, "")

			m.undo(&ompb.PlanUndo{Ref: ref("bkt"), At: at, Exact: true})
			if v := m.must(getVersion("bkt", "k", id)).GetKey().Key; v.Size != size {
				t.Errorf("the id of the version with the size %d names %v", size, v)
			}
			m.wantVersions(20, 20, 10)
			target.catchUp(m)
			target.compare(m)
			if steps := m.undo(&ompb.PlanUndo{Ref: ref("bkt"), At: at, Exact: true}); steps > 0 {
				t.Errorf("a repetition has %d steps", steps)
			}
		}
	}
}

// The first undo is that of "bucket undelete", which brings back the attacker's versions too.
func TestForgedVersionKeepsItsAuthorWhenAnUndoPutsItBack(t *testing.T) {
	m := versionedMachine(t)
	id := m.putAs("app", 10)
	at := m.thisState()
	m.must(by("mallory", copied{id: versionid.Dashed(id), date: 5, local: 1}.request()))
	m.emptyAndRefill(m.thisState(), id)

	m.undo(&ompb.PlanUndo{Ref: ref("bkt"), At: at, By: "mallory", Exact: true})
	if v := m.must(getVersion("bkt", "k", id)).GetKey().Key; v.Size != 10 {
		t.Errorf("the id of the original names %v", v)
	}
	m.wantVersions(10, 10)
}

func TestExactUndoRemovesAForgedVersionThatOnlyAnUndoMadeCurrent(t *testing.T) {
	m := versionedMachine(t)
	at := m.thisState()
	marker := m.must(by("mallory", remove("bkt", "k"))).GetDeletes().Results[0].VersionId
	hidden := m.must(by("mallory", copied{date: 5, local: 1}.request())).GetKey().Key.VersionId
	m.emptyAndRefill(at, hidden, marker)
	m.wantVersions(1)

	m.undo(&ompb.PlanUndo{Ref: ref("bkt"), At: at, By: "mallory", Exact: true})
	m.wantVersions(0) // a delete marker
}

// emptyAndRefill lets mallory delete versions of the key, and brings them back as an undelete does.
func (m *machine) emptyAndRefill(full *ompb.At, ids ...string) {
	for _, id := range ids {
		keys := []*ompb.KeyToDelete{{Key: "k", VersionId: id}}
		m.must(by("mallory", ompb.New(&ompb.DeleteKeys{Ref: ref("bkt"), Keys: keys})))
	}
	m.undo(&ompb.PlanUndo{Ref: ref("bkt"), At: full, LastVersions: true})
}

// The steps of an undo come from the client, which could name any version.
func TestUndoRemovesOnlyCopiesFromAnotherStore(t *testing.T) {
	t.Parallel()
	m := undoMachine(t)
	m.must(setVersions("bkt", enabled))
	for key, c := range map[string]struct {
		originalDate int64
		want         ozerr.Code
	}{
		"written here": {0, ozerr.InvalidRequest},
		"copied":       {machineStart, ""},
	} {
		write := commit("bkt", key, nil)
		write.GetCommitKey().ModifiedNs = c.originalDate
		m.must(write)
		order := orderOf(m.must(get("bkt", key)).GetKey().Key).bytes()
		step := &ompb.KeyToRestore{Key: key, Delete: true, CopyOrder: order}
		m.refuses(ompb.New(&ompb.RestoreKeys{Ref: ref("bkt"), Keys: []*ompb.KeyToRestore{step}}), c.want)
	}
}

// Without an undo window only a snapshot can keep what an undo removes, and it has no noncurrent versions.
func TestUndoDoesNotLoseANoncurrentCopy(t *testing.T) {
	t.Parallel()
	m := testMachine(t)
	m.must(setVersions("bkt", enabled))
	write := commit("bkt", "k", nil)
	write.GetCommitKey().ModifiedNs = machineStart
	m.must(write)
	order := orderOf(m.must(get("bkt", "k")).GetKey().Key).bytes()
	m.must(commit("bkt", "k", nil))
	m.must(createSnapshot("bkt", "s"))
	step := &ompb.KeyToRestore{Key: "k", Delete: true, CopyOrder: order}
	undo := ompb.New(&ompb.RestoreKeys{Ref: ref("bkt"), Keys: []*ompb.KeyToRestore{step}})
	m.refuses(undo, ozerr.InvalidBucketState)
	m.must(configureHistory(time.Hour))
	m.refuses(undo, "")
}

// The step that removes the forged version has failed or was left out. Two versions must never share an id.
func TestOriginalIDIsNotRestoredWhileAnotherVersionHasIt(t *testing.T) {
	m := versionedMachine(t)
	id := m.putAs("app", 10)
	m.putAs("app", 20)
	at := m.thisState()
	m.must(by("mallory", copied{id: versionid.Dashed(id), date: 7, local: 1}.request()))
	m.undo(&ompb.PlanUndo{Ref: ref("bkt"), At: at}) // puts the true version back under a new id

	plan := m.plan(&ompb.PlanUndo{Ref: ref("bkt"), At: at, Exact: true})
	steps := slices.DeleteFunc(plan.Steps, func(step *ompb.UndoStep) bool { return step.Restore.Delete })
	m.refuses(restoreKeys(ref("bkt"), steps), ozerr.InvalidBucketState)
}
