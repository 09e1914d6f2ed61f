package undoplan

import "github.com/mini-ozone/mini-ozone/proto/ompb"

type eventKind int

const (
	becameCurrent eventKind = iota // a version became current
	appended                       // the first unwanted append to a version
	removed                        // the current version was deleted or overwritten
)

// event is a change of what a key shows. New tags are no events.
type event struct {
	kind   eventKind
	index  uint64
	actor  string
	byUndo bool
	record Record // of the version
}

// events yields the writes, appends and removals of the key after p.FromIndex, the latest first.
//
// The history stores no events, only a record for each version that was once current. So events walks back through
// these records, and works out what has led from each version to the next. The planner is given only the records after
// p.FromIndex, and writesTo omits earlier writes.
func (p *planner) events(yield func(event) bool) {
	later := Record{Version: p.Current}
	for earlier := range p.formerCurrentVersions {
		for _, change := range p.eventsBetween(earlier, later) {
			if !yield(change) {
				return
			}
		}
		later = earlier
	}

	// The oldest version has no predecessor, so the loop has not yet reported how that version was written.
	oldest := later
	for _, change := range p.writesTo(oldest, Record{} /* no predecessor */) {
		if !yield(change) {
			return
		}
	}
}

// formerCurrentVersions yields the records of the versions that were once current, the latest first.
func (k *Key) formerCurrentVersions(yield func(Record) bool) {
	var lastSkipped Record
	for record := range k.historyLatestFirst {
		if record.isNoncurrentDeletion() {
			lastSkipped = record
			continue
		}
		// A version that one raft entry retags and then deletes has two records: record for the retagging, and
		// lastSkipped for the deletion. Yield such a pair as one, and any other record unchanged.
		if !yield(mergeRetagWithRemoval(record, lastSkipped)) {
			return
		}
	}
}

// mergeRetagWithRemoval handles a raft entry that changes a version's tags and then removes the version. Such an entry
// leaves two records. The first covers the time in which the version was current, but ends with the change of tags. The
// second has the real removal. If the arguments are such a pair, the result combines them. Otherwise it is first.
func mergeRetagWithRemoval(first, second Record) Record {
	removedInSameEntry := first.Version.SameVersion(second.Version) && first.RemovedAt.Index == second.RemovedAt.Index
	if first.Removal.GetRetagged() && removedInSameEntry {
		first.Removal = second.Removal
	}
	return first
}

// eventsBetween returns the events that have led from one current version to the next. The callers walk back in
// time, so the writes to the later version come first, and the removal of the earlier version last.
func (p *planner) eventsBetween(earlier, later Record) []event {
	removal := earlier.Removal
	removalIndex := earlier.RemovedAt.Index

	events := p.writesTo(later, earlier /* predecessor */)
	// A version cannot record that its writer was anonymous, so writesTo names the owner instead. The removal of the
	// earlier version does record the real user.
	correctAnonymousWriter(events, removal, removalIndex)

	if removal.GetRetagged() {
		// A change of tags is stored like a removal, to preserve the old tags. The version itself has stayed.
		return events
	}
	return append(events, event{
		kind: removed, index: removalIndex, actor: removal.GetUser(), byUndo: removal.GetByUndo(), record: earlier,
	})
}

// correctAnonymousWriter fixes the actor of the event in which an anonymous request has made a version current.
//
// A version that names no writer is attributed to its owner. The anonymous user has no name, so an anonymous write is
// wrongly attributed to the owner too. But the same request has also removed the previous version, and the record of a
// removal has no such default.
func correctAnonymousWriter(events []event, removal *ompb.Removal, removalIndex uint64) {
	const anonymous = ""
	// Two kinds of removal make another version current: an overwrite, and a deletion by version id, which uncovers the
	// version below.
	madeOtherVersionCurrent := removal.GetOverwritten() || removal.GetErased()
	if !madeOtherVersionCurrent || removal.GetUser() != anonymous {
		return
	}

	for i, change := range events {
		bySameRequest := change.index == removalIndex
		if change.kind == becameCurrent && bySameRequest {
			events[i].actor = anonymous
		}
	}
}

