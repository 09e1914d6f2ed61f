package state

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/partsums"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func atTime(ns int64) *ompb.At        { return &ompb.At{Point: &ompb.At_TimeNs{TimeNs: ns}} }
func atIndex(index uint64) *ompb.At   { return &ompb.At{Point: &ompb.At_Index{Index: index}} }
func atSnapshot(name string) *ompb.At { return &ompb.At{Point: &ompb.At_Snapshot{Snapshot: name}} }

func configureHistory(window time.Duration) *ompb.Request {
	op := &ompb.ConfigureHistory{DefaultWindowNs: int64(window)}
	return &ompb.Request{Op: &ompb.Request_ConfigureHistory{ConfigureHistory: op}}
}

func setWindow(bucket string, window time.Duration) *ompb.Request {
	return setBucket(bucket, &ompb.SetBucket{Change: &ompb.SetBucket_UndoWindowNs{UndoWindowNs: int64(window)}})
}

func getAt(bucket, key string, at *ompb.At) *ompb.Request {
	req := get(bucket, key)
	req.GetGetKey().At = at
	return req
}

func createSnapshot(bucket, name string) *ompb.Request {
	return &ompb.Request{Op: &ompb.Request_CreateSnapshot{CreateSnapshot: &ompb.CreateSnapshot{Ref: ref(bucket), Name: name}}}
}

func deleteSnapshot(bucket, name string) *ompb.Request {
	return &ompb.Request{Op: &ompb.Request_DeleteSnapshot{DeleteSnapshot: &ompb.DeleteSnapshot{Ref: ref(bucket), Name: name}}}
}

func expireHistory(bucket, to uint64) *ompb.Request {
	return &ompb.Request{Op: &ompb.Request_ExpireHistory{ExpireHistory: &ompb.ExpireHistory{BucketId: bucket, ToIndex: to}}}
}

func purge(bucket, prefix string, snapshots bool) *ompb.Request {
	op := &ompb.PurgeHistory{Ref: ref(bucket), Prefix: prefix, Snapshots: snapshots}
	return &ompb.Request{Op: &ompb.Request_PurgeHistory{PurgeHistory: op}}
}

func listDeleted() *ompb.Request {
	return &ompb.Request{Op: &ompb.Request_ListDeletedBuckets{ListDeletedBuckets: &ompb.ListDeletedBuckets{}}}
}

func undelete(id uint64, name string) *ompb.Request {
	return &ompb.Request{Op: &ompb.Request_UndeleteBucket{UndeleteBucket: &ompb.UndeleteBucket{Id: id, Name: name}}}
}

func fork(source, name string, at *ompb.At) *ompb.Request {
	op := &ompb.ForkBucket{Source: ref(source), At: at, Bucket: &ompb.CreateBucket{Volume: "vol", Bucket: name}}
	return &ompb.Request{Op: &ompb.Request_ForkBucket{ForkBucket: op}}
}

func copyFork(bucket string, limit uint32) *ompb.Request {
	return &ompb.Request{Op: &ompb.Request_CopyFork{CopyFork: &ompb.CopyFork{Ref: ref(bucket), Limit: limit}}}
}

func restoreKeys(bucket *ompb.BucketRef, steps []*ompb.UndoStep) *ompb.Request {
	op := &ompb.RestoreKeys{Ref: bucket, MarksUncovered: true}
	for _, s := range steps {
		op.Keys = append(op.Keys, s.Restore)
	}
	return &ompb.Request{Op: &ompb.Request_RestoreKeys{RestoreKeys: op}}
}

func (m *machine) bucketInfo(name string) *ompb.BucketInfo {
	return m.must(&ompb.Request{Op: &ompb.Request_GetBucket{GetBucket: &ompb.GetBucket{Ref: ref(name)}}}).GetBucket()
}

func (m *machine) plan(r *ompb.PlanUndo) *ompb.UndoPlan {
	m.t.Helper()
	return m.must(&ompb.Request{Op: &ompb.Request_PlanUndo{PlanUndo: r}}).GetUndoPlan()
}

