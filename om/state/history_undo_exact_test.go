package state

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/undowarning"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// An exact undo goes through keys without a past too, in pages.
func TestExactUndo(t *testing.T) {
	for _, versioning := range []string{"", enabled, suspended} {
		m := undoMachine(t)
		if versioning != "" {
			m.must(setVersions("bkt", versioning))
		}
		m.put("bkt", "b", 1)
		m.put("bkt", "d", 2)
		m.put("bkt", "f", 3)
		at := m.thisState()
		for i, key := range []string{"a", "c", "c", "d", "e", "g"} {
			m.put("bkt", key, uint64(10+i))
		}
		m.must(remove("bkt", "b", "e"))
		before := m.thisState()
		for _, want := range []int{5, 0} {
			if n := m.undo(&ompb.PlanUndo{Ref: ref("bkt"), At: at, Exact: true, Limit: 1}); n != want {
				t.Errorf("versioning %q: %d steps, want %d", versioning, n, want)
			}
			m.wantKeys("bkt", nil, "b 1", "d 2", "f 3")
		}
		until := m.thisState()
		m.put("bkt", "later", 20)
		m.undo(&ompb.PlanUndo{Ref: ref("bkt"), At: before, Until: until, Exact: true})
		m.wantKeys("bkt", nil, "a 10", "c 12", "d 13", "f 3", "g 15", "later 20")
	}
}

// A key whose past was purged looks like one that did not exist.
func TestExactUndoAfterAPurge(t *testing.T) {
	m := undoMachine(t)
	m.put("bkt", "4711/profile", 1)
	m.put("bkt", "other", 2)
	at := m.thisState()
	m.put("bkt", "4711/profile", 3)
	m.put("bkt", "other", 4)
	m.must(purge("bkt", "4711/", false))
	later := m.thisState()
	r := &ompb.PlanUndo{Ref: ref("bkt"), At: at, AcceptIncomplete: true, Exact: true}
	if !m.plan(r).Incomplete {
		t.Error("the plan does not say that it is incomplete")
	}
	m.undo(r)
	m.wantKeys("bkt", nil, "4711/profile 3", "other 2")
	m.put("bkt", "new", 5)
	m.undo(&ompb.PlanUndo{Ref: ref("bkt"), At: later, AcceptIncomplete: true, Exact: true})
	m.wantKeys("bkt", nil, "4711/profile 3", "other 4")
}

func TestExactUndoOfOneUser(t *testing.T) {
	m := undoMachine(t)
	m.put("bkt", "photo", 1)
	at := m.thisState()
	m.must(by("mallory", commit("bkt", "photo.enc", nil, block(2, 2))))
	m.must(by("mallory", commit("bkt", "temporary", nil, block(3, 3))))
	m.must(by("mallory", remove("bkt", "photo", "temporary")))
	m.must(by("bob", commit("bkt", "work", nil, block(4, 4))))
	m.undo(&ompb.PlanUndo{Ref: ref("bkt"), At: at, By: "mallory", Exact: true})
	m.wantKeys("bkt", nil, "photo 1", "work 4")
}

// restic holds its lock while it prunes, and cannot make a backup if the undo of the prune brings the lock back.
func TestOnlyLockFilesStayAway(t *testing.T) {
	m := undoMachine(t)
	m.put("bkt", "data/pack", 1)
	m.put("bkt", "locks/4f1e", 2)
	m.put("bkt", "web/yarn.lock", 5000)
	at := m.thisState()
	m.put("bkt", "uploaded this morning", 3)
	m.now += int64(2 * time.Hour)
	m.put("bkt", "temporary", 4)
	m.put("bkt", "just uploaded", 5)
	m.must(remove("bkt", "data/pack", "locks/4f1e", "web/yarn.lock", "uploaded this morning", "temporary"))
	m.must(by("mallory", remove("bkt", "just uploaded")))
	r := &ompb.PlanUndo{Ref: ref("bkt"), At: at}
	left := m.warning(r, undowarning.LockFile)
	if left.Count != 1 {
		t.Errorf("left out: lock files: got %v, want 1", left.Count)
	}
	if left.First != "locks/4f1e" {
		t.Errorf("left out: first lock file: got %q, want %q", left.First, "locks/4f1e")
	}
	m.undo(r)
	m.wantKeys("bkt", nil, "data/pack 1", "just uploaded 5", "temporary 4", "uploaded this morning 3", "web/yarn.lock 5000")
	r.LockFiles = true
	if got := m.undo(r); got != 1 {
		t.Errorf("lock files that come back on request: got %v, want 1", got)
	}
}

