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

// noteLabels records in the new version of an edit who has chosen its labels: its ACL and its tags.
func (c *call) noteLabels(why cause, e *edit) {
	v := e.new
	// A version that is copied to a fork brings its record along.
	if v == nil || why.inherits {
		return
	}
	// The author nil stands for the sender of the request.
	if e.inPlace() {
		c.addLabelChange(v, labelsOf(e.old), nil)
		return
	}
	hasLabels := v.Acl != nil || len(v.Meta.GetTags()) > 0
	isNew := v.AddedIndex == 0 // a renamed or restored version keeps its labels, and their authors
	if hasLabels && isNew {
		// If v comes from a multipart upload, lockedBy is the upload's creator, who has chosen the labels too.
		c.addLabelChange(v, &ompb.Labels{}, e.lockedBy)
	}
}

// addLabelChange records in v who has changed its ACL or its tags, if they differ from before. The author is the
// sender of the request if chosenBy is nil.
func (c *call) addLabelChange(v *ompb.KeyInfo, before *ompb.Labels, chosenBy *ompb.Author) {
	if proto.Equal(before, labelsOf(v)) {
		return
	}
	// The list serves to revert an attacker's changes. The holder of the admin key is never a suspect, so such a change
	// is recorded only if the list has an earlier one.
	matters := len(v.LabelChanges) > 0 || c.mayBeSuspect()
	if !matters || !c.recordsAuthors() {
		return
	}
	by := &ompb.Author{User: c.actor(), AccessKey: c.req.AccessKey, DateNs: c.latestNow()}
	if chosenBy != nil {
		by.User = chosenBy.User
		by.AccessKey = chosenBy.AccessKey
	}
	if len(v.LabelChanges) == maxLabelChanges {
		oldestIsRecent := lastAuthor(v.LabelChanges[0]).DateNs >= c.earliestNow()-int64(Guarded)
		if oldestIsRecent { // a flood of changes must not displace a change of the last day
			mergeLabelChange(v.LabelChanges[maxLabelChanges-1], by)
			return
		}
		v.LabelChanges = v.LabelChanges[1:]
	}
	v.LabelChanges = append(v.LabelChanges, &ompb.LabelChange{By: []*ompb.Author{by}, Before: before})
}

func lastAuthor(change *ompb.LabelChange) *ompb.Author { return change.By[len(change.By)-1] }

// mergeLabelChange makes by the last author of a change. Each author is listed once, up to maxLabelAuthors.
func mergeLabelChange(change *ompb.LabelChange, by *ompb.Author) {
	others := slices.DeleteFunc(change.By, func(a *ompb.Author) bool {
		return a.User == by.User && a.AccessKey == by.AccessKey
	})
	change.By = append(others[:min(len(others), maxLabelAuthors-1)], by)
	change.Merged = true
}

func isSuspectChange(change *ompb.LabelChange, suspects ompb.Suspects) bool {
	if len(change.By) == maxLabelAuthors { // authors may have been dropped, so any suspect of that time counts
		return slices.ContainsFunc(suspects, func(s *ompb.Suspect) bool {
			return s.FromNs <= lastAuthor(change).DateNs
		})
	}
	return slices.ContainsFunc(change.By, suspects.Include)
}
