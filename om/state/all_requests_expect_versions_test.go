package state

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// The functions in this file say what an acknowledged request does to the versions of a key. The expectation changes
// versions nowhere else, so the locks that they check hold for all requests.

// acknowledgedWrite is a new version or delete marker.
type acknowledgedWrite struct {
	bucket    *ompb.BucketRef
	version   *ompb.KeyInfo // as the request describes it
	response  *ompb.KeyInfo
	condition *ompb.Condition
	id        string // in another store
	date      int64  // likewise
}

func (t *trial) expectWrite(req *ompb.Request, w acknowledgedWrite) {
	b, v, info := t.address(w.bucket), w.version, t.seen.named(w.bucket.Bucket).info
	v.Size, v.VersionId, v.ModifiedNs = sizeOfBlocks(v.Blocks), w.response.VersionId, w.response.ModifiedNs
	v.Etag = cmp.Or(v.Etag, w.response.Etag)
	if v.Retention == nil && !v.DeleteMarker && info.ObjectLock.GetMode() != "" {
		v.Retention = &ompb.Retention{Mode: info.ObjectLock.Mode, UntilNs: w.response.Retention.GetUntilNs()}
	}
	keepsVersions, id := info.Versioning == enabled, canonicalID(v.VersionId)
	taken := indexOfVersion(b.versions[v.Key], id) >= 0
	switch {
	case keepsVersions && w.id == "" && (taken || id == nullVersion):
		t.Fatalf("the new version of %s/%q has got the id %s, which is not a new one", b.name, v.Key, id)
	case (w.id != "" || !keepsVersions) && id != canonicalID(w.id):
		t.Fatalf("the new version of %s/%q has got the id %s, want %s", b.name, v.Key, id, canonicalID(w.id))
	case keepsVersions && taken && w.condition.GetKeepVersions():
		t.Fatalf("a caller who may not delete versions has replaced %s of %s/%q", id, b.name, v.Key)
	}
	t.expectRemoval(req, b, v.Key, id, false)
	added := newSeenVersion(v)
	added.arrival, added.date, added.byDate = len(t.sent), cmp.Or(w.date, req.TimeNs), keepsVersions && w.date != 0
	b.versions[v.Key] = slices.Insert(b.versions[v.Key], 0, added)
	t.ids, t.dates, t.blocks = append(t.ids, v.VersionId), append(t.dates, added.date), append(t.blocks, v.Blocks...)
}

// expectRemoval removes a version if it exists. It must not be locked.
func (t *trial) expectRemoval(req *ompb.Request, b *expectedBucket, key, id string, bypass bool) {
	i := indexOfVersion(b.versions[key], id)
	if i < 0 {
		return
	}
	v := b.versions[key][i]
	if v.LegalHold {
		t.Fatalf("a version of %v under legal hold was removed or replaced: %v", b.name, v.KeyInfo)
	}
	if isRetained(v.KeyInfo, req, bypass) {
		t.Fatalf("a version of %v under retention was removed or replaced: %v", b.name, v.KeyInfo)
	}
	b.versions[key] = slices.Delete(b.versions[key], i, i+1)
}

// expectCopyRemoved removes the version that a step of an exact undo names, if the step names one.
func (t *trial) expectCopyRemoved(req *ompb.Request, b *expectedBucket, step *ompb.KeyToRestore) {
	for _, v := range t.seen.named(b.name).versions[step.Key] {
		if slices.Equal(orderOf(v.KeyInfo).bytes(), step.CopyOrder) {
			t.expectRemoval(req, b, step.Key, v.id, false)
		}
	}
}

func isRetained(v *ompb.KeyInfo, req *ompb.Request, bypass bool) bool {
	mode := v.Retention.GetMode()
	return v.Retention.GetUntilNs() > earliestTime(req) && (mode == compliance || (mode == governance && !bypass))
}

