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

// noteLabels records, in the new version of an edit, who has set the version's labels (its ACL and its tags).
func (c *call) noteLabels(why cause, change *edit) {
	version := change.new
	isCopyToFork := why.copiesToFork // the copy already has the records of its source
	if version == nil || isCopyToFork {
		return
	}
	if change.inPlace() {
		c.addLabelChange(version, labelsOf(change.old), nil /* uploadCreator */)
		return
	}

	hasLabels := version.Acl != nil || len(version.Meta.GetTags()) > 0
	isNew := version.AddedIndex == 0 // as opposed to renamed or restored, which keeps the labels and their records
	if hasLabels && isNew {
		labelsBefore := &ompb.Labels{}
		c.addLabelChange(version, labelsBefore, change.uploadCreator)
	}
}

// addLabelChange records in the version that its labels (its ACL and tags) have changed, if they differ from before.
// After an access key is stolen, these records show what the attacker has changed.
//
// The change is attributed to the sender of the request, unless uploadCreator is given: the labels of a multipart
// object are chosen by whoever created the upload.
func (c *call) addLabelChange(version *ompb.KeyInfo, before *ompb.Labels, uploadCreator *ompb.Author) {
	if proto.Equal(before, labelsOf(version)) {
		return
	}
	// The admin key is trusted. Its changes matter only when they follow a recorded change, which they may revert.
	byAdminKey := !c.mayBeSuspect()
	if byAdminKey && len(version.LabelChanges) == 0 {
		return
	}
	if !c.recordsAuthors() { // the cluster's feature level is still too low for these records
		return
	}

	author := &ompb.Author{User: c.actor(), AccessKey: c.req.AccessKey, DateNs: c.latestNow()}
	if uploadCreator != nil {
		author.User = uploadCreator.User
		author.AccessKey = uploadCreator.AccessKey
	}

	if len(version.LabelChanges) == maxLabelChanges {
		oldest := version.LabelChanges[0]
		newest := version.LabelChanges[maxLabelChanges-1]
		// An attacker must not be able to hide a change of the last day by pushing it out of the full list.
		if lastAuthor(oldest).DateNs >= c.oneDayAgoNs() {
			mergeLabelChange(newest, author)
			return
		}
		version.LabelChanges = version.LabelChanges[1:]
	}
	version.LabelChanges = append(version.LabelChanges, &ompb.LabelChange{By: []*ompb.Author{author}, Before: before})
}

// oneDayAgoNs returns the start of the last day (Guarded), during which an attacker's changes must stay revertible. It
// counts back from the earliest time that it may be now, so an inexact clock can only make that day longer.
func (c *call) oneDayAgoNs() int64 { return c.earliestNow() - int64(Guarded) }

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
