package state

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// expectation is the store before a step, with the changes that om has acknowledged since.
type expectation struct {
	buckets            map[uint64]*expectedBucket
	earlier            int // the number of requests before the step
	pointsInTimeExpire bool
}

type expectedBucket struct {
	name      string                    // "": it is deleted
	versions  map[string][]*seenVersion // those that the step has added come first, in any order
	states    map[string]*stateView
	addressed bool // otherwise nothing in it may change

	fork     *ompb.ForkBucket     // it gets what the source has at the end of the step
	restores []*ompb.KeyToRestore // acknowledged steps of an undo
	purge    *ompb.PurgeHistory
	erodes   bool // past versions may be dropped
	overruns bool // its quota does not apply
}

func expectNoChange(s *storeView, earlier int) *expectation {
	e := &expectation{earlier: earlier, buckets: map[uint64]*expectedBucket{}}
	for _, b := range s.buckets {
		want := e.add(b.info.Id, b.info.Name)
		if b.isDeleted() {
			want.name = ""
		}
		for key, versions := range b.versions {
			want.versions[key] = slices.Clone(versions)
		}
		maps.Copy(want.states, b.states)
		want.addressed = false
	}
	return e
}

func (e *expectation) add(id uint64, name string) *expectedBucket {
	e.buckets[id] = &expectedBucket{
		name: name, versions: map[string][]*seenVersion{}, states: map[string]*stateView{}, addressed: true,
	}
	return e.buckets[id]
}

// address returns the bucket for which om has acknowledged a change.
func (t *trial) address(r *ompb.BucketRef) *expectedBucket {
	for _, b := range t.want.buckets {
		if b.name == r.Bucket {
			b.addressed = true
			return b
		}
	}
	t.Fatalf("om has acknowledged a change of the missing bucket %s", r.Bucket)
	return nil
}

// prepareExpectation reads what a request refers to, and returns the function that takes its acknowledgement.
func (t *trial) prepareExpectation(req *ompb.Request) func(*ompb.Response) {
	switch op := req.Op.(type) {
	case *ompb.Request_CommitKey:
		return t.expectCommit(req, op.CommitKey)
	case *ompb.Request_CopyKey:
		return t.expectCopy(req, op.CopyKey)
	case *ompb.Request_RenameKey:
		return t.expectRename(req, op.RenameKey)
	case *ompb.Request_SetKeyTags:
		return t.expectInPlace(op.SetKeyTags, func(v *ompb.KeyInfo) {
			v.Meta = &ompb.KeyMeta{Metadata: v.Meta.GetMetadata(), Tags: op.SetKeyTags.Tags}
		})
	case *ompb.Request_SetKeyAcl:
		return t.expectInPlace(op.SetKeyAcl, func(v *ompb.KeyInfo) { v.Acl = op.SetKeyAcl.Acl })
	case *ompb.Request_SetKeyLock:
		return t.expectInPlace(op.SetKeyLock, func(v *ompb.KeyInfo) { t.expectLock(req, op.SetKeyLock, v) })
	case *ompb.Request_CreateSnapshot:
		return t.expectSnapshot(op.CreateSnapshot)
	case *ompb.Request_ForkBucket:
		return t.expectFork(op.ForkBucket)
	}
	return func(resp *ompb.Response) {
		t.expectOfKeys(req, resp)
		t.expectOfBucket(req, resp)
		t.expectOfHistory(req, resp)
	}
}

func (t *trial) expectOfKeys(req *ompb.Request, resp *ompb.Response) {
	switch op := req.Op.(type) {
	case *ompb.Request_DeleteKeys:
		for i, result := range resp.GetDeletes().Results {
			if t.succeeded(result.Error) {
				t.expectDeletion(req, op.DeleteKeys.Keys[i], result)
			}
		}
	case *ompb.Request_ReplaceLocks:
		for _, r := range op.ReplaceLocks.Versions {
			if v := t.changedVersion(op.ReplaceLocks.Ref, r.Key, r.VersionId); len(r.Left) < len(r.Found) {
				v.SetLocks(r.Left)
			}
		}
	case *ompb.Request_CreateUpload:
		t.address(op.CreateUpload.Ref) // its usage counts the metadata of the upload
		u := resp.GetUpload()
		t.uploads = append(t.uploads, &knownUpload{u.UploadId, op.CreateUpload, u.Bucket.Id, map[uint32]*ompb.CommitPart{}})
	case *ompb.Request_CommitPart:
		t.address(op.CommitPart.Ref)
		t.openUpload(op.CommitPart.UploadId).parts[op.CommitPart.Number] = op.CommitPart
	case *ompb.Request_AbortUpload:
		t.address(op.AbortUpload.Ref)
		t.openUpload(op.AbortUpload.UploadId).parts = nil
	case *ompb.Request_CompleteUpload:
		t.expectCompletion(req, op.CompleteUpload, resp.GetKey().Key)
	}
}

