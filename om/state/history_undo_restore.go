package state

import (
	"cmp"
	"errors"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/notification"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/om/undoplan"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// restoreKeys carries out a batch of undo steps, and responds with the outcome of each.
func (c *call) restoreKeys(bucket *ompb.BucketInfo, r *ompb.RestoreKeys) (*ompb.Response, error) {
	if len(r.Keys) > 1000 {
		return nil, ozerr.New(ozerr.InvalidArgument, "%d keys to restore exceed the limit of 1000", len(r.Keys))
	}
	outcomes, err := c.runUndoSteps(bucket, r.Keys)
	if err != nil {
		return nil, err
	}

	// The alarm for mass deletions learns which deletions are routine. Tell it that those undone here were not.
	c.retractRoutines(bucket, r.Keys)

	results := &ompb.RestoreResults{Errors: outcomes, BeforeIndex: c.index - 1, Actor: c.actor()}
	return &ompb.Response{Result: &ompb.Response_Restores{Restores: results}}, nil
}

// runUndoSteps carries out undo steps in order. It returns one outcome for each step: an error, which is empty if the
// step has succeeded.
//
// One raft entry may change only a limited number of blocks. The step that exceeds this limit and all steps after it
// get UNAVAILABLE, and the client sends them again.
func (c *call) runUndoSteps(bucket *ompb.BucketInfo, steps []*ompb.KeyToRestore) ([]*commonpb.Error, error) {
	var outcomes []*commonpb.Error
	for i, step := range steps {
		c.beginNextItem() // check each step against the limit as if it were a request of its own
		err := c.restore(bucket, step)
		if errors.Is(err, ozerr.Unavailable) {
			if i == 0 {
				// Other requests in this raft entry have used up the limit. This request has done nothing yet, so it
				// can be retried as a whole.
				return nil, err
			}
			for range steps[i:] {
				outcomes = append(outcomes, errorResponse(err))
			}
			break
		}
		outcomes = append(outcomes, cmp.Or(errorResponse(err), &commonpb.Error{}))
	}
	return outcomes, nil
}

// restore carries out one step of an undo.
//
// Invariant: in a bucket that has had versioning, an undo removes nothing but delete markers and versions that were
// copied from another store.
func (c *call) restore(bucket *ompb.BucketInfo, step *ompb.KeyToRestore) error {
	if err := checkKey(step.Key); err != nil {
		return err
	}

	switch {
	case namesCopyToRemove(step):
		return c.removeCopy(bucket, step)
	case step.Resend: // a replication target has missed a deletion
		removedAt := position{step.RemovedIndex, step.RemovedOrdinal}
		c.resendRemoval(bucket, pastVersion{bucket: bucket.Id, key: step.Key, removed: removedAt})
		return nil
	default:
		return c.restoreEarlierState(bucket, step)
	}
}

// namesCopyToRemove reports whether an undo step asks to remove a version that was copied from another store. Such a
// step has the encoded sort order of that version in CopyOrder. All other steps leave the field empty.
func namesCopyToRemove(step *ompb.KeyToRestore) bool { return len(step.CopyOrder) == orderSize }

// restoreEarlierState carries out an ordinary undo step. The step either copies a version from the history back into
// the bucket or, with step.Delete, deletes a key that did not exist at the earlier time.
func (c *call) restoreEarlierState(bucket *ompb.BucketInfo, step *ompb.KeyToRestore) error {
	version := c.versionToRestore(bucket, step)
	if version == nil && !step.Delete {
		return ozerr.New(ozerr.HistoryExpired, "the soft-deleted object no longer exists")
	}
	if !isPossibleStep(bucket, step, version) {
		return ozerr.New(ozerr.InvalidRequest, "the soft-deleted object cannot be restored in this way")
	}

	if step.Noncurrent {
		return c.restoreNoncurrent(bucket, version)
	}
	return c.restoreCurrent(bucket, step, version)
}

// restoreNoncurrent puts a version from the history back among the versions of its key, without trying to make it the
// current one.
func (c *call) restoreNoncurrent(bucket *ompb.BucketInfo, version *ompb.KeyInfo) error {
	// An earlier undo may have put the version back already, but under a new version id, because its own id was taken
	// at the time. Then only the id is left to restore.
	if c.hasLostID(bucket, version) {
		return c.restoreOriginalID(bucket, version)
	}
	return c.change(bucket, c.cause(), c.putBackBelowLaterWrites(bucket, version)...)
}

// restoreCurrent carries out an undo step that changes the current object of a key. The step either deletes the key, or
// gives it the content of version.
func (c *call) restoreCurrent(bucket *ompb.BucketInfo, step *ompb.KeyToRestore, version *ompb.KeyInfo) error {
	current := c.current(bucket, step.Key)
	if current.GetGeneration() != step.IfGeneration {
		return ozerr.New(ozerr.PreconditionFailed, "the key has changed since the undo was planned")
	}
	if step.Delete {
		return c.undoCreation(bucket, step.Key, current)
	}
	if bucket.Versioning != "" {
		if err := c.change(bucket, c.cause(), c.editsToMakeCurrent(bucket, version, step)...); err != nil {
			return err
		}
		return c.keepUncoveredPrivate(bucket, step)
	}

	// Without versioning, a copy of the old content overwrites the current object. Backups and caches detect changes by
	// date, so the copy needs a new date if the key has had any other content in the meantime.
	content := truncateToRestorePoint(version, step)
	overwritesObject := current != nil
	needsNewDate := overwritesObject || c.hadOtherContent(bucket, step, content)
	restored := c.restoredCopy(bucket, content, needsNewDate)
	return c.change(bucket, c.cause(), edit{old: current, new: restored, event: notification.CreatedCopy})
}

// undoCreation deletes a key that did not exist at the undo's point in time. current is its current version, or nil.
func (c *call) undoCreation(bucket *ompb.BucketInfo, key string, current *ompb.KeyInfo) error {
	if current == nil {
		return noVersion(key, "" /* id */)
	}
	if neverVersioned := bucket.Versioning == ""; neverVersioned {
		return c.change(bucket, c.cause(), edit{old: current, event: notification.RemovedDelete})
	}
	// Clients rely on a versioned bucket to keep what they have written. So only hide the object behind a delete
	// marker. The marker gets an id of its own even if versioning is now suspended, so that it replaces no version.
	return c.change(bucket, c.cause(), edit{new: c.newMarker(key), needsNewID: true, event: notification.RemovedMarker})
}

// truncateToRestorePoint cuts off any data that was appended to a version after the raft index to which an undo step
// goes back. It modifies the version and returns it. If the step has no such index, nothing is cut off.
func truncateToRestorePoint(version *ompb.KeyInfo, step *ompb.KeyToRestore) *ompb.KeyInfo {
	return withoutAppends(version, cmp.Or(step.AtIndex, present))
}

// isPossibleStep reports whether an undo step, as the client has sent it, makes sense for the bucket and for the
// version that it restores. version may be nil if the step deletes its key.
func isPossibleStep(bucket *ompb.BucketInfo, step *ompb.KeyToRestore, version *ompb.KeyInfo) bool {
	if !step.Noncurrent {
		// The version is to supply the content of the current object, and a delete marker has no content.
		return !version.GetDeleteMarker()
	}

	// The step puts the version back among the older versions of its key.
	if step.Delete { // it cannot delete the key at the same time
		return false
	}
	if step.DeletedId != 0 { // the version belongs to another, deleted bucket, and was never among these versions
		return false
	}
	return bucket.Versioning != ""
}

// editsToMakeCurrent returns the edits that make a key show the content of an old version again, in a versioned bucket.
//
// There are two means. The original version can be reinserted, with its old id and at its old position among the key's
// versions. And a new version with the same content can be added on top.
func (c *call) editsToMakeCurrent(bucket *ompb.BucketInfo, original *ompb.KeyInfo, step *ompb.KeyToRestore) []edit {
	// The key should not show data that was appended later. The original keeps that data, so that nothing is lost.
	content := truncateToRestorePoint(proto.CloneOf(original), step)
	// A replication target may still have versions that were deleted here. A new version must be dated after the newest
	// of them to become current there. The time is 0 if no target keeps deleted versions, or the key has no history.
	staleAtTargetNs := c.newestLeftAtTargets(bucket, original.Key)

	// A version from another, deleted bucket has no old position in this bucket.
	isFromDeletedBucket := step.DeletedId != 0
	if isFromDeletedBucket || step.OnlyContent {
		return []edit{c.editToCopyOnTop(bucket, content, staleAtTargetNs)}
	}

	// Ideally it is enough to reinsert the original, and to remove the delete marker that hides it, if any. But a
	// replication target that still has versions which were deleted here can only be corrected by a newer version.
	hidingMarker, suffices := c.puttingBackSuffices(bucket, original, content)
	targetNeedsNewVersion := staleAtTargetNs != 0
	if suffices && !targetNeedsNewVersion {
		return c.editsToPutBack(bucket, original, hidingMarker)
	}

	// Otherwise do both. A delete marker can stay, because the new version goes above it.
	reinsertion := c.editsToPutBack(bucket, original, nil /* markerToRemove */)
	return append(reinsertion, c.editToCopyOnTop(bucket, content, staleAtTargetNs))
}

// editToCopyOnTop returns the edit that adds restored content as the newest version of its key, with a new id. The
// version also sorts after the time afterNs.
func (c *call) editToCopyOnTop(bucket *ompb.BucketInfo, content *ompb.KeyInfo, afterNs int64) edit {
	// The copy is dated now, because lifecycle rules count the older versions as noncurrent from its date.
	version := c.restoredCopy(bucket, content, true /* newDate */)
	return edit{new: version, needsNewID: true, afterNs: afterNs, event: notification.CreatedCopy}
}

// puttingBackSuffices reports whether a key would show the wanted content once the version original is back at its old
// position among the key's versions.
//
// If a delete marker on top of the key would hide original, it is returned as hidingMarker. The answer then assumes
// that the caller removes this marker.
func (c *call) puttingBackSuffices(bucket *ompb.BucketInfo,
	original, wantedContent *ompb.KeyInfo) (hidingMarker *ompb.KeyInfo, suffices bool) {
	hidingMarker, newestRemaining := c.lookBelowHidingMarker(bucket, original)
	if newestRemaining.SameObject(wantedContent) {
		// The key shows the content even without the reinsertion. Typically the original was only hidden, not removed.
		return hidingMarker, true
	}

	// Otherwise the original itself must end up on top. If no other version remains, nil sorts as the oldest.
	becomesCurrent := orderOf(newestRemaining).older(orderOf(original))
	hasWantedContent := original.SameObject(wantedContent) // false if the undo must cut off appended data
	return hidingMarker, becomesCurrent && hasWantedContent
}

// lookBelowHidingMarker finds the delete marker, if any, that is on top of a key and would hide the given version.
//
// If there is such a marker, newestRemaining is the version just below it. Otherwise marker is nil, and newestRemaining
// is simply the key's newest version. In both cases, newestRemaining is nil if there is no such version.
func (c *call) lookBelowHidingMarker(bucket *ompb.BucketInfo,
	version *ompb.KeyInfo) (marker, newestRemaining *ompb.KeyInfo) {
	newest := c.newest(bucket, version.Key)
	hidesVersion := newest.GetDeleteMarker() && orderOf(version).older(orderOf(newest))
	if !hidesVersion {
		return nil, newest
	}

	// newest is only partly decoded, but an edit that removes the marker needs all of it. So read it again, and restore
	// the flag Latest, which findByOrder does not set in delete markers.
	marker = asLatest(c.findByOrder(bucket, version.Key, orderOf(newest)))
	return marker, c.nextOlder(bucket, newest)
}

// newestLeftAtTargets returns the timestamp of the newest past version of a key that a replication target may still
// have, or 0 if there is none. A target that is not told of deletions keeps all the versions that were deleted here.
func (c *call) newestLeftAtTargets(bucket *ompb.BucketInfo, key string) (newestNs int64) {
	if !c.targetKeepsVersions(bucket, key) {
		return 0
	}

	it := table.Past.Iter(c.tx, table.VersionsKey(bucket.Id, key))
	defer it.Close()
	for ok := it.Seek(nil); ok; ok = it.Next() {
		newestNs = max(newestNs, table.Past.DecodeHead(it).OrderNs)
	}
	return newestNs
}

// editsToPutBack returns the edit that reinserts a version from the history at its old position among the versions of
// its key. The same edit removes the delete marker markerToRemove, unless that is nil. If there is nothing to do, the
// result is empty.
//
// If the version's id has been taken, editsToPutBack changes the id in the caller's version.
func (c *call) editsToPutBack(bucket *ompb.BucketInfo, version, markerToRemove *ompb.KeyInfo) []edit {
	// The version may be merely hidden, or restored already. Look it up by its sort key, because its id can change.
	isInBucket := c.findByOrder(bucket, version.Key, orderOf(version)) != nil
	if isInBucket {
		if markerToRemove == nil {
			return nil
		}
		return []edit{{old: markerToRemove}}
	}

	// Another version may have taken the id in the meantime. The returning version then gets a new id, and remembers
	// its first one, so that a later undo can give that id back once it is free.
	idHolder := c.find(bucket, version.Key, versionName(version))
	if idHolder != nil && !idHolder.SameVersion(markerToRemove) {
		version.FormerId = cmp.Or(version.FormerId, version.VersionId)
		version.VersionId = c.unusedVersionID(bucket, version)
	}

	// A returning object is announced with a CreatedCopy notification. Removing a delete marker already causes that
	// notification for the object below the marker, so do not send a second one.
	reinsertion := edit{old: markerToRemove, new: version}
	if !version.DeleteMarker && markerToRemove == nil {
		reinsertion.event = notification.CreatedCopy
	}
	return []edit{reinsertion}
}

// putBackBelowLaterWrites returns the edits that put a deleted version back among the versions of its key, without
// hiding what a client has written since.
//
// The versions of a key are sorted by their timestamps. If the returning version was stamped by a clock that was ahead,
// it may sort above a later write, and become current. In that case the later write is repeated on top of it.
func (c *call) putBackBelowLaterWrites(bucket *ompb.BucketInfo, returning *ompb.KeyInfo) []edit {
	key := returning.Key
	edits := c.editsToPutBack(bucket, returning, nil /* markerToRemove */)

	// The edits have not been applied yet, so this is the version that is on top before the reinsertion.
	newest := c.newestFullyDecoded(bucket, key)
	if newest == nil || !wouldHideLaterWrite(returning, newest) {
		return edits
	}

	if newest.DeleteMarker {
		return append(edits, edit{new: c.newMarker(key), needsNewID: true, event: notification.RemovedMarker})
	}
	const noMinimumDate = 0 // the copy only has to be the newest version in this bucket
	return append(edits, c.editToCopyOnTop(bucket, newest, noMinimumDate))
}

// newestFullyDecoded returns the newest version or delete marker of a key, fully decoded, or nil if the key has none.
func (c *call) newestFullyDecoded(bucket *ompb.BucketInfo, key string) *ompb.KeyInfo {
	partlyDecoded := c.newest(bucket, key)
	sortOrder := orderOf(partlyDecoded) // for nil, this is the zero order, which no version has
	return c.findByOrder(bucket, key, sortOrder)
}

// wouldHideLaterWrite reports whether a version that returns from the history would sort above the key's newest
// version, even though a client wrote the newest version later.
func wouldHideLaterWrite(returning, newest *ompb.KeyInfo) bool {
	if newest.Imported { // a version from another store is no client's write, and belongs wherever its date puts it
		return false
	}
	// The sort order depends on clocks. Serial numbers come from a counter, and so show the true sequence of the
	// writes.
	newestWasWrittenLater := newest.Serial > returning.Serial
	newestSortsAsOlder := orderOf(newest).older(orderOf(returning))
	return newestWasWrittenLater && newestSortsAsOlder
}

// restoredCopy turns an existing version into a new one with the same content, for an undo to add to the bucket. It
// modifies version and returns it. With newDate, the result is dated now. Otherwise it keeps the old date.
func (c *call) restoredCopy(bucket *ompb.BucketInfo, version *ompb.KeyInfo, newDate bool) *ompb.KeyInfo {
	// These two flags say that the version and its date came from another store. asNewVersion clears them, but they
	// remain true for as long as the version keeps that date.
	wasImported := version.Imported
	wasReplicated := version.Replicated
	version = asNewVersion(version)
	if newDate {
		version.ModifiedNs = c.now()
	} else {
		version.Imported = wasImported
		version.Replicated = wasReplicated
	}

	version.Retention = c.retentionOfRestored(bucket, version)
	return version
}

// retentionOfRestored returns the retention for a version that an undo adds, or nil for none. A retention that is still
// running is kept. Otherwise the version gets the bucket's default, like any new version.
func (c *call) retentionOfRestored(bucket *ompb.BucketInfo, version *ompb.KeyInfo) *ompb.Retention {
	nowNs := c.latestNow() // rounded up by the clock's possible error, so that a new retention is never too short
	if retains(version.Retention, nowNs) {
		return version.Retention
	}

	// An attacker may have set a default of many years, and the undo would then make all that it restores undeletable.
	// So use the default only if it is the same as when the content was written.
	trustedDefault := c.defaultRetentionIfUnchanged(bucket, version.WrittenIndex)
	if trustedDefault == nil {
		return nil
	}
	return trustedDefault.RetentionFrom(nowNs)
}

// checkHistoryWouldKeep returns an error if a version would be lost for good when an undo removes it at the raft index
// removalIndex. An undo must itself be reversible, so whatever it removes has to survive in the bucket's history.
func (c *call) checkHistoryWouldKeep(bucket *ompb.BucketInfo, version *ompb.KeyInfo, removalIndex uint64) error {
	history := c.history(bucket)
	if version == nil || version.DeleteMarker { // there is no content to lose
		return nil
	}
	if c.windowOpen(history) { // the bucket has an undo window, during which it keeps all removed versions
		return nil
	}

	// Otherwise only a snapshot can preserve the version, and snapshots contain only current versions. The snapshot
	// must have been taken after the version became current, and after the last append to it.
	lastWriteIndex := version.Generation // each append sets Generation to its raft index
	unchangedSince := max(version.CurrentSince, lastWriteIndex)
	isInSnapshot := isCurrent(version) && pinned(history, unchangedSince, removalIndex)
	if isInSnapshot {
		return nil
	}
	return ozerr.New(ozerr.InvalidBucketState,
		"what the key has now would be lost, because bucket %s has no undo window: take a snapshot first", bucket.Name)
}

// hadOtherContent reports whether a key has had any other content since the content that an undo step restores.
func (c *call) hadOtherContent(bucket *ompb.BucketInfo, step *ompb.KeyToRestore, content *ompb.KeyInfo) bool {
	it := table.Past.Iter(c.tx, table.VersionsKey(bucket.Id, step.Key))
	defer it.Close()

	// The history of a key is sorted by removal, so the later versions follow the one that the step restores.
	restoredRow := table.PastKey(bucket.Id, step.Key, step.RemovedIndex, step.RemovedOrdinal)
	for ok := it.Seek(restoredRow); ok; ok = it.Next() {
		if !table.Past.DecodeHead(it).SameObject(content) {
			return true
		}
	}
	return false
}

// versionToRestore returns the version that an undo step brings back, with its locks and ACL adjusted for the bucket.
// It returns nil if the version no longer exists, or if this bucket has no claim to it.
func (c *call) versionToRestore(bucket *ompb.BucketInfo, step *ompb.KeyToRestore) *ompb.KeyInfo {
	version := c.readVersionOfStep(bucket, step)
	if version == nil {
		return nil
	}

	if step.DeletedId != 0 { // the version comes from a deleted bucket
		// planUndo has made this check, and has reported any error. It is repeated because the step comes from the
		// client, which could name the deleted bucket of another owner.
		if _, err := c.restorableDeletedBucket(bucket, step.DeletedId); err != nil {
			return nil
		}
		version.SetLocks(nil) // the locks of the deleted bucket do not apply in this one
	}

	if bucket.PublicAccessBlock.GetBlockPublicAcls() || c.wasPrivate(bucket, version, step) {
		version.Acl = undoplan.WithoutPublicGrants(version.Acl)
	}
	return version
}

// readVersionOfStep reads the version that an undo step refers to, with its blocks and parts, or returns nil.
func (c *call) readVersionOfStep(bucket *ompb.BucketInfo, step *ompb.KeyToRestore) *ompb.KeyInfo {
	if isStillCurrent := step.RemovedIndex == 0; isStillCurrent {
		// For example, the step only undoes appends to the version.
		return table.Keys.Get(c.tx, table.ObjectKey(bucket.Id, step.Key))
	}
	past := pastVersion{
		bucket:  cmp.Or(step.DeletedId, bucket.Id), // a step can also draw on the history of a deleted bucket
		key:     step.Key,
		removed: position{step.RemovedIndex, step.RemovedOrdinal},
	}
	return table.Past.Get(c.tx, past.row())
}