// writesTo returns the events after p.FromIndex that have made record.Version current or have extended it, the latest
// first. predecessor is the record before it in the history, and may be empty.
func (p *planner) writesTo(record, predecessor Record) (events []event) {
	version := record.Version
	if version == nil {
		return nil
	}
	madeCurrentBy := func(actor string, byUndo bool) event {
		return event{kind: becameCurrent, index: version.CurrentSince, actor: actor, byUndo: byUndo, record: record}
	}

	// One event covers all appends, because cutting off the first unwanted append also cuts off the later ones.
	if index, user := p.firstAppendToUndo(record); index != 0 {
		events = append(events, event{kind: appended, index: index, actor: user, record: record})
	}

	// Suppose eve imports a version with an old date, so that it does not become current and causes no event. The
	// version is erased, and bob's undo restores it as the current version. An undo of eve's changes must find this
	// version, so add an event in her name. The event describes the write by bob's undo, hence byUndo.
	importedAfterFromIndex := p.isNewImport(version)
	if importedAfterFromIndex && wasPutBackByUndo(version) {
		events = append(events, madeCurrentBy(version.Author(), true /* byUndo */))
	}

	// A change of tags can start a new record and reset CurrentSince, although the version was current all along.
	wasOnlyRetagged := predecessor.Removal.GetRetagged() && predecessor.Version.SameVersion(version)
	if !wasOnlyRetagged && version.CurrentSince > p.FromIndex {
		events = append(events, madeCurrentBy(version.MadeCurrentBy(), p.countsAsWriteOfUndo(version)))
	}
	return events
}

// isNewImport reports whether a version has arrived from another store after the undo's point in time.
func (p *planner) isNewImport(version *ompb.KeyInfo) bool {
	arrivalIndex := version.Generation
	return version.Imported && arrivalIndex > p.FromIndex
}

// wasPutBackByUndo reports whether a version was deleted permanently and then restored by an undo. The undo raises the
// version's AddedIndex, whereas Generation remains the raft index of the original write.
func wasPutBackByUndo(version *ompb.KeyInfo) bool {
	return version.ByUndo && version.AddedIndex > version.Generation
}

// countsAsWriteOfUndo reports whether an earlier undo, rather than a user, is responsible for a version being current.
// The difference matters when one user's changes are undone: the work of other users must be kept, whereas the result
// of an earlier undo may be replaced.
func (p *planner) countsAsWriteOfUndo(version *ompb.KeyInfo) bool {
	if !version.ByUndo {
		return false
	}

	// An undo has made the version current, but there is one exception. Suppose that, after the restore point, bob
	// imports a version from another store. Its old date puts it below the current version. An undo then removes the
	// versions above it. What the key now shows is bob's work, which an undo of eve's changes must keep.
	importedByOtherUser := p.isNewImport(version) && !p.isNamedUser(version.Author())
	becameCurrentLater := version.AddedIndex < version.CurrentSince
	if importedByOtherUser && becameCurrentLater {
		return false
	}
	return true
}

// firstAppendToUndo returns the raft index and the user of the first append to record.Version that the undo should
// revert. The index is 0 if there is none.
func (p *planner) firstAppendToUndo(record Record) (index uint64, user string) {
	// A renamed or restored object brings its earlier appends along. Those are not changes of this version.
	after := max(p.FromIndex, record.Version.AddedIndex)
	return p.appendAfter(record, after, p.NamedUser)
}

