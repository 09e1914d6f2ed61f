package undoplan

import (
	"cmp"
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

// summarizeVersions divides the stored versions into the copies from another store that an exact undo removes, and
// the versions that stay.
func (p *planner) summarizeVersions() (s storedVersions) {
	if p.Purpose != MakeExact {
		return s
	}
	for v := range p.Stored {
		if p.isUndone(v) && p.IsCopy(orderOf(v)) {
			s.copies = append(s.copies, orderOf(v))
		} else {
			// The versions come newest first, so the survivor is the newest one that stays.
			s.survivor = cmp.Or(s.survivor, v)
			s.relabelled = s.relabelled || p.isRelabelled(v)
		}
	}
	// The copies are removed oldest first.
	slices.Reverse(s.copies)
	return s
}

// isUndone reports whether the arrival of a version in a bucket with versioning is among the changes to undo.
func (p *planner) isUndone(v *ompb.KeyInfo) bool {
	if !p.Versioned {
		return false
	}
	selectsAll := p.By == "" && !p.Incomplete
	selected := selectsAll || p.isLimitedTo(v.Author())
	inPeriod := p.At < v.Generation && v.Generation <= min(p.Until, p.Began)
	return selected && inPeriod
}

// isImpersonated reports whether one of the copies has taken v's id. That copy must be removed before v is restored.
func (p *planner) isImpersonated(v *ompb.KeyInfo) bool {
	if len(p.stored.copies) == 0 {
		return false
	}
	holder := p.WithID(v.VersionId)
	return !holder.SameVersion(v) && slices.Contains(p.stored.copies, orderOf(holder))
}

// regainsID reports whether an earlier undo restored a past version under a new id, and the original id is free once
// the copies are removed.
func (p *planner) regainsID(past *ompb.KeyInfo) bool {
	id := past.VersionId
	if p.Purpose != MakeExact || id == "" {
		return false
	}
	if p.WithOrder(orderOf(past)).GetFormerId() != id {
		return false
	}
	// The id is free already, or belongs to a copy from another store that this undo removes.
	return p.WithID(id) == nil || p.isImpersonated(past)
}

// removingCopiesSuffices reports whether the step for the current version can be left out. An exact undo removes copies
// from another store, and that alone may uncover the right version.
//
// The undo relies on this only if the newest copy is dated in the future. The step would then add a version above that
// date, and so hide copies that arrive later.
func (p *planner) removingCopiesSuffices(step *ompb.UndoStep) bool {
	if len(p.stored.copies) == 0 || p.TargetKeepsVersions() {
		return false
	}
	newest := p.Newest()
	removesFutureCopy := slices.Contains(p.stored.copies, orderOf(newest)) && newest.OrderNs > newest.WrittenNs
	if !removesFutureCopy {
		return false
	}
	next := p.stored.survivor // becomes the newest version
	switch {
	case next != nil && next.Generation >= p.firstChange: // a later write may stay on top if it is another user's
		return !p.selects(next.Author())
	case step.Restore.Delete:
		// The key should end up deleted.
		return next == nil || next.DeleteMarker
	default:
		return next.SameObject(step.Version)
	}
}

// removeCopies yields the steps that remove the copies from another store, the oldest first. current is the step for
// the current version, or nil. A copy that should end up as the newest version is kept if it is an object. If it is a
// delete marker, its step lacks Noncurrent, and so replaces it with a new marker.
func (p *planner) removeCopies(current *ompb.UndoStep, from Cursor) iter.Seq2[Cursor, *ompb.UndoStep] {
	return func(yield func(Cursor, *ompb.UndoStep) bool) {
		var newest *ompb.KeyInfo // after the undo
		switch {
		case len(p.stored.copies) == 0 || from.Erased != (Position{}):
			// There are no copies, or the cursor is already at the erased versions, which come after the copies.
			return
		case current == nil:
			newest = p.Newest()
		case !current.Restore.Delete:
			newest = current.Version
		}
		for _, o := range p.stored.copies {
			isNewest := o == orderOf(newest)
			stays := isNewest && !newest.DeleteMarker
			onEarlierPage := o.older(from.Copy)
			if stays || onEarlierPage {
				continue
			}
			v := p.WithOrder(o)
			if v == nil {
				return
			}
			step := &ompb.UndoStep{
				Restore: &ompb.KeyToRestore{Key: p.Name, Delete: true, Noncurrent: !isNewest},
				Version: v, RemovedNs: v.WrittenNs, RemovedBy: v.Author(),
			}
			if !yield(Cursor{Copy: o}, step) {
				return
			}
		}
	}
}
