package state

import (
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Only a version that its own writer overwrites within a second is left out of the history.
func TestWhichOverwritesWithinASecondAreKept(t *testing.T) {
	second := func(user string) func(*machine, *ompb.At) *ompb.Request {
		return func(*machine, *ompb.At) *ompb.Request { return by(user, commit("bkt", "k", nil, block(3, 3))) }
	}
	for name, c := range map[string]struct {
		versioning string
		overwrite  func(*machine, *ompb.At) *ompb.Request
		freed      []uint64
	}{
		"by the writer":   {"", second("app"), []uint64{2}},
		"by another user": {"", second("mallory"), nil},
		"a null version":  {suspended, second("app"), nil},
		"by an undo": {"", func(m *machine, at *ompb.At) *ompb.Request {
			return by("app", restoreKeys(ref("bkt"), m.plan(&ompb.PlanUndo{Ref: ref("bkt"), At: at}).Steps))
		}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			m := undoMachine(t)
			if c.versioning != "" {
				m.must(setVersions("bkt", c.versioning))
			}
			m.putAs("app", 1)
			at := m.thisState()
			m.putAs("app", 2)
			written := m.now
			req := c.overwrite(m, at)
			m.now = written - int64(time.Second) // each request advances the clock by a second
			m.must(req)
			m.wantFreed(c.freed...)
		})
	}
}

func TestEvictionMakesExactlyTheAffectedStatesIncomplete(t *testing.T) {
	m := undoMachine(t)
	before := m.index
	m.put("bkt", "older", 1)
	m.put("bkt", "newer", 2)
	m.must(remove("bkt", "newer", "older"))
	m.put("bkt", "last", 3)
	for _, from := range []uint64{before + 2, before + 1} {
		m.thin("bkt", from)
		for index := before; index <= before+3; index++ {
			var want ozerr.Code
			if index >= from && index < before+3 {
				want = ozerr.HistoryExpired
			}
			m.wants(ompb.New(&ompb.ListKeys{Ref: ref("bkt"), At: atIndex(index)}), want)
		}
	}
}

func TestEvictionOfAppends(t *testing.T) {
	for _, snapshot := range []bool{false, true} {
		m := undoMachine(t)
		m.put("bkt", "k", 1)
		m.must(appendAt("bkt", "k", 1, block(2, 20)))
		appended := m.index
		if snapshot {
			m.must(createSnapshot("bkt", "s"))
		}
		m.must(remove("bkt", "k"))
		m.thin("bkt", appended)
		if snapshot {
			m.wantKeys("bkt", atSnapshot("s"), "k 21")
		} else {
			m.wants(getAt("bkt", "k", atIndex(appended)), ozerr.HistoryExpired)
		}
	}
}

func TestEvictionCanSpareWhatAnUndoHasReplaced(t *testing.T) {
	m := undoMachine(t)
	at, young := m.thisState(), m.index+1
	m.put("bkt", "k", 1)
	req := restoreKeys(ref("bkt"), m.plan(&ompb.PlanUndo{Ref: ref("bkt"), At: at, Exact: true}).Steps)
	req.GetRestoreKeys().ByAdministrator = true
	m.must(req)
	id := m.bucketInfo("bkt").Id
	m.must(ompb.New(&ompb.ExpireHistory{BucketId: id, ToIndex: present, WrittenFrom: young, KeepUndone: true}))
	m.wantFreed()
	m.thin("bkt", young)
	m.wantFreed(1)
}

func TestPurgeOfSnapshotsWaitsForForksAndIsRecorded(t *testing.T) {
	for _, prefix := range []string{"", "k"} {
		m := undoMachine(t)
		m.put("bkt", "k", 1)
		m.must(createSnapshot("bkt", "s"))
		m.must(fork("bkt", "fork", nil))
		m.put("bkt", "k", 2)
		m.wants(purge("bkt", prefix, true), ozerr.InvalidBucketState)
		m.wants(deleteBucket(ref("fork")), ozerr.Unavailable)
		m.must(copyFork("fork", 0))
		m.must(purge("bkt", prefix, true))
		m.wantKeys("fork", nil, "k 1")
		m.undo(&ompb.PlanUndo{Ref: ref("bkt"), At: atSnapshot("s"), Exact: true, AcceptIncomplete: true})
		m.wantKeys("bkt", nil, "k 2")
	}
}

