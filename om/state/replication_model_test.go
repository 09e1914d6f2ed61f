package state

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/versionid"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// site is a target that knows nothing of om. It sorts the versions of a key by date.
type site struct {
	target *ompb.ReplicationTarget
	copies map[[2]string]siteCopy // by key and version id
}

type siteCopy struct {
	date                int64
	content, attributes string
}

func copyOfVersion(k *ompb.KeyInfo) siteCopy {
	return siteCopy{k.ModifiedNs, fmt.Sprint(k.DeleteMarker, k.Etag, k.Size, k.Meta.GetMetadata()),
		fmt.Sprint(k.Meta.GetTags(), k.LegalHold, k.Retention.GetMode(), k.Retention.GetUntilNs())}
}

func changeTargets(bucket string, r *ompb.ChangeTargets) *ompb.Request {
	r.Ref = ref(bucket)
	return ompb.New(r)
}

// replicate gives a bucket a target with a rule for everything.
func (m *machine) replicate(bucket string, versions bool) *site {
	t := m.must(changeTargets(bucket, &ompb.ChangeTargets{Change: &ompb.ChangeTargets_Address{
		Address: &ompb.TargetAddress{Url: "http://other", Bucket: "b", Versions: versions}}})).GetTargets().Targets[0]
	m.must(changeTargets(bucket, &ompb.ChangeTargets{Change: &ompb.ChangeTargets_Rules_{Rules: &ompb.ChangeTargets_Rules{
		Document: []byte("rules"), Rules: []*ompb.ReplicationRule{
			{Target: t.Id, DeleteMarkers: true, Deletes: true, Existing: true, ReplicaChanges: true}}}}}))
	return &site{t, map[[2]string]siteCopy{}}
}

// receive applies up to limit rows, and reports whether more may follow. A row for which fails is true is not applied.
func (s *site) receive(m *machine, failed bool, limit uint32, fails func() bool) bool {
	t := s.target
	list := m.must(ompb.New(&ompb.ListUnsent{BucketId: t.BucketId, Target: t.Id, Failed: failed, Limit: limit})).GetUnsent()
	finish := &ompb.FinishUnsent{BucketId: t.BucketId, Target: t.Id}
	for _, row := range list.Rows {
		result := &ompb.FinishUnsent_Result{Position: row.Position}
		finish.Results = append(finish.Results, result)
		if fails() {
			result.Error = "refused"
			continue
		}
		name := [2]string{row.Key, versionid.Dashed(row.VersionId)}
		k := m.do(getVersion(t.SourceBucket, row.Key, row.VersionId)).GetKey().GetKey()
		had, has := s.copies[name]
		switch now := copyOfVersion(cmp.Or(k, &ompb.KeyInfo{})); {
		case k == nil || (k.DeleteMarker && !t.Address.Versions):
			if row.Removed {
				delete(s.copies, name)
			}
		case has && !row.Written:
			had.attributes = now.attributes
			s.copies[name] = had
		default:
			now.date = cmp.Or(row.DateNs, now.date)
			s.copies[name] = now
		}
	}
	m.must(ompb.New(finish))
	return len(list.Rows) > 0 || list.Target.GetScan() != nil
}

func (s *site) catchUp(m *machine) {
	never := func() bool { return false }
	for s.receive(m, false, 0, never) || s.receive(m, true, 0, never) {
	}
}

// compare fails unless the site has what the bucket has, with the same current versions.
func (s *site) compare(m *machine) {
	bucket, left := s.target.SourceBucket, maps.Clone(s.copies)
	var newest siteCopy
	for _, head := range m.must(listVersions(&ompb.ListVersions{Ref: ref(bucket)})).GetVersions().Versions {
		if !s.target.Address.Versions && (!head.Latest || head.DeleteMarker) {
			continue
		}
		name, result := [2]string{head.Key, versionid.Dashed(queuedVersionID(s.target, head))}, m.must(getVersion(bucket, head.Key, versionName(head))).GetKey()
		want, got := copyOfVersion(result.Key), left[name]
		delete(left, name)
		if got.content != want.content {
			m.t.Fatalf("%v %q at the target: content: got %q, want %q", bucket, name, got.content, want.content)
		}
		if got.attributes != want.attributes {
			m.t.Fatalf("%v %q at the target: attributes: got %q, want %q",
				bucket, name, got.attributes, want.attributes)
		}
		if head.Latest {
			newest = got
		} else if got.date >= newest.date {
			m.t.Fatalf("%s %q is current at the target only: its date is %d, that of the newest %d", bucket, name, got.date, newest.date)
		}
	}
	if len(left) > 0 {
		m.t.Fatalf("%s: only the target has %v", bucket, left)
	}
}