func TestUndoDoesNotHideAnObject(t *testing.T) {
	m := undoMachine(t)
	m.must(setVersions("bkt", enabled))
	m.put("bkt", "k", 1)
	marker := m.removed(remove("bkt", "k")).VersionId
	at := m.thisState()
	m.must(removeVersion("bkt", "k", marker))
	m.undo(&ompb.PlanUndo{Ref: ref("bkt"), At: at})
	m.wantKeys("bkt", nil, "k 1")
	m.undo(&ompb.PlanUndo{Ref: ref("bkt"), At: at, Exact: true})
	m.wantKeys("bkt", nil)
}

// A view of the past has to be complete, but an undo brings back what is left of it.
func TestUndoToAPointInTimeThatHasExpired(t *testing.T) {
	m := undoMachine(t)
	m.put("bkt", "gone", 1)
	m.put("bkt", "twice", 2)
	at := m.thisState()
	m.must(remove("bkt", "gone"))
	m.put("bkt", "twice", 3)
	expired := m.index
	m.put("bkt", "twice", 4)
	m.must(expireHistory(m.bucketInfo("bkt").Id, expired))
	m.put("bkt", "gone", 5)
	m.wants(getAt("bkt", "twice", at), ozerr.HistoryExpired)
	r := &ompb.PlanUndo{Ref: ref("bkt"), At: at, AcceptIncomplete: true, Exact: true}
	m.wants(ompb.New(r), ozerr.HistoryExpired) // nobody can tell any more which keys are new
	r.Exact = false
	if !m.plan(r).Incomplete {
		t.Error("the plan does not say that it is incomplete")
	}
	m.undo(r)
	m.wantKeys("bkt", nil, "gone 5", "twice 3")
}

// Other data can take the id of the null version and of an imported one, without a deletion.
func TestUndoOfAReplacedVersion(t *testing.T) {
	m := undoMachine(t)
	m.put("bkt", "null", 10)
	m.must(setVersions("bkt", enabled))
	imported := copied{id: "3f0c7a0e-6f0e-4d3c-9a53-2f1f4a1b8c77", date: 5, local: 1}
	m.must(imported.request())
	m.put("bkt", "null", 11)
	m.put("bkt", "k", 12)
	at := m.thisState()
	for imported.local = 2; imported.local <= 3; imported.local++ {
		m.must(imported.request())
	}
	m.must(setVersions("bkt", suspended))
	m.put("bkt", "null", 13)
	m.must(setVersions("bkt", enabled))
	m.undo(&ompb.PlanUndo{Ref: ref("bkt"), At: at, Limit: 1})
	if steps := m.plan(&ompb.PlanUndo{Ref: ref("bkt"), At: at}).Steps; len(steps) > 0 {
		t.Errorf("a repetition has the steps %v", steps)
	}
	m.must(expireHistory(m.bucketInfo("bkt").Id, m.index))
	m.wantKeys("bkt", nil, "k 12", "null 11")
	m.wantFreed(2) // it came and went after the point in time
}

// Taking an undo back leaves what others have done during and after it.
func TestUndoOfAnUndoKeepsOtherWork(t *testing.T) {
	for _, versioning := range []string{"", enabled} {
		m := undoMachine(t)
		if versioning != "" {
			m.must(setVersions("bkt", versioning))
		}
		for i, key := range []string{"a", "b", "c"} {
			m.put("bkt", key, uint64(i+1))
		}
		at := m.thisState()
		m.must(remove("bkt", "a", "b", "c"))
		before := atIndex(m.index)
		m.put("bkt", "during", 4)
		m.must(by("admin", restoreKeys(ref("bkt"), m.plan(&ompb.PlanUndo{Ref: ref("bkt"), At: at}).Steps)))
		after := atIndex(m.index)
		m.put("bkt", "b", 5)
		m.must(by("admin", commit("bkt", "c", nil, block(6, 6))))
		want := []string{"b 5", "c 6", "during 4"}
		if versioning == "" {
			m.must(appendAt("bkt", "a", 1, block(7, 70)))
			want = slices.Insert(want, 0, "a 71")
		}
		m.undo(&ompb.PlanUndo{Ref: ref("bkt"), At: before, Until: after, By: "admin", Exact: true})
		m.wantKeys("bkt", nil, want...)
	}
}

