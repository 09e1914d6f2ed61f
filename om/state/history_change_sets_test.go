package state

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func (m *machine) changeSets(prefix string) (all []*ompb.ChangeSet, described []string) {
	r := &ompb.ListChangeSets{Ref: ref("bkt"), Prefix: prefix}
	for r.SoFar == nil || r.SoFar.More {
		r.SoFar = m.must(ompb.New(r)).GetChangeSets()
	}
	for _, a := range r.SoFar.ChangeSets {
		described = append(described, a.Describe())
	}
	return r.SoFar.ChangeSets, described
}

func (m *machine) wantChangeSets(prefix string, want ...string) []*ompb.ChangeSet {
	m.t.Helper()
	all, got := m.changeSets(prefix)
	if !slices.Equal(got, want) {
		m.t.Fatalf("change sets %q, want %q", got, want)
	}
	return all
}

func undoOf(a *ompb.ChangeSet) *ompb.PlanUndo {
	return &ompb.PlanUndo{
		Ref: ref("bkt"), At: atIndex(a.FirstIndex - 1), Until: atIndex(a.LastIndex), By: a.User,
	}
}

func TestChangeSets(t *testing.T) {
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
	all := m.wantChangeSets("", "backup overwrote 2 objects (3 B) in db/",
		"alice deleted 1 object and overwrote 1 (7 B) in holiday/", "alice deleted holiday/later (5 B)")
	m.wantChangeSets("holiday/2025/", "alice deleted holiday/2025/beach (3 B)")

	m.undo(undoOf(all[1]))
	m.wantKeys("bkt", nil, "db/a 10", "db/b 11", "holiday/2025/beach 3", "holiday/2026/hills 4", "notes 6")
}