// undo carries out an undo like a client, and returns the number of its steps, all of which must succeed.
func (m *machine) undo(r *ompb.PlanUndo) (steps int) {
	m.t.Helper()
	for more := true; more; more = len(r.After) > 0 {
		plan := m.plan(r)
		for i, e := range m.must(restoreKeys(r.Ref, plan.Steps)).GetRestores().Errors {
			if e.Code != "" {
				m.t.Fatalf("restore %v: %v", plan.Steps[i], e)
			}
		}
		steps, r.After = steps+len(plan.Steps), plan.Next
	}
	return steps
}

// listAt returns the common prefixes, and the keys with their sizes.
func (m *machine) listAt(bucket, delimiter string, at *ompb.At, limit uint32) (entries []string) {
	m.t.Helper()
	r := &ompb.ListKeys{Ref: ref(bucket), Delimiter: delimiter, At: at, Limit: limit}
	for more := true; more; {
		l := m.must(&ompb.Request{Op: &ompb.Request_ListKeys{ListKeys: r}}).GetKeys()
		for _, k := range l.Keys {
			entries = append(entries, fmt.Sprint(k.Key, " ", k.Size))
		}
		entries = append(entries, l.CommonPrefixes...)
		more, r.After = l.Truncated, l.Next
	}
	return entries
}

// wantKeys checks the keys of a state, each with its size.
func (m *machine) wantKeys(bucket string, at *ompb.At, want ...string) {
	m.t.Helper()
	if got := m.listAt(bucket, "", at, 0); !slices.Equal(got, want) {
		m.t.Fatalf("%s at %v has %q, want %q", bucket, at, got, want)
	}
}

func (m *machine) wantFreed(want ...uint64) {
	m.t.Helper()
	if got := slices.Sorted(maps.Keys(m.deleted())); !slices.Equal(got, want) {
		m.t.Fatalf("blocks %v are freed, want %v", got, want)
	}
}

// put writes a key with a block whose id and size are n.
func (m *machine) put(bucket, key string, n uint64) *ompb.KeyInfo {
	m.t.Helper()
	return m.must(commit(bucket, key, nil, block(n, n))).GetKey().Key
}

// thisState returns a time that names the present state for good.
func (m *machine) thisState() *ompb.At {
	m.now = nextSecond(m.now)
	return atTime(m.now)
}

func by(actor string, req *ompb.Request) *ompb.Request {
	req.Actor = actor
	return req
}

// undoMachine returns a testMachine whose buckets have an undo window.
func undoMachine(t *testing.T) *machine {
	m := testMachine(t)
	m.must(&ompb.Request{Op: &ompb.Request_InitCluster{InitCluster: &ompb.InitCluster{ClusterId: "c", FeatureLevel: ompb.FeatureLevel}}})
	m.must(configureHistory(time.Hour))
	return m
}

func TestUndoAndItsUndo(t *testing.T) {
	m := undoMachine(t)
	first := m.put("bkt", "deleted", 1)
	m.put("bkt", "other/deleted", 2)
	m.put("bkt", "overwritten", 3)
	at := m.thisState()
	m.put("bkt", "overwritten", 4)
	m.put("bkt", "new", 5)
	m.put("bkt", "new and deleted", 6)
	m.must(remove("bkt", "deleted", "other/deleted", "new and deleted"))
	info := m.bucketInfo("bkt")
	wantEqual(t, "past versions", info.History.Objects, 4)
	wantEqual(t, "bytes of the history", info.History.Bytes, 12)
	wantEqual(t, "bytes in use", info.Usage.Bytes, 9)
	if n := m.undo(&ompb.PlanUndo{Ref: ref("bkt"), At: at, Prefix: "other/"}); n != 1 {
		t.Errorf("%d keys with the prefix", n)
	}
	before := m.must(restoreKeys(ref("bkt"), m.plan(&ompb.PlanUndo{Ref: ref("bkt"), At: at, LockFiles: true}).Steps)).GetRestores().BeforeIndex
	m.wantKeys("bkt", nil, "deleted 1", "new 5", "new and deleted 6", "other/deleted 2", "overwritten 3")
	if k := m.must(get("bkt", "deleted")).GetKey().Key; k.ModifiedNs != first.ModifiedNs {
		t.Errorf("the date has changed: %v", k)
	}
	m.undo(&ompb.PlanUndo{Ref: ref("bkt"), At: atIndex(before)})
	m.wantKeys("bkt", nil, "deleted 1", "new 5", "new and deleted 6", "other/deleted 2", "overwritten 4")
	m.wantFreed()
}