func (t *trial) expectCommit(req *ompb.Request, r *ompb.CommitKey) func(*ompb.Response) {
	if r.WriteOffset != nil && t.lookUp(r.Ref.Bucket, r.Key, "", nil) != nil {
		return t.expectAppend(r)
	}
	return func(resp *ompb.Response) {
		v := &ompb.KeyInfo{
			Key: r.Key, Etag: r.Etag, Blocks: r.Blocks, Meta: r.Meta, Acl: r.Acl, Retention: r.Retention, LegalHold: r.LegalHold,
		}
		t.expectWrite(req, acknowledgedWrite{r.Ref, v, resp.GetKey().Key, r.Condition, r.VersionId, r.ModifiedNs})
	}
}

func (t *trial) expectAppend(r *ompb.CommitKey) func(*ompb.Response) {
	return func(resp *ompb.Response) {
		if t.seen.named(r.Ref.Bucket).info.Versioning == enabled { // so it cannot be locked either
			t.Fatalf("a version of %s/%q has got an append", r.Ref.Bucket, r.Key)
		}
		v := t.changedVersion(r.Ref, r.Key, nullVersion)
		v.Blocks = append(v.Blocks, r.Blocks...)
		v.Size, v.Etag, v.ModifiedNs = sizeOfBlocks(v.Blocks), resp.GetKey().Key.Etag, resp.GetKey().Key.ModifiedNs
	}
}

func (t *trial) expectCopy(req *ompb.Request, r *ompb.CopyKey) func(*ompb.Response) {
	source := t.lookUp(r.Source.Bucket, r.SourceKey, r.SourceVersionId, r.SourceAt)
	return func(resp *ompb.Response) {
		if source == nil {
			t.Fatalf("om has copied an object that cannot be read")
		}
		meta := &ompb.KeyMeta{Metadata: source.Meta.GetMetadata(), Tags: source.Meta.GetTags()}
		if r.ReplaceMetadata {
			meta.Metadata = r.Meta.Metadata
		}
		if r.ReplaceTags {
			meta.Tags = r.Meta.Tags
		}
		v := &ompb.KeyInfo{
			Key: r.Key, Etag: source.Etag, Blocks: source.Blocks, Meta: meta, Acl: r.Acl, Retention: r.Retention, LegalHold: r.LegalHold,
		}
		t.expectWrite(req, acknowledgedWrite{bucket: r.Ref, version: v, response: resp.GetKey().Key})
	}
}

func (t *trial) expectRename(req *ompb.Request, r *ompb.RenameKey) func(*ompb.Response) {
	source, replaced := t.lookUp(r.Ref.Bucket, r.Key, "", nil), t.lookUp(r.Ref.Bucket, r.To, "", nil)
	return func(resp *ompb.Response) {
		if source == nil {
			t.Fatalf("om has renamed %q, which does not exist", r.Key)
		}
		if r.Key != r.To && replaced != nil && !r.Replace {
			t.Fatalf("om has renamed %v over %v, want a refusal without Replace", source, replaced)
		}
		if r.Key == r.To {
			return
		}
		v := &ompb.KeyInfo{Key: r.To, Etag: source.Etag, Blocks: source.Blocks, Meta: source.Meta, Acl: source.Acl}
		t.expectWrite(req, acknowledgedWrite{bucket: r.Ref, version: v, response: resp.GetKey().Key})
		marker := t.read(&ompb.GetKey{Ref: r.Ref, Key: r.Key}).GetKey().GetKey() // the response does not name it
		t.expectKeyDeleted(req, r.Ref, &ompb.KeyToDelete{Key: r.Key}, marker.GetVersionId())
	}
}

func (t *trial) expectDeletion(req *ompb.Request, d *ompb.KeyToDelete, result *ompb.DeleteResult) {
	bucket := req.GetDeleteKeys().Ref
	switch {
	case d.VersionId != "":
		t.expectRemoval(req, t.address(bucket), d.Key, d.VersionId, d.BypassGovernance)
	case result.VersionId == nullVersion:
		t.expectKeyDeleted(req, bucket, d, "")
	default:
		t.expectKeyDeleted(req, bucket, d, result.VersionId)
	}
}