// TestEveryChangeIsMarked sends random requests of every kind, also undos. Targets that get nothing but the rows, at
// random times and with failures, must end up equal to their buckets.
func TestEveryChangeIsMarked(t *testing.T) {
	testenv.WithoutRace(t)
	rapid.Check(t, func(rt *rapid.T) {
		dir, remove := tempDir(rt)
		defer remove()
		db := openDB(rt, dir)
		defer db.Close()
		m := newMachine(rt, db)
		m.must(ompb.New(&ompb.InitCluster{ClusterId: "c", FeatureLevel: ompb.FeatureLevel}))
		m.must(configureHistory(time.Hour))
		versions := rapid.Bool().Draw(rt, "the target gets versions")
		var s *site
		start := rapid.IntRange(0, 15).Draw(rt, "start")
		// A version that an undo puts back can find no date that fits between those that the target has, if these
		// are out of order. docs/limits.md names this limit.
		undos := rapid.Bool().Draw(rt, "undos in place of dates that are out of order")
		for i := range 40 {
			if i == start {
				if versions {
					m.must(setVersions("bkt", enabled))
				}
				s = m.replicate("bkt", versions)
			}
			if s != nil && rapid.IntRange(0, 3).Draw(rt, "send") == 0 {
				s.receive(m, rapid.Bool().Draw(rt, "failed"), 3, func() bool { return rapid.IntRange(0, 4).Draw(rt, "fails") == 0 })
			}
			if s != nil && rapid.IntRange(0, 2).Draw(rt, "compare") == 0 {
				s.catchUp(m)
				s.compare(m)
			}
			randomChange(rt, m, undos || !versions, !undos || !versions, s != nil)
		}
		s.catchUp(m)
		s.compare(m)
		tx, end := m.view()
		defer end()
		if holdsAny(table.Unsent.Iter(tx, nil)) {
			rt.Fatal("rows of unsent changes are left, want none")
		}
		if holdsAny(table.UnsentCount.Iter(tx, nil)) {
			rt.Fatal("rows that count unsent changes are left, want none")
		}
	})
}

// randomChange sends some request about the bucket bkt, which may fail. With disorder, the clock sometimes goes
// back, and keys are renamed before the bucket is replicated.
func randomChange(rt *rapid.T, m *machine, undos, disorder, replicated bool) {
	key, other := rapid.SampledFrom(keyNames[:3]).Draw(rt, "key"), rapid.SampledFrom(keyNames[:3]).Draw(rt, "other")
	id := nullVersion
	if all := m.must(listVersions(&ompb.ListVersions{Ref: ref("bkt")})).GetVersions().Versions; len(all) > 0 && rapid.Bool().Draw(rt, "listed") {
		v := rapid.SampledFrom(all).Draw(rt, "version")
		key, id = v.Key, versionName(v)
	}
	fresh := block(m.index+100, m.index)
	kind := rapid.IntRange(0, 13).Draw(rt, "kind")
	switch {
	case kind == 12 && !undos:
		kind = 13
	case (kind == 13 || (kind == 6 && !replicated)) && !disorder:
		kind = 12
	}
	switch kind {
	case 0, 1, 2:
		m.do(commit("bkt", key, nil, fresh))
	case 3:
		req := commit("bkt", key, nil, fresh)
		req.GetCommitKey().WriteOffset = new(m.do(get("bkt", key)).GetKey().GetKey().GetSize())
		m.do(req)
	case 4:
		upload := m.must(createUpload("bkt", key)).GetUpload().UploadId
		m.must(part("bkt", key, upload, 1, md5Hex("a"), fresh))
		m.do(complete("bkt", key, upload, &ompb.Part{Number: 1, Etag: md5Hex("a")}))
	case 5:
		m.do(copyOf("bkt", key, "bkt", other))
	case 6:
		req := rename("bkt", key, other)
		req.GetRenameKey().Replace = true
		m.do(req)
	case 7:
		m.do(remove("bkt", key, other))
	case 8:
		m.do(removeVersion("bkt", key, id))
	case 9:
		m.do(ompb.New(&ompb.SetKeyTags{Ref: ref("bkt"), Key: key, VersionId: id, Tags: map[string]string{"at": fmt.Sprint(m.index)}}))
	case 10:
		m.do(setBucket("bkt", &ompb.SetBucket{Change: &ompb.SetBucket_ObjectLock{ObjectLock: &ompb.ObjectLock{}}}))
		m.do(ompb.New(&ompb.SetKeyLock{Ref: ref("bkt"), Key: key, VersionId: id,
			Change: &ompb.SetKeyLock_LegalHold{LegalHold: rapid.Bool().Draw(rt, "hold")}}))
	case 11:
		m.do(setVersions("bkt", rapid.SampledFrom([]string{enabled, suspended}).Draw(rt, "versioning")))
	case 12:
		at := atIndex(rapid.Uint64Range(6, m.index).Draw(rt, "moment"))
		m.do(restoreKeys(ref("bkt"), m.do(ompb.New(&ompb.PlanUndo{Ref: ref("bkt"), At: at})).GetUndoPlan().GetSteps()))
	case 13:
		m.now -= int64(20 * time.Second)
	}
}

