package undoplan

import (
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/s3rules/identity"
	"github.com/mini-ozone/mini-ozone/internal/undowarning"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func (p *planner) warn(kind undowarning.Kind) { p.warnings = append(p.warnings, kind) }

// addWarnings warns of results of the undo that may surprise the operator. currentStep is the step that changes the
// key's current version, or nil.
func (p *planner) addWarnings(currentStep *ompb.UndoStep) {
	if p.By != "" { // only one user's changes are undone
		p.warnOfOtherUsers()
	}
	if p.restoresShortLived(currentStep) {
		p.warn(undowarning.ShortLived)
	}
	// A deleted object may end up visible only because its delete marker was erased.
	if p.Versioned && p.endsUncovered(currentStep) {
		p.warn(undowarning.Uncovered)
	}
	p.warnOfExpiration()
	p.warnOfChangedLabels(currentStep)
}

// restoresShortLived reports whether a step, which may be nil, brings back an object that was both created and deleted
// after the state that the undo restores. Such an object may be a temporary file.
func (p *planner) restoresShortLived(step *ompb.UndoStep) bool {
	if step == nil || p.Purpose != BringBack {
		return false
	}
	existedThen := p.currentAt(p.restoreIndex).Version != nil
	return !existedThen
}

// warnOfExpiration warns if an undo of one user's changes leaves out an object that lifecycle rules have deleted. That
// user may have caused the deletion with a rule, a tag or a new version, but the history cannot tell. The warning is
// only for undos within a bucket's own history.
func (p *planner) warnOfExpiration() {
	revertsExpirations := p.selects(ompb.LifecycleActor)
	if revertsExpirations || p.restoresDeletedBucket() {
		return
	}
	if p.lostObjectToLifecycle() {
		p.warn(undowarning.Expired)
	}
}

// warnOfChangedLabels warns if a version was relabelled, meaning that its tags or its ACL were changed after the undo's
// point in time. An undo does not revert such changes. currentStep may be nil.
func (p *planner) warnOfChangedLabels(currentStep *ompb.UndoStep) {
	inKeptVersion := p.stored.relabelled // one of the versions that the key has now, and keeps
	inStepVersion := currentStep != nil && p.isRelabelled(currentStep.Version)
	if inKeptVersion || inStepVersion {
		p.warn(undowarning.Relabelled)
	}

	// Restoring a version with a changed ACL may publish an object that used to be private.
	restoresRelabelled := inStepVersion && !currentStep.Restore.Delete
	if restoresRelabelled && IsPublicACL(currentStep.Version.GetAcl()) {
		p.warn(undowarning.Published)
	}
}

// warnOfOtherUsers warns if an undo of one user's changes cannot fully restore the key, because the changes of other
// users are kept. It adds only the first warning that applies. In the examples, the undo is for alice.
func (p *planner) warnOfOtherUsers() {
	exactUntilNow := p.Purpose == MakeExact && p.Until == afterAllChanges
	switch {
	case !p.restoresDeletedBucket() && p.leavesRemovalUnreverted(p.At):
		// alice deleted an object, and then bob wrote the key. The deleted object is not restored. (The restore of a
		// deleted bucket has its own warning for an occupied key.)
		p.warn(undowarning.ChangedSince)
	case p.wasChangedByBoth():
		// bob overwrote the key, and then alice did. The key goes back to bob's version, not to the original.
		p.warn(undowarning.Shared)
	case exactUntilNow && p.wasLastChangedByOther():
		// bob made the last change, which is kept. But if alice is an attacker, bob may be her second identity.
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

// restoresUncovered reports whether a step, in an undo of one user's changes, revives an object that had already been
// deleted before that user came along. This happens if the user erases a key's versions by id, newest first:
//
//  1. The user erases the delete marker, which uncovers the object below it, making it current.
//  2. The user erases the object too, which now looks like the loss of a live object.
func (p *planner) restoresUncovered(step *ompb.UndoStep) bool {
	restoresFromHistory := step.Restore.RemovedIndex != 0
	isForOneUser := p.By != ""
	if !restoresFromHistory || !isForOneUser {
		return false
	}

	// Has the user erased the object (2)?
	record := p.Period(Position{step.Restore.RemovedIndex, step.Restore.RemovedOrdinal})
	if !p.isSelectedErasure(record) {
		return false
	}

	// Has the user uncovered it (1)? Then it became current later than it was added, just as a marker was erased.
	object := record.Version
	wasUncovered := object.AddedIndex < object.CurrentSince
	uncoveredByUser := wasUncovered && p.isNamedUser(object.MadeCurrentBy())
	return uncoveredByUser && p.LostMarkerAt(object.CurrentSince)
}

// staysUncovered reports whether an object that was once deleted remains visible after the undo.
//
// A client uncovers a deleted object by erasing its delete marker, that is, by deleting the marker's version id. The
// undo normally puts erased versions back. But it leaves out a marker that would hide an object which the key has to
// keep. staysUncovered searches the key's history for such a marker.
func (p *planner) staysUncovered() bool {
	for _, position := range p.Removed {
		record := p.Period(position)
		// Only clients' erasures that this undo covers are of interest, not the work of earlier undos.
		if !p.isSelectedErasure(record) || record.Removal.ByUndo {
			continue
		}
		shouldComeBack := p.belongsToRestoredState(record.Version)
		if shouldComeBack && p.wouldHide(record.Version) {
			return true
		}
	}
	return false
}

// wasLastChangedByOther reports whether the key's latest change is neither an undo nor by Undo.By. An attacker may have
// made that change with a role, with a new user, or anonymously.
func (p *planner) wasLastChangedByOther() bool {
	for e := range p.events {
		byClient := !e.byUndo && e.actor != ompb.LifecycleActor
		return byClient && !p.isNamedUser(e.actor) // the first event is the latest
	}
	return false
}

// leavesRemovalUnreverted reports whether an undo of one user's changes fails to restore an object that this user has
// removed. For example, alice deletes a key, and then bob writes it. An undo of alice's changes keeps bob's object, so
// the deleted object stays lost. The search begins with the user's first removal after the given raft index.
func (p *planner) leavesRemovalUnreverted(after uint64) bool {
	removal, undoWrites := p.firstRemovalAndUndoWrites(after)
	if removal.index == 0 { // the user has removed nothing
		return false
	}
	revertedByThisUndo := p.hasChangeToUndo() && p.firstChange <= removal.index
	if revertedByThisUndo {
		return false
	}

	// This undo does not reach back to the removal, so the object is lost unless a previous undo has repaired that.
	repair, found := p.findLastingRepair(removal, undoWrites)
	if !found {
		return true
	}
	if isLatestUndo := repair == 0; isLatestUndo {
		return false // the changes since the key's latest undo count as ordinary work
	}
	// Further undos have followed, so the user may have removed the object again. Examine the next removal.
	return p.leavesRemovalUnreverted(undoWrites[repair].index)
}

// firstRemovalAndUndoWrites scans the key's events. It returns the earliest removal after a raft index that the undo is
// meant to revert, or the zero event. It also returns all writes by previous undos, the latest first.
func (p *planner) firstRemovalAndUndoWrites(after uint64) (removal event, undoWrites []event) {
	for change := range p.events {
		if p.isSelectedRemoval(change) && change.index > after {
			removal = change // events come latest first, so the earliest match remains
		} else if change.kind == written && change.byUndo {
			undoWrites = append(undoWrites, change)
		}
	}
	return removal, undoWrites
}

// findLastingRepair finds the latest undo that has made up for a removal, by restoring either the removed object or the
// object that the key had at p.At. undoWrites are the writes of previous undos, the latest first, and the result is a
// position in that slice. found is false if there is no such repair, or if another undo has reverted it.
func (p *planner) findLastingRepair(removal event, undoWrites []event) (position int, found bool) {
	for i, write := range undoWrites {
		if write.index < removal.index {
			break
		}
		restored := write.period.Version
		isRepair := restored.SameObject(removal.period.Version) || restored.SameObject(p.currentAt(p.At).Version)
		if !isRepair {
			continue
		}

		// A later undo has reverted the repair if it went back to an object that was written before the repair.
		for _, later := range undoWrites[:i] {
			if later.period.Version.WrittenIndex < write.index {
				return 0, false
			}
		}
		return i, true
	}
	return 0, false
}

// isSelectedRemoval reports whether a change is a deletion or overwrite that an undo of one user's changes is meant to
// revert.
func (p *planner) isSelectedRemoval(change event) bool {
	if change.kind != removed || change.byUndo {
		return false
	}
	if !p.isNamedUser(change.actor) || change.index > p.Until {
		return false
	}

	// Work files, such as locks, would disturb their program if they came back, so the undo skips them on purpose.
	if _, leaveDeleted := p.removedWorkFile(change.period.Removal, change.period.Version); leaveDeleted {
		return false
	}
	// File system mounts create a file as an empty object, and then overwrite it with the content. That loses nothing.
	return !change.period.isUnfilledNewFile()
}

// wasChangedByBoth reports whether an existing key was changed both by the user named in the undo and by another user.
// The undo then keeps the other user's change, which an attacker can exploit with a second identity.
func (p *planner) wasChangedByBoth() bool {
	// If the undo has found a change to revert, that change is the named user's. This also accounts for that user's
	// appends, so the loop looks only at writes and removals.
	byNamedUser := p.firstChange != 0
	byOtherUser := false
	for change := range p.events { // the latest first
		if change.index > p.Until || change.kind == appended {
			continue
		}
		if change.resultsFromUndo() {
			continue // previous undos count as no user's change
		}
		if p.isNamedUser(change.actor) {
			byNamedUser = true
		} else {
			byOtherUser = true
		}

		// A write may merely have created the key, which does not count. An overwrite comes with a removal event for
		// the old object, so wait for a removal before answering.
		byBoth := byNamedUser && byOtherUser
		if byBoth && change.kind == removed {
			return true
		}
	}
	return false
}

// resultsFromUndo reports whether an undo has caused the event. That is broader than e.byUndo, which is false if an
// undo has made another user's imported version current.
func (e event) resultsFromUndo() bool {
	madeCurrentByUndo := e.kind == written && e.period.Version.ByUndo
	return e.byUndo || madeCurrentByUndo
}

// lostObjectToLifecycle reports whether lifecycle rules have deleted an object of this key that an undo of all users'
// changes would restore.
func (p *planner) lostObjectToLifecycle() bool {
	// Save the work of a second plan if lifecycle rules have removed nothing.
	byLifecycle := func(position Position) bool { return p.Period(position).Removal.GetUser() == ompb.LifecycleActor }
	if !slices.ContainsFunc(p.Removed, byLifecycle) {
		return false
	}

	forAllUsers := p.Undo
	forAllUsers.By = ""
	forAllUsers.Purpose = BringBack
	for _, step := range Plan(forAllUsers, p.Key, Cursor{}).Steps {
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
