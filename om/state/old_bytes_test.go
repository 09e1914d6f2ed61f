package state

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/versionid"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/undowarning"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// TestOldBytesSurviveAnyRequests sends random requests on two days. Then all that is young is dropped from the history,
// and one undo, or the one that it advises, must bring back every version of the first day, with its metadata.
func TestOldBytesSurviveAnyRequests(t *testing.T) {
	testenv.WithoutRace(t)
	for group := range testenv.Seeds(t, testenv.Cases(40)) { // the checks of a machine become slow with many buckets
		t.Run(fmt.Sprint(group), func(t *testing.T) {
			m := undoMachine(t)
			for i := range uint64(15) {
				attackAndUndo(t, m, 15*group+i)
			}
		})
	}
}

func TestOldBytesSurviveBelowErasedMarkers(t *testing.T) {
	m := undoMachine(t)
	for seed := uint64(570); seed <= 584; seed++ { // the last one depends on the clock that the others leave
		attackAndUndo(t, m, seed)
	}
}

func attackAndUndo(t *testing.T, m *machine, seed uint64) {
	s := &scribbler{m: m, Rand: rand.New(rand.NewPCG(seed, 31)), bucket: fmt.Sprint("bucket", seed), block: seed*1000 + 1}
	m.must(createBucket("vol", s.bucket, "alice", false))
	m.must(s.upload("k"))
	s.send("alice", s.IntN(3), "append", "snap", "tag")
	if s.IntN(4) > 0 {
		s.send("alice", 1, "enable")
		s.send("alice", 1+s.IntN(2), "put", "put", "delete", "rename", "import")
		s.send("alice", s.IntN(2), "suspend")
	}
	s.send("alice", s.IntN(2), anyRequest...)
	m.must(expireHistory(m.bucketInfo(s.bucket).Id, m.index))
	at, young, old, keys := m.thisState(), m.index+1, s.versions(), m.listAt(s.bucket, "", nil, 0)
	s.log = append(s.log, "the next day")
	for range 1 + s.IntN(10) {
		if s.IntN(5) > 0 || len(old) == 0 {
			s.send("mallory", 1, anyRequest...)
		} else {
			s.forge(old[s.IntN(len(old))])
		}
	}
	r := &ompb.PlanUndo{Ref: ref(s.bucket), At: at, AcceptIncomplete: true, Exact: s.IntN(2) == 0, LockFiles: true}
	if s.IntN(2) == 0 {
		m.thin(s.bucket, young)
		s.log = append(s.log, "thinning")
	}
	if s.IntN(2) == 0 {
		r.By = "mallory"
	}
	plan := m.plan(r)
	complete := !plan.Incomplete
	m.undo(r)
	// A plain undo neither hides the visible object nor shows a deleted one. If an erased delete marker makes it
	// choose, the command fails, and advises --exact.
	isBlocked := func(w *ompb.UndoWarning) bool { return w.Kind == string(undowarning.BlockedByLaterDeletion) }
	advisesExact := func(w *ompb.UndoWarning) bool { return w.Kind == string(undowarning.DeleteMarkerErased) }
	if !r.Exact && slices.ContainsFunc(plan.Warnings, isBlocked) && slices.ContainsFunc(plan.Warnings, advisesExact) {
		s.log = append(s.log, "a blocked undo")
		r.Exact = true
		m.undo(r)
	}
	now := s.versions()
	for _, v := range old {
		last := len(v.Blocks) - 1
		hasBytes := func(k *ompb.KeyInfo) bool {
			return k.Key == v.Key && len(k.Blocks) > last && idOf(k.Blocks[last]) == idOf(v.Blocks[last]) &&
				k.Meta.GetMetadata()["m"] == v.Meta.GetMetadata()["m"]
		}
		if !v.DeleteMarker && !slices.ContainsFunc(now, hasBytes) {
			t.Errorf("seed %d: %s:%d is lost after %q, exact %v, by %q", seed, v.Key, v.Size, s.log, r.Exact, r.By)
		}
	}
	if got := m.listAt(s.bucket, "", nil, 0); r.Exact && complete && !slices.Equal(got, keys) {
		t.Errorf("seed %d: the keys are %q, want %q, after %q", seed, got, keys, s.log)
	}
}

var anyRequest = []string{
	"put", "import", "append", "append", "append", "append", "delete", "erase", "erase", "erase", "erase", "copy",
	"rename", "enable", "suspend", "suspend", "tag", "tag", "snap", "unsnap",
}

