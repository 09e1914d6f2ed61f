package undoplan

import (
	"cmp"
	"slices"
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
	for _, end := range slices.Backward(p.Removed) {
		period := p.Period(end)
		if period.isEmpty() {
			erased = period
			continue
		}
		erasedInSameEntry := period.Version.SameVersion(erased.Version) && end.Index == erased.End.Index
		if period.Removal.GetRetagged() && erasedInSameEntry {
			period.Removal = erased.Removal // the entry that gave the version new tags has also removed it
		}
		r := period.Removal
		onlyRetagged := r.GetRetagged() && period.Version.SameVersion(next.Version)
		events := p.eventsOf(next, onlyRetagged)
		isReplaced := r.GetOverwritten() || r.GetErased()
		replacedAnonymously := isReplaced && r.GetUser() == ""
		for i, e := range events {
			// A version cannot record an anonymous writer, and names its owner instead. The removal knows better.
			isReplacement := e.kind == written && e.index == end.Index
			if isReplacement && replacedAnonymously {
				events[i].actor = ""
			}
		}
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

// eventsOf returns the events before the end of a period, the latest first. retagged says that new tags began it.
func (p *planner) eventsOf(period Period, retagged bool) (events []event) {
	v := period.Version
	if v == nil {
		return nil
	}
	if index, user := p.firstAppend(period); index != 0 {
		events = append(events, event{kind: appended, index: index, actor: user, period: period})
	}
	newCopy := v.Imported && v.Generation > p.At
	wasPutBack := v.ByUndo && v.AddedIndex > v.Generation
	if newCopy && wasPutBack { // the copy may never have been current before, so no other event names its author
		events = append(events,
			event{kind: written, index: v.CurrentSince, actor: v.Author(), byUndo: true, period: period})
	}
	if !retagged && v.CurrentSince > p.At {
		// If an undo uncovers a copy that another user has imported, the copy counts as a change of its own.
		copyOfOther := newCopy && !p.names(v.Author())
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
// returns (p.to).
func (p *planner) findTarget() {
	p.to = p.Existed
	if p.By != "" {
		p.findFirstChangeOfUser()
		p.to = max(p.firstChange, p.Existed+1) - 1 // just before that change, but not before p.Existed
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

// findFirstChangeOfUser walks backwards through the changes of Undo.By, and stops at a change by another user. Undos
// and other users' appends do not stop the walk, because they would shield an attacker's writes.
func (p *planner) findFirstChangeOfUser() {
	for e := range p.events {
		switch {
		case e.index > p.Until:
			continue
		case p.names(e.actor):
			p.firstChange = min(cmp.Or(p.firstChange, present), e.index)
		case e.byUndo:
			continue
		case p.wroteEvictedVersion(e): // the key returns to the last surviving version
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
