package state

import (
	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/notification"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// isCopy reports whether a version was copied from another store, and has brought its date or its id from there.
// version may be nil. It must be decoded with its attributes: the fields of a listing are not enough.
func isCopy(version *ompb.KeyInfo) bool {
	_, isGeneratedHere := parseVersionID(version.GetVersionId())
	hasForeignID := version.GetVersionId() != "" && !isGeneratedHere
	hasForeignDate := version.GetImported()
	return hasForeignDate || hasForeignID
}

// hasLostID reports whether an earlier undo restored a past version under a new id, because its own id was taken.
func (c *call) hasLostID(bucket *ompb.BucketInfo, past *ompb.KeyInfo) bool {
	if past.VersionId == "" { // the null version has no id to lose
		return false
	}
	restored := c.findByOrder(bucket, past.Key, orderOf(past)) // a restored version keeps its sort order
	return restored.GetFormerId() == past.VersionId
}

// restoreOriginalID gives a version its original id back. An earlier undo had to restore the version under a new id,
// because the original id was taken. original is the version as the history has it.
//
// The caller must have checked with hasLostID that the restored version exists.
func (c *call) restoreOriginalID(bucket *ompb.BucketInfo, original *ompb.KeyInfo) error {
	if c.find(bucket, original.Key, original.VersionId) != nil {
		return ozerr.New(ozerr.InvalidBucketState, "another version still has the id %s", original.VersionId)
	}

	// A restored version keeps its unique sort order, so it can be found without knowing its new id.
	restored := c.findByOrder(bucket, original.Key, orderOf(original))
	corrected := proto.CloneOf(restored)
	corrected.VersionId = original.VersionId
	corrected.FormerId = ""
	return c.change(bucket, c.cause(), edit{old: restored, new: corrected})
}

// removeCopy carries out an undo step that soft-deletes a version which was imported or replicated from another store.
//
// The sender of such a copy chooses its date and its id, so the copy can pose as any version of its key. That is why
// "ozone undo --exact" removes the copies that arrived during the time that it undoes.
func (c *call) removeCopy(bucket *ompb.BucketInfo, step *ompb.KeyToRestore) error {
	sortOrder := decodeOrder(step.CopyOrder) // identifies the copy among the versions of its key
	version := c.findByOrder(bucket, step.Key, sortOrder)
	if version == nil { // already gone
		return nil
	}
	if !isCopy(version) {
		return ozerr.New(ozerr.InvalidRequest, "an undo removes only versions that are copies from another store")
	}

	// If the copy is a delete marker on top of its key, removing it reveals an older version. To keep the key deleted,
	// put a marker of our own there, unless that would hide a version that was written since the planning.
	keyMustStayDeleted := !step.Noncurrent // in a step that deletes, Noncurrent means "leave no marker"
	if keyMustStayDeleted && c.isNewest(bucket, version) {
		return c.change(bucket, c.cause(),
			edit{old: version, new: c.newMarker(step.Key), needsNewID: true, event: notification.RemovedMarker})
	}
	return c.change(bucket, c.cause(), edit{old: version, event: notification.RemovedDelete})
}
