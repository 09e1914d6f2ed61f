// The labels of a version are its ACL and its tags. A version lists who has changed its labels, and what they were
// before. The list travels with the version through renames, the history and undos.
//
// Invariant: no number of further changes hides a change of the last day, or the labels before that change.

package state

import (
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/s3rules/identity"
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
	case v == nil || why.inherits || why.closes:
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
		by.User, by.AccessKey = chosenBy.User, chosenBy.AccessKey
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
	change.By, change.Merged = append(others[:min(len(others), maxLabelAuthors-1)], by), true
}

func isSuspectChange(change *ompb.LabelChange, suspects ompb.Suspects) bool {
	if len(change.By) == maxLabelAuthors {
		return slices.ContainsFunc(suspects, func(s *ompb.Suspect) bool {
			return s.FromNs <= lastAuthor(change).DateNs
		})
	}
	return slices.ContainsFunc(change.By, suspects.Include)
}

// revertLabels gives v the labels that it would have without the suspects, and reports whether these labels differ.
func revertLabels(v *ompb.KeyInfo, suspects ompb.Suspects) bool {
	if len(v.LabelChanges) == 0 {
		return false
	}
	var left []*ompb.LabelChange
	good := v.LabelChanges[0].Before
	for i, change := range v.LabelChanges {
		after := labelsOf(v)
		if i+1 < len(v.LabelChanges) {
			after = v.LabelChanges[i+1].Before
		}
		if !isSuspectChange(change, suspects) {
			left = append(left, &ompb.LabelChange{By: change.By, Before: good, Merged: change.Merged})
			good = repeatLabelChange(v.Owner, good, change.Before, after)
		} else if change.Merged && !proto.Equal(change.Before.Acl, after.Acl) {
			good = &ompb.Labels{Tags: good.Tags} // one of the merged changes may rightly have made v private
		}
	}
	if proto.Equal(good, labelsOf(v)) {
		return false
	}
	if v.Meta == nil {
		v.Meta = &ompb.KeyMeta{}
	}
	v.Acl, v.Meta.Tags, v.LabelChanges = good.Acl, good.Tags, left
	return true
}

// repeatLabelChange returns good with the differences between before and after. So a user who has read the labels and
// added to them does not confirm what a suspect had put there.
func repeatLabelChange(owner string, good, before, after *ompb.Labels) *ompb.Labels {
	next := &ompb.Labels{Acl: good.Acl, Tags: map[string]string{}}
	maps.Copy(next.Tags, good.Tags)
	for name := range before.Tags {
		if _, stays := after.Tags[name]; !stays {
			delete(next.Tags, name)
		}
	}
	for name, value := range after.Tags {
		if old, existed := before.Tags[name]; !existed || old != value {
			next.Tags[name] = value
		}
	}
	if proto.Equal(before.Acl, after.Acl) {
		return next
	}
	if next.Acl = proto.CloneOf(after.Acl); next.Acl != nil {
		next.Acl.Grants = slices.DeleteFunc(next.Acl.Grants, func(g *ompb.Grant) bool {
			return hasGrant(before.Acl, g) && !hasGrant(good.Acl, g) && g.Id != identity.CanonicalID(owner)
		})
	}
	return next
}

func hasGrant(acl *ompb.ACL, g *ompb.Grant) bool {
	return slices.ContainsFunc(acl.GetGrants(), func(other *ompb.Grant) bool { return proto.Equal(g, other) })
}
