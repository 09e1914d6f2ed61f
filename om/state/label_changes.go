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

// noteLabels records who has set the labels (the ACL and the tags) of change.new, the version that is about to be
// stored. There is something to record in two cases: the labels of an existing version change, or a new upload comes
// with labels.
func (c *call) noteLabels(why cause, change *edit) {
	version := change.new
	if version == nil { // a deletion
		return
	}
	if why.copiesToFork { // the copy of a version in a cloned bucket already has the records of its source
		return
	}
	if change.inPlace() {
		c.addLabelChange(version, labelsOf(change.old), nil /* onBehalfOf */)
		return
	}
	if wasStoredBefore := version.AddedIndex != 0; wasStoredBefore {
		return // a renamed or restored version brings its records along
	}

	if hasLabels := version.Acl != nil || len(version.Meta.GetTags()) > 0; hasLabels {
		// The labels of a multipart object were chosen by whoever created the upload, not by whoever completes it.
		onBehalfOf := change.uploadCreator // nil for other objects
		noLabels := &ompb.Labels{}
		c.addLabelChange(version, noLabels, onBehalfOf)
	}
}

// addLabelChange records in the version that its labels (its ACL and tags) have changed, if they differ from before.
// After an access key is stolen, these records show what the attacker has changed.
//
// The change is attributed to the sender of the request, or to onBehalfOf if that is not nil.
func (c *call) addLabelChange(version *ompb.KeyInfo, before *ompb.Labels, onBehalfOf *ompb.Author) {
	if proto.Equal(before, labelsOf(version)) {
		return
	}
	// The holder of the admin key is never a suspect, and normally needs no record. But if the version already has
	// records, the administrator may be repairing an attacker's change, and the records must show that repair.
	if c.isSentWithAdminKey() && len(version.LabelChanges) == 0 {
		return
	}
	if !c.recordsAuthors() {
		return
	}

	author := &ompb.Author{User: c.actor(), AccessKey: c.req.AccessKey, DateNs: c.latestNow()}
	if onBehalfOf != nil {
		author.User = onBehalfOf.User
		author.AccessKey = onBehalfOf.AccessKey
	}
	c.appendLabelChange(version, before, author)
}

// isSentWithAdminKey reports whether the request comes from a holder of the admin key. That is the only kind of sender
// who can never be suspected of using a stolen access key.
func (c *call) isSentWithAdminKey() bool { return !c.mayBeSuspect() }

// appendLabelChange adds a record to a version's bounded list of ACL and tag changes.
//
// A full list normally drops its oldest record. But an attacker must not be able to hide a change by pushing it out. So
// while the oldest record is less than a day old, it stays, and the new change is merged into the newest record.
func (c *call) appendLabelChange(version *ompb.KeyInfo, before *ompb.Labels, author *ompb.Author) {
	if isFull := len(version.LabelChanges) == maxLabelChanges; isFull {
		oldest := version.LabelChanges[0]
		if mustStay := lastAuthor(oldest).DateNs >= c.oneDayAgoNs(); mustStay {
			newest := version.LabelChanges[maxLabelChanges-1]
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

// isSuspectChange reports whether a recorded change of a version's ACL or tags may have been made with one of the
// stolen credentials in suspects.
func isSuspectChange(change *ompb.LabelChange, suspects ompb.Suspects) bool {
	// A record can combine many changes, but lists at most maxLabelAuthors of their authors. A full list may have left
	// out the attacker, so assume the worst if any credential was already stolen at the time.
	if len(change.By) == maxLabelAuthors {
		wasAlreadyStolen := func(suspect *ompb.Suspect) bool { return suspect.FromNs <= lastAuthor(change).DateNs }
		return slices.ContainsFunc(suspects, wasAlreadyStolen)
	}
	return slices.ContainsFunc(change.By, suspects.Include)
}