func (t *trial) expectOfBucket(req *ompb.Request, resp *ompb.Response) {
	switch op := req.Op.(type) {
	case *ompb.Request_CreateBucket, *ompb.Request_UndeleteBucket:
		t.want.add(resp.GetBucket().Id, resp.GetBucket().Name)
	case *ompb.Request_DeleteBucket:
		t.address(op.DeleteBucket.Ref).name = ""
	case *ompb.Request_SetBucket:
		t.address(op.SetBucket.Ref)
	case *ompb.Request_SetQuota:
		t.address(op.SetQuota.Of.GetBucket())
	case *ompb.Request_ChangeTargets:
		t.address(op.ChangeTargets.Ref)
	case *ompb.Request_CopyFork:
		t.address(op.CopyFork.Ref)
	}
}

func (t *trial) expectOfHistory(req *ompb.Request, resp *ompb.Response) {
	switch op := req.Op.(type) {
	case *ompb.Request_RestoreKeys:
		for i, err := range resp.GetRestores().Errors {
			if t.succeeded(err) {
				b := t.address(op.RestoreKeys.Ref)
				t.expectCopyRemoved(req, b, op.RestoreKeys.Keys[i])
				b.restores, b.overruns = append(b.restores, op.RestoreKeys.Keys[i]), op.RestoreKeys.ByAdministrator
			}
		}
	case *ompb.Request_ExpireHistory:
		b := t.want.buckets[op.ExpireHistory.BucketId]
		b.addressed, b.erodes = true, true
	case *ompb.Request_PurgeHistory:
		b := t.want.buckets[op.PurgeHistory.DeletedId]
		if b == nil {
			b = t.address(op.PurgeHistory.Ref)
		}
		b.addressed, b.erodes, b.purge = true, true, op.PurgeHistory
	case *ompb.Request_ExpireMoments:
		t.want.pointsInTimeExpire = true
	case *ompb.Request_DeleteSnapshot:
		if r := op.DeleteSnapshot; !r.ProtectHistory {
			t.takeSnapshot(req, t.address(r.Ref), r.Name)
		}
	case *ompb.Request_RenameSnapshot:
		b := t.address(op.RenameSnapshot.Ref)
		b.states[op.RenameSnapshot.To] = t.takeSnapshot(req, b, op.RenameSnapshot.Name)
	}
}

// takeSnapshot removes a snapshot, which must not be locked.
func (t *trial) takeSnapshot(req *ompb.Request, b *expectedBucket, name string) *stateView {
	s := b.states[name]
	if s == nil {
		t.Fatalf("the snapshot %v of %v was missing", name, b.name)
	}
	if earliest := earliestTime(req); s.snapshot.LockedUntilNs > earliest {
		t.Fatalf("the snapshot %v of %v was locked until %v, want at most %v",
			name, b.name, s.snapshot.LockedUntilNs, earliest)
	}
	delete(b.states, name)
	return s
}

func (t *trial) expectSnapshot(r *ompb.CreateSnapshot) func(*ompb.Response) {
	objects := t.objectsAt(r.Ref.Bucket, r.At)
	return func(resp *ompb.Response) {
		s := &stateView{snapshot: resp.GetSnapshot(), objects: objects}
		if s.snapshot.Index == t.m.index { // the requests of an entry are concurrent
			s.objects = nil
		}
		t.address(r.Ref).states[r.Name] = s
	}
}

func (t *trial) expectFork(r *ompb.ForkBucket) func(*ompb.Response) {
	objects := t.objectsAt(r.Source.Bucket, r.At)
	return func(resp *ompb.Response) {
		info := resp.GetBucket()
		if b := t.want.add(info.Id, info.Name); info.Fork.SourceIndex == t.m.index {
			b.fork = r
		} else {
			b.inherit(objects, r.Filter)
		}
	}
}

// inherit gives a fork the objects of its source.
func (b *expectedBucket) inherit(objects map[string]*ompb.KeyInfo, filter *ompb.ForkFilter) {
	for key, v := range objects {
		if owners := filter.GetOwners(); len(owners) > 0 && !slices.Contains(owners, v.Owner) {
			continue
		}
		v = proto.CloneOf(v)
		v.VersionId, v.Acl, v.Retention, v.LegalHold = "", nil, nil, false
		if filter.GetNoTags() && v.Meta != nil {
			v.Meta.Tags = nil
		}
		b.versions[key] = []*seenVersion{newSeenVersion(v)}
	}
}

// canonicalID returns the same string for all spellings of a version id.
func canonicalID(id string) string { return cmp.Or(strings.ReplaceAll(id, "-", ""), nullVersion) }

// indexOfVersion returns the index of the version with an id, or -1.
func indexOfVersion(versions []*seenVersion, id string) int {
	id = canonicalID(id)
	return slices.IndexFunc(versions, func(v *seenVersion) bool { return v.id == id })
}

// sizeOfBlocks returns the size of an object with these blocks.
func sizeOfBlocks(blocks []*commonpb.Block) (size uint64) {
	for _, b := range blocks {
		size += b.Length
	}
	return size
}
