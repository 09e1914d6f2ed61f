// The labels of a version are its ACL and its tags. A version lists who has changed its labels, and what they were
// before. The list travels with the version through renames, the history and undos.
//
// Invariant: no number of further changes hides a change of the last day, or the labels before that change.

package state

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

const (
	maxLabelChanges = 5 // of a version; further changes are merged into the last one
	maxLabelAuthors = 8 // of a merged change; a full list stands for anybody
)

func labelsOf(v *ompb.KeyInfo) *ompb.Labels { return &ompb.Labels{Acl: v.Acl, Tags: v.Meta.GetTags()} }

// noteLabels records in the new version of an edit who has chosen its labels.
func (c *call) noteLabels(why cause, e *edit) {
	switch v := e.new; {
	case v == nil || why.inherits:
	case e.inPlace():
		c.addLabelChange(v, labelsOf(e.old), nil)
	case v.Acl == nil && len(v.Meta.GetTags()) == 0:
	case v.AddedIndex == 0: // not a renamed or restored version, which keeps its labels
		c.addLabelChange(v, &ompb.Labels{}, e.lockedBy)
	}
}

// addLabelChange extends the list of v, unless its labels are still those of before. The author is the sender of the
// request if chosenBy is nil.
func (c *call) addLabelChange(v *ompb.KeyInfo, before *ompb.Labels, chosenBy *ompb.Author) {
	if proto.Equal(before, labelsOf(v)) || (len(v.LabelChanges) == 0 && !c.mayBeSuspect()) || !c.recordsAuthors() {
		return
	}
	by := &ompb.Author{User: c.actor(), AccessKey: c.req.AccessKey, DateNs: c.latest()}
	if chosenBy != nil {
		by.User = chosenBy.User
		by.AccessKey = chosenBy.AccessKey
	}
	if len(v.LabelChanges) == maxLabelChanges {
		if lastAuthor(v.LabelChanges[0]).DateNs >= c.earliest()-int64(Guarded) {
			mergeLabelChange(v.LabelChanges[maxLabelChanges-1], by)
			return
		}
		v.LabelChanges = v.LabelChanges[1:]
	}
	v.LabelChanges = append(v.LabelChanges, &ompb.LabelChange{By: []*ompb.Author{by}, Before: before})
}

func lastAuthor(change *ompb.LabelChange) *ompb.Author { return change.By[len(change.By)-1] }

func mergeLabelChange(change *ompb.LabelChange, by *ompb.Author) {
	others := slices.DeleteFunc(change.By, func(a *ompb.Author) bool {
		return a.User == by.User && a.AccessKey == by.AccessKey
	})
	change.By = append(others[:min(len(others), maxLabelAuthors-1)], by)
	change.Merged = true
}

func isSuspectChange(change *ompb.LabelChange, suspects ompb.Suspects) bool {
	if len(change.By) == maxLabelAuthors {
		return slices.ContainsFunc(suspects, func(s *ompb.Suspect) bool {
			return s.FromNs <= lastAuthor(change).DateNs
		})
	}
	return slices.ContainsFunc(change.By, suspects.Include)
}