// Backups and caches compare dates, so a key that has had other content gets the time of the undo.
func TestUndoRenewsDates(t *testing.T) {
	m := undoMachine(t)
	first := m.put("bkt", "deleted", 1)
	m.put("bkt", "overwritten", 2)
	m.put("bkt", "overwritten and deleted", 3)
	at := m.thisState()
	m.put("bkt", "overwritten", 4)
	bad := m.put("bkt", "overwritten and deleted", 5)
	m.must(remove("bkt", "deleted", "overwritten and deleted"))
	m.thisState()
	m.undo(&ompb.PlanUndo{Ref: ref("bkt"), At: at})
	for _, key := range []string{"overwritten", "overwritten and deleted"} {
		if k := m.must(get("bkt", key)).GetKey().Key; k.ModifiedNs <= bad.ModifiedNs {
			t.Errorf("%s is not newer than what it replaces: %v", key, k)
		}
	}
	if k := m.must(get("bkt", "deleted")).GetKey().Key; k.ModifiedNs != first.ModifiedNs {
		t.Errorf("the date has changed: %v", k)
	}
	if n := m.undo(&ompb.PlanUndo{Ref: ref("bkt"), At: at}); n != 0 {
		t.Errorf("a repetition has %d steps", n)
	}
}

func TestUndoByUser(t *testing.T) {
	m := undoMachine(t)
	for i, key := range []string{"a", "b", "c", "d", "e"} {
		m.put("bkt", key, uint64(i+1))
	}
	at := m.thisState()
	m.must(by("bob", commit("bkt", "a", nil, block(10, 10))))
	m.must(by("bob", remove("bkt", "b")))
	for i, key := range []string{"a", "a", "c", "own", "own"} {
		m.must(by("mallory", commit("bkt", key, nil, block(uint64(20+i), uint64(20+i)))))
	}
	m.must(by("mallory", remove("bkt", "d", "e")))
	m.must(by("mallory", commit("bkt", "e", nil, block(29, 29))))
	m.must(by("bob", commit("bkt", "c", nil, block(30, 30))))
	m.must(by("bob", commit("bkt", "d", nil, block(31, 31))))
	m.undo(&ompb.PlanUndo{Ref: ref("bkt"), At: at, By: "mallory"})
	m.wantKeys("bkt", nil, "a 10", "c 30", "d 31", "e 5", "own 24")
}

func TestRestoreRefuses(t *testing.T) {
	for code, change := range map[ozerr.Code]*ompb.Request{
		ozerr.PreconditionFailed: commit("bkt", "k", nil, block(3, 3)),
		ozerr.HistoryExpired:     purge("bkt", "k", false),
		ozerr.InvalidBucketState: setWindow("bkt", 0),
		ozerr.QuotaExceeded: {Op: &ompb.Request_SetQuota{SetQuota: &ompb.SetQuota{
			Of: ofBucket("bkt"), Bytes: proto.Uint64(5)}}},
	} {
		m := undoMachine(t)
		m.put("bkt", "k", 10)
		at := m.thisState()
		m.put("bkt", "k", 2)
		steps := m.plan(&ompb.PlanUndo{Ref: ref("bkt"), At: at}).Steps
		m.must(change)
		if got := m.must(restoreKeys(ref("bkt"), steps)).GetRestores().Errors[0]; got.Code != string(code) {
			t.Errorf("%v, want %s", got, code)
		}
	}
}

