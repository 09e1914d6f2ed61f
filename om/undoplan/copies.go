package undoplan

import (
	"iter"
	"slices"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// The writer of a copy from another store chooses its date and its id, so the copy can pose as any version
// of its key. An exact undo therefore moves the copies that arrived after its point in time to the history.

// storedVersions summarizes the versions that a key has now. It is empty unless the undo is exact.
type storedVersions struct {
	copies          []Order       // of the versions that the undo removes, the oldest first
	newestRemaining *ompb.KeyInfo // the head of the newest version that is not in copies, or nil
	keepsRelabelled bool          // see isRelabelled
}

// summarizeVersions divides the key's versions into the copies that the undo removes, and the versions that stay.
//
// A copy is a version that was imported or replicated from another store. Its sender chooses its date and id, so a
// recent copy can pose as an old version. To reproduce the earlier state, "undo --exact" removes the copies that
// arrived in its time range, whatever date they claim. For other undos, the summary is empty.
func (p *planner) summarizeVersions() (summary storedVersions) {
	if p.Purpose != MakeExact {
		return summary
	}

	for version := range p.Stored { // newest first
		sortKey := sortKeyOf(version) // unique among the key's versions
		if p.undoesArrivalOf(version) && p.IsCopy(sortKey) {
			summary.copies = append(summary.copies, sortKey)
			continue
		}
		if summary.newestRemaining == nil {
			summary.newestRemaining = version
		}
		// An undo does not revert new tags or ACLs ("labels"), but warns about them.
		summary.keepsRelabelled = summary.keepsRelabelled || p.isRelabelled(version)
	}

	// removeCopies pages through the copies from the oldest to the newest.
	slices.Reverse(summary.copies)
	return summary
}

// undoesArrivalOf reports whether the undo may remove a version from a bucket with versioning, judging by who added the
// version and when.
func (p *planner) undoesArrivalOf(version *ompb.KeyInfo) bool {
	if !p.Versioned {
		return false
	}
	arrivalIndex := version.Generation // the raft index at which this store wrote the version
	arrivedInRange := p.FromIndex < arrivalIndex && arrivalIndex <= p.lastUndoneIndex()
	if !arrivedInRange {
		return false
	}

	// By naming a user, the operator has declared that user's uploads to be unwanted.
	if p.isNamedUser(version.Author()) {
		return true
	}
	// An undo for all users removes everybody's uploads, unless the history has gaps. The key's earlier versions may
	// then be lost, and this version may be all that is left of the object.
	return p.NamedUser == "" && !p.Incomplete
}

// isIDTakenByCopy reports whether v's version id now belongs to an imported copy that the undo removes. That copy must
// be removed before v is restored.
func (p *planner) isIDTakenByCopy(v *ompb.KeyInfo) bool {
	if len(p.stored.copies) == 0 {
		return false
	}
	holder := p.WithID(v.VersionId)
	return !holder.SameVersion(v) && slices.Contains(p.stored.copies, sortKeyOf(holder))
}

// needsOriginalIDBack reports whether the undo gives a version from the history its original version id back.
// That is needed after this sequence:
//
//  1. The version is deleted.
//  2. A copy that is imported from another store takes its id.
//  3. An earlier undo restores the version, and has to assign a new id.
func (p *planner) needsOriginalIDBack(deleted *ompb.KeyInfo) bool {
	if p.Purpose != MakeExact {
		return false // only an undo with --exact reverts what imported copies have done
	}
	originalID := deleted.VersionId
	if originalID == "" {
		return false
	}
	wasRestoredUnderNewID := p.findRestored(deleted).GetFormerId() == originalID
	if !wasRestoredUnderNewID {
		return false
	}

	// The id must be free already, or become free when this undo removes the copy.
	return p.isIDFree(originalID) || p.isIDTakenByCopy(deleted)
}

// shouldUncoverInstead reports whether to skip step, which sets the key's current version, because later steps achieve
// the same more safely. Those steps remove unwanted copies (versions imported from another store), and the version
// below the copies then becomes current by itself.
//
// The step is harmful if the newest copy claims a future date, say 2099. Versions sort by date, so the step would have
// to add a version with an even later date. That version would hide every legitimate import until 2099.
func (p *planner) shouldUncoverInstead(step *ompb.UndoStep) bool {
	if len(p.stored.copies) == 0 {
		return false
	}
	if p.TargetKeepsVersions() {
		// A replication target keeps the versions that we remove. Only the step's new version can hide the copy there.
		return false
	}
	if !p.removesPostdatedCopy(p.Newest()) {
		return false // there is no future date for the step to exceed
	}
	return p.removingCopiesSuffices(step)
}

// removingCopiesSuffices reports whether step, which sets the key's current version, is redundant.
//
// An exact undo also removes the copies that other stores have sent during its time range. The newest remaining version
// then becomes current. The step is redundant if that version is what the key should show.
func (p *planner) removingCopiesSuffices(step *ompb.UndoStep) bool {
	wantsKeyDeleted := step.Restore.Delete
	newestRemaining := p.stored.newestRemaining
	if newestRemaining == nil {
		return wantsKeyDeleted // the key has only copies, and disappears with them
	}

	if writeIndex := newestRemaining.Generation; writeIndex >= p.firstUndoneIndex {
		// The version was written after the unwanted changes began. It is either one of them, or legitimate work by
		// another user, which should stay.
		return !p.undoesChangesOf(newestRemaining.Author())
	}

	// The version predates the unwanted changes. It must match what the step would have produced.
	if wantsKeyDeleted {
		return newestRemaining.DeleteMarker
	}
	return newestRemaining.SameObject(step.Version)
}

// removesPostdatedCopy reports whether a version is one of the imported copies that the undo removes, and claims a date
// that is later than its arrival in this store.
func (p *planner) removesPostdatedCopy(version *ompb.KeyInfo) bool {
	if !slices.Contains(p.stored.copies, sortKeyOf(version)) {
		return false
	}
	claimedDate := version.OrderNs
	return claimedDate > version.WrittenNs
}

// removeCopies yields the steps that delete the versions which other stores have sent during the undo's time range,
// oldest first. These copies are not part of the state that an exact undo reproduces.
//
// currentStep is the step that sets the key's current version, or nil. A long plan is split into pages, and from is the
// step at which this page begins.
func (p *planner) removeCopies(currentStep *ompb.UndoStep, from Cursor) iter.Seq2[Cursor, *ompb.UndoStep] {
	return func(yield func(Cursor, *ompb.UndoStep) bool) {
		cursorIsPastCopies := from.Erased != (Position{}) // the steps for erased versions come after the copies
		if len(p.stored.copies) == 0 || cursorIsPastCopies {
			return
		}

		top := p.newestAfterStep(currentStep)
		for _, sortKey := range p.stored.copies { // each version of a key has a unique sort key
			if sortKey.olderThan(from.Copy) {
				continue // an earlier page had this copy
			}
			isOnTop := sortKey == sortKeyOf(top)
			if isOnTop && !top.DeleteMarker {
				continue // this is the object that the key should show after the undo
			}

			version := p.WithOrder(sortKey)
			if version == nil {
				return // the lookup has met a storage error, which fails the whole request
			}
			// Simply removing a delete marker from the top would revive the key.
			keepKeyDeleted := isOnTop
			if !yield(Cursor{Copy: sortKey}, p.removeCopyStep(version, keepKeyDeleted)) {
				return
			}
		}
	}
}

// removeCopyStep returns the step that removes a version that was imported from another store. With keepKeyDeleted, a
// new delete marker replaces the version.
func (p *planner) removeCopyStep(version *ompb.KeyInfo, keepKeyDeleted bool) *ompb.UndoStep {
	// Every step is encoded as a KeyToRestore, even a removal. Delete alone leaves a delete marker behind, as in S3.
	// Delete together with Noncurrent leaves none.
	omitMarker := !keepKeyDeleted
	step := &ompb.UndoStep{
		Restore: &ompb.KeyToRestore{Key: p.Name, Delete: true, Noncurrent: omitMarker},
		Version: version,
	}
	describeUndoneChange(step, version.WrittenNs, version.Author())
	return step
}

// newestAfterStep returns the version that is on top of the key's versions after a step has run, or nil if the step
// deletes the key. A nil step changes nothing.
func (p *planner) newestAfterStep(step *ompb.UndoStep) *ompb.KeyInfo {
	switch {
	case step == nil:
		return p.Newest()
	case step.Restore.Delete:
		return nil
	default:
		return step.Version
	}
}
