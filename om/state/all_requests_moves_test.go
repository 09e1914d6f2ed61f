package state

import (
	"fmt"
	"maps"
	"slices"

	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// move is something that a caller or the leader does, in one or more requests.
type move struct {
	send   func(*trial)
	weight int
	joins  bool // it can share a step and its raft entry with other moves
}

func allMoves() []move {
	return []move{
		{(*trial).write, 16, true},
		{(*trial).writeMany, 2, false},
		{(*trial).appendToObject, 4, true},
		{(*trial).copyObject, 4, true},
		{(*trial).renameObject, 3, true},
		{(*trial).deleteObjects, 8, true},
		{(*trial).deleteManyVersions, 2, false},
		{(*trial).churn, 3, false},
		{(*trial).exhaust, 3, false},
		{(*trial).tagObject, 3, true},
		{(*trial).setObjectACL, 1, true},
		{(*trial).lockObject, 4, true},
		{(*trial).releaseLocks, 2, false},
		{(*trial).continueUpload, 3, true},
		{(*trial).releaseBlocks, 1, true},
		{(*trial).forgetDeletedBlocks, 1, true},

		{(*trial).createBucket, 1, false},
		{(*trial).deleteBucket, 1, false},
		{(*trial).undeleteBucket, 2, false},
		{(*trial).setVersioning, 3, false},
		{(*trial).configureBucket, 2, false},
		{(*trial).replicateBucket, 2, false},

		{(*trial).watchPointInTime, 2, false},
		{(*trial).undo, 5, false},
		{(*trial).forgeUndo, 3, false},
		{(*trial).expireHistory, 2, true},
		{(*trial).purgeHistory, 1, false},
		{(*trial).configureHistory, 1, false},
		{(*trial).createSnapshot, 2, true},
		{(*trial).changeSnapshot, 5, false},
		{(*trial).forkBucket, 2, true},
		{(*trial).copyFork, 2, true},
	}
}

func (t *trial) write()              { t.habit.write(t, t.target()) }
func (t *trial) writeMany()          { t.writeRun(t.target()) }
func (t *trial) deleteManyVersions() { t.prune(t.target()) }

// churn plans the next steps, in which one key gets and loses versions in turn.
func (t *trial) churn() { oneOf(t, t.churnAt, t.rotateAt)(t.target()) }

func (t *trial) churnAt(at target) {
	now := func() target { return target{t.seen.named(at.info.Name), at.key} }
	for range 1 + t.IntN(3) {
		t.planned = append(t.planned, func() { t.writeRun(now()) }, func() { t.prune(now()) })
	}
	t.planned = append(t.planned, func() { t.habit.write(t, now()) })
}

// rotateAt plans steps that each delete all versions of a key but the oldest or the newest few, and write a new one.
func (t *trial) rotateAt(at target) {
	keepsNewest, kept := t.chance(50), oneOf(t, 1, 1, 2)
	for range 20 {
		t.planned = append(t.planned, func() {
			now := target{t.seen.named(at.info.Name), at.key}
			versions := slices.Clone(now.versions[at.key])
			if keepsNewest {
				slices.Reverse(versions)
			}
			t.deleteVersions(now, versions[:max(len(versions)-kept, 0)])
			t.habit.write(t, now)
		})
	}
}

// exhaust is churn by a caller who tries to use up the range of dates, in a bucket that keeps versions.
func (t *trial) exhaust() {
	t.habit = t.newHabit()
	t.habit.dates = t.datesTowardsAnEnd()
	at := target{t.seen.named(t.habit.bucket), t.habit.key}
	t.send(setVersions(at.info.Name, enabled))
	oneOf(t, t.churnAt, t.rotateAt)(at)
}

// writeRun writes many versions of one key, like an import, or a program that saves its state often.
func (t *trial) writeRun(at target) {
	n := oneOf(t, 2, 4, 12, 20)
	if t.IntN(150) == 0 {
		n = 600
	}
	t.groupRequests()
	for range n {
		t.habit.write(t, at)
	}
}

// groupRequests lets the following requests of the step share raft entries, or not.
func (t *trial) groupRequests() {
	most := oneOf(t, 1, 4, 50)
	t.m.group = func() int { return 1 + t.IntN(most) }
}

func (t *trial) putObject(at target) {
	req := commit(at.info.Name, at.key, t.condition(), t.newBlocks()...)
	r := req.GetCommitKey()
	r.Meta, r.Acl = t.meta(), oneOf(t, nil, t.acl())
	r.Retention, r.LegalHold = t.protection(at)
	r.VersionId, r.ModifiedNs = t.original(at)
	if v := oneOf(t, at.versions[at.key]...); v != nil && !v.DeleteMarker && t.hostile() {
		r.Etag, r.ModifiedNs = v.Etag, v.ModifiedNs
	}
	t.sendCopy(req, r.ModifiedNs)
}

func (t *trial) appendToObject() {
	at := t.target()
	size := t.lookUp(at.info.Name, at.key, "", nil).GetSize()
	t.send(appendAt(at.info.Name, at.key, size, t.newBlocks()...))
}

func (t *trial) copyObject() {
	to := t.target()
	from := oneOf(t, to, t.target(), t.anyTarget())
	r := &ompb.CopyKey{
		Source: from.ref(), SourceKey: from.key, Ref: to.ref(), Key: to.key, Condition: t.condition(),
		Meta: t.meta(), ReplaceMetadata: t.chance(50), ReplaceTags: t.chance(50), Acl: oneOf(t, nil, t.acl()),
	}
	r.Retention, r.LegalHold = t.protection(to)
	if t.chance(30) {
		r.SourceAt = t.pastState(from.bucketView)
	} else {
		r.SourceVersionId = t.versionID(from)
	}
	t.send(ompb.New(r))
}

func (t *trial) renameObject() {
	at := t.target()
	t.send(ompb.New(&ompb.RenameKey{
		Ref: at.ref(), Key: at.key, To: oneOf(t, trialKeys()...), Replace: t.chance(80), Condition: t.condition(),
	}))
}

// deleteObjects deletes keys and versions, as a client, a lifecycle rule or another store.
func (t *trial) deleteObjects() {
	at := t.target()
	r := &ompb.DeleteKeys{Ref: at.ref(), Lifecycle: t.chance(20)}
	for range oneOf(t, 1, 1, 1, 4) {
		d := &ompb.KeyToDelete{Key: at.key, Condition: t.condition(), BypassGovernance: t.chance(30)}
		switch d.VersionId = oneOf(t, "", t.versionID(at), t.versionID(at)); {
		case r.Lifecycle && d.VersionId != "":
			d.OnlyNoncurrent, d.OnlyLoneMarker = t.chance(50), t.chance(30)
		case d.VersionId == "" && (!r.Lifecycle || t.hostile()):
			d.MarkerId, d.ModifiedNs = t.original(at)
		}
		r.Keys, at.key = append(r.Keys, d), t.target().key
	}
	t.sendCopy(ompb.New(r), r.Keys[0].ModifiedNs)
}

// prune deletes all versions of a key, or all but a few of the oldest, the newest or any.
func (t *trial) prune(at target) {
	versions := slices.Clone(at.versions[at.key])
	switch t.IntN(3) {
	case 0:
		slices.Reverse(versions)
	case 1:
		t.Shuffle(len(versions), func(i, j int) { versions[i], versions[j] = versions[j], versions[i] })
	}
	t.groupRequests()
	t.deleteVersions(at, versions[:max(len(versions)-oneOf(t, 0, 1, 1, 3), 0)])
}

func (t *trial) deleteVersions(at target, versions []*seenVersion) {
	for page := range slices.Chunk(versions, oneOf(t, 1, 1000)) {
		r := &ompb.DeleteKeys{Ref: at.ref()}
		for _, v := range page {
			r.Keys = append(r.Keys, &ompb.KeyToDelete{Key: at.key, VersionId: versionName(v.KeyInfo), BypassGovernance: true})
		}
		t.send(ompb.New(r))
	}
}

func (t *trial) tagObject() {
	at := t.target()
	t.send(ompb.New(&ompb.SetKeyTags{Ref: at.ref(), Key: at.key, VersionId: t.versionID(at), Tags: t.tags()}))
}

func (t *trial) setObjectACL() {
	at := t.target()
	t.send(ompb.New(&ompb.SetKeyACL{Ref: at.ref(), Key: at.key, VersionId: t.versionID(at), Acl: t.acl()}))
}

// releaseLocks reverts the latest changes of the locks of a version. If it reverts none, the locks must stay.
func (t *trial) releaseLocks() {
	at := t.target()
	if v := oneOf(t, at.versions[at.key]...); v != nil && !v.DeleteMarker {
		left := v.LockChanges[:t.IntN(len(v.LockChanges)+1)]
		t.send(ompb.New(&ompb.ReplaceLocks{Ref: at.ref(), Versions: []*ompb.ReplaceLocks_Version{
			{Key: at.key, VersionId: versionName(v.KeyInfo), Found: v.LockChanges, Left: left},
		}}))
	}
}

func (t *trial) lockObject() {
	at := t.target()
	r := &ompb.SetKeyLock{Ref: at.ref(), Key: at.key, VersionId: t.versionID(at), BypassGovernance: t.chance(40)}
	r.Change = &ompb.SetKeyLock_Retention{Retention: oneOf(t, t.retention(), t.retention(), &ompb.Retention{})}
	if t.chance(30) {
		r.Change = &ompb.SetKeyLock_LegalHold{LegalHold: t.chance(50)}
	}
	t.send(ompb.New(r))
}

// knownUpload is a multipart upload that om has acknowledged.
type knownUpload struct {
	id      string
	request *ompb.CreateUpload
	bucket  uint64
	parts   map[uint32]*ompb.CommitPart // nil: the upload is completed or aborted
}

func (t *trial) uploadParts(at target) { t.uploadObject(at, false) }
func (t *trial) copyParts(at target)   { t.uploadObject(at, true) }

// uploadObject makes a multipart upload, and sometimes leaves it open.
func (t *trial) uploadObject(at target, shares bool) {
	r := &ompb.CreateUpload{Ref: at.ref(), Key: at.key, Meta: t.meta(), Acl: oneOf(t, nil, t.acl())}
	id, date := t.original(at)
	r.VersionId = id
	r.Retention, r.LegalHold = t.protection(at)
	if t.send(ompb.New(r)).Error != nil {
		return
	}
	u := t.uploads[len(t.uploads)-1]
	for range oneOf(t, 1, 1, 2) {
		t.uploadPart(u, shares)
	}
	if t.chance(95) && !t.completeUpload(u, date) {
		t.send(abort(at.info.Name, at.key, u.id))
	}
}

func (t *trial) uploadPart(u *knownUpload, shares bool) {
	var blocks []*commonpb.Block
	if shares {
		blocks = t.sharedBlocks()
	}
	if shares = len(blocks) > 0; !shares {
		blocks = t.newBlocks()
	}
	req := part(u.request.Ref.Bucket, u.request.Key, u.id, 1+t.Uint32N(3), md5Hex(fmt.Sprint(len(t.sent))), blocks...)
	req.GetCommitPart().Shared = shares
	if t.send(req).Error != nil && shares {
		t.habit.shared = nil
	}
}

func (t *trial) completeUpload(u *knownUpload, date int64) bool {
	r := &ompb.CompleteUpload{Ref: u.request.Ref, Key: u.request.Key, UploadId: u.id, ModifiedNs: date, Condition: t.condition()}
	for _, number := range slices.Sorted(maps.Keys(u.parts)) {
		if len(r.Parts) == 0 || t.chance(80) {
			r.Parts = append(r.Parts, &ompb.Part{Number: number, Etag: u.parts[number].Etag})
		}
	}
	return t.sendCopy(ompb.New(r), date).Error == nil
}

// continueUpload works on an upload of an earlier step. Its bucket may have other settings by now.
func (t *trial) continueUpload() {
	u := oneOf(t, t.openUploads()...)
	if t.hostile() {
		u = oneOf(t, t.uploads...)
	}
	switch choice := t.IntN(4); {
	case u == nil:
		t.uploadParts(t.target())
	case choice == 0:
		t.send(abort(u.request.Ref.Bucket, u.request.Key, u.id))
	case choice == 1:
		t.completeUpload(u, oneOf(t, 0, t.date()))
	default:
		t.uploadPart(u, t.chance(50))
	}
}

func (t *trial) openUploads() []*knownUpload {
	return slices.DeleteFunc(slices.Clone(t.uploads), func(u *knownUpload) bool { return u.parts == nil })
}

// releaseBlocks gives up new blocks, and claims that a block of some object was never committed.
func (t *trial) releaseBlocks() {
	r := &ompb.ReleaseBlocks{Blocks: t.newBlocks()}
	if len(t.blocks) > 0 {
		r.Blocks = append(r.Blocks, oneOf(t, t.blocks...))
	}
	t.blocks = append(t.blocks, r.Blocks...)
	t.send(ompb.New(r))
}

func (t *trial) forgetDeletedBlocks() {
	queue := t.seen.deletedBlocks
	t.send(ompb.New(&ompb.ForgetDeletedBlocks{Blocks: queue[:t.IntN(len(queue)+1)]}))
}
