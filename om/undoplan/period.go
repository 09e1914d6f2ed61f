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

// endOfLastWrite returns the raft index up to which the changes of this key are undone.
//
// The user asks to undo the changes after p.At and up to p.Until, and a key that has changed later is left alone. But
// some clients write a file in several requests. If p.Until falls between them, the last request would look like a
// later change. So the range is extended to include that request.
func (p *planner) endOfLastWrite() uint64 {
	if p.Until == afterAllChanges {
		return afterAllChanges
	}
	until := p.Until
	last := p.currentAtOrAfter(p.Until)
	writeIndex := last.Version.GetCurrentSince()

	// A client may have been overwriting the key several times within one second.
	if last.Version != nil && p.continuesRapidOverwrites(last.Version) {
		until = max(until, writeIndex)
	}

	// A FUSE client may have created an empty file within the range, and stored the content afterwards.
	createdInRange := p.At < writeIndex && writeIndex <= until
	if createdInRange && last.isUnfilledNewFile() {
		return last.End.Index // the write that replaced the empty file
	}
	return until
}

// continuesRapidOverwrites reports whether the key's last removal up to the raft index p.Until was an overwrite by a
// client, and version was written within a second of it. The history omits the intermediate versions of such a burst of
// writes, so only the times show that the two belong together.
func (p *planner) continuesRapidOverwrites(version *ompb.KeyInfo) bool {
	firstLater, _ := slices.BinarySearchFunc(p.Removed, Position{Index: p.Until + 1}, Position.compare)
	if firstLater == 0 {
		return false // nothing was removed up to p.Until
	}
	lastRemoval := p.Period(p.Removed[firstLater-1]).Removal

	overwrittenByClient := lastRemoval.GetOverwritten() && !lastRemoval.ByUndo
	return overwrittenByClient && time.Duration(version.WrittenNs-lastRemoval.TimeNs).Abs() < time.Second
}

// hasChangedAfterUntil reports whether the key's content is now different from its content at p.Until, the end of the
// undo's time range. The undo leaves such a key alone.
//
// A later change does not count if it has been undone. So a user can first undo Tuesday's changes, and then Monday's.
func (p *planner) hasChangedAfterUntil() bool {
	if p.Until == afterAllChanges {
		return false
	}
	then := p.currentAt(p.Until)
	if then.Version == nil {
		return p.Current != nil
	}

	// then.Version includes what was appended to it later, so comparing the objects would not reveal appends.
	appendIndex, _ := p.appendAfter(then, p.Until, anyUser)
	return appendIndex != 0 || !p.Current.SameObject(then.Version)
}

// BeforeLastLoss returns the raft index just before a user last deleted or overwrote the key's object, or 0 if the
// history has no such change. The user "" stands for all users. key.Removed must cover the key's whole history.
//
// A client that deletes several versions by id, newest first, makes each older version current in turn. Such a series
// counts as one loss, and the result is the index before its first deletion.
func BeforeLastLoss(key Key, user string) uint64 {
	var beforeLoss uint64
	for _, position := range slices.Backward(key.Removed) {
		past := key.Period(position)
		if !key.isLossCausedBy(past, user) {
			continue
		}
		beforeLoss = position.Index - 1
		if !key.continuesSeriesOfErasures(past) {
			break
		}
	}
	return beforeLoss
}

// isLossCausedBy reports whether a record in the history says that a user has deleted or overwritten the content that
// the key showed. The user "" stands for all users.
func (k *Key) isLossCausedBy(past Period, user string) bool {
	switch {
	case past.wasNeverCurrent():
		return false
	case past.isUnfilledNewFile(): // a client has created an empty file, and then stored its content
		return false
	case past.Removal.GetRetagged(): // only the tags have changed
		return false
	case past.Removal.GetByUndo() && k.Current != nil:
		// An undo has replaced unwanted content. Repeating the undo must not bring that content back.
		return false
	}
	selection := Undo{By: user}
	return selection.selects(past.Removal.GetUser())
}

// continuesSeriesOfErasures reports whether past.Version was erased (deleted by its id), and had itself become current
// only through the erasure of a newer version.
func (k *Key) continuesSeriesOfErasures(past Period) bool {
	version := past.Version
	// A version that became current later than it was added was uncovered by the removal of a newer one.
	wasUncovered := !version.ByUndo && version.AddedIndex < version.CurrentSince
	if !wasUncovered || !past.Removal.GetErased() {
		return false
	}
	return k.lostVersionAt(version.CurrentSince)
}

// lostVersionAt reports whether the current version was deleted by its id at a raft index.
func (k *Key) lostVersionAt(index uint64) bool {
	period := k.currentAtOrAfter(index - 1)
	return period.End.Index == index && period.Removal.GetErased()
}