// Thinning spares old objects, also if they have just been renamed, copied onto themselves or restored.
func TestHarmlessChangesKeepTheAge(t *testing.T) {
	m := undoMachine(t)
	for i, key := range []string{"copied", "old name", "restored"} {
		m.put("bkt", key, uint64(i+1))
	}
	at, young := m.thisState(), m.index+1
	m.put("bkt", "young", 4)
	m.must(remove("bkt", "restored"))
	m.undo(&ompb.PlanUndo{Ref: ref("bkt"), At: at})
	m.must(ompb.New(&ompb.CopyKey{Source: ref("bkt"), SourceKey: "copied", Ref: ref("bkt"), Key: "copied", ReplaceMetadata: true}))
	m.must(ompb.New(&ompb.RenameKey{Ref: ref("bkt"), Key: "old name", To: "renamed"}))
	id := m.bucketInfo("bkt").Id
	m.must(expireHistory(id, m.index))
	m.must(remove("bkt", "copied", "renamed", "restored", "young"))
	m.must(ompb.New(&ompb.ExpireHistory{BucketId: id, ToIndex: m.index, WrittenFrom: young}))
	m.wantFreed(4)
}

func TestAdministratorsUndoExceedsTheQuota(t *testing.T) {
	m := undoMachine(t)
	m.must(ompb.New(&ompb.SetQuota{Of: ofBucket("bkt"), Bytes: new(uint64(15))}))
	m.put("bkt", "photo", 10)
	at := m.thisState()
	m.must(remove("bkt", "photo"))
	m.put("bkt", "junk", 11)
	req := restoreKeys(ref("bkt"), m.plan(&ompb.PlanUndo{Ref: ref("bkt"), At: at}).Steps)
	req.GetRestoreKeys().ByAdministrator = true
	m.must(req)
	m.wantKeys("bkt", nil, "junk 11", "photo 10")
}

// Ransomware overwrites the objects, deletes the bucket and creates it again for its note.
func TestUndoIntoANewBucketAtAPointInTime(t *testing.T) {
	m := undoMachine(t)
	m.put("bkt", "photo", 1)
	at := m.thisState()
	m.put("bkt", "photo", 2)
	m.must(remove("bkt", "photo"))
	m.must(deleteBucket(ref("bkt")))
	m.must(createBucket("vol", "bkt", "alice", true))
	m.undo(&ompb.PlanUndo{Ref: ref("bkt"), At: at, DeletedId: m.must(listDeleted()).GetBuckets().Buckets[0].Id})
	m.wantKeys("bkt", nil, "photo 1")
}

func TestUndoWithoutAWindow(t *testing.T) {
	m := undoMachine(t)
	m.must(setWindow("bkt", 0))
	m.put("bkt", "k", 1)
	m.must(createSnapshot("bkt", "old"))
	m.put("bkt", "k", 2)
	m.put("bkt", "new", 3)
	r := &ompb.PlanUndo{Ref: ref("bkt"), At: atSnapshot("old"), Exact: true}
	steps := m.plan(r).Steps
	for i, e := range m.must(restoreKeys(r.Ref, steps)).GetRestores().Errors {
		if e.Code != string(ozerr.InvalidBucketState) {
			t.Errorf("%v: error: got %q, want %q", steps[i], e.Code, string(ozerr.InvalidBucketState))
		}
		if steps[i].Refusal.GetCode() != e.Code {
			t.Errorf("%v: refusal in the plan: got %q, want %q", steps[i], steps[i].Refusal.GetCode(), e.Code)
		}
	}
	m.must(createSnapshot("bkt", "present"))
	m.undo(r)
	m.wantKeys("bkt", nil, "k 1")
	m.wantKeys("bkt", atSnapshot("present"), "k 2", "new 3")
}

// A default that is younger than the version may be the work of an attacker.
func TestUndoGivesACopyTheDefaultRetention(t *testing.T) {
	for _, younger := range []bool{false, true} {
		m := undoMachine(t)
		m.must(setVersions("bkt", enabled))
		m.put("bkt", "k", 1)
		m.must(setBucket("bkt", &ompb.SetBucket{Change: &ompb.SetBucket_ObjectLock{ObjectLock: &ompb.ObjectLock{Mode: governance, Days: 1}}}))
		size := uint64(1)
		if !younger {
			size = 3
			m.put("bkt", "k", size)
			m.now += int64(48 * time.Hour) // its retention ends
		}
		at := m.thisState()
		m.put("bkt", "k", 2)
		m.undo(&ompb.PlanUndo{Ref: ref("bkt"), At: at})
		k := m.must(get("bkt", "k")).GetKey().Key
		if k.Size != size {
			t.Errorf("younger %v: size: got %v, want %v", younger, k.Size, size)
		}
		if (k.Retention.GetUntilNs() <= m.now) != younger {
			t.Errorf("younger %v: free of retention: got %v, want %v",
				younger, k.Retention.GetUntilNs() <= m.now, younger)
		}
	}
}