func TestPurgeThatSparesASnapshotLeavesItComplete(t *testing.T) {
	for _, prefix := range []string{"", "k"} {
		m := undoMachine(t)
		m.put("bkt", "k", 1)
		m.must(createSnapshot("bkt", "s"))
		m.put("bkt", "k", 2)
		m.must(purge("bkt", prefix, false))
		if m.must(ompb.New(&ompb.ListSnapshots{Ref: ref("bkt")})).GetSnapshots().Snapshots[0].Incomplete {
			t.Errorf("after a purge of %q, the snapshot is listed as incomplete", prefix)
		}
		m.wantKeys("bkt", atSnapshot("s"), "k 1")
	}
}

// Between the periods of the key, the history has rows of noncurrent versions, which no state shows.
func TestEveryStateOfAKeyWithALongHistory(t *testing.T) {
	m := versionedMachine(t)
	sizes, previous := map[uint64]uint64{}, m.putAs("app", 100)
	for size := uint64(1); size <= 12; size++ {
		id := m.putAs("app", size)
		sizes[m.index] = size
		m.removed(removeVersion("bkt", "k", previous))
		sizes[m.index], previous = size, id
	}
	for index, size := range sizes {
		listed := m.must(ompb.New(&ompb.ListKeys{Ref: ref("bkt"), At: atIndex(index)})).GetKeys().Keys
		read := m.must(getAt("bkt", "k", atIndex(index))).GetKey().Key
		if len(listed) != 1 {
			t.Fatalf("the state %d lists %v, want one key", index, listed)
		}
		if listed[0].Size != size {
			t.Errorf("the state %d lists the size %d, want %d", index, listed[0].Size, size)
		}
		if read.Size != size {
			t.Errorf("the state %d has the size %d, want %d", index, read.Size, size)
		}
	}
}

func TestRevokedACLLeavesThePastOfARestoredVersion(t *testing.T) {
	m := versionedMachine(t)
	id := m.putAs("app", 1)
	setACL := func(grants ...*ompb.Grant) {
		m.must(ompb.New(&ompb.SetKeyACL{Ref: ref("bkt"), Key: "k", Acl: &ompb.ACL{Grants: grants}}))
	}
	setACL(&ompb.Grant{Id: "bob", Permission: "READ"})
	at := m.thisState()
	m.removed(removeVersion("bkt", "k", id))
	m.undo(&ompb.PlanUndo{Ref: ref("bkt"), At: at})
	setACL()
	if v := m.must(getAt("bkt", "k", at)).GetKey().Key; len(v.Acl.GetGrants()) > 0 {
		t.Error(v)
	}
}

func TestForkIsIndependentAfterEachPage(t *testing.T) {
	m := undoMachine(t)
	for i, key := range []string{"a", "b", "c", "d"} {
		m.put("bkt", key, uint64(i+1))
	}
	m.must(fork("bkt", "fork", nil))
	m.must(appendAt("bkt", "b", 2, block(5, 50)))
	m.must(remove("fork", "c"))
	m.put("fork", "d", 6)
	m.must(copyFork("fork", 1))
	m.put("fork", "a", 7)
	for range 5 {
		m.wantKeys("fork", nil, "a 7", "b 2", "d 6")
		m.wants(get("fork", "c"), ozerr.KeyNotFound)
		m.must(copyFork("fork", 1))
	}
}

func TestUndeletedForkDoesNotExpireAgain(t *testing.T) {
	m := undoMachine(t)
	m.put("bkt", "k", 1)
	req := fork("bkt", "fork", nil)
	req.GetForkBucket().LifetimeNs = 1
	id := m.must(req).GetBucket().Id
	m.must(copyFork("fork", 0))
	m.must(remove("fork", "k"))
	m.must(deleteBucket(ref("fork")))
	m.must(undelete(id, ""))
	if h := m.bucketInfo("fork").History; h.ExpiresNs != 0 {
		t.Error(h)
	}
}

func TestForkInheritsTheBlockOnCustomerKeys(t *testing.T) {
	m := undoMachine(t)
	encryption := &ompb.DefaultEncryption{Algorithm: "AES256", BlockCustomerKeys: true}
	m.must(ompb.New(&ompb.SetBucket{Ref: ref("bkt"), Change: &ompb.SetBucket_Encryption{Encryption: encryption}}))
	if b := m.must(fork("bkt", "fork", nil)).GetBucket(); !b.BlocksCustomerKeys {
		t.Error(b)
	}
}
