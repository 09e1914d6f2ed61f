package state

import (
	"slices"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// wantVersions checks the sizes of the versions in "bkt", the newest first. A delete marker has the size 0.
func (m *machine) wantVersions(want ...uint64) {
	m.t.Helper()
	var sizes []uint64
	for _, v := range m.must(listVersions(&ompb.ListVersions{Ref: ref("bkt")})).GetVersions().Versions {
		sizes = append(sizes, v.Size)
	}
	if !slices.Equal(sizes, want) {
		m.t.Fatalf("the versions have the sizes %v, want %v", sizes, want)
	}
}

// putAs writes a version of bkt/k as a user, and returns its id.
func (m *machine) putAs(user string, size uint64) string {
	return m.must(by(user, commit("bkt", "k", nil, block(size, size)))).GetKey().Key.VersionId
}

func versionedMachine(t *testing.T) *machine {
	m := undoMachine(t)
	m.must(setVersions("bkt", enabled))
	return m
}

// The history has an early copy of the null version, which lacks a later append.
func TestUndoPutsBackTheLongestCopyOfAVersion(t *testing.T) {
	m := undoMachine(t)
	m.put("bkt", "k", 1)
	short := m.thisState()
	m.must(createSnapshot("bkt", "s")) // keeps the old tags, in a copy of the version
	m.must(ompb.New(&ompb.SetKeyTags{Ref: ref("bkt"), Key: "k", Tags: map[string]string{"a": "b"}}))
	m.must(appendAt("bkt", "k", 1, block(3, 30)))
	m.must(setVersions("bkt", enabled))
	m.removed(removeVersion("bkt", "k", nullVersion))
	for range 2 {
		m.undo(&ompb.PlanUndo{Ref: ref("bkt"), At: short})
		m.wantVersions(1, 31)
	}
}

func TestUndoOfAUserWhoErasedNewVersions(t *testing.T) {
	for name, erased := range map[string][]int{"the newest first": {3, 2, 1, 0}, "only old ones": {0, 1, 3}} {
		t.Run(name, func(t *testing.T) {
			m := versionedMachine(t)
			at := m.thisState()
			ids := []string{m.putAs("bob", 1), m.putAs("bob", 2), m.putAs("bob", 3), m.putAs("mallory", 4)}
			for _, i := range erased {
				m.removed(by("mallory", removeVersion("bkt", "k", ids[i])))
			}
			for range 2 {
				m.undo(&ompb.PlanUndo{Ref: ref("bkt"), At: at, By: "mallory"})
				m.wantVersions(3, 2, 1)
			}
		})
	}
}

// A copy from a store whose clock is ahead has a later date than a write that follows it.
func TestReturningVersionHidesNoLaterChange(t *testing.T) {
	for _, deletes := range []bool{false, true} {
		m := versionedMachine(t)
		ahead := copied{id: "3f0c7a0e-6f0e-4d3c-9a53-2f1f4a1b8c77", date: m.now + int64(time.Minute), local: 1}
		size := m.must(ahead.request()).GetKey().Key.Size
		at := m.thisState()
		m.removed(by("mallory", removeVersion("bkt", "k", ahead.id)))
		m.putAs("bob", 20)
		want := []uint64{20, size, 20}
		if deletes {
			m.removed(by("bob", remove("bkt", "k")))
			want = []uint64{0, size, 0, 20}
		}
		for range 2 {
			m.undo(&ompb.PlanUndo{Ref: ref("bkt"), At: at, By: "mallory"})
			m.wantVersions(want...)
		}
	}
}

// A rename drops the locks, so the object that comes back under its old name is not the one of that time.
func TestUndoOfARenameThereAndBack(t *testing.T) {
	m := versionedMachine(t)
	m.must(setBucket("bkt", &ompb.SetBucket{Change: &ompb.SetBucket_ObjectLock{}}))
	m.hold("bkt", "k", m.putAs("app", 1), true, "")
	at := m.thisState()
	m.must(rename("bkt", "k", "elsewhere"))
	m.must(rename("bkt", "elsewhere", "k"))
	m.undo(&ompb.PlanUndo{Ref: ref("bkt"), At: at})
	if v := m.must(get("bkt", "k")).GetKey().Key; !v.LegalHold {
		t.Error(v)
	}
}

func TestUndoOfAnOverwrittenLockFile(t *testing.T) {
	m := undoMachine(t)
	m.put("bkt", "Cargo.lock", 1)
	m.put("bkt", "refreshed.lock", 2)
	at := m.thisState()
	m.put("bkt", "Cargo.lock", 3)
	m.put("bkt", "refreshed.lock", 4)
	m.must(remove("bkt", "refreshed.lock"))
	m.undo(&ompb.PlanUndo{Ref: ref("bkt"), At: at})
	m.wantKeys("bkt", nil, "Cargo.lock 1")
}

// The undo of one user also owes what others wrote after its point in time, but not that user's own uploads.
func TestUndoOfAUserAfterAnEviction(t *testing.T) {
	m := undoMachine(t)
	at, young := m.thisState(), m.index+1
	r := &ompb.PlanUndo{Ref: ref("bkt"), At: at, By: "mallory", AcceptIncomplete: true, Exact: true}
	m.putAs("mallory", 1)
	m.must(by("mallory", remove("bkt", "k")))
	m.thin("bkt", young)
	if m.plan(r).Incomplete {
		t.Error("the plan is incomplete, although only an upload of the user was evicted")
	}
	m.putAs("bob", 2)
	m.must(by("mallory", rename("bkt", "k", "renamed")))
	m.thin("bkt", young)
	if !m.plan(r).Incomplete {
		t.Error("the plan does not say that it is incomplete")
	}
	m.undo(r)
	m.wantKeys("bkt", nil, "renamed 2")
}

// The second undo is to a time at which the first one had not put the version back yet.
func TestUndoToAPointInTimeWithoutAReturnedVersion(t *testing.T) {
	m := versionedMachine(t)
	old := m.putAs("app", 1)
	m.putAs("app", 2)
	with := m.thisState()
	m.removed(removeVersion("bkt", "k", old))
	without := m.thisState()
	m.undo(&ompb.PlanUndo{Ref: ref("bkt"), At: with})
	m.removed(removeVersion("bkt", "k", old))
	m.undo(&ompb.PlanUndo{Ref: ref("bkt"), At: without})
	m.wantVersions(2)
}

func TestUndoOfAUserLeavesWhatAnotherHasDeleted(t *testing.T) {
	m := undoMachine(t)
	at := m.thisState()
	m.putAs("app", 1)
	m.must(by("bob", remove("bkt", "k")))
	m.must(by("mallory", commit("bkt", "other", nil, block(2, 2))))
	m.undo(&ompb.PlanUndo{Ref: ref("bkt"), At: at, By: "mallory", LockFiles: true})
	m.wantKeys("bkt", nil, "other 2")
}
