package undoplan

import (
	"strings"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// keepsNewer reports whether, after the undo, the key shows an object that was written after the undo's point in time.
// The user is told when such newer objects end up among the restored ones.
//
// step is the planned change of the key's current version, or nil if that version stays.
func (p *planner) keepsNewer(step *ompb.UndoStep) bool {
	if step.GetRestore().GetDelete() {
		return false // the undo deletes the key
	}

	// Even a restored object can be newer: an undo to Monday brings back an object that was created on Tuesday and
	// deleted on Wednesday.
	afterUndo := p.Current
	if step != nil {
		afterUndo = step.Version
	}
	if afterUndo == nil {
		return false
	}

	// A folder marker has no data that could mix with the restored objects.
	isFolderMarker := afterUndo.Size == 0 && strings.HasSuffix(p.Name, "/")
	return !isFolderMarker && !p.existedBeforeRange(afterUndo)
}

// existedBeforeRange reports whether the key already had this object before the undone changes.
func (p *planner) existedBeforeRange(object *ompb.KeyInfo) bool {
	original := p.versionBeforeRange()
	if original.Version == nil {
		return false
	}
	if object.SameVersion(original.Version) {
		return true // even if it has grown since, because an append makes no new object
	}

	// The object is a different version, but it may be a copy of the original that an undo has made. Such a copy can
	// lack the original's later appends. So work out what a restore would produce, and compare the contents.
	asRestored := p.restoreStep(original, p.BaselineIndex).Version
	return object.SameObject(asRestored)
}
