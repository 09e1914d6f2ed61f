package undoplan

import (
	"slices"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

type eventKind int

const (
	written  eventKind = iota // a version became current
	appended                  // the first selected append to a version
	removed                   // the current version was deleted or overwritten
)

// event is a change of what a key shows. New tags are no events.
type event struct {
	kind   eventKind
	index  uint64
	actor  string
	byUndo bool
	period Period // of the version
}

// events yields the writes, appends and removals of the key after the undo's point in time, the latest first.
//
// The history stores no events, only periods: the spans of time in which one version was current. So events walks back
// through the periods, and derives what has happened from each pair of neighbors.
func (p *planner) events(yield func(event) bool) {
	later := Period{Version: p.Current}
	for earlier := range p.endedPeriods {
		for _, change := range p.eventsSinceEndOf(earlier, later) {
			if !yield(change) {
				return
			}
		}
		later = earlier
	}

	// The oldest period has no neighbor before it.
	for _, change := range p.eventsOf(later, false /* beganWithNewTags */) {
		if !yield(change) {
			return
		}
	}
}

// endedPeriods yields the past spans of time in which the key had a current version, the latest first. Each comes with
// the removal that has ended it.
func (k *Key) endedPeriods(yield func(Period) bool) {
	var skipped Period // the record that the loop has skipped last
	for _, position := range slices.Backward(k.Removed) {
		period := k.Period(position)
		// The history also records removals that end no span of time, such as those of noncurrent versions.
		if period.wasNeverCurrent() {
			skipped = period
			continue
		}

		// If one raft entry changes a version's tags and then removes the version, there are two records. The change of
		// tags ends the period, and the real removal is in the record that was skipped.
		removedInSameEntry := period.Version.SameVersion(skipped.Version) && position.Index == skipped.End.Index
		if period.Removal.GetRetagged() && removedInSameEntry {
			period.Removal = skipped.Removal
		}
		if !yield(period) {
			return
		}
	}
}

// eventsSinceEndOf takes two consecutive periods, each a span of time in which one version was current. It returns the
// events of the later period, followed by the removal that has ended the earlier period.
func (p *planner) eventsSinceEndOf(earlier, later Period) []event {
	removal := earlier.Removal
	// A change of tags can split the time of one version into two periods. That is neither a removal nor a write.
	endedByNewTags := removal.GetRetagged()
	beganWithNewTags := endedByNewTags && earlier.Version.SameVersion(later.Version)

	events := p.eventsOf(later, beganWithNewTags)
	// The later version cannot record that its writer was anonymous. Only the removal shows that.
	correctAnonymousWriter(events, removal, earlier.End.Index)
	if endedByNewTags {
		return events
	}
	return append(events, event{
		kind: removed, index: earlier.End.Index, actor: removal.GetUser(), byUndo: removal.GetByUndo(), period: earlier,
	})
}

// correctAnonymousWriter attributes the write at a raft index to the anonymous user, if that user has made it.
//
// A version cannot record an anonymous writer, and names its owner instead. But the same request has also removed the
// previous version, and the record of that removal names the real user.
func correctAnonymousWriter(events []event, removal *ompb.Removal, index uint64) {
	const anonymous = ""
	// An overwrite makes a new version current. An erasure (a deletion by version id) makes the next older version
	// current, which counts as a write too.
	madeOtherVersionCurrent := removal.GetOverwritten() || removal.GetErased()
	if !madeOtherVersionCurrent || removal.GetUser() != anonymous {
		return
	}

	for i, change := range events {
		if change.kind == written && change.index == index {
			events[i].actor = anonymous
		}
	}
}

// eventsOf returns the events of a period, the span of time in which one version was current. They are the first append
// to undo, and the write that made the version current, in this order. Only events after the raft index p.At count.
// beganWithNewTags says that the period began with a mere change of tags, and not with a write.
func (p *planner) eventsOf(period Period, beganWithNewTags bool) (events []event) {
	version := period.Version
	if version == nil {
		return nil
	}
	writeBy := func(actor string, byUndo bool) event {
		return event{kind: written, index: version.CurrentSince, actor: actor, byUndo: byUndo, period: period}
	}

	if index, user := p.firstAppend(period); index != 0 {
		events = append(events, event{kind: appended, index: index, actor: user, period: period})
	}

	// A version that is imported with an old date does not become current, so its arrival is no event. If an undo later
	// restores it as the current version, the write below names only the user of that undo. Name the importer too.
	if p.isNewImport(version) && wasPutBackByUndo(version) {
		events = append(events, writeBy(version.Author(), true /* byUndo */))
	}

	if !beganWithNewTags && version.CurrentSince > p.At {
		events = append(events, writeBy(version.MadeCurrentBy(), p.countsAsWriteOfUndo(version)))
	}
	return events
}

// isNewImport reports whether a version has arrived from another store after the undo's point in time.
func (p *planner) isNewImport(version *ompb.KeyInfo) bool {
	arrivalIndex := version.Generation
	return version.Imported && arrivalIndex > p.At
}

// wasPutBackByUndo reports whether a version was deleted permanently and then restored by an undo. The undo raises the
// version's AddedIndex, whereas Generation remains the raft index of the original write.
func wasPutBackByUndo(version *ompb.KeyInfo) bool {
	return version.ByUndo && version.AddedIndex > version.Generation
}

// countsAsWriteOfUndo reports whether an earlier undo, rather than a user, is responsible for a version being current.
// An undo for one user goes back past the writes of earlier undos, but stops at the writes of other users.
func (p *planner) countsAsWriteOfUndo(version *ompb.KeyInfo) bool {
	// By removing newer versions, an undo can uncover a version that another user has recently imported. That content
	// is the other user's change, and not something that the undo has restored.
	importedByOtherUser := p.isNewImport(version) && !p.isNamedUser(version.Author())
	wasUncovered := version.AddedIndex < version.CurrentSince
	if importedByOtherUser && wasUncovered {
		return false
	}
	return version.ByUndo
}

// firstAppend returns the raft index and the user of the first append to undo in a period, or 0.
func (p *planner) firstAppend(period Period) (uint64, string) {
	return p.appendAfter(period, max(p.At, period.Version.AddedIndex), p.By)
}

// findRestoreIndex sets two raft indexes: p.firstChange, the first change to undo (0 if there is none), and
// p.restoreIndex, the state to which the key returns.
func (p *planner) findRestoreIndex() {
	// An undo for all users returns every key to the same point in time, the baseline.
	p.restoreIndex = p.BaselineIndex
	if p.By == "" {
		p.firstChange = p.firstChangeOfAnyUser()
		return
	}

	// An undo for one user returns the key to just before that user's changes, but never to before the baseline.
	p.findFirstChangeOfUser()
	if p.firstChange > p.BaselineIndex {
		p.restoreIndex = p.firstChange - 1
	}
}

// firstChangeOfAnyUser returns the raft index of the key's first change after the undo's point in time, p.At. It
// returns 0 if the key has not changed.
func (p *planner) firstChangeOfAnyUser() uint64 {
	first := p.currentAtOrAfter(p.At)
	switch {
	case first.Version == nil: // the key has had no object since then
		return 0
	case first.Version.CurrentSince > p.BaselineIndex:
		// The key was created. The baseline equals p.At, unless the history no longer reaches back that far.
		return first.Version.CurrentSince
	case first.End.Index != 0: // the object was deleted or overwritten
		return first.End.Index
	default: // the object is still current, and can only have grown
		appendIndex, _ := p.firstAppend(first)
		return appendIndex
	}
}

// hasChangeToUndo reports whether the current version has a change to undo.
func (p *planner) hasChangeToUndo() bool { return p.firstChange != 0 && p.firstChange <= p.Until }

// findFirstChangeOfUser sets p.firstChange to the raft index at which the user named in p.By began their latest series
// of changes to the key. It walks back in time until it meets a change by another user, which the undo must keep.
//
// Earlier undos do not end the series, and neither do other users' appends, which p.events omits. Otherwise an innocent
// append to an attacker's object would make the attacker's write impossible to undo.
func (p *planner) findFirstChangeOfUser() {
	for change := range p.events {
		if change.index > p.Until {
			continue // after the undo's time range
		}
		if p.isNamedUser(change.actor) {
			// The events are not strictly sorted: an append can be older than the write that made its version current
			// again.
			if p.firstChange == 0 || change.index < p.firstChange {
				p.firstChange = change.index
			}
			continue
		}
		if change.byUndo {
			continue
		}

		// This is another user's change, and the key should return to its result. If the history has lost that version,
		// go back one change further, to the last version that survives.
		if p.isReplacementEvicted(change) {
			p.firstChange = change.index
			p.Incomplete = true
		}
		return
	}
}

// isReplacementEvicted reports whether a change is an overwrite whose new version was later evicted from the history to
// free space. The change must be the last known one before the raft index p.firstChange.
//
// For example, bob overwrites v1 with v2, and eve overwrites v2 at p.firstChange. If v2 is evicted, the history still
// says that v1 was overwritten, but has no version for the time just before eve's write.
func (p *planner) isReplacementEvicted(change event) bool {
	isOverwrite := change.kind == removed && change.period.Removal.GetOverwritten()
	if !isOverwrite || p.firstChange == 0 {
		return false
	}
	if p.firstChange > p.EvictedUpTo {
		return false // no version that was removed so recently has been evicted
	}
	replacement := p.currentAt(p.firstChange - 1).Version
	return replacement == nil
}
