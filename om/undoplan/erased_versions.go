package undoplan

import (
	"cmp"
	"iter"
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/undowarning"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// putBackErased yields the steps that put versions back, or that send their removal to the targets of replication.
// current is the step for the current version, or nil.
func (p *planner) putBackErased(current *ompb.UndoStep, from Cursor) iter.Seq2[Cursor, *ompb.UndoStep] {
	return func(yield func(Cursor, *ompb.UndoStep) bool) {
		// A version can be in the history several times, but returns only once. planned has the serials of those that
		// an earlier step puts back.
		planned := map[uint64]bool{}
		if current != nil {
			planned[current.Version.Serial] = p.putsBack(current)
		}
		for _, end := range p.removedFrom(from.Erased) {
			period := p.Period(end)
			returns := p.mustPutBack(period)
			if planned[period.Version.Serial] {
				continue
			}
			if !returns && !p.isUnsent(period) {
				continue
			}
			planned[period.Version.Serial] = returns
			step := p.restoreStep(period, present)
			step.Restore.Noncurrent = true
			// For a version that stays away, the step only sends the removal again.
			step.Restore.Delete = !returns
			step.Restore.Resend = !returns
			if !yield(Cursor{Erased: end}, p.withLongestCopy(step)) {
				return
			}
		}
	}
}

// putsBack reports whether the step for the current version also returns that version itself, with its order and id.
func (p *planner) putsBack(current *ompb.UndoStep) bool {
	if p.isImpersonated(current.Version) || p.removingCopiesSuffices(current) {
		return false
	}
	return !p.regainsID(current.Version)
}

// fallback returns a substitute for the step current, or nil if none is needed. That step fails if a client has written
// the key meanwhile. The substitute then still puts the erased version back, as a noncurrent one.
func (p *planner) fallback(current *ompb.UndoStep) *ompb.KeyToRestore {
	for _, end := range slices.Backward(p.Removed) {
		period := p.Period(end)
		if !period.Version.SameVersion(current.Version) {
			continue
		}
		// If the step for the current version does not put the version itself back, a later step does so anyway.
		if p.mustPutBack(period) && p.putsBack(current) {
			restore := p.restoreStep(period, present).Restore
			restore.Noncurrent = true
			return restore
		}
	}
	return nil
}

// withLongestCopy points a step to the longest copy of its version in the history, so that no appended bytes are lost.
// Only one copy of a version can be restored. Copies differ only for a null version, because appends are possible only
// before versioning is enabled.
func (p *planner) withLongestCopy(step *ompb.UndoStep) *ompb.UndoStep {
	r := step.Restore
	v := step.Version
	isNullObject := v.GetVersionId() == "" && !v.GetDeleteMarker()
	mayHaveCopies := p.PastVersioned && isNullObject
	restoresPast := r.RemovedIndex != 0 && !r.Resend
	if !mayHaveCopies || !restoresPast {
		return step
	}
	size := v.Size
	for _, end := range p.Removed {
		if other := p.Period(end).Version; other.SameVersion(v) && other.Size > size {
			r.RemovedIndex = end.Index
			r.RemovedOrdinal = end.Ordinal
			size = other.Size
			// The content that becomes current must still end where v did, so the step cuts it at v's last append.
			r.AtIndex = cmp.Or(r.AtIndex, v.Generation)
		}
	}
	return step
}

// mustPutBack reports whether the undo must restore a past version to its key, or give the version its lost id back.
func (p *planner) mustPutBack(period Period) bool {
	v := period.Version
	// A delete marker that somebody else has erased counts too, if the objects that it hid are coming back.
	selected := p.isSelectedErasure(period) || p.isLeftoverMarker(period)
	if !selected || !p.belongsToRestoredState(v) {
		return false
	}
	// No marker may hide an object that must stay visible, and no outdated version may become current.
	if p.wouldHide(v) || p.wouldSurface(v) {
		return false
	}
	isMissing := p.WithOrder(orderOf(v)) == nil
	return isMissing || p.regainsID(v)
}

// isSelectedErasure reports whether a version was deleted by its id, in the period and by the user of the undo.
func (p *planner) isSelectedErasure(period Period) bool {
	erasedInPeriod := period.Removal.GetErased() && period.End.Index <= p.Until
	return erasedInPeriod && p.selects(period.Removal.User)
}

// findFirstErased returns the raft index of the first erasure that the undo must reverse. An erasure is a deletion by
// version id. Erased delete markers do not count.
func (p *planner) findFirstErased() uint64 {
	for _, end := range p.Removed {
		period := p.Period(end)
		erasesObject := p.isSelectedErasure(period) && !period.Version.DeleteMarker
		if erasesObject && p.belongsToRestoredState(period.Version) {
			return end.Index
		}
	}
	return present // none found: this index is after all changes
}

// isLeftoverMarker reports whether a delete marker was erased without uncovering anything, after the selected changes
// had erased objects of its key. Those objects must not return without the marker, whoever has erased it, and whenever.
func (p *planner) isLeftoverMarker(period Period) bool {
	erasesMarker := period.Version.DeleteMarker && period.Removal.GetErased()
	if !erasesMarker || period.Removal.ByUndo {
		return false
	}
	return period.End.Index >= p.firstErased() && p.periodAt(period.End.Index).Version == nil
}

// belongsToRestoredState reports whether a version belongs to the state to which the key returns.
func (p *planner) belongsToRestoredState(v *ompb.KeyInfo) bool {
	if v.AddedIndex <= p.Existed {
		return true
	}
	// What other users have added before the first undone change belongs to that state too.
	ofOthers := !p.selects(v.Author()) && v.AddedIndex < cmp.Or(p.firstChange, present)
	isRefilled := p.Purpose == RefillLast && !v.DeleteMarker
	return ofOthers || isRefilled
}

// wouldHide reports whether v is a delete marker that would hide the object which must stay visible.
func (p *planner) wouldHide(v *ompb.KeyInfo) bool {
	if p.visible == nil {
		return false
	}
	return v.DeleteMarker && orderOf(p.visible).older(orderOf(v))
}

// wouldSurface reports whether v would become current although the undo does not change what the key shows.
func (p *planner) wouldSurface(v *ompb.KeyInfo) bool {
	return p.ceiling != nil && p.ceiling.older(orderOf(v))
}

// holdBackSuperseded keeps an outdated version from becoming current. It applies to a key whose current version the
// undo leaves alone. For example, v1 was erased in the undo's period, and v2 afterwards. Then v1 must not return
// without v2. The function sets p.ceiling, above which no version returns.
func (p *planner) holdBackSuperseded() {
	if p.Purpose != BringBack && p.Purpose != MakeExact {
		return
	}
	if !p.Versioned || len(p.Removed) == 0 {
		return
	}
	// Versions below the newest stored one are harmless. Each harmless version that returns above it raises the
	// ceiling.
	ceiling := orderOf(p.Newest())
	highest := ceiling // of the versions that would show outdated content
	for _, end := range p.Removed {
		period := p.Period(end)
		v := period.Version
		if !ceiling.older(orderOf(v)) || !p.mustPutBack(period) {
			continue
		}
		showsNothingNew := v.DeleteMarker || v.SameObject(p.Current)
		// A lower serial means that v was written before the newest version, and sorts above it only because of a wrong
		// date. That is harmless too, because the restore keeps the later write on top.
		if showsNothingNew || v.Serial < p.Newest().GetSerial() {
			ceiling = orderOf(v)
		} else if highest.older(orderOf(v)) {
			highest = orderOf(v)
		}
	}
	if ceiling.older(highest) {
		p.ceiling = &ceiling
		p.warn(undowarning.Superseded)
	}
}

// findVisible returns the object that must stay visible, or nil. The undo puts back no delete marker that would hide
// this object.
func (p *planner) findVisible() *ompb.KeyInfo {
	switch {
	case p.Purpose == MakeExact && !p.Incomplete:
		// An exact undo to a complete state may hide anything.
		return nil
	case p.Current != nil && p.Current.CurrentSince <= p.Began:
		// The key had this object when the undo began.
		return p.Current
	case p.Purpose != BringBack || !p.hasChanged():
		return nil
	case p.periodAt(p.toIndex).Version == nil:
		// The key was created after the undo's point in time, and then deleted. The undo brings back its last upload.
		return p.lastUpload(min(p.Began, p.Until)).Version
	}
	return nil
}

// isUnsent reports whether an exact undo must send a version's removal to a replication target that has missed it.
// Targets miss a removal if the rules were off at the time, or if the request claimed to come from another store.
func (p *planner) isUnsent(period Period) bool {
	if p.Purpose != MakeExact {
		return false
	}
	v := period.Version
	r := period.Removal
	isDeletion := !r.GetOverwritten() && !r.GetRetagged()
	deletedForGood := isDeletion && !p.Versioned
	// A target must remove only what has left the bucket: a version that was deleted by its id (erased), or an object
	// that was deleted without versioning.
	gone := r.GetErased() || deletedForGood
	// The removal of a version that replication has brought here is sent only if the undo covers the removing user.
	ofOtherStore := v.Replicated && !p.selects(r.GetUser())
	if !gone || ofOtherStore {
		return false
	}
	// Were fewer targets told of the removal than the rules select now?
	return r.GetSentTo() < p.TargetsOfRemoval(v)
}
