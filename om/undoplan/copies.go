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
	copies     []Order       // of the versions that the undo removes, the oldest first
	survivor   *ompb.KeyInfo // the head of the newest version that is not in copies, or nil
	relabelled bool          // see isRelabelled
}

// summarizeVersions divides the key's versions into the copies that the undo removes, and the versions that stay.
//
// A copy is a version that was imported or replicated from another store. Its date and id can be forged. So an undo
// with --exact removes the copies that have arrived in its time range. For other undos, the summary is empty.
func (p *planner) summarizeVersions() (summary storedVersions) {
	if p.Purpose != MakeExact {
		return summary
	}

	for version := range p.Stored { // newest first
		order := orderOf(version) // the sort key, which identifies the version
		if p.undoesArrivalOf(version) && p.IsCopy(order) {
			summary.copies = append(summary.copies, order)
			continue
		}
		if summary.survivor == nil {
			summary.survivor = version // the newest version that stays
		}
		// An undo does not revert new tags or ACLs ("labels"), but warns about them.
		summary.relabelled = summary.relabelled || p.isRelabelled(version)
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

	// An undo that names no user (p.By) covers all authors. But if the history is incomplete, what the version has
	// replaced may be gone. The undo then deletes only the uploads of a user who is named explicitly.
	coversAllAuthors := p.By == "" && !p.Incomplete
	if !coversAllAuthors && !p.isNamedUser(version.Author()) {
		return false
	}

	// All of these are raft indexes. Versions that arrive while the undo is running always stay.
	arrivalIndex := version.Generation
	lastUndoneIndex := min(p.Until, p.BeganIndex)
	return p.At < arrivalIndex && arrivalIndex <= lastUndoneIndex
}

// isIDTakenByCopy reports whether v's version id now belongs to an imported copy that the undo removes. That copy must
// be removed before v is restored.
func (p *planner) isIDTakenByCopy(v *ompb.KeyInfo) bool {
	if len(p.stored.copies) == 0 {
		return false
	}
	holder := p.WithID(v.VersionId)
	return !holder.SameVersion(v) && slices.Contains(p.stored.copies, orderOf(holder))
}

// regainsID reports whether the undo gives a version its original version id back.
//
// A copy that is imported from another store chooses its own id, and can take the id of a deleted version. If an
// earlier undo has restored that version, it had to assign a new id. An undo with --exact removes such copies, and so
// can return the original id.
func (p *planner) regainsID(past *ompb.KeyInfo) bool {
	originalID := past.VersionId
	if p.Purpose != MakeExact || originalID == "" {
		return false
	}

	// A restored version keeps its sort order, so it can be looked up by that.
	restored := p.WithOrder(orderOf(past))
	if restored.GetFormerId() != originalID {
		return false // the version was not restored, or did not lose its id
	}

	// The id must be free already, or become free when this undo removes the copy.
	holderOfID := p.WithID(originalID)
	return holderOfID == nil || p.isIDTakenByCopy(past)
}

// removingCopiesSuffices reports whether the step that sets the key's current version should be left out. An undo with
// --exact also removes copies that were imported from another store, and that alone may uncover the right version.
//
// The step is left out only where it would do harm. Versions sort by date, and a copy can claim a date in the future.
// The step would have to add a version with an even later date, which would hide all copies that arrive until then.
func (p *planner) removingCopiesSuffices(step *ompb.UndoStep) bool {
	if len(p.stored.copies) == 0 {
		return false
	}
	// A replication target that is not told about removals can only be corrected by a new version.
	if p.TargetKeepsVersions() {
		return false
	}
	if !p.removesPostdatedCopy(p.Newest()) {
		return false
	}

	uncovered := p.stored.survivor // the newest version once the copies are gone, or nil
	switch {
	case uncovered != nil && uncovered.Generation >= p.firstChange:
		// The version is too new for the restored state. It may stay only if its author's changes are not undone.
		return !p.selects(uncovered.Author())
	case step.Restore.Delete:
		return uncovered == nil || uncovered.DeleteMarker
	default:
		return uncovered.SameObject(step.Version)
	}
}

// removesPostdatedCopy reports whether a version is one of the imported copies that the undo removes, and claims a date
// that is later than its arrival in this store.
func (p *planner) removesPostdatedCopy(version *ompb.KeyInfo) bool {
	if !slices.Contains(p.stored.copies, orderOf(version)) {
		return false
	}
	claimedDate := version.OrderNs
	return claimedDate > version.WrittenNs
}

// removeCopies yields the steps that delete the unwanted copies, oldest first, beginning at a page cursor. A copy is a
// version that was imported from another store. currentStep is the step that sets the key's current version, or nil.
func (p *planner) removeCopies(currentStep *ompb.UndoStep, from Cursor) iter.Seq2[Cursor, *ompb.UndoStep] {
	return func(yield func(Cursor, *ompb.UndoStep) bool) {
		cursorIsPastCopies := from.Erased != (Position{}) // the steps for erased versions come after the copies
		if len(p.stored.copies) == 0 || cursorIsPastCopies {
			return
		}

		newest := p.newestAfterStep(currentStep)
		for _, order := range p.stored.copies {
			if order.olderThan(from.Copy) {
				continue // an earlier page had this copy
			}
			isNewest := order == orderOf(newest)
			if isNewest && !newest.DeleteMarker {
				continue // this is the object that the key should show after the undo
			}

			version := p.WithOrder(order)
			if version == nil {
				return // the lookup has met a storage error, which fails the whole request
			}
			// If the copy is the delete marker on top, the key must stay deleted. Without Noncurrent, the step puts a
			// new marker in its position.
			restore := &ompb.KeyToRestore{Key: p.Name, Delete: true, Noncurrent: !isNewest}
			step := &ompb.UndoStep{
				Restore: restore, Version: version, RemovedNs: version.WrittenNs, RemovedBy: version.Author(),
			}
			if !yield(Cursor{Copy: order}, step) {
				return
			}
		}
	}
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
