package state

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func (m *machine) accidents(prefix string) (all []*ompb.Accident, described []string) {
	r := &ompb.ListAccidents{Ref: ref("bkt"), Prefix: prefix}
	for r.SoFar == nil || r.SoFar.More {
		r.SoFar = m.must(ompb.New(r)).GetAccidents()
	}
	for _, a := range r.SoFar.Accidents {
		described = append(described, a.Describe())
	}
	return r.SoFar.Accidents, described
}

func (m *machine) wantAccidents(prefix string, want ...string) []*ompb.Accident {
	m.t.Helper()
	all, got := m.accidents(prefix)
	if !slices.Equal(got, want) {
		m.t.Fatalf("accidents %q, want %q", got, want)
	}
	return all
}

func undoOf(a *ompb.Accident) *ompb.PlanUndo {
	return &ompb.PlanUndo{Ref: ref("bkt"), At: atIndex(a.FirstIndex - 1), Until: atIndex(a.LastIndex), By: a.User, Prefix: a.Prefix}
}

func TestAccidents(t *testing.T) {
	m := undoMachine(t)
	for i, key := range []string{"db/a", "db/b", "holiday/2025/beach", "holiday/2026/hills", "holiday/later", "notes"} {
		m.put("bkt", key, uint64(i+1))
	}
	m.must(by("backup", commit("bkt", "db/a", nil, block(10, 10))))
	m.must(by("alice", remove("bkt", "holiday/2025/beach")))
	m.must(by("backup", commit("bkt", "db/b", nil, block(11, 11))))
	m.must(by("alice", commit("bkt", "holiday/2026/hills", nil, block(12, 12))))
	m.must(by("alice", commit("bkt", "state.tflock", nil, block(13, 13))))
	m.must(by("alice", remove("bkt", "state.tflock")))
	m.now += int64(2 * time.Minute)
	m.must(by("alice", remove("bkt", "holiday/later")))
	all := m.wantAccidents("", "backup overwrote 2 objects (3 B) in db/",
		"alice deleted 1 object and overwrote 1 (7 B) in holiday/", "alice deleted holiday/later (5 B)")
	m.wantAccidents("holiday/2025/", "alice deleted holiday/2025/beach (3 B)")

	m.undo(undoOf(all[1]))
	m.wantKeys("bkt", nil, "db/a 10", "db/b 11", "holiday/2025/beach 3", "holiday/2026/hills 4", "notes 6")
}

// The undo of an accident does not bring back what was written after its beginning, so that is another accident.
func TestAccidentSoonAfterAnother(t *testing.T) {
	m := undoMachine(t)
	m.put("bkt", "old", 1)
	m.must(remove("bkt", "old"))
	m.put("bkt", "new/a", 2)
	m.put("bkt", "new/b", 3)
	m.must(remove("bkt", "new/a", "new/b"))
	m.undo(undoOf(m.wantAccidents("", "alice deleted old (1 B)", "alice deleted 2 objects (5 B) in new/")[1]))
	m.wantKeys("bkt", nil, "new/a 2", "new/b 3")
}

// A key that is rewritten all the time does not push an accident out of the list.
func TestLargeAccidentStaysInTheList(t *testing.T) {
	m := undoMachine(t)
	m.put("bkt", "a", 1)
	m.put("bkt", "b", 2)
	m.must(by("mallory", remove("bkt", "a", "b")))
	for n := range uint64(2 * maxAccidents) {
		m.put("bkt", "counter", n+3)
	}
	_, got := m.accidents("")
	last := fmt.Sprintf("alice overwrote counter (%d B)", 2*maxAccidents+1)
	if len(got) != 15 || got[0] != "mallory deleted 2 objects (3 B)" || got[14] != last {
		t.Errorf("%q", got)
	}
}

func tag(key string) *ompb.Request {
	return ompb.New(&ompb.SetKeyTags{Ref: ref("bkt"), Key: key, Tags: map[string]string{"a": "b"}})
}

// In a bucket with a snapshot, new tags begin a new period of a version. That does not make it a new version, also not
// in the same second or entry.
func TestTagsDoNotHideAnAccident(t *testing.T) {
	for _, perEntry := range []int{1, 2} {
		m := undoMachine(t)
		keys := []string{"a", "b", "c", "d"}
		for i, key := range keys {
			m.put("bkt", key, uint64(i+1))
		}
		m.must(createSnapshot("bkt", "nightly"))
		m.group = func() int { return perEntry }
		for i, key := range keys {
			m.must(tag(key))
			if m.now -= 1e9; i%2 == 0 {
				m.put("bkt", key, uint64(i+10))
			} else {
				m.must(remove("bkt", key))
			}
		}
		m.group = nil
		m.undo(undoOf(m.wantAccidents("", "alice deleted 2 objects and overwrote 2 (10 B)")[0]))
		m.wantKeys("bkt", nil, "a 1", "b 2", "c 3", "d 4")
	}
}

func TestTagsDoNotHideCopiesFromAnotherStore(t *testing.T) {
	m := undoMachine(t)
	m.must(setVersions("bkt", enabled))
	m.put("bkt", "first", 10)
	m.put("bkt", "k", 20)
	m.must(createSnapshot("bkt", "nightly"))
	m.must(remove("bkt", "first"))
	m.must(tag("k"))
	m.must(copied{date: m.now, local: 1}.request())
	m.wantAccidents("", "alice deleted 1 object and overwrote 1 (30 B)")
}

// The deletion of a version makes the next one current. The deletion of that one belongs to the same accident.
func TestAccidentWithUncoveredVersions(t *testing.T) {
	m := undoMachine(t)
	m.must(setVersions("bkt", enabled))
	versions := []*ompb.KeyInfo{m.put("bkt", "k", 1), m.put("bkt", "k", 2), m.put("bkt", "k", 3)}
	m.must(expireHistory(m.bucketInfo("bkt").Id, m.index))
	for _, v := range slices.Backward(versions) {
		m.must(removeVersion("bkt", "k", v.VersionId))
	}
	m.undo(undoOf(m.wantAccidents("", "alice deleted 3 objects (6 B)")[0]))
	if m.wantKeys("bkt", nil, "k 3"); len(m.versionsOf()) != 3 {
		t.Error(m.versionsOf())
	}
}