// TestUndoWithVersions: an undo removes delete markers, and puts back versions with their ids and locks.
func TestUndoWithVersions(t *testing.T) {
	m := undoMachine(t)
	m.must(setVersions("bkt", enabled))
	m.must(setBucket("bkt", &ompb.SetBucket{Change: &ompb.SetBucket_ObjectLock{ObjectLock: &ompb.ObjectLock{Mode: governance, Days: 1}}}))
	old, newer := m.put("bkt", "erased", 1), m.put("bkt", "erased", 2)
	m.put("bkt", "marked", 3)
	versions := listVersions(&ompb.ListVersions{Ref: ref("bkt")})
	ids := func() (ids []string) {
		for _, v := range m.must(versions).GetVersions().Versions {
			ids = append(ids, listEntry(v.Key, v.VersionId, v.Etag, v.DeleteMarker, v.Latest))
		}
		return ids
	}
	want, at := ids(), m.thisState()
	m.must(remove("bkt", "marked"))
	for _, v := range []*ompb.KeyInfo{newer, old} {
		req := removeVersion("bkt", "erased", v.VersionId)
		req.GetDeleteKeys().Keys[0].BypassGovernance = true
		m.must(req)
	}
	m.wantKeys("bkt", nil)
	m.undo(&ompb.PlanUndo{Ref: ref("bkt"), At: at, Limit: 1})
	if got := ids(); !slices.Equal(got, want) {
		t.Errorf("versions %q, want %q", got, want)
	}
	if got := m.must(getVersion("bkt", "erased", old.VersionId)).GetKey().Key; !proto.Equal(got.Retention, old.Retention) {
		t.Errorf("retention: got %v, want %v", got.Retention, old.Retention)
	} else if got.Retention == nil {
		t.Error("retention: got none, want one")
	}
	m.must(fork("bkt", "fork", nil))
	k := m.must(get("fork", "marked")).GetKey().Key
	if k.Retention != nil {
		t.Errorf("retention in the fork: got %v, want none", k.Retention)
	}
	if k.VersionId != "" {
		t.Errorf("version id in the fork: got %q, want none", k.VersionId)
	}
}

// TestUndoBehindNewerVersions: a copy becomes the newest version, and the others keep the ids of another store.
func TestUndoBehindNewerVersions(t *testing.T) {
	m := undoMachine(t)
	m.must(setVersions("bkt", enabled))
	first := copied{id: "3f0c7a0e-6f0e-4d3c-9a53-2f1f4a1b8c77", date: 5, local: 1}
	m.must(first.request())
	at := m.thisState()
	m.put("bkt", "k", 2)
	want := m.versionsOf()
	m.must(removeVersion("bkt", "k", first.id))
	m.undo(&ompb.PlanUndo{Ref: ref("bkt"), At: at})
	if got := m.versionsOf(); len(got) != 3 {
		t.Errorf("got the versions %q, want 3", got)
	} else if got[2] != want[1] {
		t.Errorf("oldest version: got %q, want %q", got[2], want[1])
	}
	m.must(getVersion("bkt", "k", first.id))
	k := m.must(get("bkt", "k")).GetKey().Key
	if k.Size != 1 {
		t.Errorf("the current version: size: got %v, want 1", k.Size)
	}
	if k.ModifiedNs != m.now {
		t.Errorf("the current version: modification time: got %v, want %v", k.ModifiedNs, m.now)
	}
	if n := m.undo(&ompb.PlanUndo{Ref: ref("bkt"), At: at}); n != 0 {
		t.Errorf("a repetition has %d steps", n)
	}
}

