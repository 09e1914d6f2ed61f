package state

import (
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/undowarning"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Whoever removes a version or a delete marker makes an older version current. That is no work of its writer.
func TestUndoOfAUserWithUncoveredVersions(t *testing.T) {
	const put, del, erase, eraseSecond, pointInTime = "put", "delete", "erase the newest", "erase the second", "moment"
	type change struct{ user, what string }
	for name, c := range map[string]struct {
		changes []change // after "app" has written "k 1"; the size of a version is its number
		by      string
		want    []string
	}{
		"the suspect removes an old marker": {
			[]change{{"app", del}, {"", pointInTime}, {"mallory", erase}, {"mallory", put}}, "mallory", nil,
		},
		"the suspect removes his own marker": {
			[]change{{"app", put}, {"", pointInTime}, {"mallory", erase}, {"mallory", del}, {"mallory", erase}, {"mallory", put}},
			"mallory", []string{"k 2"},
		},
		"the suspect removes a new marker of another user": {
			[]change{{"", pointInTime}, {"bob", del}, {"mallory", erase}, {"mallory", put}}, "mallory", nil,
		},
		"the suspect does nothing": {
			[]change{{"", pointInTime}, {"bob", put}, {"bob", del}, {"bob", eraseSecond}, {"bob", erase}}, "app", []string{"k 1"},
		},
		"another user removes an old marker": {
			[]change{{"app", del}, {"", pointInTime}, {"bob", erase}}, "app", []string{"k 1"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			m := undoMachine(t)
			m.must(setVersions("bkt", enabled))
			r, n := &ompb.PlanUndo{Ref: ref("bkt"), By: c.by, Exact: true}, uint64(0)
			for _, ch := range append([]change{{"app", put}}, c.changes...) {
				versions := m.must(listVersions(&ompb.ListVersions{Ref: ref("bkt")})).GetVersions().Versions
				switch at := m.thisState(); ch.what {
				case pointInTime:
					r.At = at
				case put:
					n++
					m.must(by(ch.user, commit("bkt", "k", nil, block(n, n))))
				case del:
					m.removed(by(ch.user, remove("bkt", "k")))
				case erase:
					m.removed(by(ch.user, removeVersion("bkt", "k", versions[0].VersionId)))
				case eraseSecond:
					m.removed(by(ch.user, removeVersion("bkt", "k", versions[1].VersionId)))
				}
			}
			for range 2 {
				m.undo(r)
				m.wantKeys("bkt", nil, c.want...)
			}
		})
	}
}

// An attacker can overwrite his own work under another name, for example anonymously.
func TestUndoOfAUserNamesWhatAnotherHasChangedSince(t *testing.T) {
	m := undoMachine(t)
	m.put("bkt", "a", 1)
	m.put("bkt", "k", 2)
	r := &ompb.PlanUndo{Ref: ref("bkt"), At: m.thisState(), By: "mallory"}
	m.must(by("mallory", remove("bkt", "a")))
	m.putAs("mallory", 3)
	m.putAs("accomplice", 4)
	if left := m.warning(r, undowarning.ChangedSinceByOthers); left.Count != 1 {
		t.Errorf("changed since by others: keys: got %v, want 1", left.Count)
	} else if left.First != "k" {
		t.Errorf("changed since by others: first key: got %q, want %q", left.First, "k")
	}
	r.At = m.thisState()
	m.putAs("accomplice", 5)
	m.putAs("mallory", 6)
	if left := m.warning(r, undowarning.ChangedBySeveralUsers); left.Count != 1 {
		t.Errorf("shared in the other order: %v", left)
	}
}

// An upload to a deleted key removes nothing, but it is a change all the same.
func TestUndoOfAUserNamesWhatAnotherHasCreatedAgain(t *testing.T) {
	for _, versioning := range []string{"", enabled} {
		m := undoMachine(t)
		if versioning != "" {
			m.must(setVersions("bkt", versioning))
		}
		m.put("bkt", "k", 1)
		r := &ompb.PlanUndo{Ref: ref("bkt"), At: m.thisState(), By: "mallory"}
		m.must(by("mallory", remove("bkt", "k")))
		for i, user := range []string{"accomplice", "mallory"} { // after both, the undo would return the accomplice's
			m.putAs(user, uint64(2+i))
			if left := m.warning(r, undowarning.ChangedSinceByOthers); left.Count != 1 {
				t.Errorf("versioning %q, after an upload of %s: changed since: %v", versioning, user, left)
			}
		}
	}
}
