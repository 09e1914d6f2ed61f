package state

import (
	"fmt"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/identity"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/undowarning"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

var (
	ownersGrant = &ompb.Grant{Id: identity.CanonicalID("alice"), Permission: "FULL_CONTROL"}
	privateACL  = &ompb.ACL{Grants: []*ompb.Grant{ownersGrant}}
	publicACL   = &ompb.ACL{Grants: []*ompb.Grant{ownersGrant, {Uri: identity.AllUsers, Permission: "READ"}}}
)

// putPublic writes bkt/k for everyone to read.
func (m *machine) putPublic() *ompb.KeyInfo {
	req := commit("bkt", "k", nil, block(1, 1))
	req.GetCommitKey().Acl = publicACL
	return m.must(req).GetKey().Key
}

// TestPastFollowsChangesOfNoncurrentVersions: neither the past nor an undo has the ACL, the tags or the legal hold
// that a version no longer has.
func TestPastFollowsChangesOfNoncurrentVersions(t *testing.T) {
	m := undoMachine(t)
	m.must(setVersions("bkt", enabled))
	m.must(setBucket("bkt", &ompb.SetBucket{Change: &ompb.SetBucket_ObjectLock{}}))
	id := m.putPublic().VersionId
	m.hold("bkt", "k", id, true, "")
	points := []*ompb.At{m.thisState()}
	m.must(removeVersion("bkt", "k", m.removed(remove("bkt", "k")).VersionId)) // it is current a second time
	points = append(points, m.thisState())
	m.put("bkt", "k", 2)

	m.hold("bkt", "k", id, false, "")
	m.must(&ompb.Request{Op: &ompb.Request_SetKeyAcl{SetKeyAcl: &ompb.SetKeyACL{Ref: ref("bkt"), Key: "k", VersionId: id, Acl: privateACL}}})
	m.must(&ompb.Request{Op: &ompb.Request_SetKeyTags{SetKeyTags: &ompb.SetKeyTags{
		Ref: ref("bkt"), Key: "k", VersionId: id, Tags: map[string]string{"class": "secret"}}}})
	m.undo(&ompb.PlanUndo{Ref: ref("bkt"), At: points[0]})
	for _, at := range append(points, nil) {
		k := m.must(getAt("bkt", "k", at)).GetKey().Key
		t.Logf("at %v", at)
		wantEqual(t, "size", k.Size, 1)
		if !proto.Equal(k.Acl, privateACL) {
			t.Errorf("ACL: got %v, want %v", k.Acl, privateACL)
		}
		wantEqual(t, "tag", k.Meta.GetTags()["class"], "secret")
		wantEqual(t, "legal hold", k.LegalHold, false)
	}
}

func TestUndoRespectsBlockPublicACLs(t *testing.T) {
	for blocked, want := range map[bool]*ompb.ACL{false: publicACL, true: privateACL} {
		m := undoMachine(t)
		m.putPublic()
		at := m.thisState()
		m.must(remove("bkt", "k"))
		m.must(setBucket("bkt", &ompb.SetBucket{Change: &ompb.SetBucket_PublicAccessBlock{
			PublicAccessBlock: &ompb.PublicAccessBlock{BlockPublicAcls: blocked}}}))
		m.undo(&ompb.PlanUndo{Ref: ref("bkt"), At: at})
		if got := m.must(get("bkt", "k")).GetKey().Key.Acl; !proto.Equal(got, want) {
			t.Errorf("blocked %v: %v", blocked, got)
		}
	}
}

// TestUndoLeavesWhatIsWrittenMeanwhile: also if the page of the key has not been planned yet.
func TestUndoLeavesWhatIsWrittenMeanwhile(t *testing.T) {
	m := undoMachine(t)
	m.put("bkt", "a", 1)
	m.put("bkt", "b", 2)
	m.put("bkt", "c", 3)
	r := &ompb.PlanUndo{Ref: ref("bkt"), At: m.thisState(), Limit: 1}
	m.must(remove("bkt", "a", "b", "c"))
	for i, want := range []ozerr.Code{"", "", ozerr.PreconditionFailed} {
		plan := m.plan(r)
		if got := m.must(restoreKeys(r.Ref, plan.Steps)).GetRestores().Errors[0]; got.Code != string(want) {
			t.Errorf("page %d: %v, want %q", i, got, want)
		}
		r.After = plan.Next
		if i == 0 {
			m.put("bkt", "c", 4)
		}
	}
	m.wantKeys("bkt", nil, "a 1", "b 2", "c 4")
}

// TestUndoOfAForgedCopy: the writer of a copy from another store chooses its date, its ETag and its version id.
func TestUndoOfAForgedCopy(t *testing.T) {
	for _, id := range []string{"", "3f0c7a0e-6f0e-4d3c-9a53-2f1f4a1b8c77"} {
		m := undoMachine(t)
		if id != "" {
			m.must(setVersions("bkt", enabled))
		}
		m.must(etag(copied{id: id, date: 5, local: 1}.request(), "same"))
		at := m.thisState()
		m.must(etag(copied{id: id, date: 5, local: 2}.request(), "same"))
		m.undo(&ompb.PlanUndo{Ref: ref("bkt"), At: at})
		if k := m.must(get("bkt", "k")).GetKey().Key; k.Blocks[0].Id.Local != 1 {
			t.Errorf("version id %q: the key is %v", id, k)
		}
		if n := m.undo(&ompb.PlanUndo{Ref: ref("bkt"), At: at}); n != 0 {
			t.Errorf("version id %q: a repetition has %d steps", id, n)
		}
	}
}

func TestNewUserDoesNotGetDeletedBuckets(t *testing.T) {
	m := undoMachine(t)
	count := func(owner string) int {
		req := listDeleted()
		req.GetListDeletedBuckets().Owner = owner
		return len(m.must(req).GetBuckets().Buckets)
	}
	m.must(setUser(&ompb.SetUser{Name: "alice"}))
	m.put("bkt", "k", 1)
	m.must(remove("bkt", "k"))
	m.must(deleteBucket(ref("bkt")))
	if n := count("alice"); n != 1 {
		t.Errorf("its owner sees %d deleted buckets", n)
	}
	m.must(deleteUser("alice"))
	m.must(setUser(&ompb.SetUser{Name: "alice"}))
	own, all := count("alice"), count("")
	if own != 0 {
		t.Errorf("deleted buckets that the new user sees: got %v, want 0", own)
	}
	if all != 1 {
		t.Errorf("deleted buckets that administrators see: got %v, want 1", all)
	}
}

// TestPastOfALockFile: a key that is created and deleted all the time can have millions of past versions, which
// requests must not decode.
func TestPastOfALockFile(t *testing.T) {
	testenv.WithoutRace(t) // with it, sync.Pool drops what it is given, so the number of allocations says nothing
	const versions = 1000
	// All rows stay in one memtable. Otherwise the count would depend on whether badger has flushed them to a table yet.
	db, err := table.Open(t.TempDir(), table.Options{Log: zerolog.Nop(), MemTableSize: 32 << 20})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	m := newMachine(t, db)
	m.must(&ompb.Request{Op: &ompb.Request_InitCluster{InitCluster: &ompb.InitCluster{ClusterId: "c", FeatureLevel: ompb.FeatureLevel}}})
	m.must(configureHistory(time.Hour))
	m.put("bkt", "other", 1)
	points := []*ompb.At{m.thisState()}
	m.put("bkt", "lock", 2)
	for n := range uint64(versions) {
		if n == versions/2 {
			points = append(points, m.thisState())
		}
		m.must(by(fmt.Sprint(n), commit("bkt", "lock", nil, block(n+3, 1))))
	}
	m.must(remove("bkt", "lock"))
	m.wantKeys("bkt", points[0], "other 1")
	m.wantKeys("bkt", points[1], "lock 1", "other 1")
	for _, at := range points {
		for name, read := range map[string]func(){
			"GetKey":   func() { m.do(getAt("bkt", "lock", at)) },
			"ListKeys": func() { m.listAt("bkt", "", at, 0) },
			"PlanUndo": func() { m.plan(&ompb.PlanUndo{Ref: ref("bkt"), At: at}) },
		} {
			if n := allocations(read); n > versions/2 {
				t.Errorf("%s at %v: %v allocations", name, at, n)
			}
		}
	}
}

// TestListingOfThePastSkipsALimitedNumberOfKeys: the next page continues without leaving anything out, also if the
// last skipped key has the name of its folder.
func TestListingOfThePastSkipsALimitedNumberOfKeys(t *testing.T) {
	testenv.Long(t)
	m := undoMachine(t)
	m.put("bkt", "dir/old", 1)
	at := m.thisState()
	m.group = func() int { return 1000 }
	for n := range maxExamined - 1 {
		m.must(commit("bkt", fmt.Sprint(n), nil))
	}
	m.must(commit("bkt", "dir/", nil))
	m.must(commit("bkt", "dir/new", nil))
	m.flush()
	m.group = nil
	r := &ompb.ListKeys{Ref: ref("bkt"), At: at}
	l := m.must(&ompb.Request{Op: &ompb.Request_ListKeys{ListKeys: r}}).GetKeys()
	if !l.Truncated {
		t.Error("the first page: truncated: got false, want true")
	}
	if len(l.Keys) > 0 {
		t.Errorf("the first page: keys: got %v, want 0", len(l.Keys))
	}
	m.wantKeys("bkt", at, "dir/old 1")
	if got := m.listAt("bkt", "/", at, 0); len(got) != 1 {
		t.Errorf("got the folders %q, want one", got)
	} else if got[0] != "dir/" {
		t.Errorf("folder: got %q, want %q", got[0], "dir/")
	}
}

func TestForkKeepsItsTags(t *testing.T) {
	m := undoMachine(t)
	tag := func(value string) {
		op := &ompb.SetKeyTags{Ref: ref("bkt"), Key: "k", Tags: map[string]string{"tag": value}}
		m.must(&ompb.Request{Op: &ompb.Request_SetKeyTags{SetKeyTags: op}})
	}
	m.put("bkt", "k", 1)
	forks := []string{"first", "second"}
	for _, name := range forks {
		tag(name)
		m.must(fork("bkt", name, nil))
	}
	tag("later")
	for _, name := range forks {
		for _, when := range []string{"before", "after"} {
			if got := m.must(get(name, "k")).GetKey().Key.Meta.GetTags()["tag"]; got != name {
				t.Errorf("%s the copy, fork %s has the tag %q", when, name, got)
			}
			m.must(copyFork(name, 0))
		}
	}
}

// TestUndeleteAfterAnOverwrite: all keys come back, each as it was when it was deleted.
func TestUndeleteAfterAnOverwrite(t *testing.T) {
	m := undoMachine(t)
	m.put("bkt", "a", 1)
	m.put("bkt", "b", 2)
	at := m.thisState()
	m.must(remove("bkt", "a"))
	m.put("bkt", "b", 3)
	m.must(remove("bkt", "b"))
	m.must(deleteBucket(ref("bkt")))
	b := m.must(undelete(m.must(listDeleted()).GetBuckets().Buckets[0].Id, "")).GetBucket()
	for range 2 {
		m.undo(&ompb.PlanUndo{Ref: ref("bkt"), At: atIndex(b.History.EmptiedIndex), LastVersions: true})
		m.wantKeys("bkt", nil, "a 1", "b 3")
	}
	m.undo(&ompb.PlanUndo{Ref: ref("bkt"), At: at})
	m.wantKeys("bkt", nil, "a 1", "b 2")
}

// An attacker can begin the series that empties a bucket with his first change. The state before the attack is then
// that of an undelete, but an undo to it must not return his uploads.
func TestUndoToThePointInTimeBeforeABucketWasEmptied(t *testing.T) {
	m := undoMachine(t)
	m.put("bkt", "a", 1)
	m.put("bkt", "b", 2)
	m.thisState()
	at := atIndex(m.index)
	m.must(remove("bkt", "a"))
	m.put("bkt", "a", 3)
	m.put("bkt", "b", 4)
	m.must(remove("bkt", "a", "b"))
	id := m.bucketInfo("bkt").Id
	m.must(ompb.New(&ompb.DeleteBucket{Ref: ref("bkt")}))
	emptied := m.must(ompb.New(&ompb.UndeleteBucket{Id: id})).GetBucket().History.EmptiedIndex
	if emptied != at.GetIndex() {
		t.Fatalf("the bucket was emptied after %d, not after %v", emptied, at)
	}
	m.undo(&ompb.PlanUndo{Ref: ref("bkt"), At: at, LastVersions: true, LockFiles: true})
	m.wantKeys("bkt", nil, "a 3", "b 4")
	m.undo(&ompb.PlanUndo{Ref: ref("bkt"), At: at})
	m.wantKeys("bkt", nil, "a 1", "b 2")
}

func TestMergeIntoAForkThatExpiresNeedsASnapshot(t *testing.T) {
	m := undoMachine(t)
	m.must(fork("bkt", "empty", nil))
	m.must(copyFork("empty", 0))
	m.put("bkt", "k", 1)
	merge := &ompb.PlanUndo{Ref: ref("bkt"), At: m.thisState(), DeletedId: m.bucketInfo("bkt").Id}
	expiring := fork("empty", "bkt", nil)
	expiring.GetForkBucket().LifetimeNs, expiring.GetForkBucket().Bucket.Owner = int64(time.Hour), m.bucketInfo("bkt").Owner
	m.must(remove("bkt", "k"))
	m.must(deleteBucket(ref("bkt")))
	m.must(expiring)
	m.must(copyFork("bkt", 0))
	m.must(createSnapshot("bkt", "deleted"))
	m.must(ompb.New(&ompb.DeleteSnapshot{Ref: ref("bkt"), Name: "deleted", ProtectHistory: true}))
	m.wants(ompb.New(merge), ozerr.InvalidBucketState)
	m.must(createSnapshot("bkt", "lasting"))
	m.undo(merge)
	m.wantKeys("bkt", nil, "k 1")
}

// warning returns the warning of a kind on the first page of a plan, or an empty one.
func (m *machine) warning(r *ompb.PlanUndo, kind undowarning.Kind) *ompb.UndoWarning {
	for _, w := range m.plan(r).Warnings {
		if w.Kind == string(kind) {
			return w
		}
	}
	return &ompb.UndoWarning{}
}
