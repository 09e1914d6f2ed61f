package undoplan

import (
	"iter"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// putBackErased yields the steps that deal with erased versions, which have left the bucket and survive only in its
// history. If the deletion is to be undone, the step puts the version back. If the deletion stands but replication
// targets have missed it, the step sends it to them.
//
// currentStep is the preceding step that sets the key's current version, or nil. from is where this page of the plan
// begins.
func (p *planner) putBackErased(currentStep *ompb.UndoStep, from Cursor) iter.Seq2[Cursor, *ompb.UndoStep] {
	return func(yield func(Cursor, *ompb.UndoStep) bool) {
		// A version that was erased several times has several records in the history. Give it only one step on this
		// page.
		restored := map[uint64]bool{} // by Serial, which identifies a version
		if currentStep != nil && p.restoresOriginal(currentStep) {
			// currentStep brings back the version itself, rather than copying its content into a new version.
			restored[currentStep.Version.Serial] = true
		}

		for _, position := range p.removalsSince(from.Erased) {
			record := p.recordAt(position)
			shouldRestore := p.mustPutBack(record)

			var step *ompb.UndoStep
			switch {
			case restored[record.Version.Serial]:
				continue
			case shouldRestore:
				restored[record.Version.Serial] = true
				// Another record of this version may include more appended bytes, which must not get lost.
				step = p.withLongestRecord(p.noncurrentStep(record))
			case p.mustResendRemoval(record):
				step = p.resendStep(record)
			default:
				continue
			}
			if !yield(Cursor{Erased: position}, step) {
				return
			}
		}
	}
}

// noncurrentStep returns the step that puts a removed version back at its old position among the key's versions,
// instead of making it the current version.
func (p *planner) noncurrentStep(record Record) *ompb.UndoStep {
	step := p.restoreStep(record, afterAllChanges /* keep all appends */)
	step.Restore.Noncurrent = true
	return step
}

// resendStep returns the step that tells the replication targets about the removal of a version.
func (p *planner) resendStep(record Record) *ompb.UndoStep {
	// The step names the version in the same way as a step that restores it. The two flags together mean that the
	// deletion is only sent, and that the bucket itself does not change.
	step := p.noncurrentStep(record)
	step.Restore.Delete = true
	step.Restore.Resend = true
	return step
}

// restoresOriginal reports whether currentStep, which sets the key's current version, brings that version back
// completely: with its original id and its position among the versions. If not, an erased version still needs a step of
// its own from putBackErased.
func (p *planner) restoresOriginal(currentStep *ompb.UndoStep) bool {
	switch {
	case p.isIDTakenByCopy(currentStep.Version):
		// A copy from another store still occupies the id when currentStep runs, so only the content can return.
		return false
	case p.shouldUncoverInstead(currentStep):
		// currentStep is left out of the plan, so it restores nothing.
		return false
	case p.needsOriginalIDBack(currentStep.Version):
		// An earlier undo has restored the version under a new id, and currentStep does not change that id.
		return false
	}
	return true
}

// fallback returns what to do if currentStep fails, or nil if nothing needs to be done then.
//
// currentStep makes a version current again, and fails if a client has written the key in the meantime. If that version
// was erased (deleted by its id) and survives only in the history, it should still return to the bucket. The fallback
// restores it as a noncurrent version, below the client's write.
func (p *planner) fallback(currentStep *ompb.UndoStep) *ompb.KeyToRestore {
	if !p.mayNeedStepsForVersions(currentStep) {
		return nil // this undo restores no noncurrent versions, for example because the bucket has no versioning
	}
	erasure, found := p.findErasureToUndo(currentStep.Version)
	if !found {
		return nil
	}
	if !p.restoresOriginal(currentStep) {
		return nil // currentStep only copies the content, and the version itself has a later step of its own
	}
	return p.noncurrentStep(erasure).Restore
}

// findErasureToUndo returns the record of the latest permanent deletion of a version that the undo must reverse.
func (p *planner) findErasureToUndo(version *ompb.KeyInfo) (erasure Record, found bool) {
	for record := range p.historyLatestFirst {
		if record.Version.SameVersion(version) && p.mustPutBack(record) {
			return record, true
		}
	}
	return Record{}, false
}

// withLongestRecord keeps a step from losing bytes that were appended to its version. It changes and returns the step.
//
// Suppose a version was deleted with 10 bytes, restored, extended to 15 bytes, and deleted again. The history then has
// two records of the version, but only one can return to the bucket. So the step is pointed at the longer record.
func (p *planner) withLongestRecord(step *ompb.UndoStep) *ompb.UndoStep {
	if !p.mayHaveLongerRecord(step) {
		return step
	}
	longest, found := p.findLongerRecord(step.Version)
	if !found {
		return step
	}
	step.Restore.RemovedIndex = longest.Index
	step.Restore.RemovedOrdinal = longest.Ordinal

	// The 15 bytes are now preserved, but the user has asked to see the 10. AtIndex achieves both: the restore adds a
	// current version on top, without the appends after that raft index. Keep a cutoff that the step already has.
	if step.Restore.AtIndex == 0 {
		lastWantedWrite := step.Version.Generation // the raft index of the last write to the short version
		step.Restore.AtIndex = lastWantedWrite
	}
	return step
}

// mayHaveLongerRecord is a cheap test of whether the caller must search the history for a longer form of the version
// that a step restores.
//
// A version that was deleted, restored, appended to and deleted again is in the history twice. Restoring the shorter
// record would lose the appended bytes.
func (p *planner) mayHaveLongerRecord(step *ompb.UndoStep) bool {
	if !p.SourceVersioned {
		return false // without versioning, a bucket cannot keep the longer content besides the wanted one
	}
	// Versioning rules out appends. So the version can have grown only if it is an object from before versioning was
	// enabled. Such an object has no version id.
	if step.Version.GetVersionId() != "" || step.Version.GetDeleteMarker() {
		return false
	}
	refersToHistory := step.Restore.RemovedIndex != 0
	return refersToHistory && !step.Restore.Resend // Resend restores nothing, and only notifies replication targets
}

// findLongerRecord returns the position of the history's record in which a version has the most bytes. found is false
// if no record has more than version.Size.
//
// A version has records of different sizes if it was deleted, restored, appended to and deleted again.
func (k *Key) findLongerRecord(version *ompb.KeyInfo) (longest Position, found bool) {
	maxSize := version.Size
	for record := range k.historyOldestFirst {
		if record.Version.SameVersion(version) && record.Version.Size > maxSize {
			maxSize = record.Version.Size
			longest = record.RemovedAt
		}
	}
	return longest, maxSize > version.Size
}

// mustPutBack reports whether the undo must return a version from the history to the key's list of versions.
func (p *planner) mustPutBack(record Record) bool {
	version := record.Version
	if !p.wasLostToUndoneChanges(record) {
		return false // the removal is not among the changes that this undo reverts
	}

	// A version returns to its old position, which may be the top of the list. There, a delete marker could hide an
	// object that must stay visible, and an outdated object could become current in a key that should not change.
	wouldHideObject := p.isMarkerAboveProtectedObject(version)
	wouldShowStaleContent := p.isAboveCeiling(version)
	if wouldHideObject || wouldShowStaleContent {
		return false
	}

	// An earlier undo may have restored the version already. It then needs another step only if it got a new version
	// id, and can now have its original id back.
	if p.findRestored(version) != nil {
		return p.needsOriginalIDBack(version)
	}
	return true
}

// wasLostToUndoneChanges reports whether a version belongs to the state that the undo restores, and was erased (deleted
// by its id) as a result of the changes that are being undone.
func (p *planner) wasLostToUndoneChanges(record Record) bool {
	// A delete marker can also be lost indirectly: an attacker erases the objects below it, and somebody else then
	// cleans up the lone marker. If the objects returned without the marker, a deleted key would reappear.
	wasLost := p.isErasureToUndo(record) || p.isLeftoverMarker(record)
	return wasLost && p.belongsToRestoredState(record.Version)
}

// isErasureToUndo reports whether a version was erased (deleted by its id) by one of the changes that are being undone.
func (p *planner) isErasureToUndo(record Record) bool {
	// The start of the range needs no check, because the planner is given no earlier records.
	erasedInRange := record.Removal.GetErased() && record.RemovedAt.Index <= p.UntilIndex
	return erasedInRange && p.undoesChangesOf(record.Removal.User)
}

// findFirstErasureIndex looks at the objects that were erased (deleted by version id) and that this undo should
// restore. It returns the raft index of the earliest such erasure, or afterAllChanges if there is none.
func (p *planner) findFirstErasureIndex() uint64 {
	for record := range p.historyOldestFirst {
		erasesObject := p.isErasureToUndo(record) && !record.Version.DeleteMarker
		if erasesObject && p.belongsToRestoredState(record.Version) {
			return record.RemovedAt.Index
		}
	}
	return afterAllChanges
}

// isLeftoverMarker reports whether a record is about a delete marker that was cleaned up because it had nothing left to
// hide.
//
// Suppose a deleted key consists of an object and a marker above it. An attacker erases the object (deletes it by
// version id), and somebody else later cleans up the lone marker. If the undo restored only the object, the deleted key
// would reappear. So the marker must return too, no matter who has cleaned it up, or when.
func (p *planner) isLeftoverMarker(record Record) bool {
	erasesMarker := record.Version.DeleteMarker && record.Removal.GetErased()
	if !erasesMarker || record.Removal.ByUndo { // an undo removes markers to restore objects, not to clean up
		return false
	}
	if record.RemovedAt.Index < p.firstErasureIndex() {
		return false // the marker was gone before the first object was erased
	}
	// If erasing the marker has made an object visible, the marker was still hiding something, and was no leftover.
	uncovered := p.currentAt(record.RemovedAt.Index).Version
	return uncovered == nil
}

// belongsToRestoredState reports whether a version is part of the state to which the undo returns the key.
func (p *planner) belongsToRestoredState(version *ompb.KeyInfo) bool {
	if predatesTimeRange := version.AddedIndex <= p.BaselineIndex; predatesTimeRange {
		return true
	}

	// Restoring the latest state of a deleted bucket has no cutoff for objects: even those that were written while the
	// bucket was being emptied come back. The delete markers from that time would only hide them.
	if p.Purpose == RestoreBucketLatest && !version.DeleteMarker {
		return true
	}

	if p.undoesChangesOf(version.Author()) {
		return false // adding the version is itself an unwanted change
	}
	// Say that the undo reverts only eve's changes, and bob has added the version. The key returns to just before eve
	// changed its current version, at firstUndoneIndex. So bob's version counts if it came earlier, or if eve has made
	// no such change.
	hasNoSuchChange := p.firstUndoneIndex == 0
	return hasNoSuchChange || version.AddedIndex < p.firstUndoneIndex
}

// isMarkerAboveProtectedObject reports whether v is a delete marker that would hide the object which must stay visible.
func (p *planner) isMarkerAboveProtectedObject(v *ompb.KeyInfo) bool {
	if p.protectedObject == nil {
		return false
	}
	return v.DeleteMarker && sortKeyOf(p.protectedObject).olderThan(sortKeyOf(v))
}

// isAboveCeiling reports whether a version sorts as too new to be restored. The ceiling, if there is one, keeps
// restored versions from becoming current in a key whose content the undo leaves alone.
func (p *planner) isAboveCeiling(v *ompb.KeyInfo) bool {
	return p.ceiling != nil && p.ceiling.olderThan(sortKeyOf(v))
}

// findCeiling keeps restored versions from becoming current in a key whose content the undo must not change. It returns
// the sort position of the newest version that may safely be current, the "ceiling". No newer version may be restored.
// The result is nil if all versions can be restored safely.
//
// Suppose v1 was erased within the undo's time range, and its successor v2 afterwards. Restoring v1 alone would put it
// on top of the key's versions, and the key would show outdated content.
func (p *planner) findCeiling() *Order {
	if p.isBucketRestore() {
		return nil // the limit applies only to the undo of a time range
	}
	if !p.Versioned || len(p.Removed) == 0 {
		return nil // there are no erased versions
	}

	// After the undo, the newest version will be current. Call a version harmful if clients would then see a different
	// object than now, and otherwise harmless. Find the newest version of each kind.
	newestHarmless := sortKeyOf(p.Newest()) // what clients see now
	var newestHarmful *Order
	for record := range p.historyOldestFirst {
		sortKey := sortKeyOf(record.Version)
		couldBecomeCurrent := newestHarmless.olderThan(sortKey) && p.mustPutBack(record)
		if !couldBecomeCurrent {
			continue
		}
		if !p.wouldChangeVisibleContent(record.Version) {
			newestHarmless = sortKey
		} else if newestHarmful == nil || newestHarmful.olderThan(sortKey) {
			newestHarmful = &sortKey
		}
	}

	harmfulEndsOnTop := newestHarmful != nil && newestHarmless.olderThan(*newestHarmful)
	if !harmfulEndsOnTop {
		return nil
	}
	return &newestHarmless
}

// wouldChangeVisibleContent reports whether restoring a version would make the key show an object that it does not show
// now. The caller has checked that the version's date is later than that of all existing versions.
func (p *planner) wouldChangeVisibleContent(version *ompb.KeyInfo) bool {
	if version.DeleteMarker || version.SameObject(p.Current) {
		return false // a marker shows no object at all, and the current object is visible already
	}

	// Dates can be wrong, whereas serial numbers give the true order of the writes. A restore does not let a misdated
	// version hide a client's later write (see wouldHideLaterWrite in om/state). An imported version has no such
	// protection.
	top := p.Newest() // the current object or a delete marker, or nil
	if topWasWrittenLater := version.Serial < top.GetSerial(); !topWasWrittenLater {
		return true
	}
	return p.WithOrder(sortKeyOf(top)).GetImported() // Newest does not decode this field
}

// findProtectedObject returns the object that must remain visible after the undo, or nil. An ordinary undo promises to
// delete nothing, so it must not restore an old delete marker on top of this object.
func (p *planner) findProtectedObject() *ompb.KeyInfo {
	// An undo with --exact is allowed to delete objects, unless the history has lost versions.
	if p.Purpose == MakeExact && !p.Incomplete {
		return nil
	}

	wasVisibleWhenUndoBegan := p.Current != nil && p.Current.CurrentSince <= p.BeganIndex
	if wasVisibleWhenUndoBegan {
		return p.Current
	}

	// What remains is an object that this undo is about to make visible. An object that was current at the restore
	// point needs no protection, because the markers of that time lie below it. But a key that had no object then gets
	// its last upload back, which is not part of that state, and so must be protected explicitly.
	revertsDeletion := p.Purpose == BringBack && p.hasChangeToUndo()
	if !revertsDeletion {
		return nil
	}
	if isNewKey := p.currentAt(p.restoreIndex).Version == nil; isNewKey {
		return p.lastUpload(p.lastUndoneIndex()).Version
	}
	return nil
}

// mustResendRemoval reports whether the undo must tell replication targets about a deletion that they have missed. Only
// an undo with --exact does that.
//
// An attacker can keep a deletion from the targets by switching replication off, or by posing as another store, because
// requests from other stores are not passed on.
func (p *planner) mustResendRemoval(record Record) bool {
	if p.Purpose != MakeExact || !p.isPermanentDeletion(record.Removal) {
		return false
	}

	// If another store sent us the version and later deleted it, the targets were left out by design. Treat that as an
	// attack only if the deleting user is among those whose changes are being undone.
	cameFromOtherStore := record.Version.Replicated
	if cameFromOtherStore && !p.undoesChangesOf(record.Removal.GetUser()) {
		return false
	}

	numTargetsNotified := record.Removal.GetSentTo()
	numTargetsToNotify := p.TargetsOfRemoval(record.Version)
	return numTargetsNotified < numTargetsToNotify
}

// isPermanentDeletion reports whether a removal is a permanent deletion in the sense of S3: clients can no longer read
// the version, although the history may still hold it.
func (p *planner) isPermanentDeletion(removal *ompb.Removal) bool {
	if removal.GetErased() { // deleted by its version id
		return true
	}
	// Any other record stands for an overwrite, a change of tags, or a plain deletion without a version id. A plain
	// deletion is permanent only without versioning. With versioning, it just hides the version behind a delete marker.
	isPlainDeletion := !removal.GetOverwritten() && !removal.GetRetagged()
	return isPlainDeletion && !p.Versioned
}