func TestRestoredKeysAreEvents(t *testing.T) {
	m := undoMachine(t)
	m.put("bkt", "k", 1)
	at := m.thisState()
	expired := remove("bkt", "k")
	expired.GetDeleteKeys().Lifecycle = true
	m.must(expired)
	m.group = func() int { return 2 }
	m.undo(&ompb.PlanUndo{Ref: ref("bkt"), At: at})
	defer m.flush()
	events := m.entry.Changes()
	mustHaveLen(t, "events", events, 1)
	wantEqual(t, "event", events[0].Event, "ObjectCreated:Copy")
	wantEqual(t, "key", events[0].Key, "k")
	wantEqual(t, "size", events[0].Size, 1)
}

// TestRewrittenKeyLeavesOneVersionASecond: and the state at the beginning of each second can be read.
func TestRewrittenKeyLeavesOneVersionASecond(t *testing.T) {
	m := undoMachine(t)
	m.put("bkt", "k", 1)
	at := m.thisState()
	for n := range uint64(4) {
		m.now -= 1e9
		m.put("bkt", "k", n+2)
	}
	m.wantFreed(2, 3, 4)
	m.wantKeys("bkt", at, "k 1")
}

// TestPastOfAnAppendedObject: the past has the object as it was, also if it is encrypted.
func TestPastOfAnAppendedObject(t *testing.T) {
	m := undoMachine(t)
	var want []*ompb.KeyInfo
	var points []*ompb.At
	for n := range uint64(3) {
		req := appendAt("bkt", "k", n*10, block(2*n+1, 20), block(2*n+2, 6))
		op := req.GetCommitKey()
		op.Size, op.Encryption = 10, &ompb.Encryption{Kind: "SSE-S3", Chunk: 4096, Overhead: 16, Salt: []byte{byte(n)}}
		op.Checksums = []*ompb.Checksum{{Algorithm: "CRC32", Value: "AAAAAQ==", Type: partsums.FullObject}}
		m.must(req)
		want, points = append(want, m.must(get("bkt", "k")).GetKey().Key), append(points, m.thisState())
	}
	m.must(remove("bkt", "k"))
	for i, at := range points {
		got := m.must(getAt("bkt", "k", at)).GetKey().Key
		got.Appends, got.CurrentSince, want[i].Appends, want[i].CurrentSince = nil, 0, nil, 0
		if !proto.Equal(got, want[i]) {
			t.Errorf("after %d appends: %v, want %v", i, got, want[i])
		}
	}
	copied := copyOf("bkt", "k", "bkt", "copy")
	copied.GetCopyKey().SourceAt = points[1]
	m.must(copied)
	m.must(purge("bkt", "", false))
	m.wantKeys("bkt", nil, "copy 20")
	m.wantFreed(5, 6)
}

func TestSnapshotsOutliveTheWindow(t *testing.T) {
	m := undoMachine(t)
	m.put("bkt", "a", 1)
	m.put("bkt", "secret", 2)
	m.must(createSnapshot("bkt", "monday"))
	m.wants(createSnapshot("bkt", "monday"), ozerr.SnapshotAlreadyExists)
	m.wants(createSnapshot("bkt", "10:05"), ozerr.InvalidArgument)
	m.put("bkt", "b", 3)
	at := m.thisState()
	m.must(remove("bkt", "a", "b", "secret"))
	m.wants(deleteBucket(ref("bkt")), ozerr.BucketNotEmpty)
	m.must(expireHistory(1, m.index))
	m.wantFreed(3)
	m.wants(getAt("bkt", "a", at), ozerr.HistoryExpired)
	m.must(&ompb.Request{Op: &ompb.Request_RenameSnapshot{RenameSnapshot: &ompb.RenameSnapshot{Ref: ref("bkt"), Name: "monday", To: "old"}}})
	m.wants(getAt("bkt", "a", atSnapshot("monday")), ozerr.SnapshotNotFound)
	m.wantKeys("bkt", atSnapshot("old"), "a 1", "secret 2")

	d := m.must(purge("bkt", "secret", false)).GetDropped()
	if d.Objects != 0 {
		t.Errorf("purged objects: got %v, want 0", d.Objects)
	}
	if d.Kept != 1 {
		t.Errorf("kept objects: got %v, want 1", d.Kept)
	}
	m.must(purge("bkt", "secret", true))
	m.wantFreed(2, 3)
	m.wantKeys("bkt", atSnapshot("old"), "a 1")
	m.must(deleteSnapshot("bkt", "old"))
	m.must(expireHistory(1, m.index))
	m.wantFreed(1, 2, 3)
}

