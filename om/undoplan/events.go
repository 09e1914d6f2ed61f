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

// events yields the events after the undo's point in time, the latest first.
func (p *planner) events(yield func(event) bool) {
	next := Period{Version: p.Current} // the period that follows the one in the loop
	erased := Period{}                 // the nearest later removal of a version that no state shows
	// Each round yields the events of the following period, and then the removal that has ended this one.
	for _, end := range slices.Backward(p.Removed) {
		period := p.Period(end)
		// The erasure of a noncurrent version does not change what the key shows, and so is no event.
		if period.wasNeverCurrent() {
			erased = period
			continue
		}
		erasedInSameEntry := period.Version.SameVersion(erased.Version) && end.Index == erased.End.Index
		if period.Removal.GetRetagged() && erasedInSameEntry {
			period.Removal = erased.Removal // the entry that gave the version new tags has also removed it
		}
		r := period.Removal
		// New tags can split the time of one version into two periods. That is neither a removal nor a write.
		onlyRetagged := r.GetRetagged() && period.Version.SameVersion(next.Version)
		events := p.eventsOf(next, onlyRetagged)
		correctAnonymousWriter(events, r, end.Index)
		if !r.GetRetagged() {
			events = append(events, event{removed, end.Index, r.GetUser(), r.GetByUndo(), period})
		}
		for _, e := range events {
			if !yield(e) {
				return
			}
		}
		next = period
	}
	for _, e := range p.eventsOf(next, false) { // of the earliest period
		if !yield(e) {
			return
		}
	}
}

// correctAnonymousWriter clears the actor of the write at a raft index if that write was anonymous. A version cannot
// record an anonymous writer, and names its owner instead. But r, the removal of the replaced version, has the truth.
func correctAnonymousWriter(events []event, r *ompb.Removal, index uint64) {
	isReplaced := r.GetOverwritten() || r.GetErased()
	if !isReplaced || r.GetUser() != "" {
		return
	}
	for i, e := range events {
		if e.kind == written && e.index == index {
			events[i].actor = ""
		}
	}
}

// eventsOf returns what happened during a period, the latest first: the first append to undo, and the write that made
// the version current. retagged says that the period began only with new tags, which is no write.
func (p *planner) eventsOf(period Period, retagged bool) (events []event) {
	v := period.Version
	if v == nil {
		return nil
	}
	if index, user := p.firstAppend(period); index != 0 {
		events = append(events, event{kind: appended, index: index, actor: user, period: period})
	}
	// A new copy is a version that has arrived from another store after the undo's point in time.
	newCopy := v.Imported && v.Generation > p.At
	// An undo that puts an erased version back raises its AddedIndex, but keeps its Generation.
	wasPutBack := v.ByUndo && v.AddedIndex > v.Generation
	if newCopy && wasPutBack { // the copy may never have been current before, so no other event names its author
		events = append(events,
			event{kind: written, index: v.CurrentSince, actor: v.Author(), byUndo: true, period: period})
	}
	if !retagged && v.CurrentSince > p.At {
		// A version is uncovered if it became current only after it was added, by the removal of newer ones. If an undo
		// uncovers another user's new copy, that counts as an ordinary change, not as an undo.
		copyOfOther := newCopy && !p.isLimitedTo(v.Author())
		uncovered := copyOfOther && v.AddedIndex < v.CurrentSince
		byUndo := v.ByUndo && !uncovered
		events = append(events,
			event{kind: written, index: v.CurrentSince, actor: v.MadeCurrentBy(), byUndo: byUndo, period: period})
	}
	return events
}

// firstAppend returns the raft index and the user of the first append to undo in a period, or 0.
func (p *planner) firstAppend(period Period) (uint64, string) {
	return p.appendAfter(period, max(p.At, period.Version.AddedIndex), p.By)
}

// findTarget finds the raft indexes of the first change to undo (p.firstChange), and of the state to which the key
// returns (p.toIndex).
func (p *planner) findTarget() {
	p.toIndex = p.Existed
	if p.By != "" {
		p.findFirstChangeOfUser()
		p.toIndex = max(p.firstChange, p.Existed+1) - 1 // just before that change, but not before p.Existed
		return
	}
	switch first := p.periodAfter(p.At); {
	case first.Version == nil: // the key has had no object since p.At
	case first.Version.CurrentSince > p.Existed: // the key was created
		p.firstChange = first.Version.CurrentSince
	case first.End.Index != 0: // the object was deleted or overwritten
		p.firstChange = first.End.Index
	default: // the object is still current, and can only have grown
		p.firstChange, _ = p.firstAppend(first)
	}
}

// hasChanged reports whether the current version has a change to undo.
func (p *planner) hasChanged() bool { return p.firstChange != 0 && p.firstChange <= p.Until }

// findFirstChangeOfUser sets p.firstChange to the beginning of the last unbroken run of changes by Undo.By. It walks
// backwards, and stops at a change by another user. It does not stop at undos or at other users' appends (which
// p.events omits). Otherwise they would shield an attacker's earlier writes.
func (p *planner) findFirstChangeOfUser() {
	for e := range p.events {
		switch {
		case e.index > p.Until:
			continue
		case p.isLimitedTo(e.actor):
			if p.firstChange == 0 || e.index < p.firstChange {
				p.firstChange = e.index
			}
		case e.byUndo:
			continue
		case p.wroteEvictedVersion(e):
			// The key should return to what this other user wrote, but that version was evicted. So the key goes back
			// one change further, to the last version that survives.
			p.firstChange = e.index
			p.Incomplete = true
			return
		default:
			return
		}
	}
}

// wroteEvictedVersion reports whether e is an overwrite, and the version that firstChange has found was evicted.
func (p *planner) wroteEvictedVersion(e event) bool {
	isOverwrite := e.kind == removed && e.period.Removal.GetOverwritten()
	mayBeEvicted := p.firstChange != 0 && p.firstChange <= p.Thinned
	if !isOverwrite || !mayBeEvicted {
		return false
	}
	return p.periodAt(p.firstChange-1).Version == nil
}
