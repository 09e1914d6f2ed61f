package state

import (
	"cmp"
	"errors"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/identity"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/notification"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// restoreKeys restores one key after the other. MaxMoved applies as in deleteKeys.
func (c *call) restoreKeys(b *ompb.BucketInfo, r *ompb.RestoreKeys) (*ompb.Response, error) {
	if len(r.Keys) > 1000 {
		return nil, ozerr.New(ozerr.InvalidArgument, "%d keys to restore exceed the limit of 1000", len(r.Keys))
	}
	out := &ompb.RestoreResults{BeforeIndex: c.index - 1}
	if FeatureLevel(c.tx) >= UndoLevel {
		out.Actor = c.actor()
	}
	var err error
	for _, k := range r.Keys {
		c.moved = 0
		if !errors.Is(err, ozerr.Unavailable) {
			err = c.restore(b, k)
		}
		if len(out.Errors) == 0 && errors.Is(err, ozerr.Unavailable) {
			return nil, err
		}
		out.Errors = append(out.Errors, cmp.Or(errorResponse(err), &commonpb.Error{}))
	}
	return &ompb.Response{Result: &ompb.Response_Restores{Restores: out}}, nil
}

// restore brings back a copy of a past version. The past stays as it was.
func (c *call) restore(b *ompb.BucketInfo, r *ompb.KeyToRestore) error {
	if err := checkKey(r.Key); err != nil {
		return err
	}
	v := c.toRestore(b, r)
	if !r.Noncurrent && (r.Delete || v.GetVersionId() != "" || c.sameData(c.find(b, r.Key, nullVersion), v)) {
		b = c.keepingOlderNull(b, r.Key)
	}
	switch {
	case v == nil && !r.Delete:
		return ozerr.New(ozerr.HistoryExpired, "the past version no longer exists")
	case r.Noncurrent && (b.Versioning == "" || r.DeletedId != 0 || r.Delete), !r.Noncurrent && v.GetDeleteMarker():
		return ozerr.New(ozerr.InvalidRequest, "the past version cannot be restored in this way")
	case !r.Noncurrent && table.Keys.Head(c.tx, table.ObjectKey(b.Id, r.Key)).GetGeneration() != r.IfGeneration:
		return ozerr.New(ozerr.PreconditionFailed, "the key has changed since the undo was planned")
	case r.Delete:
		return c.restoreAbsence(b, r.Key)
	}
	old, err := c.checkReplace(b, v.Key, nil)
	if err = cmp.Or(err, c.reserveMoves(len(v.Blocks))); err != nil {
		return err
	}
	if b.Versioning != "" && r.DeletedId == 0 {
		back := v
		replacesNull := b.Versioning == suspended && !r.Noncurrent &&
			(v.VersionId == "" || FeatureLevel(c.tx) < AgeLevel)
		if !replacesNull {
			back = c.withFreeID(b, v)
		}
		if err := c.putBack(b, back, old.cur); err != nil {
			return err
		}
		if r.Noncurrent || c.uncover(b, v) {
			return nil
		}
	}
	if b.Versioning != "" {
		// The versions before it count as noncurrent from its date on, and lifecycle rules expire them.
		v.ModifiedNs, v.Imported = c.now(), false
		if b.Versioning == suspended && old.replaced == nil { // it may have been put back as the null version
			old.replaced = c.find(b, v.Key, nullVersion)
		}
	}
	// Backups and caches that have other content of the key compare dates.
	if FeatureLevel(c.tx) >= ThinningLevel && (old.cur != nil || c.hadOtherContent(b, r, v)) {
		v.ModifiedNs, v.Imported = c.now(), false
	}
	if !c.sameData(old.replaced, v) {
		if err := c.checkKept(b, old.replaced, c.index); err != nil {
			return err
		}
	}
	if FeatureLevel(c.tx) >= UndoLevel && v.Retention.GetUntilNs() < c.latest() { // it is a new version
		v.Retention = retentionFor(b, nil, c.latest())
	}
	if err := c.checkQuota(b, sizeOf(v).minus(old.freed())); err != nil {
		return err
	}
	c.keepAge(v, v)
	c.putNewest(b, v, old)
	c.emit(b, notification.CreatedCopy, v)
	return nil
}

// keepingOlderNull returns b as if versioning were enabled, if it is suspended and the null version of a key is or has
// been a noncurrent one, or was renamed or restored. A write would replace that version, although it may belong to the
// moment of the undo.
func (c *call) keepingOlderNull(b *ompb.BucketInfo, key string) *ompb.BucketInfo {
	if b.Versioning != suspended || FeatureLevel(c.tx) < AgeLevel {
		return b
	}
	v := c.find(b, key, nullVersion)
	if v == nil || v.DeleteMarker {
		return b
	}
	if placed := positionThen(v, 0).generation; !isCurrent(v) || currentSince(v) > placed || writtenIndex(v) < placed {
		b = proto.CloneOf(b)
		b.Versioning = enabled
	}
	return b
}

// restoreAbsence deletes a key that did not exist at the moment of an exact undo.
func (c *call) restoreAbsence(b *ompb.BucketInfo, key string) error {
	old, err := c.checkReplace(b, key, nil)
	if err = cmp.Or(err, c.checkKept(b, old.replaced, c.index)); err != nil {
		return err
	}
	c.moved = 0 // deleteKey counts the same blocks again
	result := &ompb.DeleteResult{Key: key}
	if err := c.deleteKey(b, &ompb.KeyToDelete{Key: key, MustExist: true}, result); err != nil {
		return err
	}
	c.emitDeleted(b, result, false)
	return nil
}

// checkKept returns an error if v, which may be nil, would be lost if an undo replaced it at a raft index.
func (c *call) checkKept(b *ompb.BucketInfo, v *ompb.KeyInfo, index uint64) error {
	h := c.history(b)
	if sizeOf(v).objects == 0 || c.windowOpen(h) {
		return nil
	}
	if FeatureLevel(c.tx) >= UndoLevel && pinned(h, max(currentSince(v), v.Generation), index) {
		return nil
	}
	return ozerr.New(ozerr.InvalidBucketState,
		"what the key has now would be lost, because bucket %s has no undo window: take a snapshot first", b.Name)
}

// hadOtherContent reports whether a key has had other content since v, which r brings back.
func (c *call) hadOtherContent(b *ompb.BucketInfo, r *ompb.KeyToRestore, v *ompb.KeyInfo) bool {
	it := table.Past.Iter(c.tx, table.VersionsKey(b.Id, r.Key))
	defer it.Close()
	for ok := it.Seek(table.PastKey(b.Id, r.Key, r.RemovedIndex, r.RemovedOrdinal)); ok; ok = it.Next() {
		if !sameObject(table.Past.Brief(c.tx, it.Key()), v) {
			return true
		}
	}
	return false
}

// toRestore returns the complete version that r brings back, or nil. As in any new object, its ACL cannot be public
// if the bucket blocks that.
func (c *call) toRestore(b *ompb.BucketInfo, r *ompb.KeyToRestore) *ompb.KeyInfo {
	past := pastVersion{cmp.Or(r.DeletedId, b.Id), r.Key, position{r.RemovedIndex, r.RemovedOrdinal}}
	v := table.Past.Get(c.tx, past.row())
	if r.RemovedIndex == 0 && FeatureLevel(c.tx) >= UndoLevel {
		v = table.Keys.Get(c.tx, table.ObjectKey(b.Id, r.Key))
	}
	if v == nil {
		return nil
	}
	if r.DeletedId != 0 {
		if _, err := c.predecessor(b, r.DeletedId); err != nil {
			return nil
		}
		v.Retention, v.LegalHold, v.LegalHoldOff = nil, false, false
	}
	if v.Acl != nil && b.PublicAccessBlock.GetBlockPublicAcls() {
		v.Acl.Grants = slices.DeleteFunc(v.Acl.Grants, func(g *ompb.Grant) bool {
			return g.Uri == identity.AllUsers || g.Uri == identity.AuthenticatedUsers
		})
	}
	return withoutAppends(v, cmp.Or(r.AtIndex, present))
}

// withFreeID returns v, or if other data have taken its id or its position, a copy with the next ones that are free.
// The null version and imported ones can take them. The copy is the same each time, so a repeated undo finds it.
func (c *call) withFreeID(b *ompb.BucketInfo, v *ompb.KeyInfo) *ompb.KeyInfo {
	level := FeatureLevel(c.tx)
	for moved := false; level >= UndoLevel; moved = true {
		other, there := c.find(b, v.Key, versionName(v)), c.occupant(b, v)
		switch {
		case moved && level < AgeLevel:
			if there == nil || there.VersionId == v.VersionId {
				return v
			}
		case other == nil && (there == nil || level < AgeLevel),
			other != nil && (v.DeleteMarker || c.sameData(other, v)):
			return v
		}
		v = proto.CloneOf(v)
		v.Ordinal++
		v.VersionId = (&call{req: &ompb.Request{}}).newVersionID(positionOf(v))
	}
	return v
}

// occupant returns the head of the version that has the position of v now, or nil.
func (c *call) occupant(b *ompb.BucketInfo, v *ompb.KeyInfo) *ompb.KeyInfo {
	if cur := table.Keys.Head(c.tx, table.ObjectKey(b.Id, v.Key)); positionOf(cur) == positionOf(v) {
		return cur
	}
	return table.Versions.Head(c.tx, versionRow(b, v))
}

// putBack puts a version back among those of its key, with its id and position, unless they are taken. cur
// is the current version, or nil.
func (c *call) putBack(b *ompb.BucketInfo, v, cur *ompb.KeyInfo) error {
	if c.find(b, v.Key, versionName(v)) != nil || table.Versions.Head(c.tx, versionRow(b, v)) != nil ||
		positionOf(cur) == positionOf(v) {
		return nil
	}
	if err := c.checkQuota(b, sizeOf(v)); err != nil {
		return err
	}
	c.count(b, v.Key, sizeOf(v))
	c.addReference(referenceOf(b, v), v.Blocks)
	c.rememberForeignID(b, v)
	if c.keepAge(v, v); FeatureLevel(c.tx) >= UndoLevel {
		c.setWriter(v)
	}
	v.CurrentSince = c.index
	if positionOf(c.newest(b, v.Key)).older(positionOf(v)) {
		c.storeNewest(b, v, previous{cur: cur})
	} else {
		c.storeOlder(b, v)
	}
	if !v.DeleteMarker {
		c.emit(b, notification.CreatedCopy, v)
	}
	return nil
}

// uncover removes the delete marker that is all that hides v, and reports whether v is current then.
func (c *call) uncover(b *ompb.BucketInfo, v *ompb.KeyInfo) bool {
	newest := c.newest(b, v.Key)
	if !newest.GetDeleteMarker() {
		return c.sameData(c.find(b, v.Key, ""), v)
	}
	older := c.nextOlder(b, v.Key, positionOf(newest))
	if older == nil || !c.sameData(table.Versions.Get(c.tx, versionRow(b, older)), v) {
		return false
	}
	c.removeVersion(b, newest, nil)
	cur := c.find(b, v.Key, "")
	if cur != nil && FeatureLevel(c.tx) >= UndoLevel { // so that the undo of this user's changes finds it
		c.setWriter(cur)
		table.Keys.Change(c.tx, table.ObjectKey(b.Id, v.Key), cur)
	}
	c.emit(b, notification.CreatedCopy, cur)
	return true
}

// sameData is sameObject for complete versions. The writer of a copy from another store chooses its date and its ETag,
// and with UploadPartCopy its blocks, but not its age. All writes of one raft entry have the same age, so the metadata
// count too.
func (c *call) sameData(a, b *ompb.KeyInfo) bool {
	m, n := a.GetMeta(), b.GetMeta()
	twins := FeatureLevel(c.tx) >= AgeLevel && (writtenIndex(a) != writtenIndex(b) ||
		!maps.Equal(m.GetMetadata(), n.GetMetadata()) || !maps.Equal(m.GetHeaders(), n.GetHeaders()))
	return sameObject(a, b) && !twins && slices.EqualFunc(a.Blocks, b.Blocks, func(x, y *commonpb.Block) bool {
		return idOf(x) == idOf(y) && x.Offset == y.Offset && x.Length == y.Length
	})
}
