package undoplan

import (
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/undowarning"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// stepForCurrent returns the step that gives the key its current version, or nil if the key needs none.
func (p *planner) stepForCurrent() *ompb.UndoStep {
	switch {
	case !p.hasChangeToUndo():
		return nil
	case p.Purpose != BringBack && p.Purpose != MakeExact:
		// The two remaining purposes restore the objects of a deleted bucket.
		return p.refill()
	case p.hasChangedAfterUntil():
		// A change after the undo's period stays. Warn only if the undo would otherwise have done something.
		if p.wouldChange() {
			p.warn(undowarning.KeepsLater)
		}
		return nil
	case p.Purpose == BringBack:
		return p.bringBack()
	}
	return p.makeExact()
}

// wouldChange reports whether returning the key to its state at p.restoreIndex would change what the key shows. The
// caller uses it to decide whether skipping the key deserves a warning.
func (p *planner) wouldChange() bool {
	wanted := p.currentAt(p.restoreIndex)
	if wanted.Version == nil {
		// The key did not exist then. Only an undo with --exact deletes new keys.
		return p.Purpose == MakeExact && p.Current != nil
	}

	// An undo leaves out the work files of programs, such as stale lock files.
	if _, isLeftOut := p.removedWorkFile(wanted.Removal, wanted.Version); isLeftOut {
		return false
	}
	step := p.restoreIfDifferent(wanted, p.restoreIndex)
	return step != nil
}

// bringBack returns the step that restores the version that the key had at p.restoreIndex, or nil if no step is needed.
// It never deletes the key. If the key was both created and deleted after that index, its last upload comes back.
func (p *planner) bringBack() *ompb.UndoStep {
	// Some clients write a file in two steps, first empty and then with content. Do not return to the empty file.
	p.advanceToFilledFile()

	wanted := p.currentAt(p.restoreIndex)
	if wanted.Version != nil {
		// A version that is still current is left alone, with all that was appended to it. The exception is a
		// replication target that shows something else, and needs a new version.
		isStillCurrent := wanted.Version.SameVersion(p.Current)
		if isStillCurrent && !p.replicationTargetIsStale(p.restoreIndex) {
			return nil
		}
		return p.restoreIfDifferent(wanted, p.restoreIndex)
	}

	// The key was created after p.restoreIndex.
	if p.Current == nil {
		return p.restoreIfDifferent(p.lastUpload(p.Until), afterAllChanges /* keep all appends */)
	}
	p.warnIfNewKeyWasOverwritten()
	return nil
}

// warnIfNewKeyWasOverwritten warns if the current version of a new key has replaced another version. The undo leaves
// new keys alone, so it does not revert that overwrite.
func (p *planner) warnIfNewKeyWasOverwritten() {
	replaced := p.currentAt(p.Current.CurrentSince - 1)
	// Nothing was lost if a client has merely created an empty file and then filled it.
	if replaced.Version != nil && !replaced.isUnfilledNewFile() {
		p.warn(undowarning.Newer)
	}
}

// advanceToFilledFile keeps the undo from emptying a file that was just being written.
//
// FUSE clients such as goofys store an empty object when a file is opened, and its content when the file is closed. If
// p.restoreIndex, the raft index to which the key returns, lies between these two writes, it is moved to the second.
func (p *planner) advanceToFilledFile() {
	wanted := p.currentAt(p.restoreIndex)
	if !wanted.isUnfilledNewFile() {
		return
	}
	if p.ToSnapshot {
		return // the user has asked for the objects that the snapshot shows, even empty ones
	}

	fillIndex := wanted.End.Index
	// Warn only if content has followed. pyarrow, for example, overwrites its empty folder markers with empty ones.
	if filled := p.currentAtOrAfter(fillIndex).Version; filled.GetSize() > 0 {
		p.warn(undowarning.Filled)
	}
	p.restoreIndex = fillIndex
}

// makeExact returns the step that gives the key exactly the content that it had at p.restoreIndex, or that deletes the
// key if it did not exist then. It returns nil if no step is needed, or if deleting the key is not safe.
func (p *planner) makeExact() *ompb.UndoStep {
	if wanted := p.currentAt(p.restoreIndex); wanted.Version != nil {
		return p.restoreIfDifferent(wanted, p.restoreIndex)
	}
	current := p.Current
	if current == nil {
		return nil
	}

	// If the history has lost versions, the key may only look new. The undo then deletes nothing but the uploads of the
	// user whom the request has named as the culprit (p.By).
	if p.Incomplete {
		if p.By == "" {
			return nil
		}
		// Old content under a new key was not uploaded but renamed. The history may have lost the object under its old
		// name, so this one must stay.
		wasRenamed := current.WrittenIndex <= p.restoreIndex
		if wasRenamed {
			return p.cutAppendsOfUser()
		}
	}

	return &ompb.UndoStep{
		Restore: &ompb.KeyToRestore{Key: p.Name, Delete: true},
		Version: current, RemovedNs: current.ModifiedNs, RemovedBy: current.MadeCurrentBy(),
	}
}

// cutAppendsOfUser returns the step that truncates the current object before the first append that the user p.By has
// made after the raft index p.At. It returns nil if there is no such append.
func (p *planner) cutAppendsOfUser() *ompb.UndoStep {
	current := Period{Version: p.Current}
	appendIndex, _ := p.appendAfter(current, p.At, p.By)
	if appendIndex == 0 {
		return nil
	}
	return p.restoreIfDifferent(current, appendIndex-1)
}

// refill returns the step that restores a key after its bucket was deleted, or nil. The bucket has since been undeleted
// or created anew, and objects that clients have written to it are never overwritten.
func (p *planner) refill() *ompb.UndoStep {
	switch {
	case p.Purpose == Refill && p.isMissingOrRefilled():
		// Refill returns to a chosen point in time. It may replace an object that an earlier refill has restored.
		return p.bringBack()
	case p.Current == nil:
		// The purpose is RefillLast, which gives each missing key the last object that it had.
		return p.refillWithLastUpload()
	default:
		p.warnIfKeyIsTaken()
		return nil
	}
}

// refillWithLastUpload returns the step that gives a key of a deleted bucket the last object that it had, or nil if the
// key stays deleted.
func (p *planner) refillWithLastUpload() *ompb.UndoStep {
	last := p.lastUpload(afterAllChanges)
	step := p.restoreIfDifferent(last, afterAllChanges /* keep all appends */)
	if step == nil {
		return nil
	}

	// If one user has deleted the key and another the bucket, the key may have been deleted on purpose.
	if p.DeletedBy != "" && step.RemovedBy != p.DeletedBy {
		p.warn(undowarning.DeletedByOther)
	}
	return step
}

// warnIfKeyIsTaken warns if an object of a deleted bucket cannot be restored into a new bucket, because the new bucket
// has an object of its own under the same key.
func (p *planner) warnIfKeyIsTaken() {
	if p.DeletedID == 0 {
		return // the bucket itself was undeleted, so there is no second bucket
	}
	// A refill restores either the first object since its point in time, or the last. If the key has one of these two,
	// an earlier refill has put it there.
	if !p.isFirstOrLastUpload(p.Current) {
		p.warn(undowarning.Taken)
	}
}

// isFirstOrLastUpload reports whether v has the first content that the key had since Undo.At, or the last. Equal ETags
// would prove nothing, because the writer of a copy can choose the ETag.
func (p *planner) isFirstOrLastUpload(v *ompb.KeyInfo) bool {
	return v.SameObject(p.currentAtOrAfter(p.At).Version) || v.SameObject(p.lastUpload(afterAllChanges).Version)
}

// isMissingOrRefilled reports whether the key has no current version, or a copy of one that the deleted bucket had at
// or after Undo.At.
func (p *planner) isMissingOrRefilled() bool {
	if p.Current == nil {
		return true
	}
	isSource := func(end Position) bool { return p.Current.SameObject(p.Period(end).Version) }
	return slices.ContainsFunc(p.Removed, isSource)
}

// lastUpload returns the last object that a deleted key had, together with the record of its removal. Removals after
// the raft index until are ignored. The result is empty if the key should stay deleted.
func (p *planner) lastUpload(until uint64) Period {
	for _, position := range slices.Backward(p.Removed) {
		past := p.Period(position)
		if past.wasNeverCurrent() || position.Index > until {
			continue
		}
		if p.leavesDeleted(past.Removal) {
			return Period{}
		}

		// A client that deletes all versions, newest first, makes each older version current in turn. Skip the versions
		// that were uncovered like this, unless that happened before the changes that are being undone.
		version := past.Version
		wasUncovered := !version.ByUndo && version.CurrentSince != version.AddedIndex
		if wasUncovered && version.CurrentSince > p.BaselineIndex {
			continue
		}
		return past
	}
	return Period{}
}

// leavesDeleted reports whether the undo accepts the deletion of a key, instead of bringing its last object back.
func (p *planner) leavesDeleted(removal *ompb.Removal) bool {
	// What an administrator's undo has deleted was deleted on purpose. Such an undo can be recognized because its
	// removals are hidden from the list of changes that users see.
	byAdminUndo := removal.GetByUndo() && removal.GetUnlisted()
	if byAdminUndo && p.Purpose == BringBack {
		return true
	}
	// An undo of one user's changes leaves the deletions of other users alone.
	return !p.selects(removal.GetUser())
}

// restoreIfDifferent returns the step that restores wanted.Version, without any bytes that were appended after the raft
// index asOf. It returns nil if there is no such version, or if the key has that content already.
func (p *planner) restoreIfDifferent(wanted Period, asOf uint64) *ompb.UndoStep {
	if wanted.Version == nil {
		return nil
	}
	step := p.restoreStep(wanted, asOf)

	// Even if the content is right here, a replication target may still show a version that this bucket has removed.
	// The step is then needed after all, because only a new version corrects the target.
	hasContentAlready := step.Version.SameObject(p.Current)
	if hasContentAlready && !p.replicationTargetIsStale(asOf) {
		return nil
	}
	return step
}

// replicationTargetIsStale reports whether a replication target still shows a version that this bucket has removed.
// That happens if the removal has uncovered the current version after a raft index, and the target is not told about
// removals of versions. Only a new version corrects that target.
func (p *planner) replicationTargetIsStale(index uint64) bool {
	wasUncovered := p.Current.GetCurrentSince() > index && !p.Current.ByUndo
	return wasUncovered && p.TargetKeepsVersions()
}

// restoreStep returns the step that restores source.Version, without any bytes that were appended after the raft index
// asOf. The source is either a removed version from the history, or the current version, which is then only truncated.
func (p *planner) restoreStep(source Period, asOf uint64) *ompb.UndoStep {
	step := &ompb.UndoStep{
		Restore: &ompb.KeyToRestore{
			Key: p.Name, RemovedIndex: source.End.Index, RemovedOrdinal: source.End.Ordinal, DeletedId: p.DeletedID,
		},
		Version: source.Version,
		// These two tell the user when the undone change was made, and by whom.
		RemovedNs: source.Removal.GetTimeNs(),
		RemovedBy: source.Removal.GetUser(),
	}
	lastWriteIndex := source.Version.Generation
	if lastWriteIndex <= asOf {
		return step // there are no appends to cut off
	}

	// For the current version, the undone change is not a removal but the appends. Report who has begun them, and when
	// the object was last modified.
	isCurrent := source.Removal == nil
	if appendIndex, appender := p.appendAfter(source, asOf, anyUser); appendIndex != 0 && isCurrent {
		step.RemovedNs = source.Version.ModifiedNs
		step.RemovedBy = appender
	}

	step.Restore.AtIndex = asOf
	step.Version = p.Truncated(source.End, asOf)
	return step
}