func TestBurstIsListedBesideItsSeries(t *testing.T) {
	a := &busyApplication{machine: undoMachine(t)}
	for range 45 {
		a.addSegment()
	}
	a.after(time.Hour, remove("bkt", a.segments[0]))
	a.after(20*time.Second, remove("bkt", a.segments[1:16]...))
	a.after(3*time.Second, remove("bkt", a.segments[16:31]...)) // the client has listed the next page
	a.after(20*time.Second, remove("bkt", a.segments[31]))
	a.after(2*time.Minute, remove("bkt", a.segments[32:]...))
	all, _ := a.changeSets("")
	var got []string
	for _, line := range all {
		got = append(got, fmt.Sprint(line.Deleted, line.IsPart))
	}
	if want := []string{"32 false", "30 true", "13 false"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestFillingANewFileIsNotListed(t *testing.T) {
	m := undoMachine(t)
	m.must(commit("bkt", "new", nil))
	m.put("bkt", "new", 1)
	m.wantChangeSets("")
}

// The history does not record the second write, so the line ends before it. That write must not count as a later one.
func TestLineThatEndsWithTwoWritesInOneSecond(t *testing.T) {
	a := &busyApplication{machine: undoMachine(t)}
	a.put("bkt", "k", 1)
	a.after(time.Hour, commit("bkt", "k", nil))
	a.write("k")
	a.undo(undoOf(a.wantChangeSets("", "alice overwrote k (1 B)")[0]))
	a.wantKeys("bkt", nil, "k 1")
}

// A key that is rewritten all the time does not push a change set out of the list.
func TestLargeChangeSetStaysInTheList(t *testing.T) {
	m := undoMachine(t)
	m.put("bkt", "a", 1)
	m.put("bkt", "b", 2)
	m.must(by("mallory", remove("bkt", "a", "b")))
	for n := range uint64(2 * maxChangeSets) {
		m.now += int64(2 * time.Minute)
		m.put("bkt", "counter", n+3)
	}
	_, got := m.changeSets("")
	last := fmt.Sprintf("alice overwrote counter (%d B)", 2*maxChangeSets+1)
	mustHaveLen(t, "change sets", got, 15)
	wantEqual(t, "first change set", got[0], "mallory deleted 2 objects (3 B)")
	wantEqual(t, "last change set", got[14], last)
}

func tag(key string) *ompb.Request {
	return ompb.New(&ompb.SetKeyTags{Ref: ref("bkt"), Key: key, Tags: map[string]string{"a": "b"}})
}

// In a bucket with a snapshot, new tags begin a new period of a version. That does not make it a new version, also not
// in the same second or entry.
func TestTagsDoNotHideAChangeSet(t *testing.T) {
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
			m.now -= 1e9
			if i%2 == 0 {
				m.put("bkt", key, uint64(i+10))
			} else {
				m.must(remove("bkt", key))
			}
		}
		m.group = nil
		m.undo(undoOf(m.wantChangeSets("", "alice deleted 2 objects and overwrote 2 (10 B)")[0]))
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
	m.wantChangeSets("", "alice deleted 1 object and overwrote 1 (30 B)")
}

// The deletion of a version makes the next one current. The deletion of that one belongs to the same change set.
func TestChangeSetWithUncoveredVersions(t *testing.T) {
	m := undoMachine(t)
	m.must(setVersions("bkt", enabled))
	versions := []*ompb.KeyInfo{m.put("bkt", "k", 1), m.put("bkt", "k", 2), m.put("bkt", "k", 3)}
	m.must(expireHistory(m.bucketInfo("bkt").Id, m.index))
	for _, v := range slices.Backward(versions) {
		m.must(removeVersion("bkt", "k", v.VersionId))
	}
	m.undo(undoOf(m.wantChangeSets("", "alice deleted 3 objects (6 B)")[0]))
	m.wantKeys("bkt", nil, "k 3")
	if len(m.versionsOf()) != 3 {
		t.Error(m.versionsOf())
	}
}

// busyApplication writes segments, rewrites its manifest, and deletes its oldest segments.
type busyApplication struct {
	*machine
	segments []string
}

// after sends a request after a pause.
func (a *busyApplication) after(pause time.Duration, req *ompb.Request) {
	a.now += int64(pause - time.Second)
	a.must(req)
}

func (a *busyApplication) write(key string) {
	a.after(0, commit("bkt", key, nil, block(a.index, a.index)))
}

func (a *busyApplication) addSegment() {
	a.segments = append(a.segments, fmt.Sprint("data/", a.index))
	a.write(a.segments[len(a.segments)-1])
}

func newBusyApplication(t *testing.T, interval time.Duration) *busyApplication {
	a := &busyApplication{machine: undoMachine(t)}
	for range 60 {
		a.addSegment()
	}
	for range 20 {
		a.after(interval, remove("bkt", a.segments[0]))
		a.segments = a.segments[1:]
		a.addSegment()
		a.write("manifest")
	}
	return a
}

func (m *machine) undoLatestChangeSet() {
	all, _ := m.changeSets("")
	m.undo(undoOf(all[len(all)-1]))
}

func TestBurstOfDeletionsAmongRoutineWork(t *testing.T) {
	for _, interval := range []time.Duration{1100 * time.Millisecond, 30 * time.Second} {
		for _, perRequest := range []int{1, 25, 1000} {
			t.Run(fmt.Sprint(interval, "/", perRequest), func(t *testing.T) {
				a := newBusyApplication(t, interval)
				want := a.listAt("bkt", "", nil, 0)
				a.now += int64(interval)
				for keys := range slices.Chunk(append(a.segments, "manifest"), perRequest) {
					a.after(10*time.Millisecond, remove("bkt", keys...))
				}
				a.undoLatestChangeSet()
				a.wantKeys("bkt", nil, want...)
			})
		}
	}
}

// The history is exact to the second, and so is the beginning of a burst.
func TestBurstAmongSeveralChangesEachSecond(t *testing.T) {
	for _, overwrites := range []bool{false, true} {
		a := newBusyApplication(t, 300*time.Millisecond)
		segments, began := a.listAt("bkt", "", nil, 0)[:len(a.segments)], a.now
		for _, key := range a.segments {
			change := remove("bkt", key)
			if overwrites {
				change = commit("bkt", key, nil, block(a.index, a.index))
			}
			a.after(10*time.Millisecond, change)
		}
		all, _ := a.changeSets("")
		burst := all[len(all)-1]
		if early := time.Duration(began - burst.FirstNs); early < 0 || early > time.Second {
			t.Errorf("the burst is listed %v before its beginning, want 0s to 1s", early)
		}
		if !overwrites {
			a.undo(undoOf(burst))
			back := a.listAt("bkt", "", nil, 0)
			if slices.ContainsFunc(segments, func(s string) bool { return !slices.Contains(back, s) }) {
				t.Errorf("got %q, want at least %q", back, segments)
			}
		}
	}
}

// The application goes on while its segments are deleted. All of them come back, and its manifest is not reverted.
func TestWritesDuringABurstOfDeletions(t *testing.T) {
	a := newBusyApplication(t, 2*time.Second)
	a.now += int64(2 * time.Second)
	a.write("manifest")
	for i := 0; i < len(a.segments); i++ {
		a.after(50*time.Millisecond, remove("bkt", a.segments[i]))
		if i%20 == 0 {
			a.addSegment()
			a.write("manifest")
		}
	}
	a.after(2*time.Second, commit("bkt", "manifest", nil, block(a.index, a.index)))
	manifest := a.listAt("bkt", "", nil, 0)[0]
	a.undoLatestChangeSet()
	if got := a.listAt("bkt", "", nil, 0); len(got) != len(a.segments)+1 {
		t.Errorf("got the keys %q, want %v segments and the manifest", got, len(a.segments))
	} else if !slices.Contains(got, manifest) {
		t.Errorf("listing: got %q, want it to contain %q", got, manifest)
	}
}

// The application updates other records and deletes old ones, before and after one request has deleted a folder.
func TestRoutineWorkAfterABurstOfDeletions(t *testing.T) {
	testenv.Medium(t)
	for _, before := range []int{0, 1, 4} {
		for _, interval := range []time.Duration{400 * time.Millisecond, 3 * time.Second, 20 * time.Second} {
			t.Run(fmt.Sprint(before, "/", interval), func(t *testing.T) {
				a := &busyApplication{machine: undoMachine(t)}
				for range 200 {
					a.addSegment()
				}
				for n := range 30 {
					a.write(fmt.Sprint("records/", n))
					a.write(fmt.Sprint("logs/", n))
				}
				var deleted []string
				for n := range 30 {
					if n == before {
						deleted = a.listAt("bkt", "", nil, 0)[:len(a.segments)]
						a.after(interval/2, remove("bkt", a.segments...))
					}
					a.after(interval, commit("bkt", fmt.Sprint("records/", n), nil, block(a.index, a.index)))
					if n >= 15 && n%5 == 0 { // an earlier deletion would continue the burst
						a.after(0, remove("bkt", fmt.Sprint("logs/", n)))
					}
				}
				want := append(deleted, a.listAt("bkt", "", nil, 0)...)
				a.undoLatestChangeSet()
				a.wantKeys("bkt", nil, want...)
			})
		}
	}
}

// The application's own key overwrites all segments. The undo must not revert the routine work of the minute before.
func TestMassOverwriteAfterRoutineWork(t *testing.T) {
	for name, c := range map[string]struct {
		records         int // that the routine work updates in turn
		routine, attack time.Duration
	}{
		"a manifest":   {1, 5 * time.Second, 20 * time.Millisecond},
		"many records": {20, 5 * time.Second, 20 * time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			a := &busyApplication{machine: undoMachine(t)}
			for n := range 150 {
				a.addSegment()
				a.write(fmt.Sprint("records/", n))
			}
			a.now += int64(time.Hour)
			for n := range 20 {
				a.write(fmt.Sprint("records/", n%c.records))
				a.now += int64(c.routine)
			}
			want := a.listAt("bkt", "", nil, 0)
			for _, key := range a.segments {
				a.after(c.attack, commit("bkt", key, nil, block(a.index, a.index)))
			}
			a.undoLatestChangeSet()
			a.wantKeys("bkt", nil, want...)
		})
	}
}