func TestUndelete(t *testing.T) {
	m := undoMachine(t)
	policy := &ompb.BucketDocument{Kind: "policy", Content: []byte("{}")}
	m.must(setBucket("bkt", &ompb.SetBucket{Change: &ompb.SetBucket_Document{Document: policy}}))
	m.put("bkt", "a", 1)
	m.put("bkt", "b", 2)
	m.put("bkt", "deleted on purpose", 3)
	m.must(remove("bkt", "deleted on purpose"))
	m.now += int64(2 * emptyingPause)
	m.must(remove("bkt", "a"))
	m.must(remove("bkt", "b"))
	m.must(by("bob", deleteBucket(ref("bkt"))))
	m.must(&ompb.Request{Op: &ompb.Request_DeleteVolume{DeleteVolume: &ompb.DeleteVolume{Volume: "vol"}}})
	m.must(createBucket("other", "bkt", "carol", true))

	list := m.must(listDeleted()).GetBuckets().Buckets
	mustHaveLen(t, "deleted buckets", list, 1)
	wantEqual(t, "owner", list[0].Owner, "alice")
	wantEqual(t, "deleted by", list[0].History.DeletedBy, "bob")
	document := &ompb.GetBucketDocument{DeletedId: list[0].Id, Kind: "policy"}
	m.must(&ompb.Request{Op: &ompb.Request_GetBucketDocument{GetBucketDocument: document}})
	tx := m.db.View()
	var references []string
	NewReferences(tx).Of(1, 1, nil, func(o Reference) bool {
		references = append(references, fmt.Sprint(o.Bucket.Name, "/", o.Key.Key, o.PastOrPart))
		return true
	})
	tx.Discard()
	if !slices.Equal(references, []string{"bkt/atrue"}) {
		t.Errorf("references %q", references)
	}

	m.wants(undelete(list[0].Id, ""), ozerr.BucketAlreadyExists)
	b := m.must(undelete(list[0].Id, "back")).GetBucket()
	m.undo(&ompb.PlanUndo{Ref: ref("back"), At: atIndex(b.History.EmptiedIndex), LastVersions: true})
	m.wantKeys("back", nil, "a 1", "b 2")
	m.wants(undelete(list[0].Id, "twice"), ozerr.BucketNotFound)

	m.must(remove("back", "a", "b"))
	m.must(deleteBucket(ref("back")))
	m.must(&ompb.Request{Op: &ompb.Request_PurgeHistory{PurgeHistory: &ompb.PurgeHistory{DeletedId: b.Id}}})
	m.wantFreed(1, 2, 3)
	m.wants(undelete(b.Id, ""), ozerr.BucketNotFound)
	tx = m.db.View()
	defer tx.Discard()
	if table.Documents.Has(tx, table.DocumentKey(b.Id, "policy")) {
		t.Error("the policy of the deleted bucket is left")
	} else if got := table.Usage.Get(tx, bucketUsageRow(b)); got != nil {
		t.Errorf("usage row of the deleted bucket: got %v, want none", got)
	}
}

