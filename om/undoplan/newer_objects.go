package undoplan

import (
	"strings"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// keepsNewer reports whether the undo leaves the key with an object that it did not have at the undo's point in time.
// That includes a restored object which was written and deleted since then. current is the step for the current
// version, or nil. The answer is the same before and after the undo has carried out its steps.
func (p *planner) keepsNewer(current *ompb.UndoStep) bool {
	// v is the version that the key shows after the undo, unless the step deletes it.
	v := p.Current
	if current != nil {
		v = current.Version
	}
	if v == nil || current.GetRestore().GetDelete() {
		return false
	}
	isFolderMarker := v.Size == 0 && strings.HasSuffix(p.Name, "/")
	return !isFolderMarker && !p.existed(v)
}

// existed reports whether the key had an object at the undo's point in time. An append makes no new object.
func (p *planner) existed(v *ompb.KeyInfo) bool {
	then := p.periodAt(p.Existed)
	if then.Version == nil {
		return false
	}
	return v.SameVersion(then.Version) || v.SameObject(p.restoreStep(then, p.Existed).Version)
}