// Many applications create their bucket when they start.
func TestUndoIntoANewBucket(t *testing.T) {
	for owner, want := range map[string]ozerr.Code{"alice": "", "mallory": ozerr.WrongBucketOwner} {
		m := undoMachine(t)
		m.put("bkt", "lost", 1)
		m.put("bkt", "written again", 2)
		at := m.thisState()
		m.must(remove("bkt", "lost", "written again"))
		m.must(deleteBucket(ref("bkt")))
		m.must(createBucket("vol", "bkt", owner, true))
		m.put("bkt", "written again", 3)
		m.wants(getAt("bkt", "lost", at), ozerr.HistoryExpired)
		deleted := m.must(listDeleted()).GetBuckets().Buckets[0]
		r := &ompb.PlanUndo{Ref: ref("bkt"), At: atIndex(deleted.History.EmptiedIndex), DeletedId: deleted.Id, LastVersions: true}
		m.wants(ompb.New(r), want)
		if want == "" {
			m.undo(r)
			m.must(expireHistory(deleted.Id, m.index))
			m.wantKeys("bkt", nil, "lost 1", "written again 3")
			m.wantFreed(2)
		}
	}
}

// An attacker deletes a young object, and fills the store until that is dropped.
func TestExactUndoAfterThinning(t *testing.T) {
	m := undoMachine(t)
	m.put("bkt", "old", 1)
	young := m.index + 1
	m.put("bkt", "young", 2)
	m.put("bkt", "intact", 5)
	at := m.thisState()
	m.must(by("mallory", ompb.New(&ompb.RenameKey{Ref: ref("bkt"), Key: "intact", To: "renamed"})))
	m.must(by("mallory", appendAt("bkt", "renamed", 5, block(6, 60))))
	m.must(by("mallory", remove("bkt", "old", "young")))
	m.must(by("mallory", commit("bkt", "junk", nil, block(3, 3))))
	m.must(by("bob", commit("bkt", "work", nil, block(4, 4))))
	m.thin("bkt", young)
	r := &ompb.PlanUndo{Ref: ref("bkt"), At: at, AcceptIncomplete: true, Exact: true}
	m.undo(r)
	m.wantKeys("bkt", nil, "junk 3", "old 1", "renamed 65", "work 4")
	r.By = "mallory"
	m.undo(r)
	m.wantKeys("bkt", nil, "old 1", "renamed 5", "work 4")
}

// thin drops the past versions that were written from a raft index on.
func (m *machine) thin(bucket string, from uint64) *ompb.Dropped {
	id := m.must(ompb.New(&ompb.GetBucket{Ref: ref(bucket)})).GetBucket().GetId()
	return m.must(ompb.New(&ompb.ExpireHistory{BucketId: id, ToIndex: present, WrittenFrom: from})).GetDropped()
}

// Bytes that are appended to an old object are young.
func TestThinningCutsOffAppends(t *testing.T) {
	m := undoMachine(t)
	m.must(appendAt("bkt", "k", 0, block(1, 1)))
	m.must(appendAt("bkt", "k", 1, block(2, 20)))
	at, young := m.thisState(), m.index+1
	m.must(appendAt("bkt", "k", 21, block(3, 300)))
	m.must(remove("bkt", "k"))
	for _, want := range []uint64{300, 0} {
		dropped := m.thin("bkt", young)
		if dropped.FreedBytes != want {
			t.Errorf("freed bytes: got %v, want %v", dropped.FreedBytes, want)
		}
		if dropped.Objects != 0 {
			t.Errorf("dropped objects: got %v, want 0", dropped.Objects)
		}
	}
	m.undo(&ompb.PlanUndo{Ref: ref("bkt"), At: at})
	m.wantKeys("bkt", nil, "k 21")
	at = m.thisState()
	m.must(by("mallory", appendAt("bkt", "k", 21, block(4, 4000))))
	m.undo(&ompb.PlanUndo{Ref: ref("bkt"), At: at, By: "mallory", Exact: true})
	m.wantKeys("bkt", nil, "k 21")
}