// A wrong sync sends the manifest first, which by itself looks like routine work.
func TestMassOverwriteBeginsWithTheManifest(t *testing.T) {
	a := newBusyApplication(t, 2*time.Second)
	a.now += int64(2 * time.Second)
	want := a.listAt("bkt", "", nil, 0)
	for _, key := range append([]string{"manifest"}, a.segments...) {
		a.after(20*time.Millisecond, commit("bkt", key, nil, block(a.index, a.index)))
	}
	all, _ := a.changeSets("")
	a.undo(undoOf(all[len(all)-1]))
	a.wantKeys("bkt", nil, want...)
}

// A script erases all versions and delete markers one by one. A key that had been deleted before must stay deleted.
func TestWipeOfVersionsIncludesItsDeleteMarkers(t *testing.T) {
	for name, order := range map[string][]int{"marker first": {0, 1, 2}, "marker last": {1, 2, 0}} {
		t.Run(name, func(t *testing.T) {
			a := &busyApplication{machine: undoMachine(t)}
			a.must(setVersions("bkt", enabled))
			a.write("deleted")
			a.write("kept")
			a.must(remove("bkt", "deleted"))
			a.now += int64(time.Hour)
			want := a.listAt("bkt", "", nil, 0)
			versions := a.must(listVersions(&ompb.ListVersions{Ref: ref("bkt")})).GetVersions().Versions
			for _, i := range order {
				a.after(10*time.Millisecond, removeVersion("bkt", versions[i].Key, versionName(versions[i])))
			}
			a.undoLatestChangeSet()
			a.wantKeys("bkt", nil, want...)
		})
	}
}

