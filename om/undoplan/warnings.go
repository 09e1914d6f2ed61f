package undoplan

import (
	"github.com/mini-ozone/mini-ozone/internal/undowarning"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func (p *planner) warn(kind undowarning.Kind) { p.warnings = append(p.warnings, kind) }

// addWarnings warns of results of the undo that may surprise the operator. currentStep is the step that changes the
// key's current version, or nil.
func (p *planner) addWarnings(currentStep *ompb.UndoStep) {
	if p.NamedUser != "" { // only one user's changes are undone
		p.warnOfOtherUsers()
	}
	if p.restoresShortLived(currentStep) { // created and deleted since the point in time, so perhaps a temporary file
		p.warn(undowarning.ShortLived)
	}
	// A deleted object may end up visible only because its delete marker was erased.
	if p.Versioned && p.endsUncovered(currentStep) {
		p.warn(undowarning.DeleteMarkerErased)
	}
	p.warnOfExpiration()
	p.warnOfChangedTagsOrACL(currentStep)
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

// warnOfExpiration warns if the key has lost an object to lifecycle rules, and the undo does not bring it back.
//
// An undo of one user's changes does not cover expirations. Yet that user may have caused them, with a rule, a tag or a
// new version. The history cannot tell, so the operator has to check.
func (p *planner) warnOfExpiration() {
	if p.undoesChangesOf(ompb.LifecycleActor) {
		return // expired objects come back
	}
	if p.restoresFromDeletedBucket() {
		return // the history is that of a deleted bucket, so it does not tell what has expired in this bucket
	}
	if p.lostObjectToLifecycle() {
		p.warn(undowarning.Expired)
	}
}

// warnOfChangedTagsOrACL warns if a version was "relabelled": its tags or its ACL have changed since the undo's point
// in time. An undo does not revert such changes.
//
// step is nil if the key keeps its current version. Otherwise it either restores step.Version, or deletes it.
func (p *planner) warnOfChangedTagsOrACL(step *ompb.UndoStep) {
	// Every undo checks the version of the step. Only an exact undo has also checked the versions that stay in the
	// bucket, with the result in p.stored.keepsRelabelled.
	stepHasRelabelled := step != nil && p.isRelabelled(step.Version)
	if stepHasRelabelled || p.stored.keepsRelabelled {
		p.warn(undowarning.Relabelled)
	}

	// Restoring a version with a changed ACL may publish an object that used to be private.
	if step == nil || step.Restore.Delete || !IsPublishedAfter(step.Version, p.FromIndex, p.ACLsSince) {
		return
	}
	if p.KeepsPrivate {
		p.warn(undowarning.RestoredPrivate)
	} else {
		p.warn(undowarning.RestoredWithPublicACL)
	}
}

// warnOfOtherUsers warns if an undo of one user's changes cannot fully restore the key, because the changes of other
// users are kept. It adds only the first warning that applies. In the examples, the undo is for alice.
func (p *planner) warnOfOtherUsers() {
	// With --exact and no end time, the operator expects that no trace of alice remains. Other undos keep newer objects
	// anyway, so a remaining change is no surprise there.
	hasEndTime := p.UntilIndex != afterAllChanges
	expectsNoTrace := p.Purpose == MakeExact && !hasEndTime
	switch {
	case !p.restoresFromDeletedBucket() && p.leavesRemovalUnreverted(p.FromIndex):
		// alice deleted an object, and then bob wrote the key. The deleted object is not restored. (The restore of a
		// deleted bucket has its own warning for an occupied key.)
		p.warn(undowarning.ChangedSinceByOthers)
	case p.wasChangedByBoth():
		// bob overwrote the key, and then alice did. The key goes back to bob's version, not to the original.
		p.warn(undowarning.ChangedBySeveralUsers)
	case expectsNoTrace && p.wasLastChangedByOther():
		// bob made the last change, which is kept. But if alice is an attacker, bob may be her second identity.
		p.warn(undowarning.ChangedUnderOtherNames)
	}
}

// endsUncovered reports whether the key shows an object after the undo only because a delete marker was erased.
func (p *planner) endsUncovered(current *ompb.UndoStep) bool {
	if current == nil {
		return p.staysUncovered()
	}
	return p.revivesDeletedObject(current)
}

// revivesDeletedObject reports whether a step, in an undo of one user's changes, brings back an object that was already
// deleted before those changes. For example:
//
//  1. bob deletes a key, which hides its object behind a delete marker.
//  2. alice erases the marker (deletes it by version id), so the object is current again.
//  3. alice erases the object too. To an undo of her changes, this looks like the loss of live data.
func (p *planner) revivesDeletedObject(step *ompb.UndoStep) bool {
	restoresFromHistory := step.Restore.RemovedIndex != 0
	if !restoresFromHistory || p.NamedUser == "" {
		return false
	}
	record := p.recordAt(Position{step.Restore.RemovedIndex, step.Restore.RemovedOrdinal})
	userErasedObject := p.isErasureToUndo(record)
	return userErasedObject && p.userErasedMarkerAbove(record.Version)
}

// userErasedMarkerAbove reports whether an object became current because p.NamedUser erased the delete marker that had
// hidden it.
func (p *planner) userErasedMarkerAbove(object *ompb.KeyInfo) bool {
	wasUncovered := object.AddedIndex < object.CurrentSince // an upload is current as soon as it is added
	if !wasUncovered || !p.isNamedUser(object.MadeCurrentBy()) {
		return false
	}
	// What the user removed at that raft index may also have been a newer object, rather than a marker.
	return p.LostMarkerAt(object.CurrentSince)
}

// staysUncovered reports whether an object that was once deleted remains visible after the undo.
//
// A client can revive a deleted object by erasing its delete marker, that is, by deleting the marker by version id. An
// ordinary undo does not put that marker back, because it promises never to hide a visible ("protected") object.
func (p *planner) staysUncovered() bool {
	for record := range p.historyOldestFirst {
		// If an earlier undo has erased the marker, the object is meant to be visible.
		if !p.isErasureToUndo(record) || record.Removal.ByUndo {
			continue
		}
		// Look for a marker that the undo would restore, if the marker did not hide the visible object.
		if p.belongsToRestoredState(record.Version) && p.isMarkerAboveProtectedObject(record.Version) {
			return true
		}
	}
	return false
}

// wasLastChangedByOther reports whether the key's latest change is neither an undo nor by Undo.NamedUser. An attacker
// may have made that change with a role, with a new user, or anonymously.
func (p *planner) wasLastChangedByOther() bool {
	for e := range p.events {
		byClient := !e.byUndo && e.actor != ompb.LifecycleActor
		return byClient && !p.isNamedUser(e.actor) // the first event is the latest
	}
	return false
}

// leavesRemovalUnreverted reports whether an undo of one user's changes fails to restore an object that this user has
// removed after a raft index. For example, alice deletes a key, and then bob writes it. An undo of alice's changes
// keeps bob's object, so the deleted object stays lost.
func (p *planner) leavesRemovalUnreverted(afterIndex uint64) bool {
	history := p.summarizeRemovals(afterIndex)
	removal := history.firstRemoval
	if removal.index == 0 { // the user has removed nothing
		return false
	}
	revertedByThisUndo := p.hasChangeToUndo() && p.firstUndoneIndex <= removal.index
	if revertedByThisUndo {
		return false
	}

	// This undo does not reach back to the removal. The object is therefore lost, unless a previous undo (the "repair")
	// has restored it, and no later undo has reverted that repair.
	repair, laterUndos, found := p.findRepair(removal, history.undoWrites)
	if !found || isRepairReverted(repair, laterUndos) {
		return true
	}

	// The first removal has been repaired. If the key has needed no undo since, the matter is settled.
	if len(laterUndos) == 0 {
		return false
	}
	// Somebody has had to restore the key again, so the user may have removed another object after the repair.
	return p.leavesRemovalUnreverted(repair.index)
}

// removalSummary is the result of summarizeRemovals.
type removalSummary struct {
	firstRemoval event   // zero if there is none
	undoWrites   []event // in which previous undos made a version current, the latest first
}

// summarizeRemovals gathers what is needed to tell whether an object that p.NamedUser has removed is still lost: the
// user's first removal after afterIndex, and the writes of previous undos, which may have restored the object. It finds
// both in one pass, because a key can have millions of versions.
func (p *planner) summarizeRemovals(afterIndex uint64) (summary removalSummary) {
	for change := range p.events {
		switch {
		case p.isRemovalToUndo(change) && change.index > afterIndex:
			summary.firstRemoval = change // events come latest first, so the earliest match remains
		case change.kind == becameCurrent && change.byUndo:
			summary.undoWrites = append(summary.undoWrites, change)
		}
	}
	return summary
}

// findRepair finds the latest undo that has made up for a removal. undoWrites are the writes of previous undos, the
// latest first. laterUndos are those of them that came after the repair.
func (p *planner) findRepair(removal event, undoWrites []event) (repair event, laterUndos []event, found bool) {
	for i, write := range undoWrites {
		if write.index < removal.index {
			break // this write and the remaining ones came before the removal
		}
		// A repair restores either the removed object, or the object from before all undone changes.
		restored := write.record.Version
		if restored.SameObject(removal.record.Version) || restored.SameObject(p.currentAt(p.FromIndex).Version) {
			return write, undoWrites[:i], true
		}
	}
	return event{}, nil, false
}

// isRepairReverted reports whether the restore of a lost object was later taken back. repair is the write with which an
// undo restored the object. laterUndos are the writes of subsequent undos, each of which restored another object.
func isRepairReverted(repair event, laterUndos []event) bool {
	for _, undo := range laterUndos {
		// Suppose the repair replaced the bad v2 with v1. An undo that brings back v2, which predates the repair,
		// reverts the repair. An undo that brings back v3, uploaded after the repair, merely recovers newer work.
		if uploadIndex := undo.record.Version.WrittenIndex; uploadIndex < repair.index {
			return true
		}
	}
	return false
}

// isRemovalToUndo reports whether a change is a deletion or overwrite that an undo of one user's changes is meant to
// revert.
func (p *planner) isRemovalToUndo(change event) bool {
	if change.kind != removed || change.byUndo {
		return false
	}
	isAfterUndonePeriod := change.index > p.UntilIndex
	if !p.isNamedUser(change.actor) || isAfterUndonePeriod {
		return false
	}

	// Work files, such as locks, would disturb their program if they came back, so the undo skips them on purpose.
	if _, leaveDeleted := p.removedWorkFile(change.record.Removal, change.record.Version); leaveDeleted {
		return false
	}
	// File system mounts create a file as an empty object, and then overwrite it with the content. That loses nothing.
	return !change.record.isUnfilledNewFile()
}

// wasChangedByBoth reports whether both p.NamedUser and another user have changed the key within the undo's time range.
// Undoing the changes of p.NamedUser is then not enough to get the original object back.
//
// Creating the key does not count as a change: if bob creates it and alice deletes it, the result is false.
func (p *planner) wasChangedByBoth() bool {
	undoesAnyChange := p.firstUndoneIndex != 0
	byNamedUser := undoesAnyChange // even if the loop skips that change
	byOtherUser := false
	for change := range p.events { // back in time
		if change.index > p.UntilIndex || change.resultsFromUndo() {
			continue // only the users' own changes in the undo's time range matter
		}
		if change.kind == appended {
			continue // an append replaces nobody's object
		}
		if p.isNamedUser(change.actor) {
			byNamedUser = true
		} else {
			byOtherUser = true
		}

		// A write alone may be the creation of the key, so do not answer yet. If the write was an overwrite, the loop
		// comes to the removal of the previous object next, and answers there.
		keyExistedBefore := change.kind == removed
		byBoth := byNamedUser && byOtherUser
		if byBoth && keyExistedBefore {
			return true
		}
	}
	return false
}

// resultsFromUndo reports whether an undo has caused the event. That is broader than e.byUndo, which is false if an
// undo has made another user's imported version current.
func (e event) resultsFromUndo() bool {
	madeCurrentByUndo := e.kind == becameCurrent && e.record.Version.ByUndo
	return e.byUndo || madeCurrentByUndo
}

// lostObjectToLifecycle reports whether lifecycle rules have deleted an object that a wider undo could restore. It
// finds out by planning a second undo of the key, which is not limited to one user.
func (p *planner) lostObjectToLifecycle() bool {
	if !p.hasRemovalBy(ompb.LifecycleActor) {
		return false // saves the work of the second plan
	}

	wider := p.Undo
	wider.NamedUser = anyUser
	wider.Purpose = BringBack // so that every step restores something, and none deletes
	for _, step := range Plan(wider, p.Key, Cursor{}).Steps {
		if step.RemovedBy == ompb.LifecycleActor && !step.Version.DeleteMarker {
			return true
		}
	}
	return false
}

// hasRemovalBy reports whether an actor has removed any of the versions in the key's history.
func (k *Key) hasRemovalBy(actor string) bool {
	for record := range k.historyOldestFirst {
		if record.Removal.GetUser() == actor {
			return true
		}
	}
	return false
}

// isRelabelled reports whether v, which may be nil, existed at Undo.FromIndex and has had its tags or ACL changed
// since.
func (p *planner) isRelabelled(v *ompb.KeyInfo) bool {
	return v.GetRelabelledIndex() > p.FromIndex && v.WrittenIndex <= p.FromIndex
}
