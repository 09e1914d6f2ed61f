package undoplan

import (
	"github.com/mini-ozone/mini-ozone/internal/undowarning"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// stepForCurrent returns the step that sets the key's current version, or nil if the key needs none.
func (p *planner) stepForCurrent() *ompb.UndoStep {
	if !p.hasChangeToUndo() {
		return nil
	}
	if p.isBucketRestore() {
		return p.restoreKeyOfDeletedBucket()
	}

	// The undo covers a range of time. If the key was changed again after that range, the later work must not be lost.
	if p.hasChangedAfterRange() {
		if p.wouldChange() { // otherwise skipping the key makes no difference
			p.warn(undowarning.ChangedAfterPeriod)
		}
		return nil
	}

	if p.Purpose == BringBack {
		return p.bringBack() // restores what was deleted or overwritten
	}
	return p.makeExact() // also deletes a new key, and cuts off appends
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
// It never deletes the key.
func (p *planner) bringBack() *ompb.UndoStep {
	// Some clients write a file in two requests, first empty and then with content. If the restore point lies between
	// the two, move it past the second, for this step and for the rest of the key's plan.
	p.restoreIndex = p.advanceToFilledFile(p.restoreIndex)

	wanted := p.currentAt(p.restoreIndex)
	if wanted.Version == nil {
		// The key was created later. If it has also been deleted since, there is still an upload to recover.
		return p.bringBackNewKey()
	}

	// If the wanted version is still current, leave it alone, including any appends. The exception is a replication
	// target that shows a newer version, since deleted here. Writing the wanted version again corrects that target.
	if wanted.Version.SameVersion(p.Current) && !p.replicationTargetIsStale(p.restoreIndex) {
		return nil
	}
	return p.restoreIfDifferent(wanted, p.restoreIndex)
}

// bringBackNewKey handles a key that was created by the undone changes, in an undo that deletes nothing. If the key has
// been deleted again, the returned step restores its last upload. A key that still exists needs no step.
func (p *planner) bringBackNewKey() *ompb.UndoStep {
	if p.Current != nil {
		p.warnIfNewKeyWasOverwritten()
		return nil
	}
	return p.restoreIfDifferent(p.lastUpload(p.UntilIndex), afterAllChanges /* keep all appends */)
}

// warnIfNewKeyWasOverwritten warns if the current version of a new key has replaced another version. The undo leaves
// new keys alone, so it does not revert that overwrite.
func (p *planner) warnIfNewKeyWasOverwritten() {
	replaced := p.currentAt(p.Current.CurrentSince - 1)
	// Nothing was lost if a client has merely created an empty file and then filled it.
	if replaced.Version != nil && !replaced.isUnfilledNewFile() {
		p.warn(undowarning.CreatedInPeriod)
	}
}

// advanceToFilledFile takes the raft index of the state that the undo restores, and moves it forward if the undo would
// otherwise empty a file that was just being written.
//
// FUSE clients such as goofys store an empty object when a file is opened, and its content when the file is closed. If
// restoreIndex lies between these two writes, the result is the index of the second.
func (p *planner) advanceToFilledFile(restoreIndex uint64) uint64 {
	wanted := p.currentAt(restoreIndex)
	if !wanted.isUnfilledNewFile() {
		return restoreIndex
	}
	if p.ToSnapshot {
		return restoreIndex // the user has asked for the objects that the snapshot shows, even empty ones
	}

	fillIndex := wanted.RemovedAt.Index
	// Warn only if content has followed. pyarrow, for example, overwrites its empty folder markers with empty ones.
	if filled := p.currentAtOrAfter(fillIndex).Version; filled.GetSize() > 0 {
		p.warn(undowarning.NotEmptied)
	}
	return fillIndex
}

// makeExact returns the step that gives the key exactly the content that it had at p.restoreIndex, or that deletes the
// key if it did not exist then. It returns nil if no step is needed, or if deleting the key is not safe.
func (p *planner) makeExact() *ompb.UndoStep {
	wanted := p.currentAt(p.restoreIndex)
	switch {
	case wanted.Version != nil:
		return p.restoreIfDifferent(wanted, p.restoreIndex)
	case p.Current == nil: // the key was absent then, and is absent now
		return nil
	case p.Incomplete: // the history has lost versions, so the key may only look new
		return p.revertSeeminglyNewKey()
	default:
		return p.deleteStep()
	}
}

// revertSeeminglyNewKey returns the step, if any, for a key that an incomplete history shows as newly created. Deleting
// such a key could remove the last version of an old object, so only the uploads of a named culprit are deleted.
func (p *planner) revertSeeminglyNewKey() *ompb.UndoStep {
	if p.NamedUser == "" {
		return nil
	}

	// The restore point was chosen so that only the named user has written the key since. That user has created the key
	// by either an upload or a rename. WrittenIndex tells which, because a rename does not update it.
	if wasUploaded := p.Current.WrittenIndex > p.restoreIndex; wasUploaded {
		return p.deleteStep()
	}

	// The history may have lost the renamed object under its old name, so keep it under the new name. What the user has
	// appended to it is still unwanted.
	return p.cutAppendsOfUser()
}

// deleteStep returns the step that deletes the key, which must exist.
func (p *planner) deleteStep() *ompb.UndoStep {
	step := &ompb.UndoStep{Restore: &ompb.KeyToRestore{Key: p.Name, Delete: true}, Version: p.Current}
	describeUndoneChange(step, p.Current.ModifiedNs, p.Current.MadeCurrentBy())
	return step
}

// describeUndoneChange notes in a step when the change that it undoes was made, and by whom. This is shown to the
// operator. Despite their names, the two fields serve for every kind of change.
func describeUndoneChange(step *ompb.UndoStep, timeNs int64, user string) {
	step.RemovedNs = timeNs
	step.RemovedBy = user
}

// cutAppendsOfUser returns the step that truncates the current object before the first append that the user p.NamedUser
// has made after the raft index p.FromIndex. It returns nil if there is no such append.
func (p *planner) cutAppendsOfUser() *ompb.UndoStep {
	current := Record{Version: p.Current}
	appendIndex, _ := p.appendAfter(current, p.FromIndex, p.NamedUser)
	if appendIndex == 0 {
		return nil
	}
	return p.restoreIfDifferent(current, appendIndex-1)
}

// restoreKeyOfDeletedBucket returns the step that restores a key after its bucket was deleted, or nil. The bucket has
// since been undeleted or created anew, and objects that clients have written to it are never overwritten.
func (p *planner) restoreKeyOfDeletedBucket() *ompb.UndoStep {
	if p.Purpose == RestoreBucketLatest && p.Current == nil {
		return p.restoreLastUpload() // no point in time was chosen, so a missing key gets its last object
	}
	// Returning to a chosen point in time works like an ordinary undo. It may replace the result of an earlier restore,
	// so that the operator can try again with another point in time.
	if p.Purpose == RestoreBucketAsOf && p.isMissingOrRestored() {
		return p.bringBack()
	}

	// The key has an object that must not be replaced.
	p.warnIfKeyIsTaken()
	return nil
}

// restoreLastUpload returns the step that gives a key of a deleted bucket the last object that it had, or nil if the
// key stays deleted.
func (p *planner) restoreLastUpload() *ompb.UndoStep {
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
// has an object of its own under the same key. The key must exist.
func (p *planner) warnIfKeyIsTaken() {
	if !p.restoresFromDeletedBucket() {
		return // the bucket itself was undeleted, so there is no second bucket
	}
	if p.isResultOfBucketRestore(p.Current) {
		return // the restore is being repeated, and has met its own result
	}
	p.warn(undowarning.KeyOccupied)
}

// isResultOfBucketRestore reports whether an object is one of the two that a restore of the deleted bucket can
// give this key: the object at the requested point in time, or the key's last object.
func (p *planner) isResultOfBucketRestore(object *ompb.KeyInfo) bool {
	// Comparing ETags would prove nothing, because whoever imports an object can choose its ETag.
	return object.SameObject(p.currentAtOrAfter(p.FromIndex).Version) ||
		object.SameObject(p.lastUpload(afterAllChanges).Version)
}

// isMissingOrRestored reports whether the key has no object, or only an object that is also in its history.
//
// It is used when the objects of a deleted bucket are restored. An object that matches the history stems from an
// earlier attempt at that restore, so replacing it destroys no client's work.
func (p *planner) isMissingOrRestored() bool {
	if p.Current == nil {
		return true
	}
	for record := range p.historyOldestFirst {
		if p.Current.SameObject(record.Version) {
			return true
		}
	}
	return false
}

// lastUpload returns the last current version of a deleted key, together with the record of its removal. Removals after
// untilIndex are ignored. The result is empty if the key should stay deleted.
func (p *planner) lastUpload(untilIndex uint64) Record {
	for record := range p.historyLatestFirst {
		if record.isNoncurrentDeletion() || record.RemovedAt.Index > untilIndex {
			continue
		}
		if p.shouldStayDeleted(record.Removal) {
			return Record{} // the deletion stands, so no older object may revive the key either
		}
		// Suppose we are undoing the deletion of v3, v2 and v1, in that order. That has made v2 and v1 briefly current.
		// Skip them, because the last upload is still v3.
		if p.wasUncoveredByUndoneChange(record.Version) {
			continue
		}
		return record
	}
	return Record{}
}

// wasUncoveredByUndoneChange reports whether a version became current only as a side effect of the changes that are
// being undone, because they removed a newer version.
func (p *planner) wasUncoveredByUndoneChange(version *ompb.KeyInfo) bool {
	if version.ByUndo {
		return false // an earlier undo has made it current on purpose
	}
	wasUncovered := version.CurrentSince != version.AddedIndex    // an upload is current as soon as it is added
	return wasUncovered && version.CurrentSince > p.BaselineIndex // the undone changes are those after the baseline
}

// shouldStayDeleted reports whether the undo accepts the deletion of a key, instead of bringing its last object back.
func (p *planner) shouldStayDeleted(removal *ompb.Removal) bool {
	// An undo of one user's changes leaves the deletions of other users alone.
	if !p.undoesChangesOf(removal.GetUser()) {
		return true
	}
	// The remaining rule is only for an ordinary undo. The restore of a deleted bucket, in contrast, recovers keys no
	// matter how the bucket was emptied.
	if isOrdinaryUndo := p.Purpose == BringBack; !isOrdinaryUndo {
		return false
	}

	// If an administrator has removed an unwanted upload with an earlier undo, the upload should not return.
	isHiddenFromChangeSets := removal.GetUnlisted() // an undo hides an object's removal only for an administrator
	removedByAdminsUndo := removal.GetByUndo() && isHiddenFromChangeSets
	return removedByAdminsUndo
}

// restoreIfDifferent returns the step that restores wanted.Version, without any bytes that were appended after the raft
// index asOf. It returns nil if there is no such version, or if the key has that content already.
func (p *planner) restoreIfDifferent(wanted Record, asOf uint64) *ompb.UndoStep {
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
func (p *planner) restoreStep(source Record, asOf uint64) *ompb.UndoStep {
	step := &ompb.UndoStep{
		// These fields locate the version in the history. A position of zero means the current version.
		Restore: &ompb.KeyToRestore{
			Key:            p.Name,
			RemovedIndex:   source.RemovedAt.Index,
			RemovedOrdinal: source.RemovedAt.Ordinal,
			DeletedId:      p.DeletedBucketID, // 0 unless the history is that of a deleted bucket
		},
		Version: source.Version,
	}
	describeUndoneChange(step, source.Removal.GetTimeNs(), source.Removal.GetUser())

	if lastWriteIndex := source.Version.Generation; lastWriteIndex > asOf {
		p.cutAppends(step, source, asOf)
	}
	return step
}

// cutAppends makes a step that restores source.Version leave out the bytes that were appended after the raft index
// asOf.
func (p *planner) cutAppends(step *ompb.UndoStep, source Record, asOf uint64) {
	appendIndex, appender := p.appendAfter(source, asOf, anyUser)
	// If the version was never removed, the appends are the change that the operator should see in the plan.
	hasLaterAppends := appendIndex != 0
	undoesOnlyAppends := hasLaterAppends && source.Removal == nil
	if undoesOnlyAppends {
		describeUndoneChange(step, source.Version.ModifiedNs, appender)
	}

	// AtIndex requests the truncation, and step.Version previews its result. Without later appends, nothing is cut.
	step.Restore.AtIndex = asOf
	step.Version = p.Truncated(source.RemovedAt, asOf) // the history identifies a version by its removal
}