// findFirstChangeToUndo returns the raft index of the key's earliest change that the undo should revert, or 0.
func (p *planner) findFirstChangeToUndo() uint64 {
	if p.NamedUser == "" {
		return p.firstChangeOfAnyUser()
	}

	// Revert only the series of changes that the named user has made since somebody else last changed the key. The key
	// then returns to the result of that preceding change.
	seriesStart, preceding := p.findLatestSeriesOfUser()
	if seriesStart == 0 {
		return 0
	}
	if p.isReplacementEvicted(preceding, seriesStart) {
		// The preceding change replaced an object, but the history has since lost the replacement, so the key cannot
		// return to it. Undo the preceding change too, to reach a version that survives.
		p.Incomplete = true
		return preceding.index
	}
	return seriesStart
}

// findRestoreIndex returns the raft index of the state to which the key returns.
func (p *planner) findRestoreIndex() uint64 {
	// The baseline is the start of the undone range. An undo for all users returns every key to that state. An undo for
	// one user only goes back to just before that user's changes.
	if p.NamedUser != "" && p.firstUndoneIndex > p.BaselineIndex {
		return p.firstUndoneIndex - 1
	}
	return p.BaselineIndex
}

// firstChangeOfAnyUser returns the raft index at which a version of the key was first created or removed after
// p.FromIndex. Failing that, it returns the index of the first append, or 0 if the key has not changed. It is for an
// undo that reverts the changes of all users.
func (p *planner) firstChangeOfAnyUser() uint64 {
	oldestRecord := p.currentAtOrAfter(p.FromIndex)
	version := oldestRecord.Version
	if version == nil {
		return 0 // the key has had no object since then
	}

	// p.BaselineIndex is p.FromIndex, moved forward if the history of that time has expired. A version that became
	// current by then counts as having been there from the start, because its predecessors may be lost.
	if wasCreated := version.CurrentSince > p.BaselineIndex; wasCreated {
		return version.CurrentSince
	}
	if wasRemoved := oldestRecord.RemovedAt.Index != 0; wasRemoved {
		return oldestRecord.RemovedAt.Index
	}

	// The same version has been current all along, but clients may have appended to it.
	appendIndex, _ := p.firstAppendToUndo(oldestRecord)
	return appendIndex
}

// hasChangeToUndo reports whether the current version has a change to undo.
func (p *planner) hasChangeToUndo() bool {
	return p.firstUndoneIndex != 0 && p.firstUndoneIndex <= p.UntilIndex
}

// findLatestSeriesOfUser finds the changes that p.NamedUser has made to the key since another user last changed it. It
// returns the raft index of the earliest of them, or 0. preceding is the other user's change, or the zero event.
//
// Other users' appends do not interrupt the series, because p.events omits them. Otherwise an innocent append to an
// attacker's object would make the attacker's write impossible to undo.
func (p *planner) findLatestSeriesOfUser() (startIndex uint64, preceding event) {
	for change := range p.events { // back in time
		switch {
		case change.index > p.UntilIndex:
			// The change is outside the undo's time range.
		case p.isNamedUser(change.actor):
			// Take the minimum: events are grouped by version, so the named user's own appends can be out of order.
			if startIndex == 0 || change.index < startIndex {
				startIndex = change.index
			}
		case change.byUndo:
			// An earlier undo is nobody's new work, so the series continues.
		default:
			return startIndex, change
		}
	}
	return startIndex, event{}
}

// isReplacementEvicted reports whether a change is an overwrite whose new version has since been evicted from the
// history to free space. nextChangeIndex is the raft index of the key's next known change.
func (p *planner) isReplacementEvicted(change event, nextChangeIndex uint64) bool {
	isOverwrite := change.kind == removed && change.record.Removal.GetOverwritten()
	if !isOverwrite {
		return false
	}
	if nextChangeIndex > p.EvictedUpTo {
		return false // eviction has not reached this part of the history
	}

	// After an overwrite, the key has a version until its next change. If the history shows none, it was evicted.
	replacement := p.currentAt(nextChangeIndex - 1).Version
	return replacement == nil
}
