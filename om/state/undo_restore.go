package state

import (
	"cmp"
	"errors"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/identity"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/notification"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// restoreKeys carries out the steps of an undo, in order. The response has one error for each step, which is empty if
// the step has succeeded.
//
// One raft entry may change only a limited number of blocks (MaxMoved). The step that exceeds this budget and all steps
// after it get UNAVAILABLE, and the client sends them again.
func (c *call) restoreKeys(bucket *ompb.BucketInfo, r *ompb.RestoreKeys) (*ompb.Response, error) {
	if len(r.Keys) > 1000 {
		return nil, ozerr.New(ozerr.InvalidArgument, "%d keys to restore exceed the limit of 1000", len(r.Keys))
	}

	results := &ompb.RestoreResults{BeforeIndex: c.index - 1, Actor: c.actor()}
	for i, step := range r.Keys {
		c.beginNextItem() // the budget is checked for each step separately
		err := c.restore(bucket, step)
		if errors.Is(err, ozerr.Unavailable) {
			if i == 0 { // nothing has been done, so the request as a whole can be retried
				return nil, err
			}
			for range r.Keys[i:] {
				results.Errors = append(results.Errors, errorResponse(err))
			}
			break
		}
		results.Errors = append(results.Errors, cmp.Or(errorResponse(err), &commonpb.Error{}))
	}

	// The status warns of mass deletions, unless they resemble an earlier one that passed for routine. If these keys
	// were lost in such a deletion, the undo shows that it was not routine after all.
	c.retractRoutines(bucket, r.Keys)
	return &ompb.Response{Result: &ompb.Response_Restores{Restores: results}}, nil
}

// restore carries out one step of an undo. Most steps copy a version from the history back into the bucket. The version
// also stays in the history.
//
// Invariant: in a bucket that has had versioning, an undo removes nothing but delete markers and versions that were
// copied from another store.
func (c *call) restore(bucket *ompb.BucketInfo, step *ompb.KeyToRestore) error {
	if err := checkKey(step.Key); err != nil {
		return err
	}

	// Two kinds of steps bring nothing back.
	namesCopyToRemove := len(step.CopyOrder) == orderSize // the field is empty in all other steps
	if namesCopyToRemove {
		return c.removeCopy(bucket, step) // a version that was imported or replicated from another store
	}
	if step.Resend { // a replication target has missed a deletion
		removedAt := position{step.RemovedIndex, step.RemovedOrdinal}
		c.resendRemoval(bucket, pastVersion{bucket: bucket.Id, key: step.Key, removed: removedAt})
		return nil
	}

	version := c.versionToRestore(bucket, step)
	if version == nil && !step.Delete { // a step that deletes a newly created key needs no version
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
		return c.returnID(bucket, version)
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
		return c.change(bucket, c.cause(), c.makeCurrent(bucket, version, step)...)
	}

	// Without versioning, a copy of the old content overwrites the current object. Backups and caches detect changes by
	// date, so the copy needs a new date if the key has had any other content in the meantime.
	content := truncateToRestorePoint(version, step)
	needsNewDate := current != nil || c.hadOtherContent(bucket, step, content)
	restored := c.restoredCopy(bucket, content, needsNewDate)
	return c.change(bucket, c.cause(), edit{old: current, new: restored, event: notification.CreatedCopy})
}

// undoCreation deletes a key that did not exist at the undo's point in time. current is its current version, or nil.
func (c *call) undoCreation(bucket *ompb.BucketInfo, key string, current *ompb.KeyInfo) error {
	if current == nil {
		return noVersion(key, "" /* id */)
	}
	if bucket.Versioning == "" {
		return c.change(bucket, c.cause(), edit{old: current, event: notification.RemovedDelete})
	}
	// In a bucket that has had versioning, an undo never removes an object that a client has written there. So hide the
	// object behind a delete marker, even if versioning is now suspended.
	return c.change(bucket, c.cause(), edit{new: c.newMarker(key), getsID: true, event: notification.RemovedMarker})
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

// makeCurrent returns the edits that make the content of a past version current again, in a bucket with versioning.
// Ideally the version itself becomes current, with its old id. If it cannot, a copy is added as the newest version.
func (c *call) makeCurrent(bucket *ompb.BucketInfo, past *ompb.KeyInfo, step *ompb.KeyToRestore) (edits []edit) {
	// The key should show the version without any data that was appended after the undo's point in time. Truncate a
	// clone: if the version itself came back truncated, it could never be restored in full.
	wanted := truncateToRestorePoint(proto.CloneOf(past), step)

	// A replication target that is not told of deletions still has all the versions that were deleted here. The only
	// way to change its current version is to add a copy that is dated after all of them.
	var newestAtTargetNs int64
	if c.targetKeepsVersions(bucket, past.Key) {
		newestAtTargetNs = c.latestPastOrder(bucket, past.Key)
	}
	targetNeedsCopy := newestAtTargetNs != 0

	// Whether or not a copy is needed, the version itself returns too, unless it belongs to another (deleted) bucket or
	// the step asks only for its content.
	if step.DeletedId == 0 && !step.OnlyContent {
		markerToRemove, suffices := c.puttingBackSuffices(bucket, past, wanted)
		if suffices && !targetNeedsCopy {
			return c.putBack(bucket, past, markerToRemove)
		}
		edits = c.putBack(bucket, past, nil /* markerToRemove */)
	}

	// The copy is dated now, because lifecycle rules count the older versions as noncurrent from its date.
	newCopy := c.restoredCopy(bucket, wanted, true /* newDate */)
	return append(edits, edit{new: newCopy, getsID: true, afterNs: newestAtTargetNs, event: notification.CreatedCopy})
}

// puttingBackSuffices reports whether a key would show the wanted content if a past version simply returned to its old
// position among the key's versions. wanted is that same version, minus any appended data that the undo cuts off.
//
// One delete marker may be in the way. The answer assumes that the caller removes markerToRemove, unless it is nil.
func (c *call) puttingBackSuffices(bucket *ompb.BucketInfo,
	past, wanted *ompb.KeyInfo) (markerToRemove *ompb.KeyInfo, suffices bool) {
	newest := c.newest(bucket, past.Key)
	isHiddenByMarker := newest.GetDeleteMarker() && orderOf(past).older(orderOf(newest))
	if isHiddenByMarker {
		// newest is only partly decoded, and an edit needs all of the marker, so read it again.
		markerToRemove = asLatest(c.findByOrder(bucket, past.Key, orderOf(newest)))
		newest = c.nextOlder(bucket, newest) // the newest version once the marker is gone
	}

	if newest.SameObject(wanted) { // the content is there already
		return markerToRemove, true
	}
	returnsAsNewest := orderOf(newest).older(orderOf(past))
	nothingIsCutOff := past.SameObject(wanted)
	return markerToRemove, returnsAsNewest && nothingIsCutOff
}

// latestPastOrder returns the highest order_ns of the past versions of a key.
func (c *call) latestPastOrder(b *ompb.BucketInfo, key string) (ns int64) {
	it := table.Past.Iter(c.tx, table.VersionsKey(b.Id, key))
	defer it.Close()
	for ok := it.Seek(nil); ok; ok = it.Next() {
		ns = max(ns, table.Past.DecodeHead(it).OrderNs)
	}
	return ns
}

// putBack returns the edit that reinserts a version from the history at its old position among the versions of its key.
// The same edit removes the delete marker markerToRemove, unless that is nil. If there is nothing to do, the result is
// empty.
func (c *call) putBack(bucket *ompb.BucketInfo, version, markerToRemove *ompb.KeyInfo) []edit {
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
	edits := c.putBack(bucket, returning, nil /* markerToRemove */)

	// c.newest omits the blocks, which are needed to repeat the write. So read that version again, in full.
	newest := c.findByOrder(bucket, key, orderOf(c.newest(bucket, key)))
	if newest == nil || !wouldHideLaterWrite(returning, newest) {
		return edits
	}

	if newest.DeleteMarker {
		return append(edits, edit{new: c.newMarker(key), getsID: true, event: notification.RemovedMarker})
	}
	repeated := c.restoredCopy(bucket, newest, true /* newDate */)
	return append(edits, edit{new: repeated, getsID: true, event: notification.CreatedCopy})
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

	// Like any new version, a copy that is not under retention gets the bucket's default retention. But if the default
	// has changed since the content was written, an attacker may have changed it, and the copy gets none.
	latestNow := c.latestNow() // the upper bound of the uncertain present time, so that no retention ends early
	if !retains(version.Retention, latestNow) {
		trustedDefault := c.unchangedDefault(bucket, version.WrittenIndex) // nil if it has changed
		version.Retention = trustedDefault.RetentionFrom(latestNow)
	}
	return version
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

	// Otherwise only a snapshot can preserve the version. To contain all of it, the snapshot must have been taken after
	// the version became current, and after the last append to it.
	lastWriteIndex := version.Generation // each append sets Generation to its raft index
	unchangedSince := max(version.CurrentSince, lastWriteIndex)
	isInSnapshot := isCurrent(version) && pinned(history, unchangedSince, removalIndex)
	if isInSnapshot {
		return nil
	}
	return ozerr.New(ozerr.InvalidBucketState,
		"what the key has now would be lost, because bucket %s has no undo window: take a snapshot first", bucket.Name)
}

// hadOtherContent reports whether a key has had other content since v, which r brings back.
func (c *call) hadOtherContent(b *ompb.BucketInfo, r *ompb.KeyToRestore, v *ompb.KeyInfo) bool {
	it := table.Past.Iter(c.tx, table.VersionsKey(b.Id, r.Key))
	defer it.Close()
	for ok := it.Seek(table.PastKey(b.Id, r.Key, r.RemovedIndex, r.RemovedOrdinal)); ok; ok = it.Next() {
		if !table.Past.DecodeHead(it).SameObject(v) {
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

	if version.Acl != nil && bucket.PublicAccessBlock.GetBlockPublicAcls() {
		isPublic := func(grant *ompb.Grant) bool {
			return grant.Uri == identity.AllUsers || grant.Uri == identity.AuthenticatedUsers
		}
		version.Acl.Grants = slices.DeleteFunc(version.Acl.Grants, isPublic)
	}
	return version
}

// readVersionOfStep reads the version that an undo step refers to, with its blocks and parts, or returns nil.
func (c *call) readVersionOfStep(bucket *ompb.BucketInfo, step *ompb.KeyToRestore) *ompb.KeyInfo {
	if step.RemovedIndex == 0 {
		// The version was never removed, and is still current. For example, the step only undoes appends to it.
		return table.Keys.Get(c.tx, table.ObjectKey(bucket.Id, step.Key))
	}
	past := pastVersion{
		bucket:  cmp.Or(step.DeletedId, bucket.Id), // a step can also draw on the history of a deleted bucket
		key:     step.Key,
		removed: position{step.RemovedIndex, step.RemovedOrdinal},
	}
	return table.Past.Get(c.tx, past.row())
}