// scribbler sends random requests for two keys of a bucket.
type scribbler struct {
	*rand.Rand
	m      *machine
	bucket string
	block  uint64 // the last one; its id is also its size
	log    []string
}

func (s *scribbler) versions() (all []*ompb.KeyInfo) {
	for _, v := range s.m.must(listVersions(&ompb.ListVersions{Ref: ref(s.bucket)})).GetVersions().Versions {
		all = append(all, s.m.must(getVersion(s.bucket, v.Key, versionName(v))).GetKey().Key)
	}
	return all
}

// send sends requests with some of the names until n have succeeded.
func (s *scribbler) send(user string, n int, names ...string) {
	for n > 0 {
		key, id, size := "k", nullVersion, uint64(0)
		if all := s.versions(); len(all) > 0 {
			v := all[s.IntN(len(all))*s.IntN(2)] // mostly the newest
			key, id, size = v.Key, versionName(v), v.Size
		}
		other, put, imported := []string{"k", "n"}[s.IntN(2)], s.upload(key), s.upload(key)
		copied, next := copyOf(s.bucket, key, s.bucket, other), block(s.block, s.block)
		copied.GetCopyKey().SourceVersionId, copied.GetCopyKey().ReplaceMetadata = id, s.IntN(2) == 0
		imported.GetCommitKey().ModifiedNs, imported.GetCommitKey().VersionId = s.m.now-s.Int64N(20e9), nullVersion
		requests := map[string]*ompb.Request{
			"put": put, "import": imported, "append": appendAt(s.bucket, key, size, next),
			"delete": remove(s.bucket, key), "erase": removeVersion(s.bucket, key, id),
			"copy": copied, "rename": rename(s.bucket, key, other),
			"enable": setVersions(s.bucket, enabled), "suspend": setVersions(s.bucket, suspended),
			"tag":  s.tag(key, []string{"", id}[s.IntN(2)]),
			"snap": createSnapshot(s.bucket, "s"), "unsnap": deleteSnapshot(s.bucket, "s"),
		}
		name := names[s.IntN(len(names))]
		if s.m.do(by(user, requests[name])).Error == nil {
			s.log, n = append(s.log, fmt.Sprintf("%s %s:%d %s", name, key, size, other)), n-1
		}
	}
}

// upload returns a request for a version with a block and metadata of its own.
func (s *scribbler) upload(key string) *ompb.Request {
	s.block++
	req := commit(s.bucket, key, nil, block(s.block, s.block))
	req.GetCommitKey().Meta = &ompb.KeyMeta{Metadata: map[string]string{"m": fmt.Sprint(s.block)}}
	return req
}

func (s *scribbler) tag(key, id string) *ompb.Request {
	return ompb.New(&ompb.SetKeyTags{Ref: ref(s.bucket), Key: key, VersionId: id, Tags: map[string]string{"a": "b"}})
}

// forge sends the requests of a replication that take the date, the id or the content of v. Some may fail.
func (s *scribbler) forge(v *ompb.KeyInfo) {
	do := func(req *ompb.Request) *ompb.Response { return s.m.do(by("mallory", req)) }
	dated := func(id string, date int64) *ompb.KeyInfo {
		req := s.upload(v.Key)
		req.GetCommitKey().VersionId, req.GetCommitKey().ModifiedNs = id, date
		return do(req).GetKey().GetKey()
	}
	kind := []string{"twin", "order", "id"}[s.IntN(3)]
	s.log = append(s.log, fmt.Sprintf("%s %s:%d", kind, v.Key, v.Size))
	switch kind {
	case "twin": // the same blocks, date and ETag, but no metadata
		create := createUpload(s.bucket, v.Key)
		create.GetCreateUpload().VersionId = []string{"", nullVersion, versionid.Other(v.VersionId)}[s.IntN(3)]
		id := do(create).GetUpload().GetUploadId()
		do(part(s.bucket, v.Key, id, 1, md5Hex(), v.Blocks...))
		req := complete(s.bucket, v.Key, id, &ompb.Part{Number: 1, Etag: md5Hex()})
		req.GetCompleteUpload().ModifiedNs, req.GetCompleteUpload().Etag = v.CreatedNs, v.Etag
		do(req)
		do(abort(s.bucket, v.Key, id))
	case "id": // its own, and the one that an undo would give it instead
		dated(versionid.Other(versionName(v)), s.m.now)
		dated(versionid.Other(orderOf(v).versionID()), s.m.now)
	case "order":
		do(setVersions(s.bucket, enabled))
		for _, k := range s.versions() {
			if k.Key == v.Key {
				do(removeVersion(s.bucket, k.Key, versionName(k)))
			}
		}
		if twin := dated("", v.OrderNs); s.IntN(2) == 0 {
			do(s.tag(v.Key, twin.GetVersionId()))
		}
	}
}

