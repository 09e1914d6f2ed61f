package undoplan

import (
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/s3rules/identity"
	"github.com/mini-ozone/mini-ozone/internal/undowarning"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func (p *planner) warn(kind undowarning.Kind) { p.warnings = append(p.warnings, kind) }

// addWarnings adds the warnings that do not depend on how the steps were chosen. current is the step for the current
// version, or nil.
func (p *planner) addWarnings(current *ompb.UndoStep) {
	if p.By != "" {
		p.warnOfOtherUsers()
	}
	// An object that comes back, although the key had none at the point in time, may be a temporary file.
	bringsBack := current != nil && p.Purpose == BringBack
	if bringsBack && p.periodAt(p.toIndex).Version == nil {
		p.warn(undowarning.ShortLived)
	}
	// An object may end up visible only because its delete marker was erased.
	if p.Versioned && p.endsUncovered(current) {
		p.warn(undowarning.Uncovered)
	}
	// An undo for one user leaves out what lifecycle rules have deleted, although that user may have caused it.
	skipsExpirations := !p.selects(ompb.LifecycleActor) && p.DeletedID == 0
	if skipsExpirations && p.lostObjectToLifecycle() {
		p.warn(undowarning.Expired)
	}
	// An undo reverts neither tags nor ACLs, so it warns if they have changed ("relabelled").
	v := current.GetVersion()
	if p.stored.relabelled || p.isRelabelled(v) {
		p.warn(undowarning.Relabelled)
	}
	restoresRelabelled := p.isRelabelled(v) && !current.Restore.Delete
	if restoresRelabelled && IsPublicACL(v.GetAcl()) {
		p.warn(undowarning.Published)
	}
}

// warnOfOtherUsers adds a warning if an undo for one user leaves changes of other users in the key.
func (p *planner) warnOfOtherUsers() {
	exactUntilNow := p.Purpose == MakeExact && p.Until == present
	switch {
	case p.DeletedID == 0 && p.wasChangedSince(p.At):
		// What the user has removed stays away, because somebody else has changed the key afterwards.
		p.warn(undowarning.ChangedSince)
	case p.wasChangedByBoth():
		// Both have changed the key, and it returns only to the other user's change.
		p.warn(undowarning.Shared)
	case exactUntilNow && p.wasLastChangedByOther():
		// The last change stays, although the attacker may have made it under another name.
		p.warn(undowarning.OfOthers)
	}
}

// endsUncovered reports whether the key shows an object after the undo only because a delete marker was erased.
func (p *planner) endsUncovered(current *ompb.UndoStep) bool {
	if current == nil {
		return p.staysUncovered()
	}
	return p.restoresUncovered(current)
}

// IsPublicACL reports whether an ACL, which may be nil, grants something to everybody or to all signed callers.
func IsPublicACL(acl *ompb.ACL) bool {
	for _, grant := range acl.GetGrants() {
		if grant.GetUri() == identity.AllUsers || grant.GetUri() == identity.AuthenticatedUsers {
			return true
		}
	}
	return false
}

// restoresUncovered reports whether a step restores an object that had been deleted before a wipe. That happens if
// Undo.By has first erased the delete marker, which made the object current, and has then erased the object too.
func (p *planner) restoresUncovered(step *ompb.UndoStep) bool {
	// A step without a RemovedIndex restores no past version.
	if step.Restore.RemovedIndex == 0 || p.By == "" {
		return false
	}
	period := p.Period(Position{step.Restore.RemovedIndex, step.Restore.RemovedOrdinal})
	v := period.Version
	if !p.isSelectedErasure(period) {
		return false
	}
	// A version that became current later than it was added was uncovered by the removal of something newer.
	uncoveredByUser := v.AddedIndex < v.CurrentSince && p.isLimitedTo(v.MadeCurrentBy())
	return uncoveredByUser && p.LostMarkerAt(v.CurrentSince)
}

// staysUncovered reports whether a delete marker that a client has erased stays away, because it would hide an object.
func (p *planner) staysUncovered() bool {
	return slices.ContainsFunc(p.Removed, func(end Position) bool {
		period := p.Period(end)
		if !p.isSelectedErasure(period) || period.Removal.ByUndo {
			return false
		}
		return p.belongsToRestoredState(period.Version) && p.wouldHide(period.Version)
	})
}

// wasLastChangedByOther reports whether the key's latest change is neither an undo nor by Undo.By. An attacker may have
// made that change with a role, with a new user, or anonymously.
func (p *planner) wasLastChangedByOther() bool {
	for e := range p.events {
		byClient := !e.byUndo && e.actor != ompb.LifecycleActor
		return byClient && !p.isLimitedTo(e.actor) // the first event is the latest
	}
	return false
}

// wasChangedSince reports whether another user's change blocks the undo of a removal by Undo.By. For example, alice
// deletes a key, and then bob writes it. An undo of alice's changes keeps bob's object, so the deleted one stays away.
// The function examines the first removal by Undo.By after a raft index.
func (p *planner) wasChangedSince(after uint64) bool {
	var first event   // the earliest selected removal
	var undos []event // the latest first
	for e := range p.events {
		if p.isSelectedRemoval(e) && e.index > after {
			first = e
		} else if e.kind == written && e.byUndo {
			undos = append(undos, e)
		}
	}
	isUndoneNow := p.hasChanged() && p.firstChange <= first.index
	if first.index == 0 || isUndoneNow {
		return false
	}
	// This undo does not reach that removal. That is harmless only if an earlier undo has brought the object back, or
	// the one from Undo.At. Search for such an undo, from the latest backwards. oldest is the raft index at which the
	// oldest object was written that the undos so far have restored.
	oldest := uint64(present)
	for i, e := range undos {
		if e.index < first.index {
			break
		}
		v := e.period.Version
		if v.SameObject(first.period.Version) || v.SameObject(p.periodAt(p.At).Version) {
			if oldest < e.index { // a later undo has reverted this one
				return true
			}
			// What has followed the key's latest undo is ordinary work. After an earlier undo, the next removal
			// decides.
			isLatestUndo := i == 0
			return !isLatestUndo && p.wasChangedSince(e.index)
		}
		oldest = min(oldest, v.WrittenIndex)
	}
	return true
}

// isSelectedRemoval reports whether an event is a deletion or overwrite that the undo for Undo.By is meant to revert.
func (p *planner) isSelectedRemoval(e event) bool {
	isLoss := e.kind == removed && !e.byUndo
	selected := p.isLimitedTo(e.actor) && e.index <= p.Until
	if !isLoss || !selected {
		return false
	}
	_, staysAway := p.removedWorkFile(e.period.Removal, e.period.Version)
	return !staysAway && !e.period.isUnfilledNewFile()
}

// wasChangedByBoth reports whether both Undo.By and another user have changed the key, which then keeps the other
// user's change. An attacker can cause that with a second identity. The creation of a new key does not count.
func (p *planner) wasChangedByBoth() bool {
	ofUser := p.firstChange != 0
	ofOther := false
	for e := range p.events {
		if e.index > p.Until || e.kind == appended {
			continue
		}
		isRestored := e.kind == written && e.period.Version.ByUndo
		if e.byUndo || isRestored {
			continue
		}
		if p.isLimitedTo(e.actor) {
			ofUser = true
		} else {
			ofOther = true
		}
		// The events come latest first. Only a removal proves that the key existed before the changes of both users.
		ofBoth := ofUser && ofOther
		if ofBoth && e.kind == removed {
			return true
		}
	}
	return false
}

// lostObjectToLifecycle reports whether lifecycle rules have deleted an object that could be restored. To find out, it
// plans an undo for all users. Undo.By may have caused the deletion with a rule, a tag or a new version, but the
// history cannot tell.
func (p *planner) lostObjectToLifecycle() bool {
	byRules := func(end Position) bool { return p.Period(end).Removal.GetUser() == ompb.LifecycleActor }
	if !slices.ContainsFunc(p.Removed, byRules) {
		return false
	}
	ofAll := p.Undo
	ofAll.By = ""
	ofAll.Purpose = BringBack
	for _, step := range Plan(ofAll, p.Key, Cursor{}).Steps {
		if step.RemovedBy == ompb.LifecycleActor && !step.Version.DeleteMarker {
			return true
		}
	}
	return false
}

// isRelabelled reports whether v, which may be nil, existed at Undo.At and has had its tags or ACL changed since.
func (p *planner) isRelabelled(v *ompb.KeyInfo) bool {
	return v.GetRelabelledIndex() > p.At && v.WrittenIndex <= p.At
}
