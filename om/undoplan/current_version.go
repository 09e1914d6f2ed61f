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
	case p.Purpose == BringBack && p.OnlyDeleted && !p.wasDeleted():
		return nil
	case p.Purpose == BringBack:
		return p.bringBack()
	case p.Purpose == MakeExact:
		return p.makeExact()
	}
	return p.refill()
}

// wasDeleted reports whether a current version of the key was deleted after Undo.At.
func (p *planner) wasDeleted() bool {
	for e := range p.events {
		if e.kind == removed && !e.period.Removal.GetOverwritten() {
			return true
		}
	}
	return false
}

// bringBack restores the version that the key had. A key that was created later and is deleted gets its last version.
func (p *planner) bringBack() *ompb.UndoStep {
	switch want := p.periodAt(p.to); {
	case want.Version.SameVersion(p.Current) && !p.hiddenAtTarget(p.to): // appends stay
	case p.hasReturnedFurther(want.Version):
		p.warn(undowarning.RestoredEarlier)
		return p.keepOnTop()
	case want.Version != nil:
		return p.returnTo(want, p.to)
	case p.Current == nil:
		return p.returnTo(p.lastUpload(present), present)
	case p.periodAt(p.Current.CurrentSince-1).Version != nil:
		p.warn(undowarning.Newer)
	}
	return nil
}

// hasReturnedFurther reports whether another undo has given the key an earlier state than want, after the selected
// changes of Undo.By. That state stays, so that the undo of a later accident does not bring back earlier damage.
func (p *planner) hasReturnedFurther(want *ompb.KeyInfo) bool {
	return want != nil && !want.SameObject(p.Current) && p.hasRestoredOldObject() && !p.wasShownLater()
}

// hasRestoredOldObject reports whether an undo after the changes of Undo.By has restored an object from before them.
func (p *planner) hasRestoredOldObject() bool {
	cur := p.Current
	return p.By != "" && cur.GetByUndo() && cur.CurrentSince > p.Until && cur.WrittenIndex <= p.to
}

// wasShownLater reports whether the key has shown its current object after Undo.Until without the help of an undo. The
// age of the object does not tell, because the erasure of a version uncovers an older one.
func (p *planner) wasShownLater() bool {
	return slices.ContainsFunc(p.removedFrom(Position{Index: p.Until + 1}), func(end Position) bool {
		period := p.Period(end)
		v := period.Version
		return !period.isEmpty() && v.SameObject(p.Current) && (!v.ByUndo || v.CurrentSince <= p.Until)
	})
}

// keepOnTop returns a step that copies the current object above the erased versions that return, or nil if none of
// those versions would hide the object.
func (p *planner) keepOnTop() *ompb.UndoStep {
	for _, end := range p.Removed {
		period := p.Period(end)
		if p.Versioned && p.DeletedID == 0 && orderOf(p.Current).older(orderOf(period.Version)) && p.returns(period) {
			step := p.restoreStep(Period{Version: p.Current, Removal: period.Removal}, present)
			step.Restore.OnlyContent = true
			return step
		}
	}
	return nil
}

// makeExact restores the content that the key had, or deletes the key if it is known to be new.
func (p *planner) makeExact() *ompb.UndoStep {
	cur := p.Current
	switch want := p.periodAt(p.to); {
	case p.wasWrittenLater():
		return nil
	case want.Version != nil:
		return p.returnTo(want, p.to)
	case cur == nil:
		return nil
	case p.Incomplete && p.By == "": // the key may have had a version that is gone
		return nil
	case p.Incomplete && cur.WrittenIndex <= p.to: // cur is a rename or a copy, and its source may be gone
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

// wasWrittenLater reports whether the key has got another object after Undo.Until. Undos that cancel each other do not
// count, so that several undos can be taken back in turn.
func (p *planner) wasWrittenLater() bool {
	cur := p.Current
	if max(cur.GetCurrentSince(), cur.GetGeneration()) <= p.Until {
		return false
	}
	then := p.periodAt(p.Until).Version
	return !cur.ByUndo || !cur.SameObject(then) || then.Generation > p.Until // the last means an append
}

// refill restores a key of a deleted bucket, unless the present bucket has an object of its own there.
func (p *planner) refill() *ompb.UndoStep {
	if p.Purpose == Refill && (p.Current == nil || p.wasRefilled()) {
		return p.bringBack()
	}
	if cur := p.Current; cur != nil {
		// Equal ETags would prove nothing, because the writer of a copy can choose the ETag.
		if p.DeletedID != 0 && !cur.SameObject(p.periodAfter(p.At).Version) &&
			!cur.SameObject(p.lastUpload(present).Version) {
			p.warn(undowarning.Taken)
		}
		return nil
	}
	step := p.returnTo(p.lastUpload(present), present)
	if step != nil && p.DeletedBy != "" && step.RemovedBy != p.DeletedBy {
		p.warn(undowarning.DeletedByOther)
	}
	return step
}

// wasRefilled reports whether the current version is a copy of one that the deleted bucket had at or after Undo.At.
func (p *planner) wasRefilled() bool {
	isSource := func(end Position) bool { return p.Current.SameObject(p.Period(end).Version) }
	return slices.ContainsFunc(p.Removed, isSource)
}

// lastUpload returns the last period of a deleted key up to a raft index. The period has no version if the key was
// deleted by an administrator's undo or by a user other than Undo.By. An old version is skipped if it became current
// only because newer versions were deleted.
func (p *planner) lastUpload(until uint64) Period {
	for _, end := range slices.Backward(p.Removed) {
		period := p.Period(end)
		switch v, r := period.Version, period.Removal; {
		case period.isEmpty() || end.Index > until:
		case r.GetByUndo() && r.GetUnlisted() && p.Purpose == BringBack, !p.selects(r.GetUser()):
			return Period{}
		case v.ByUndo || v.CurrentSince == v.AddedIndex || v.CurrentSince <= p.Existed:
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
	return p.Current.GetCurrentSince() > index && !p.Current.ByUndo && p.TargetKeepsVersions()
}

// restoreStep returns the step that brings back the version of a period as it was at a raft index.
func (p *planner) restoreStep(period Period, index uint64) *ompb.UndoStep {
	step := &ompb.UndoStep{
		Restore: &ompb.KeyToRestore{
			Key: p.Name, RemovedIndex: period.End.Index, RemovedOrdinal: period.End.Ordinal, DeletedId: p.DeletedID,
		},
		Version: period.Version, RemovedNs: period.Removal.GetTimeNs(), RemovedBy: period.Removal.GetUser(),
	}
	if period.Version.Generation <= index {
		return step
	}
	if first, user := p.appendAfter(period, index, ""); first != 0 && period.Removal == nil {
		step.RemovedNs, step.RemovedBy = period.Version.ModifiedNs, user
	}
	step.Restore.AtIndex, step.Version = index, p.Truncated(period.End, index)
	return step
}