// An old null version becomes current again and is deleted. It keeps its content, its age and its order.
func TestAppendToAnUncoveredVersion(t *testing.T) {
	m := undoMachine(t)
	m.put("bkt", "k", 1)
	m.must(setVersions("bkt", enabled))
	second := m.put("bkt", "k", 2)
	m.must(expireHistory(m.bucketInfo("bkt").Id, m.index))
	at, young := m.thisState(), m.index+1
	m.must(setVersions("bkt", suspended))
	m.removed(removeVersion("bkt", "k", second.VersionId))
	m.wants(appendAt("bkt", "k", 1, block(3, 30)), ozerr.NotSupported)
	m.removed(removeVersion("bkt", "k", nullVersion))
	m.thin("bkt", young)
	m.wantFreed()
	m.undo(&ompb.PlanUndo{Ref: ref("bkt"), At: at, AcceptIncomplete: true})
	m.wantKeys("bkt", nil, "k 2")
	if v := m.must(getVersion("bkt", "k", nullVersion)).GetKey().Key; v.Size != 1 {
		t.Error(v)
	}
}

// A copy from another store is an old version if it has an old date. It has not existed at that time.
func TestBackdatedVersionIsYoung(t *testing.T) {
	m := undoMachine(t)
	m.must(setVersions("bkt", enabled))
	m.put("bkt", "k", 10)
	at, young := m.thisState(), m.index+1
	late := copied{id: "3f0c7a0e-6f0e-4d3c-9a53-2f1f4a1b8c77", date: 5, local: 1}
	m.must(late.request())
	m.removed(removeVersion("bkt", "k", late.id))
	if steps := m.plan(&ompb.PlanUndo{Ref: ref("bkt"), At: at}).Steps; len(steps) > 0 {
		t.Error(steps)
	}
	m.thin("bkt", young)
	m.wantFreed(1)
}

func TestUndoKeepsAnOldNullVersionThatWasRenamed(t *testing.T) {
	m := undoMachine(t)
	m.put("bkt", "k", 1)
	m.must(setVersions("bkt", enabled))
	second := m.put("bkt", "k", 2)
	at := m.thisState()
	m.must(setVersions("bkt", suspended))
	m.removed(removeVersion("bkt", "k", second.VersionId))
	m.must(rename("bkt", "k", "n"))
	m.must(rename("bkt", "n", "k"))
	m.undo(&ompb.PlanUndo{Ref: ref("bkt"), At: at})
	m.wantKeys("bkt", nil, "k 2", "n 1") // the undo of a rename leaves both names
	if v := m.must(getVersion("bkt", "k", nullVersion)).GetKey().Key; v.Size != 1 {
		t.Error(v)
	}
}

func TestUndoOfObjectsInAFolderNamedSnapshot(t *testing.T) {
	m := undoMachine(t)
	m.put("bkt", ".snapshot/nightly.0/db", 1)
	m.must(createSnapshot("bkt", "s"))
	at := m.thisState()
	m.removed(remove("bkt", ".snapshot/nightly.0/db"))
	m.undo(&ompb.PlanUndo{Ref: ref("bkt"), At: at})
	m.wantKeys("bkt", nil, ".snapshot/nightly.0/db 1")
}

// Reverting an undo must not replace the old null version with a copy, which a later undo would take for a new one.
func TestUndoOfAUserAfterAnUndoWasTakenBack(t *testing.T) {
	m := undoMachine(t)
	m.put("bkt", "k", 1)
	m.must(setVersions("bkt", enabled))
	second := m.put("bkt", "k", 2)
	first := m.thisState()
	m.must(by("mallory", setVersions("bkt", suspended)))
	m.removed(by("mallory", removeVersion("bkt", "k", second.VersionId)))
	attacked := m.thisState()
	for _, at := range []*ompb.At{first, attacked, first} {
		m.undo(&ompb.PlanUndo{Ref: ref("bkt"), At: at, Exact: true})
	}
	m.removed(by("mallory", removeVersion("bkt", "k", nullVersion)))
	m.undo(&ompb.PlanUndo{Ref: ref("bkt"), At: first, Exact: true, By: "mallory"})
	if v := m.must(getVersion("bkt", "k", nullVersion)).GetKey().Key; v.Size != 1 {
		t.Error(v)
	}
}
