package undoplan

import (
	"iter"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// putBackErased yields the steps for versions that were erased (deleted permanently), beginning at a page cursor. A
// step either puts the version back among the key's versions, or resends its removal to replication targets that have
// missed it. currentStep is the preceding step that sets the key's current version, or nil.
func (p *planner) putBackErased(currentStep *ompb.UndoStep, from Cursor) iter.Seq2[Cursor, *ompb.UndoStep] {
	return func(yield func(Cursor, *ompb.UndoStep) bool) {
		// The history can have several records of one version, but the version must be restored only once.
		restored := map[uint64]bool{} // by Serial, which identifies a version
		if currentStep != nil && p.restoresOriginal(currentStep) {
			// currentStep brings back the version itself, rather than copying its content into a new version.
			restored[currentStep.Version.Serial] = true
		}

		for _, position := range p.removedFrom(from.Erased) {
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

// restoresOriginal reports whether the step that sets the current version brings back the original version, with its id
// and its position among the versions, and not merely its content.
func (p *planner) restoresOriginal(currentStep *ompb.UndoStep) bool {
	switch {
	case p.isIDTakenByCopy(currentStep.Version):
		return false // an imported version has the id, and is only removed by a later step
	case p.shouldUncoverInstead(currentStep):
		return false // the step will be skipped
	case p.regainsID(currentStep.Version):
		return false // the version is back under another id, which a later step corrects
	}
	return true
}

// fallback returns what to do if currentStep fails, or nil if nothing needs to be done then.
//
// currentStep makes a version current again, and fails if a client has written the key in the meantime. If that version
// was deleted permanently, it should still come back. The fallback restores it as a noncurrent version, below the
// client's write.
func (p *planner) fallback(currentStep *ompb.UndoStep) *ompb.KeyToRestore {
	if !p.mayNeedStepsForVersions(currentStep) {
		return nil // for example, the bucket has no versioning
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

	// The key should still show the shorter content. If AtIndex is set, the restore adds a new current version on top
	// of the long one, without the appends after that raft index.
	if step.Restore.AtIndex == 0 {
		lastWantedWrite := step.Version.Generation
		step.Restore.AtIndex = lastWantedWrite
	}
	return step
}

// mayHaveLongerRecord reports whether it is worth searching the history for a record of a step's version that includes
// more appended bytes.
func (p *planner) mayHaveLongerRecord(step *ompb.UndoStep) bool {
	if !p.SourceVersioned {
		return false // without versioning, a bucket cannot keep the longer content besides the wanted one
	}
	// Appends are possible only before versioning is enabled, so only an object without a version id can have any.
	if step.Version.GetVersionId() != "" || step.Version.GetDeleteMarker() {
		return false
	}
	refersToHistory := step.Restore.RemovedIndex != 0
	return refersToHistory && !step.Restore.Resend // Resend restores nothing, and only notifies replication targets
}

// findLongerRecord returns the position of the history's record in which a version has the most bytes. found is false
// if no record has more than version.Size.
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
		return false
	}

	// The version must not change what the key shows by landing on top of the list.
	wouldHideObject := p.isMarkerAboveProtectedObject(version)
	wouldShowStaleContent := p.isAboveCeiling(version)
	if wouldHideObject || wouldShowStaleContent {
		return false
	}

	// An earlier undo may have restored the version already, perhaps under a new version id. All that is left to do
	// then is to return the original id.
	if p.findRestored(version) != nil {
		return p.regainsID(version)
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

// findFirstErasureIndex returns the raft index at which the undone changes first erased an object that the undo wants
// back. To erase is to delete by version id. The result is afterAllChanges if no such object was erased.
func (p *planner) findFirstErasureIndex() uint64 {
	for record := range p.historyOldestFirst {
		erasesObject := p.isErasureToUndo(record) && !record.Version.DeleteMarker
		if erasesObject && p.belongsToRestoredState(record.Version) {
			return record.RemovedAt.Index
		}
	}
	return afterAllChanges
}

// isLeftoverMarker reports whether a record is about the cleanup of a delete marker that had nothing left to hide,
// because the undone changes had erased the objects below it. Those objects must not return without the marker, no
// matter who has cleaned it up, or when.
func (p *planner) isLeftoverMarker(record Record) bool {
	erasesMarker := record.Version.DeleteMarker && record.Removal.GetErased()
	if !erasesMarker || record.Removal.ByUndo { // an undo removes markers to restore objects, not to clean up
		return false
	}
	if record.RemovedAt.Index < p.firstErasureIndex() {
		return false // the marker was gone before the first object was erased
	}
	uncovered := p.currentAt(record.RemovedAt.Index).Version
	return uncovered == nil
}

// belongsToRestoredState reports whether a version is part of the state to which the undo returns the key.
func (p *planner) belongsToRestoredState(version *ompb.KeyInfo) bool {
	if predatesUndoneChanges := version.AddedIndex <= p.BaselineIndex; predatesUndoneChanges {
		return true
	}

	// Restoring the latest state of a deleted bucket has no cutoff for objects: even those that were written while the
	// bucket was being emptied come back. The delete markers from that time would only hide them.
	if p.Purpose == RestoreBucketLatest && !version.DeleteMarker {
		return true
	}

	if p.undoesChangesOf(version.Author()) {
		return false
	}
	// The undo is limited to one user, and somebody else has added the version. The key returns to just before that
	// user's first change of the current version, if there is such a change.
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

// findCeiling returns the sort key above which no erased version may be restored, or nil if no limit is needed. It is
// for a key whose visible content the undo must not change.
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

	// A version is harmful if it would change the visible content from the top of the list, and otherwise harmless.
	newestHarmless := sortKeyOf(p.Newest()) // the present top
	var newestHarmful *Order
	for record := range p.historyOldestFirst {
		sortKey := sortKeyOf(record.Version)
		if !newestHarmless.olderThan(sortKey) || !p.mustPutBack(record) {
			continue // the version would be covered, or is not restored anyway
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
// now. The version must have a later date than all existing versions, so that it would normally become current.
func (p *planner) wouldChangeVisibleContent(version *ompb.KeyInfo) bool {
	if version.DeleteMarker || version.SameObject(p.Current) {
		return false
	}

	// Dates can be wrong, whereas serial numbers give the true order of the writes. A restore never lets a version hide
	// a later write, so a version that is merely misdated does not become current.
	top := p.Newest() // the current object or a delete marker, or nil
	isMisdated := version.Serial < top.GetSerial()
	return !isMisdated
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

	// An ordinary undo reverts deletions, but not creations. So if the undone changes have created the key and deleted
	// it again, its last upload is about to come back, and needs the same protection.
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

	// A store that has sent us a version may legitimately delete it again. Trust such a deletion, unless it was made by
	// a user whose changes are being undone.
	cameFromOtherStore := record.Version.Replicated
	if cameFromOtherStore && !p.undoesChangesOf(record.Removal.GetUser()) {
		return false
	}

	targetsNotified := record.Removal.GetSentTo()
	return targetsNotified < p.TargetsOfRemoval(record.Version)
}

// isPermanentDeletion reports whether a record in the history stands for a deletion that took a version out of the
// bucket. The history also records overwrites and changes of tags.
func (p *planner) isPermanentDeletion(removal *ompb.Removal) bool {
	if removal.GetErased() { // deleted by its version id
		return true
	}
	// With versioning, a plain deletion only hides the version behind a delete marker.
	isPlainDeletion := !removal.GetOverwritten() && !removal.GetRetagged()
	return isPlainDeletion && !p.Versioned
}