// TestForkOutlivesItsSource: a fork can be changed at once, and is completed after its source is gone.
func TestForkOutlivesItsSource(t *testing.T) {
	m := undoMachine(t)
	m.must(setWindow("bkt", 0))
	for i, key := range []string{"a", "b", "c", "d"} {
		m.put("bkt", key, uint64(i+1))
	}
	m.must(&ompb.Request{Op: &ompb.Request_SetQuota{SetQuota: &ompb.SetQuota{Of: ofVolume, Objects: proto.Uint64(7)}}})
	m.wants(fork("bkt", "fork", nil), ozerr.QuotaExceeded)
	m.must(&ompb.Request{Op: &ompb.Request_SetQuota{SetQuota: &ompb.SetQuota{Of: ofVolume, Objects: proto.Uint64(0)}}})
	m.must(fork("bkt", "fork", nil))
	m.must(remove("fork", "c"))
	m.put("fork", "b", 5)
	m.wants(purge("bkt", "", true), ozerr.InvalidBucketState)
	m.wants(fork("fork", "second", nil), ozerr.Unavailable)
	m.must(remove("bkt", "a", "b", "c", "d"))
	m.must(deleteBucket(ref("bkt")))
	for copying := true; copying; copying = m.must(copyFork("fork", 1)).GetBucket().Fork != nil {
		m.must(expireHistory(1, m.index))
		m.wantKeys("fork", nil, "a 1", "b 5", "d 4")
	}
	m.must(expireHistory(1, m.index))
	m.must(purge("fork", "", false))
	m.wantFreed(2, 3)
	m.wantKeys("fork", nil, "a 1", "b 5", "d 4")
	u := m.bucketInfo("fork").Usage
	if u.Bytes != 10 {
		t.Errorf("bytes of the fork: got %v, want 10", u.Bytes)
	}
	if u.Objects != 3 {
		t.Errorf("objects of the fork: got %v, want 3", u.Objects)
	}
}

// TestHistoryRespectsMaxMoved: a request stops when its entry has moved enough blocks, and can be continued.
func TestHistoryRespectsMaxMoved(t *testing.T) {
	m := undoMachine(t)
	for i, key := range []string{"a", "b"} {
		var blocks []*commonpb.Block
		for n := range uint64(100) {
			blocks = append(blocks, block(uint64(i)*100+n+1, 1))
		}
		m.must(commit("bkt", key, nil, blocks...))
	}
	at := m.thisState()
	m.must(remove("bkt", "a", "b"))
	inFullEntry := func(req *ompb.Request) *ompb.Response { // only one more key fits
		m.index++
		m.entry, m.left = m.db.Update(), 1
		m.entry.Charge(m.index, MaxBlockUpdates-150)
		m.stamp(req)
		return m.join(req)
	}
	steps := m.plan(&ompb.PlanUndo{Ref: ref("bkt"), At: at}).Steps
	results := inFullEntry(restoreKeys(ref("bkt"), steps)).GetRestores().GetErrors()
	mustHaveLen(t, "results of the restore", results, 2)
	wantEqual(t, "error of the first key", results[0].Code, "")
	wantEqual(t, "error of the second key", results[1].Code, string(ozerr.Unavailable))
	m.must(fork("bkt", "fork", at))
	if f := inFullEntry(copyFork("fork", 0)).GetBucket().Fork; f.GetCopiedTo() != "a" {
		t.Errorf("fork: %v", f)
	}
	m.must(copyFork("fork", 0))
	for _, req := range []*ompb.Request{expireHistory(1, m.index), purge("bkt", "", false)} {
		d := inFullEntry(req).GetDropped()
		if d.Objects != 1 {
			t.Errorf("%T: dropped objects: got %v, want 1", req.Op, d.Objects)
		}
		if (len(d.Next) > 0) != (req.GetExpireHistory() != nil) {
			t.Errorf("%T: has a next page: got %v, want %v", req.Op, len(d.Next) > 0, req.GetExpireHistory() != nil)
		}
	}
}

// The source of a shared part may be deleted, and even forgotten, before the part is committed.
func TestSharedPartNeedsItsSource(t *testing.T) {
	m := testMachine(t)
	m.put("bkt", "source", 1)
	id := m.must(createUpload("bkt", "copy")).GetUpload().UploadId
	share := func(local uint64) *ompb.Request {
		req := part("bkt", "copy", id, 1, md5Hex("a"), block(local, local))
		req.GetCommitPart().Shared = true
		return req
	}
	m.wants(share(2), ozerr.InvalidRequest)
	m.must(share(1))
	m.must(remove("bkt", "source"))
	m.wantFreed()
}
