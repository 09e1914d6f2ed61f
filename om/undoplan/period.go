package undoplan

import (
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// FillsNewFile reports whether r has overwritten an empty object v that the same user had just written. Mounts such as
// goofys store an empty object when a file is opened, and the content when the file is closed.
func FillsNewFile(r *ompb.Removal, v *ompb.KeyInfo) bool {
	isEmpty := v != nil && v.Size == 0
	if !isEmpty || !r.GetOverwritten() {
		return false
	}
	byItsWriter := !r.ByUndo && r.User == v.MadeCurrentBy()
	return byItsWriter && time.Duration(r.TimeNs-v.WrittenNs) < time.Minute
}

func (p Period) isUnfilledNewFile() bool { return FillsNewFile(p.Removal, p.Version) }

// endOfLastWrite returns the raft index at which the undo's period ends for this key. That is Undo.Until, unless a
// write in several steps was going on then. The period is extended to its last step, which would otherwise count as a
// later change.
func (p *planner) endOfLastWrite() uint64 {
	if p.Until == present {
		return present
	}
	until := p.Until
	// next has the version that was current at Until, or else the first one after it.
	next := p.periodAfter(p.Until)
	removedInPeriod := len(p.Removed) - len(p.removedFrom(Position{Index: until + 1}))
	// First case: a client has overwritten the key several times within a second. The history lacks the versions in
	// between, so next may begin after Until although it belongs to the same write.
	if removedInPeriod > 0 && next.Version != nil {
		last := p.Period(p.Removed[removedInPeriod-1]).Removal
		overwrittenByClient := last.GetOverwritten() && !last.ByUndo
		if overwrittenByClient && time.Duration(next.Version.WrittenNs-last.TimeNs).Abs() < time.Second {
			until = max(until, next.Version.CurrentSince)
		}
	}
	// Second case: a mount has created an empty file in the period, and has filled it afterwards.
	since := next.Version.GetCurrentSince()
	openedInPeriod := p.At < since && since <= until
	if openedInPeriod && next.isUnfilledNewFile() {
		return next.End.Index
	}
	return until
}

// hasChangedAfterPeriod reports whether the key now has other content than at the end of the undo's period, Undo.Until.
// It compares content, so later changes that were undone do not count. Several periods can therefore be undone, from
// the latest to the earliest.
func (p *planner) hasChangedAfterPeriod() bool {
	if p.Until == present {
		return false
	}
	then := p.periodAt(p.Until)
	if then.Version == nil {
		return p.Current != nil
	}
	const anyUser = ""
	appendIndex, _ := p.appendAfter(then, p.Until, anyUser)
	return !p.Current.SameObject(then.Version) || appendIndex != 0
}

// BeforeLastLoss returns the raft index before a key last lost its content to a user, or 0 if the history has no such
// change. The user "" stands for all users. The key needs all its removals.
func BeforeLastLoss(key Key, user string) (index uint64) {
	selection := Undo{By: user}
	for _, end := range slices.Backward(key.Removed) {
		period := key.Period(end)
		v := period.Version
		r := period.Removal
		// A version that became current later than it was added was uncovered by the removal of a newer one.
		wasUncovered := !v.ByUndo && v.AddedIndex < v.CurrentSince
		erasesUncovered := wasUncovered && r.GetErased()
		switch {
		case period.wasNeverCurrent(), period.isUnfilledNewFile(), r.GetRetagged(), !selection.selects(r.GetUser()):
			continue // no content was lost, or not to this user
		case r.GetByUndo() && key.Current != nil: // a repeated undo must not bring the damage back
			continue
		case erasesUncovered && key.lostVersionAt(v.CurrentSince):
			// Several versions were erased in a row, newest first. Keep searching for the first of these erasures, and
			// use this one only if the history has no earlier one.
			index = end.Index - 1
		default:
			return end.Index - 1
		}
	}
	return index
}

// lostVersionAt reports whether the current version was deleted by its id at a raft index.
func (k *Key) lostVersionAt(index uint64) bool {
	period := k.periodAfter(index - 1)
	return period.End.Index == index && period.Removal.GetErased()
}
