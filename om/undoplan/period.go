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

func (p Period) isUnfilled() bool { return FillsNewFile(p.Removal, p.Version) }

// endOfLastWrite returns Undo.Until, or the end of a write to the key that was still going on then. Such a write has
// several steps if it fills a new file, or if it rewrites the key within a second, which the history does not record.
func (p *planner) endOfLastWrite() uint64 {
	if p.Until == present {
		return present
	}
	until := p.Until
	next := p.periodAfter(p.Until)
	removedInPeriod := len(p.Removed) - len(p.removedFrom(Position{Index: until + 1}))
	if removedInPeriod > 0 && next.Version != nil {
		last := p.Period(p.Removed[removedInPeriod-1]).Removal
		overwrittenByClient := last.GetOverwritten() && !last.ByUndo
		if overwrittenByClient && time.Duration(next.Version.WrittenNs-last.TimeNs).Abs() < time.Second {
			until = max(until, next.Version.CurrentSince)
		}
	}
	since := next.Version.GetCurrentSince()
	openedInPeriod := p.At < since && since <= until
	if openedInPeriod && next.isUnfilled() {
		return next.End.Index
	}
	return until
}

// hasChangedAfterPeriod reports whether the key shows something else than at Undo.Until. Later changes that have been
// undone therefore do not count, and several periods can be undone from the latest to the earliest.
func (p *planner) hasChangedAfterPeriod() bool {
	if p.Until == present {
		return false
	}
	then := p.periodAt(p.Until)
	if then.Version == nil {
		return p.Current != nil
	}
	appended, _ := p.appendAfter(then, p.Until, "")
	return !p.Current.SameObject(then.Version) || appended != 0
}

// BeforeLastLoss returns the raft index before a key last lost its content to a user, or 0 if the history has no such
// change. The user "" stands for all users. The key needs all its removals.
func BeforeLastLoss(key Key, user string) (index uint64) {
	selection := Undo{By: user}
	for _, end := range slices.Backward(key.Removed) {
		period := key.Period(end)
		v := period.Version
		r := period.Removal
		wasUncovered := !v.ByUndo && v.AddedIndex < v.CurrentSince
		erasesUncovered := wasUncovered && r.GetErased()
		switch {
		case period.isEmpty(), period.isUnfilled(), r.GetRetagged(), !selection.selects(r.GetUser()):
			continue // no content was lost, or not to this user
		case r.GetByUndo() && key.Current != nil: // a repeated undo must not bring the damage back
			continue
		case erasesUncovered && key.lostVersionAt(v.CurrentSince):
			index = end.Index - 1 // the erasure of a newer version has uncovered this one, so the loss began earlier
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
