package undoplan

import (
	"strings"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// keepsNewer reports whether the key ends up with an object that it did not have before the undone changes. The user is
// told when such newer objects are mixed with restored ones. step sets the key's current version, and may be nil.
func (p *planner) keepsNewer(step *ompb.UndoStep) bool {
	// Judge the outcome, so that the answer is the same before and after the undo has run.
	afterUndo := p.Current
	if step != nil {
		afterUndo = step.Version // can be newer too, if the key was both created and deleted by the undone changes
	}
	if afterUndo == nil || step.GetRestore().GetDelete() {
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

	// An undo may have copied the original into a new version, without its later appends.
	asRestored := p.restoreStep(original, p.BaselineIndex).Version
	return object.SameObject(asRestored)
}
