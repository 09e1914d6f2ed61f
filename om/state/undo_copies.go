package state

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/notification"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// The writer of a copy from another store chooses its date and its id, so the copy can pose as any version
// of its key. An exact undo therefore moves the copies that arrived after its point in time to the history.

// isCopy reports whether the writer of v chose its date or its id. v may be nil, but must be more than just a head.
func isCopy(v *ompb.KeyInfo) bool {
	_, own := parseVersionID(v.GetVersionId())
	return v.GetImported() || (v.GetVersionId() != "" && !own)
}

// storedVersions summarizes the versions that a key has now. Only an exact undo reads them.
type storedVersions struct {
	count      int
	copies     []order       // of the versions that the undo removes, the oldest first
	survivor   *ompb.KeyInfo // the head of the newest version that is not in copies, or nil
	relabelled bool          // see isRelabelled
}

// takeVersions advances the walk past all versions of a key, and returns their summary.
func (u *undoPlanner) takeVersions(w *versionWalk, key string) (s storedVersions) {
	for ; w.key() == key; s.count++ {
		v := w.take()
		if u.isUndone(v) && isCopy(u.c.findByOrder(u.bucket, key, orderOf(v))) {
			s.copies = append(s.copies, orderOf(v))
		} else {
			s.survivor, s.relabelled = cmp.Or(s.survivor, v), s.relabelled || u.isRelabelled(v)
		}
	}
	slices.Reverse(s.copies)
	return s
}

// isUndone reports whether the arrival of a version in a bucket with versioning is among the changes to undo.
func (u *undoPlanner) isUndone(v *ompb.KeyInfo) bool {
	selected := author(v) == u.r.By || (u.r.By == "" && !u.plan.Incomplete)
	return u.bucket.Versioning != "" && selected && v.Generation > u.at && v.Generation <= min(u.until, u.began)
}

// isImpersonated reports whether one of the copies has taken v's id. That copy must be removed before v is restored.
func (k keyUndo) isImpersonated(v *ompb.KeyInfo) bool {
	if len(k.stored.copies) == 0 {
		return false
	}
	holder := k.c.find(k.bucket, v.Key, versionName(v))
	return !sameVersion(holder, v) && slices.Contains(k.stored.copies, orderOf(holder))
}

// hasLostID reports whether an earlier undo restored a past version under a new id, because its own id was taken.
func (c *call) hasLostID(b *ompb.BucketInfo, past *ompb.KeyInfo) bool {
	return past.VersionId != "" && c.findByOrder(b, past.Key, orderOf(past)).GetFormerId() == past.VersionId
}

// regainsID reports whether a past version has lost its id, and the id is free once the copies are removed.
func (k keyUndo) regainsID(past *ompb.KeyInfo) bool {
	return k.r.Exact && k.c.hasLostID(k.bucket, past) &&
		(k.c.find(k.bucket, past.Key, past.VersionId) == nil || k.isImpersonated(past))
}

// returnID gives a version the id that it has lost.
func (c *call) returnID(b *ompb.BucketInfo, past *ompb.KeyInfo) error {
	if c.find(b, past.Key, past.VersionId) != nil {
		return ozerr.New(ozerr.InvalidBucketState, "another version still has the id %s", past.VersionId)
	}
	old := c.findByOrder(b, past.Key, orderOf(past))
	v := proto.CloneOf(old)
	v.VersionId, v.FormerId = past.VersionId, ""
	return c.change(b, c.cause(), edit{old: old, new: v})
}

// removalReplaces reports whether removing the copies makes the step for the current version unnecessary. This matters
// if the newest copy is dated in the future: a version placed above that copy would hide copies that arrive later.
func (k keyUndo) removalReplaces(step *ompb.UndoStep) bool {
	if len(k.stored.copies) == 0 || k.c.targetKeepsVersions(k.bucket, k.cur.key) {
		return false
	}
	newest, next := k.c.newest(k.bucket, k.cur.key), k.stored.survivor
	switch {
	case !slices.Contains(k.stored.copies, orderOf(newest)) || newest.OrderNs <= newest.WrittenNs:
		return false
	case next != nil && next.Generation >= k.firstChange:
		return k.r.By != "" && author(next) != k.r.By
	case step.Restore.Delete:
		return next == nil || next.DeleteMarker
	}
	return sameObject(next, step.Version)
}

// addRemovals adds the steps that remove the copies. step is the step for the current version, or nil. A copy that
// should end up as the newest version is kept if it is an object, and is replaced if it is a delete marker.
func (k keyUndo) addRemovals(step *ompb.UndoStep) {
	var newest *ompb.KeyInfo
	if step == nil {
		newest = k.c.newest(k.bucket, k.cur.key)
	} else if !step.Restore.Delete {
		newest = step.Version
	}
	for _, o := range k.stored.copies {
		isNewest := o == orderOf(newest)
		if (isNewest && !newest.DeleteMarker) || o.older(k.start().copy) {
			continue
		}
		v := k.c.findByOrder(k.bucket, k.cur.key, o)
		if v == nil || k.endsBefore(undoCursor{key: v.Key, copy: o}) {
			return
		}
		v.Blocks, v.Parts = nil, nil
		k.addStep(&ompb.UndoStep{
			Restore: &ompb.KeyToRestore{Key: v.Key, Delete: true, Noncurrent: !isNewest, CopyOrder: o.bytes()},
			Version: v, RemovedNs: v.WrittenNs, RemovedBy: author(v),
			Refusal: errorResponse(k.c.checkKept(k.bucket, v, present)),
		})
	}
}

// removeCopy carries out a step of addRemovals.
func (c *call) removeCopy(b *ompb.BucketInfo, r *ompb.KeyToRestore) error {
	v := c.findByOrder(b, r.Key, decodeOrder(r.CopyOrder))
	switch {
	case v == nil:
		return nil
	case !isCopy(v):
		return ozerr.New(ozerr.InvalidRequest, "an undo removes only versions that are copies from another store")
	case !r.Noncurrent && c.isNewest(b, v):
		return c.change(b, c.cause(),
			edit{old: v, new: c.newMarker(r.Key), getsID: true, event: notification.RemovedMarker})
	}
	return c.change(b, c.cause(), edit{old: v, event: notification.RemovedDelete})
}
