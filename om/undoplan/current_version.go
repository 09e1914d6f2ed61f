package undoplan

import (
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/undowarning"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// stepForCurrent returns the step that gives the key its current version, or nil if the key needs none.
func (p *planner) stepForCurrent() *ompb.UndoStep {
	switch {
	case !p.hasChanged():
		return nil
	case p.Purpose != BringBack && p.Purpose != MakeExact:
		// The two remaining purposes restore the objects of a deleted bucket.
		return p.refill()
	case p.hasChangedAfterPeriod():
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

// wouldChange reports whether the key would get other content if it had not changed after the period.
func (p *planner) wouldChange() bool {
	want := p.periodAt(p.toIndex)
	if want.Version == nil {
		return p.Purpose == MakeExact && p.Current != nil
	}
	_, staysAway := p.removedWorkFile(want.Removal, want.Version)
	return !staysAway && p.returnTo(want, p.toIndex) != nil
}

// bringBack restores the version that the key had. A key that was created later and is deleted gets its last version.
func (p *planner) bringBack() *ompb.UndoStep {
	p.advanceToFilledFile()
	switch want := p.periodAt(p.toIndex); {
	case want.Version.SameVersion(p.Current) && !p.hiddenAtTarget(p.toIndex):
		return nil // the key has that version already, and keeps what was appended to it
	case want.Version != nil:
		return p.returnTo(want, p.toIndex)
	case p.Current == nil:
		return p.returnTo(p.lastUpload(p.Until), present)
	default: // the key is new, and has no earlier content to return to
		// Warn if the new key was also overwritten, because that overwrite is not undone.
		replaced := p.periodAt(p.Current.CurrentSince - 1)
		if replaced.Version != nil && !replaced.isUnfilledNewFile() {
			p.warn(undowarning.Newer)
		}
	}
	return nil
}

// advanceToFilledFile keeps the undo from emptying a new file. A mount first creates an empty file, and then fills it.
// If p.toIndex lies between these two writes, it moves to the second one.
func (p *planner) advanceToFilledFile() {
	if empty := p.periodAt(p.toIndex); empty.isUnfilledNewFile() && !p.ToSnapshot {
		// Warn only if content has followed. pyarrow, for example, overwrites its empty folder markers with empty ones.
		if p.periodAfter(empty.End.Index).Version.GetSize() > 0 {
			p.warn(undowarning.Filled)
		}
		p.toIndex = empty.End.Index
	}
}

// makeExact restores the content that the key had, or deletes the key if it is known to be new.
func (p *planner) makeExact() *ompb.UndoStep {
	cur := p.Current
	switch want := p.periodAt(p.toIndex); {
	case want.Version != nil:
		return p.returnTo(want, p.toIndex)
	case cur == nil:
		return nil
	case p.Incomplete && p.By == "":
		// The history has lost versions, so the key may only look new. It is not deleted.
		return nil
	case p.Incomplete && cur.WrittenIndex <= p.toIndex:
		// The key is new but its content is old, so cur comes from a rename, whose source the history may have lost.
		// So the object stays, and loses only what the user has appended.
		if index, _ := p.appendAfter(Period{Version: cur}, p.At, p.By); index != 0 {
			return p.returnTo(Period{Version: cur}, index-1)
		}
		return nil
	}
	return &ompb.UndoStep{
		Restore: &ompb.KeyToRestore{Key: p.Name, Delete: true},
		Version: cur, RemovedNs: cur.ModifiedNs, RemovedBy: cur.MadeCurrentBy(),
	}
}

// refill restores a key of a deleted bucket, unless the present bucket has an object of its own there.
func (p *planner) refill() *ompb.UndoStep {
	// Refill returns to the point in time. The other purpose, RefillLast, gives a missing key its last version.
	if p.Purpose == Refill && p.isMissingOrRefilled() {
		return p.bringBack()
	}
	if cur := p.Current; cur != nil {
		// No warning is needed if the object is one of the deleted bucket, which an earlier refill has restored.
		if p.DeletedID != 0 && !p.isFirstOrLastUpload(cur) {
			p.warn(undowarning.Taken)
		}
		return nil
	}
	step := p.returnTo(p.lastUpload(present), present)
	if step == nil {
		return nil
	}
	// If one user has deleted the key and another the bucket, the key may have been deleted on purpose.
	if p.DeletedBy != "" && step.RemovedBy != p.DeletedBy {
		p.warn(undowarning.DeletedByOther)
	}
	return step
}

// isFirstOrLastUpload reports whether v has the first content that the key had since Undo.At, or the last. Equal ETags
// would prove nothing, because the writer of a copy can choose the ETag.
func (p *planner) isFirstOrLastUpload(v *ompb.KeyInfo) bool {
	return v.SameObject(p.periodAfter(p.At).Version) || v.SameObject(p.lastUpload(present).Version)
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

// lastUpload returns the period of the last object that a deleted key had up to a raft index. The result is empty if
// the key should stay deleted.
func (p *planner) lastUpload(until uint64) Period {
	for _, end := range slices.Backward(p.Removed) {
		period := p.Period(end)
		if period.wasNeverCurrent() || end.Index > until {
			continue
		}
		r := period.Removal
		// Among the removals by undos, only an administrator's are unlisted.
		byAdminUndo := r.GetByUndo() && r.GetUnlisted()
		staysDeleted := byAdminUndo && p.Purpose == BringBack
		// The key also stays deleted if the undo does not cover the user who has deleted it.
		if staysDeleted || !p.selects(r.GetUser()) {
			return Period{}
		}
		v := period.Version
		// A wipe that deletes the newest version first makes each older one current in turn. Those are not the last
		// upload, unless one was current at the undo's point in time already.
		wasUncovered := !v.ByUndo && v.CurrentSince != v.AddedIndex
		if !wasUncovered || v.CurrentSince <= p.Existed {
			return period
		}
	}
	return Period{}
}

// returnTo returns the step that gives the key the content that a period's version had at a raft index. It returns nil
// if the period has no version, or if the key has that content already.
func (p *planner) returnTo(period Period, index uint64) *ompb.UndoStep {
	if period.Version == nil {
		return nil
	}
	step := p.restoreStep(period, index)
	// Even with the right content here, a target of replication may still show a version that was removed. Only a new
	// version corrects that target.
	if step.Version.SameObject(p.Current) && !p.hiddenAtTarget(index) {
		return nil
	}
	return step
}

// hiddenAtTarget reports whether the current version was uncovered after a raft index, by removals that a target of
// replication does not get. Only a new version corrects that target.
func (p *planner) hiddenAtTarget(index uint64) bool {
	wasUncovered := p.Current.GetCurrentSince() > index && !p.Current.ByUndo
	return wasUncovered && p.TargetKeepsVersions()
}

// restoreStep returns the step that brings back the version of a period as it was at a raft index.
func (p *planner) restoreStep(period Period, index uint64) *ompb.UndoStep {
	step := &ompb.UndoStep{
		Restore: &ompb.KeyToRestore{
			Key: p.Name, RemovedIndex: period.End.Index, RemovedOrdinal: period.End.Ordinal, DeletedId: p.DeletedID,
		},
		Version: period.Version, RemovedNs: period.Removal.GetTimeNs(), RemovedBy: period.Removal.GetUser(),
	}
	if period.Version.Generation <= index { // nothing was appended later
		return step
	}
	// A version that is still current has no removal, so the step names the first append that it cuts off.
	// The user "" selects the appends of all users.
	if first, user := p.appendAfter(period, index, ""); first != 0 && period.Removal == nil {
		step.RemovedNs = period.Version.ModifiedNs
		step.RemovedBy = user
	}
	step.Restore.AtIndex = index
	step.Version = p.Truncated(period.End, index)
	return step
}