func TestBurstCountsAllThatItsUndoReverts(t *testing.T) {
	a := &busyApplication{machine: undoMachine(t)}
	for _, key := range []string{"before", "early", "late", "after"} {
		a.write(key)
	}
	for range 20 {
		a.addSegment()
	}
	a.now += int64(time.Hour)
	for i, key := range a.segments {
		if other, ok := map[int]string{0: "before", 3: "early", 15: "late"}[i]; ok {
			a.write(other)
		}
		a.after(time.Millisecond, remove("bkt", key))
	}
	a.now += int64(2 * time.Second)
	a.write("after")
	all, described := a.changeSets("")
	burst := all[len(all)-1]
	if steps := a.plan(undoOf(burst)).Steps; len(steps) != 22 {
		t.Errorf("the last of %q has %d steps, want 22", described, len(steps))
	}
	wantEqual(t, "overwrites of the burst", burst.Overwritten, 2)
	wantEqual(t, "prefix of the burst", burst.Prefix, "")
}

func TestQuickOverwritesAndDeletionsAreOneLine(t *testing.T) {
	a := &busyApplication{machine: undoMachine(t)}
	for range 41 {
		a.addSegment()
	}
	a.now += int64(time.Hour)
	for _, key := range a.segments[:20] {
		a.write(key)
	}
	a.after(2*time.Second, remove("bkt", a.segments[20:40]...))
	a.write(a.segments[40])
	if all, described := a.changeSets(""); len(all) != 1 {
		t.Errorf("got the change sets %q, want one", described)
	} else if got := all[0].Objects(); got != 41 {
		t.Errorf("objects in the change set: got %v, want 41", got)
	}
}

// Hadoop's default committer moves each file twice within _temporary/.
func TestCleanupOfAJobIsNoChangeSet(t *testing.T) {
	m := undoMachine(t)
	m.must(by("spark", commit("bkt", "t/_temporary/0/task_1/part", nil, block(1, 1))))
	m.must(by("spark", commit("bkt", "t/_temporary/0/task_2/part", nil, block(2, 2))))
	m.must(by("spark", remove("bkt", "t/_temporary/0/task_1/part")))
	m.must(by("thief", remove("bkt", "t/_temporary/0/task_2/part")))
	m.wantChangeSets("", "thief deleted t/_temporary/0/task_2/part (2 B)")
}
