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
		return p.refill()
	case p.hasChangedAfterPeriod():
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
	want := p.periodAt(p.to)
	if want.Version == nil {
		return p.Purpose == MakeExact && p.Current != nil
	}
	_, staysAway := p.removedWorkFile(want.Removal, want.Version)
	return !staysAway && p.returnTo(want, p.to) != nil
}

// bringBack restores the version that the key had. A key that was created later and is deleted gets its last version.
func (p *planner) bringBack() *ompb.UndoStep {
	// If the key was a file that a mount had opened but not yet filled, the undo returns to the filled file.
	if empty := p.periodAt(p.to); empty.isUnfilled() && !p.ToSnapshot {
		if p.periodAfter(empty.End.Index).Version.GetSize() > 0 { // pyarrow writes its folder markers several times
			p.warn(undowarning.Filled)
		}
		p.to = empty.End.Index
	}
	switch want := p.periodAt(p.to); {
	case want.Version.SameVersion(p.Current) && !p.hiddenAtTarget(p.to): // the key has the version; appends stay
	case want.Version != nil:
		return p.returnTo(want, p.to)
	case p.Current == nil:
		return p.returnTo(p.lastUpload(p.Until), present)
	default: // the key is new, and has no earlier content to return to
		if replaced := p.periodAt(p.Current.CurrentSince - 1); replaced.Version != nil && !replaced.isUnfilled() {
			p.warn(undowarning.Newer)
		}
	}
	return nil
}

// makeExact restores the content that the key had, or deletes the key if it is known to be new.
func (p *planner) makeExact() *ompb.UndoStep {
	cur := p.Current
	switch want := p.periodAt(p.to); {
	case want.Version != nil:
		return p.returnTo(want, p.to)
	case cur == nil:
		return nil
	case p.Incomplete && p.By == "": // the key may have had a version that is gone
		return nil
	case p.Incomplete && cur.WrittenIndex <= p.to: // cur is a rename or a copy, and its source may be gone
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
	if p.Purpose == Refill && p.isMissingOrRefilled() {
		return p.bringBack()
	}
	if cur := p.Current; cur != nil {
		if p.DeletedID != 0 && !p.isFirstOrLastUpload(cur) {
			p.warn(undowarning.Taken)
		}
		return nil
	}
	step := p.returnTo(p.lastUpload(present), present)
	if step == nil {
		return nil
	}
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

// lastUpload returns the last period of a deleted key up to a raft index. The period has no version if the key was
// deleted by an administrator's undo or by a user other than Undo.By. An old version is skipped if it became current
// only because newer versions were deleted.
func (p *planner) lastUpload(until uint64) Period {
	for _, end := range slices.Backward(p.Removed) {
		period := p.Period(end)
		if period.isEmpty() || end.Index > until {
			continue
		}
		r := period.Removal
		byAdminUndo := r.GetByUndo() && r.GetUnlisted()
		staysDeleted := byAdminUndo && p.Purpose == BringBack
		if staysDeleted || !p.selects(r.GetUser()) {
			return Period{}
		}
		v := period.Version
		wasUncovered := !v.ByUndo && v.CurrentSince != v.AddedIndex
		if !wasUncovered || v.CurrentSince <= p.Existed {
			return period
		}
	}
	return Period{}
}

// returnTo is like restoreStep, but returns nil if the period has no version, or if the key has that content.
func (p *planner) returnTo(period Period, index uint64) *ompb.UndoStep {
	if period.Version == nil {
		return nil
	}
	step := p.restoreStep(period, index)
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
	if first, user := p.appendAfter(period, index, ""); first != 0 && period.Removal == nil {
		step.RemovedNs = period.Version.ModifiedNs
		step.RemovedBy = user
	}
	step.Restore.AtIndex = index
	step.Version = p.Truncated(period.End, index)
	return step
}
