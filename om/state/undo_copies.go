package state

import (
	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/notification"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// isCopy reports whether the writer of v chose its date or its id. v may be nil, but must be more than just a head.
func isCopy(v *ompb.KeyInfo) bool {
	_, own := parseVersionID(v.GetVersionId())
	hasForeignID := v.GetVersionId() != "" && !own
	return v.GetImported() || hasForeignID
}

// hasLostID reports whether an earlier undo restored a past version under a new id, because its own id was taken.
func (c *call) hasLostID(b *ompb.BucketInfo, past *ompb.KeyInfo) bool {
	return past.VersionId != "" && c.findByOrder(b, past.Key, orderOf(past)).GetFormerId() == past.VersionId
}

// returnID gives a version its original id back. An earlier undo has restored it under a new id, because the original
// one was taken. past is the version as the history has it, with the original id.
func (c *call) returnID(b *ompb.BucketInfo, past *ompb.KeyInfo) error {
	if c.find(b, past.Key, past.VersionId) != nil {
		return ozerr.New(ozerr.InvalidBucketState, "another version still has the id %s", past.VersionId)
	}
	old := c.findByOrder(b, past.Key, orderOf(past))
	v := proto.CloneOf(old)
	v.VersionId = past.VersionId
	v.FormerId = ""
	return c.change(b, c.cause(), edit{old: old, new: v})
}

// removeCopy carries out an undo step that soft-deletes a version which was imported or replicated from another store.
//
// The sender of such a copy chooses its date and its id, so the copy can pose as any version of its key. That is why
// "ozone undo --exact" removes the copies that have arrived since its point in time.
func (c *call) removeCopy(bucket *ompb.BucketInfo, step *ompb.KeyToRestore) error {
	sortOrder := decodeOrder(step.CopyOrder) // identifies the copy among the versions of its key
	version := c.findByOrder(bucket, step.Key, sortOrder)
	if version == nil { // already gone
		return nil
	}
	if !isCopy(version) {
		return ozerr.New(ozerr.InvalidRequest, "an undo removes only versions that are copies from another store")
	}

	// Removing the newest version would make the next older one current. If the key should end up deleted instead, the
	// planner has left Noncurrent unset, and a delete marker replaces the copy.
	wantsDeleteMarker := !step.Noncurrent
	if wantsDeleteMarker && c.isNewest(bucket, version) {
		return c.change(bucket, c.cause(),
			edit{old: version, new: c.newMarker(step.Key), getsID: true, event: notification.RemovedMarker})
	}
	return c.change(bucket, c.cause(), edit{old: version, event: notification.RemovedDelete})
}