// People undo the change sets in the list from the top.
func TestUndoOfOneChangeSetAfterTheOther(t *testing.T) {
	m := undoMachine(t)
	m.put("bkt", "k", 1)
	good := m.thisState()
	m.must(by("mallory", commit("bkt", "k", nil, block(2, 2))))
	encrypted := m.thisState()
	m.must(by("mallory", remove("bkt", "k")))
	m.undo(&ompb.PlanUndo{Ref: ref("bkt"), At: encrypted, Until: m.thisState(), By: "mallory"})
	m.wantKeys("bkt", nil, "k 2")
	m.undo(&ompb.PlanUndo{Ref: ref("bkt"), At: good, Until: encrypted, By: "mallory"})
	m.wantKeys("bkt", nil, "k 1")
}

func TestPurgeCountsWhatRemains(t *testing.T) {
	m := undoMachine(t)
	m.put("bkt", "4711/alone", 1)
	m.put("bkt", "tmp", 2)
	m.must(ompb.New(&ompb.RenameKey{Ref: ref("bkt"), Key: "tmp", To: "4711/renamed"}))
	m.must(remove("bkt", "4711/alone", "4711/renamed"))
	dropped := m.must(purge("bkt", "4711/", false)).GetDropped()
	if dropped.Objects != 2 {
		t.Errorf("dropped objects: got %v, want 2", dropped.Objects)
	}
	if dropped.Shared != 1 {
		t.Errorf("shared objects: got %v, want 1", dropped.Shared)
	}
}

func TestFutureIndexIsRefused(t *testing.T) {
	m := undoMachine(t)
	m.put("bkt", "k", 1)
	m.wants(ompb.New(&ompb.GetKey{Ref: ref("bkt"), Key: "k", At: &ompb.At{Point: &ompb.At_Index{Index: 1 << 40}}}),
		ozerr.InvalidRequest)
}

func TestUndoOfOneUsersAppends(t *testing.T) {
	m, id := undoMachine(t), uint64(100)
	appends := func(user, key string, offset, size uint64) {
		id++
		m.must(by(user, appendAt("bkt", key, offset, block(id, size))))
	}
	for _, key := range []string{"buried", "deleted", "other", "replaced"} {
		appends("mallory", key, 0, 1)
	}
	appends("mallory", "deleted", 1, 2)
	at := m.thisState()
	appends("bob", "buried", 1, 10)
	appends("mallory", "buried", 11, 100)
	appends("bob", "buried", 111, 10)
	appends("mallory", "deleted", 3, 100)
	m.must(by("mallory", remove("bkt", "deleted")))
	appends("bob", "other", 1, 10)
	m.must(by("bob", commit("bkt", "replaced", nil, block(20, 20))))
	appends("mallory", "replaced", 20, 100)
	appends("bob", "new", 0, 30)
	appends("mallory", "new", 30, 100)
	r := &ompb.PlanUndo{Ref: ref("bkt"), At: at, By: "mallory"}
	m.undo(r)
	m.wantKeys("bkt", nil, "buried 121", "deleted 3", "new 130", "other 11", "replaced 120")
	r.Exact = true
	for _, want := range []int{3, 0} {
		if n := m.undo(r); n != want {
			t.Errorf("%d steps, want %d", n, want)
		}
		m.wantKeys("bkt", nil, "buried 11", "deleted 3", "new 30", "other 11", "replaced 20")
	}
}

// A rename puts 512 appended parts into one body row, each with the name of its user.
func TestAppendsOfAUserWithALongName(t *testing.T) {
	testenv.Long(t)
	m, user := undoMachine(t), strings.Repeat("u", maxName)
	sum := &ompb.Checksum{
		Algorithm: strings.Repeat("a", maxAlgorithm), Type: strings.Repeat("t", maxAlgorithm), Value: strings.Repeat("v", maxDigest),
	}
	const parts = 2 * table.BodyPieces
	with := func(n uint64, checksums int) *ompb.Request {
		req := by(user, appendAt("bkt", "k", n, block(n+1, 1)))
		req.GetCommitKey().Checksums = slices.Repeat([]*ompb.Checksum{sum}, checksums)
		return req
	}
	for n := range uint64(parts) {
		m.must(with(n, 4))
	}
	m.wants(with(parts, maxChecksums), ozerr.InvalidArgument)
	m.must(rename("bkt", "k", "renamed"))
}