// expectKeyDeleted removes an object, or adds a delete marker if the bucket has had versioning.
func (t *trial) expectKeyDeleted(req *ompb.Request, bucket *ompb.BucketRef, d *ompb.KeyToDelete, markerID string) {
	if t.seen.named(bucket.Bucket).info.Versioning == "" {
		t.expectRemoval(req, t.address(bucket), d.Key, nullVersion, false)
		return
	}
	marker := &ompb.KeyInfo{Key: d.Key, DeleteMarker: true}
	t.expectWrite(req, acknowledgedWrite{bucket, marker, &ompb.KeyInfo{VersionId: markerID}, d.Condition, d.MarkerId, d.ModifiedNs})
}

func (t *trial) openUpload(id string) *knownUpload {
	for _, u := range slices.Backward(t.uploads) {
		if u.id == id && u.parts != nil {
			return u
		}
	}
	t.Fatalf("om has changed the upload %s, which had ended", id)
	return nil
}

func (t *trial) expectCompletion(req *ompb.Request, r *ompb.CompleteUpload, response *ompb.KeyInfo) {
	u := t.openUpload(r.UploadId)
	var blocks []*commonpb.Block
	for _, p := range r.Parts {
		blocks = append(blocks, u.parts[p.Number].Blocks...)
	}
	u.parts = nil
	c := u.request
	v := &ompb.KeyInfo{Key: r.Key, Blocks: blocks, Meta: c.Meta, Acl: c.Acl, Retention: c.Retention, LegalHold: c.LegalHold}
	t.expectWrite(req, acknowledgedWrite{r.Ref, v, response, r.Condition, c.VersionId, r.ModifiedNs})
}

// versionRequest is a request that changes a version in place.
type versionRequest interface {
	GetRef() *ompb.BucketRef
	GetKey() string
	GetVersionId() string
}

func (t *trial) expectInPlace(r versionRequest, change func(*ompb.KeyInfo)) func(*ompb.Response) {
	id := r.GetVersionId()
	if id == "" {
		id = t.lookUp(r.GetRef().Bucket, r.GetKey(), "", nil).GetVersionId()
	}
	return func(*ompb.Response) { change(t.changedVersion(r.GetRef(), r.GetKey(), id)) }
}

// changedVersion replaces an expected version by a copy, which the caller changes.
func (t *trial) changedVersion(bucket *ompb.BucketRef, key, id string) *ompb.KeyInfo {
	versions := t.address(bucket).versions[key]
	i := indexOfVersion(versions, id)
	if i < 0 {
		t.Fatalf("om has changed the object %q of %v/%q, which does not exist", id, bucket.Bucket, key)
	}
	if versions[i].DeleteMarker {
		t.Fatalf("om has changed the object %q of %v/%q, which is a delete marker", id, bucket.Bucket, key)
	}
	changed := *versions[i]
	changed.KeyInfo, versions[i] = proto.CloneOf(changed.KeyInfo), &changed
	return changed.KeyInfo
}

func (t *trial) expectLock(req *ompb.Request, r *ompb.SetKeyLock, v *ompb.KeyInfo) {
	to := r.GetRetention()
	if to == nil {
		v.LegalHold = r.GetLegalHold()
		return
	}
	if isRetained(v, req, r.BypassGovernance) {
		if to.Mode != v.Retention.Mode {
			t.Fatalf("the retention of %v was changed to the mode %v, want %v", v, to.Mode, v.Retention.Mode)
		}
		if to.UntilNs < v.Retention.UntilNs {
			t.Fatalf("the retention of %v was shortened to %d, want at least %d", v, to.UntilNs, v.Retention.UntilNs)
		}
	}
	v.Retention = to
}
