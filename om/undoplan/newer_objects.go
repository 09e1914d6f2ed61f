package undoplan

import (
	"strings"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// keepsNewer reports whether the key ends up with an object that it did not have at the undo's point in time. The user
// is told when such newer objects are mixed with restored ones. Even an object that the undo itself brings back can be
// newer, if it was uploaded after that time.
//
// step is the step that sets the key's current version, or nil. The answer is the same before and after the undo has
// carried out its steps.
func (p *planner) keepsNewer(step *ompb.UndoStep) bool {
	afterUndo := p.Current
	if step != nil {
		afterUndo = step.Version
	}
	if afterUndo == nil || step.GetRestore().GetDelete() {
		return false
	}

	// A folder marker has no data that could mix with the restored objects.
	isFolderMarker := afterUndo.Size == 0 && strings.HasSuffix(p.Name, "/")
	return !isFolderMarker && !p.existed(afterUndo)
}

// existed reports whether the key had an object at the undo's point in time. An append makes no new object.
func (p *planner) existed(v *ompb.KeyInfo) bool {
	then := p.currentAt(p.BaselineIndex)
	if then.Version == nil {
		return false
	}
	return v.SameVersion(then.Version) || v.SameObject(p.restoreStep(then, p.BaselineIndex).Version)
}