// Each case begins with a key of size 1. The undo of mallory's changes is repeated, reverted, and done again.
func TestExactUndoOfOneUserAmongOthers(t *testing.T) {
	puts := func(user, key string, n uint64) *ompb.Request { return by(user, commit("bkt", key, nil, block(n, n))) }
	for name, c := range map[string]struct {
		owner    string
		requests []*ompb.Request
		want     []string
	}{
		"overwrites": {"bob", []*ompb.Request{puts("mallory", "k", 2)}, []string{"k 1"}},
		"deletes":    {"bob", []*ompb.Request{by("mallory", remove("bkt", "k"))}, []string{"k 1"}},
		"renames":    {"bob", []*ompb.Request{by("mallory", rename("bkt", "k", "n"))}, []string{"k 1"}},
		"creates what bob has deleted": {"bob", []*ompb.Request{
			by("bob", remove("bkt", "k")), puts("mallory", "k", 2), puts("mallory", "k", 3)}, nil},
		"appends to what bob has renamed": {"bob", []*ompb.Request{
			by("bob", rename("bkt", "k", "n")), by("mallory", appendAt("bkt", "k", 0, block(2, 2)))}, []string{"n 1"}},
		"tags before bob appends": {"mallory", []*ompb.Request{
			by("mallory", tag("k")), by("bob", appendAt("bkt", "k", 1, block(2, 20)))}, []string{"k 21"}},
		"tags, and overwrites what bob has appended": {"bob", []*ompb.Request{
			by("mallory", tag("k")), by("bob", appendAt("bkt", "k", 1, block(2, 20))), puts("mallory", "k", 3)}, []string{"k 21"}},
		"overwrites what bob has tagged": {"mallory", []*ompb.Request{by("bob", tag("k")), puts("mallory", "k", 2)}, []string{"k 1"}},
	} {
		t.Run(name, func(t *testing.T) {
			m := undoMachine(t)
			m.must(puts(c.owner, "k", 1))
			m.must(createSnapshot("bkt", "nightly"))
			r := &ompb.PlanUndo{Ref: ref("bkt"), At: m.thisState(), By: "mallory", Exact: true}
			for _, req := range c.requests {
				m.must(req)
			}
			undo := func(r *ompb.PlanUndo) {
				req := by("root", restoreKeys(r.Ref, m.plan(r).Steps))
				req.GetRestoreKeys().ByAdministrator = true
				m.must(req)
			}
			attacked := m.listAt("bkt", "", nil, 0)
			for range 3 {
				before := atIndex(m.index)
				undo(r)
				m.wantKeys("bkt", nil, c.want...)
				if steps := m.plan(r).Steps; len(steps) > 0 {
					t.Fatalf("a repetition has the steps %v", steps)
				}
				undo(&ompb.PlanUndo{Ref: r.Ref, At: before, Until: atIndex(m.index), By: "root", Exact: true})
				m.wantKeys("bkt", nil, attacked...)
			}
		})
	}
}

// A user's old object is not his new work because others have hidden and uncovered it.
func TestExactUndoKeepsWhatOthersHaveUncovered(t *testing.T) {
	m := undoMachine(t)
	m.must(setVersions("bkt", enabled))
	m.must(by("mallory", commit("bkt", "k", nil, block(1, 1))))
	at := m.thisState()
	m.must(by("bob", removeVersion("bkt", "k", m.removed(by("bob", remove("bkt", "k"))).VersionId)))
	m.undo(&ompb.PlanUndo{Ref: ref("bkt"), At: at, By: "mallory", Exact: true})
	m.wantKeys("bkt", nil, "k 1")
}

// No kind of step may touch what a client has written since the step was planned.
func TestExactUndoLeavesWhatIsWrittenAfterThePlan(t *testing.T) {
	m := undoMachine(t)
	m.put("bkt", "deleted", 1)
	m.put("bkt", "overwritten", 2)
	r := &ompb.PlanUndo{Ref: ref("bkt"), At: m.thisState(), Exact: true}
	m.must(remove("bkt", "deleted"))
	m.put("bkt", "overwritten", 3)
	m.put("bkt", "new", 4)
	plan := m.plan(r)
	for i, key := range []string{"deleted", "new", "overwritten"} {
		m.put("bkt", key, uint64(5+i))
	}
	m.must(restoreKeys(r.Ref, plan.Steps))
	if len(plan.Steps) != 3 {
		t.Errorf("the plan has %d steps", len(plan.Steps))
	}
	m.wantKeys("bkt", nil, "deleted 5", "new 6", "overwritten 7")
}