func TestStatusAndLifecycleFollowTheRows(t *testing.T) {
	m := undoMachine(t)
	m.put("bkt", "old", 1)
	s := m.replicate("bkt", false)
	m.put("bkt", "new", 2)
	want := func(old, young string, expiry ozerr.Code) {
		t.Helper()
		got := []string{m.must(get("bkt", "old")).GetKey().ReplicationStatus, m.must(get("bkt", "new")).GetKey().ReplicationStatus}
		if !slices.Equal(got, []string{old, young}) {
			t.Fatalf("the statuses are %q, want %q and %q", got, old, young)
		}
		req := remove("bkt", "old", "new")
		req.GetDeleteKeys().Lifecycle = true
		for i, r := range m.must(req).GetDeletes().Results {
			if r.Error.GetCode() != string(expiry) {
				t.Fatalf("a lifecycle rule deletes %s: %v, want %q", req.GetDeleteKeys().Keys[i].Key, r.Error, expiry)
			}
		}
	}
	want("", "PENDING", ozerr.PreconditionFailed)
	s.receive(m, false, 0, func() bool { return true })
	want("PENDING", "FAILED", ozerr.PreconditionFailed)
	s.catchUp(m)
	want("COMPLETED", "COMPLETED", "")
	s.catchUp(m)
	if len(s.copies) != 2 {
		t.Errorf("the deletions of a lifecycle rule were sent: %v", s.copies)
	}
}

func TestDeletedBucketLeavesNoTarget(t *testing.T) {
	m := undoMachine(t)
	s := m.replicate("bkt", false)
	m.put("bkt", "key", 1)
	m.must(remove("bkt", "key"))
	m.must(deleteBucket(ref("bkt")))
	s.catchUp(m)
	tx, end := m.view()
	defer end()
	if got := table.Targets.Get(tx, table.U64(s.target.BucketId)); got != nil {
		t.Errorf("row of the target: got %v, want none", got)
	} else if holdsAny(table.Unsent.Iter(tx, nil)) {
		t.Error("rows of unsent changes are left, want none")
	}
}

// The second undo puts the null version back at its old place, instead of the null delete marker. That uncovers the
// copy that the first undo has made, while a target of current objects has deleted the key. Logged without
// marks_uncovered, or below its level, that undo must still mark nothing.
func TestUndoThatUncoversAVersionIsMarked(t *testing.T) {
	for _, c := range []struct {
		level       uint32
		marks       bool
		wantObjects int
	}{{ompb.FeatureLevel, true, 1}, {ompb.FeatureLevel, false, 0}, {4, true, 0}} {
		m := testMachineAtLevel(t, c.level)
		m.must(ompb.New(&ompb.InitCluster{ClusterId: "c", FeatureLevel: c.level}))
		m.must(configureHistory(time.Hour))
		s := m.replicate("bkt", false)
		m.put("bkt", "k", 1)
		at := m.thisState()
		m.must(setVersions("bkt", suspended))
		m.put("bkt", "k", 2)
		m.undo(&ompb.PlanUndo{Ref: ref("bkt"), At: at})
		versions := m.must(listVersions(&ompb.ListVersions{Ref: ref("bkt")})).GetVersions().Versions
		mustHaveLen(t, "versions", versions, 3)
		m.must(removeVersion("bkt", "k", versions[2].VersionId))
		m.must(remove("bkt", "k"))
		s.catchUp(m)
		undo := restoreKeys(ref("bkt"), m.plan(&ompb.PlanUndo{Ref: ref("bkt"), At: at}).Steps)
		undo.GetRestoreKeys().MarksUncovered = c.marks
		m.must(undo)
		s.catchUp(m)
		if c.wantObjects > 0 {
			s.compare(m)
		}
		wantEqual(t, "objects at the target", len(s.copies), c.wantObjects)
	}
}
