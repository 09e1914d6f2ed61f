package undoplan

import (
	"cmp"
	"iter"
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/undowarning"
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
			restored[currentStep.Version.Serial] = true
		}

		for _, position := range p.removedFrom(from.Erased) {
			past := p.Period(position)
			shouldRestore := p.mustPutBack(past)

			var step *ompb.UndoStep
			switch {
			case restored[past.Version.Serial]:
				continue
			case shouldRestore:
				restored[past.Version.Serial] = true
				// The records of a version can differ in length because of appends.
				step = p.withLongestRecord(p.noncurrentStep(past))
			case p.mustResendRemoval(past):
				step = p.resendStep(past)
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
func (p *planner) noncurrentStep(past Period) *ompb.UndoStep {
	step := p.restoreStep(past, afterAllChanges /* keep all appends */)
	step.Restore.Noncurrent = true
	return step
}

// resendStep returns the step that tells the replication targets about the removal of a version.
func (p *planner) resendStep(past Period) *ompb.UndoStep {
	// The step names the version in the same way as a step that restores it. The two flags together mean that the
	// deletion is only sent, and that the bucket itself does not change.
	step := p.noncurrentStep(past)
	step.Restore.Delete = true
	step.Restore.Resend = true
	return step
}

// restoresOriginal reports whether the step that sets the current version brings back the original version, with its id
// and its position among the versions, and not merely its content.
func (p *planner) restoresOriginal(current *ompb.UndoStep) bool {
	if p.isIDTakenByCopy(current.Version) || p.removingCopiesSuffices(current) {
		return false
	}
	return !p.regainsID(current.Version)
}

// fallback returns what to do if currentStep fails, or nil if nothing needs to be done then.
//
// currentStep makes a version current again, and fails if a client has written the key in the meantime. If that version
// was deleted permanently, it should still come back. The fallback restores it as a noncurrent version, below the
// client's write.
func (p *planner) fallback(currentStep *ompb.UndoStep) *ompb.KeyToRestore {
	for _, position := range slices.Backward(p.Removed) {
		past := p.Period(position)
		if !past.Version.SameVersion(currentStep.Version) || !p.mustPutBack(past) {
			continue
		}
		if !p.restoresOriginal(currentStep) {
			continue // currentStep only copies the content, and the version itself has a later step of its own
		}
		return p.noncurrentStep(past).Restore
	}
	return nil
}

// withLongestRecord makes a step restore its version from the longest record in the history, and returns the step.
//
// The history gets a record each time a version is removed, and the records of one version can differ in how many
// appends they include. Only one of them can be restored. Suppose the step wants 10 bytes, and another record has 15.
// Then the version returns with all 15 bytes, so that nothing is lost, and a new current version gets the first 10.
func (p *planner) withLongestRecord(step *ompb.UndoStep) *ompb.UndoStep {
	restore := step.Restore
	wanted := step.Version

	// Only a bucket with versioning can keep both lengths. And appends are possible only before versioning is enabled,
	// so only an object without a version id can have any.
	mayHaveAppends := wanted.GetVersionId() == "" && !wanted.GetDeleteMarker()
	if !p.PastVersioned || !mayHaveAppends {
		return step
	}
	restoresFromHistory := restore.RemovedIndex != 0 && !restore.Resend // Resend only notifies replication targets
	if !restoresFromHistory {
		return step
	}

	longest := wanted.Size
	for _, position := range p.Removed {
		record := p.Period(position).Version
		if !record.SameVersion(wanted) || record.Size <= longest {
			continue
		}
		longest = record.Size
		restore.RemovedIndex = position.Index
		restore.RemovedOrdinal = position.Ordinal
		// The new current version omits the appends after AtIndex. Generation is the index of the last wanted write.
		restore.AtIndex = cmp.Or(restore.AtIndex, wanted.Generation)
	}
	return step
}

// mustPutBack reports whether the undo must return past.Version, a version from the history, to the key's versions.
func (p *planner) mustPutBack(past Period) bool {
	version := past.Version

	// The version must have been erased (deleted by its id) by one of the changes that are being undone. A delete
	// marker also qualifies if it was left over from such erasures and cleaned up later: the objects that it hid must
	// not return without it.
	isUndone := p.isSelectedErasure(past) || p.isLeftoverMarker(past)
	if !isUndone || !p.belongsToRestoredState(version) {
		return false
	}

	// A marker must not hide an object that has to stay visible, and an outdated object must not become current.
	if p.wouldHide(version) || p.wouldSurface(version) {
		return false
	}

	// An earlier undo may have restored the version already. It then needs another step only if it had to take a new
	// version id at the time, and can now have its original id back.
	isRestoredAlready := p.WithOrder(orderOf(version)) != nil
	return !isRestoredAlready || p.regainsID(version)
}

// isSelectedErasure reports whether a version was deleted by its id, in the period and by the user of the undo.
func (p *planner) isSelectedErasure(period Period) bool {
	erasedInPeriod := period.Removal.GetErased() && period.End.Index <= p.Until
	return erasedInPeriod && p.selects(period.Removal.User)
}

// findFirstErased returns the raft index of the first erasure of an object that the undo must reverse, or
// afterAllChanges if there is none. An erasure is a deletion by version id.
func (p *planner) findFirstErased() uint64 {
	for _, position := range p.Removed { // oldest first
		past := p.Period(position)
		if !p.isSelectedErasure(past) || past.Version.DeleteMarker {
			continue
		}
		// A version does not come back if it was only added after the state to which the key returns.
		if p.belongsToRestoredState(past.Version) {
			return position.Index
		}
	}
	return afterAllChanges
}

// isLeftoverMarker reports whether a delete marker was erased without uncovering anything, after the selected changes
// had erased objects of its key. Those objects must not return without the marker, whoever has erased it, and whenever.
func (p *planner) isLeftoverMarker(period Period) bool {
	erasesMarker := period.Version.DeleteMarker && period.Removal.GetErased()
	if !erasesMarker || period.Removal.ByUndo {
		return false
	}
	return period.End.Index >= p.firstErased() && p.currentAt(period.End.Index).Version == nil
}

// belongsToRestoredState reports whether a version is part of the state to which the undo returns the key.
func (p *planner) belongsToRestoredState(version *ompb.KeyInfo) bool {
	// The version existed already at the undo's point in time.
	if version.AddedIndex <= p.BaselineIndex {
		return true
	}

	// An undo for one user returns to just before that user's first change, if there is any. This state includes what
	// other users have added until then.
	byOtherUser := !p.selects(version.Author())
	beforeFirstChange := version.AddedIndex < cmp.Or(p.firstChange, afterAllChanges)
	if byOtherUser && beforeFirstChange {
		return true
	}

	// RefillLast restores a bucket that was emptied and deleted. It also brings back the objects that were written
	// while the bucket was being emptied.
	return p.Purpose == RefillLast && !version.DeleteMarker
}

// wouldHide reports whether v is a delete marker that would hide the object which must stay visible.
func (p *planner) wouldHide(v *ompb.KeyInfo) bool {
	if p.visible == nil {
		return false
	}
	return v.DeleteMarker && orderOf(p.visible).olderThan(orderOf(v))
}

// wouldSurface reports whether v would become current although the undo does not change what the key shows.
func (p *planner) wouldSurface(v *ompb.KeyInfo) bool {
	return p.ceiling != nil && p.ceiling.olderThan(orderOf(v))
}

// holdBackSuperseded keeps an outdated version from becoming current as a side effect of being restored. It is called
// for a key whose current state the undo leaves alone.
//
// Suppose v1 was deleted within the undo's time range, and its successor v2 afterwards. Restoring v1 alone would make
// the key show old content. In such a case the function warns, and sets p.ceiling: versions that sort as newer than the
// ceiling are not restored.
func (p *planner) holdBackSuperseded() {
	if p.Purpose != BringBack && p.Purpose != MakeExact {
		return // the other purposes refill a deleted bucket
	}
	if !p.Versioned || len(p.Removed) == 0 {
		return
	}

	// Among the versions that the key would have after the undo, find the newest that may be on top, and the newest
	// that may not. The search for both starts at the version that is on top now.
	newestAllowed := orderOf(p.Newest())
	newestOutdated := newestAllowed
	for _, position := range p.Removed {
		past := p.Period(position)
		order := orderOf(past.Version)
		couldBeOnTop := newestAllowed.olderThan(order) && p.mustPutBack(past)
		if !couldBeOnTop {
			continue
		}
		if !p.wouldShowOutdatedContent(past.Version) {
			newestAllowed = order
		} else if newestOutdated.olderThan(order) {
			newestOutdated = order
		}
	}

	if newestAllowed.olderThan(newestOutdated) {
		p.ceiling = &newestAllowed
		p.warn(undowarning.Superseded)
	}
}

// wouldShowOutdatedContent reports whether restoring a version that sorts above all existing versions would make the
// key show an object that it does not show now.
func (p *planner) wouldShowOutdatedContent(version *ompb.KeyInfo) bool {
	if version.DeleteMarker || version.SameObject(p.Current) {
		return false
	}
	// Versions sort by date, but their serial numbers give the true order of the writes. If the version sorts on top
	// only because its date is wrong, the restore keeps the later write current.
	wasWrittenEarlier := version.Serial < p.Newest().GetSerial()
	return !wasWrittenEarlier
}

// findVisible returns the object that no restored delete marker may hide, or nil. An ordinary undo promises to delete
// nothing, and putting an old marker back on top of an object would amount to a deletion.
func (p *planner) findVisible() *ompb.KeyInfo {
	// An undo with --exact is allowed to delete objects, unless the history has lost versions.
	if p.Purpose == MakeExact && !p.Incomplete {
		return nil
	}

	// Protect the object that the key showed when the undo began to run.
	if p.Current != nil && p.Current.CurrentSince <= p.BeganIndex {
		return p.Current
	}

	// If a key was created after the restored state and then deleted, an ordinary undo brings back its last upload.
	// Protect that object too.
	bringsKeyBack := p.Purpose == BringBack && p.hasChangeToUndo()
	if bringsKeyBack && p.currentAt(p.restoreIndex).Version == nil {
		// Ignore the changes after the requested time range, and those made while the undo is running.
		lastUndoneIndex := min(p.Until, p.BeganIndex)
		return p.lastUpload(lastUndoneIndex).Version
	}
	return nil
}

// mustResendRemoval reports whether the undo must send the removal of past.Version to replication targets that have
// missed it. Only an undo with --exact does that.
//
// A target misses a removal if replication was switched off at the time. It also misses a removal whose request was
// marked as replicated from another store, because such requests are not passed on. An attacker can forge that mark.
func (p *planner) mustResendRemoval(past Period) bool {
	if p.Purpose != MakeExact || !p.isPermanentDeletion(past.Removal) {
		return false
	}

	// If the version itself came from another store, that store may really have removed it. Such a removal is sent only
	// if it was made by a user whose changes are being undone.
	if past.Version.Replicated && !p.selects(past.Removal.GetUser()) {
		return false
	}

	targetsNotified := past.Removal.GetSentTo()
	return targetsNotified < p.TargetsOfRemoval(past.Version)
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
