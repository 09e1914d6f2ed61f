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

// isUnfilledNewFile reports whether the version is an empty placeholder that its writer has soon overwritten.
func (r Record) isUnfilledNewFile() bool { return FillsNewFile(r.Removal, r.Version) }

// endOfLastWrite returns the raft index up to which the changes of this key are undone.
//
// That is normally the requested end, p.UntilIndex, and a key that has changed later is left alone. But some clients
// write a file in several requests. If the end falls between them, the last request would look like a later change. So
// the range is extended to include that request.
func (p *planner) endOfLastWrite() uint64 {
	end := p.UntilIndex
	if end == afterAllChanges {
		return end
	}
	// Only the version at the end of the range can belong to an unfinished write.
	atEnd := p.currentAtOrAfter(end)
	if atEnd.Version == nil {
		return end
	}
	writtenAt := atEnd.Version.CurrentSince

	// Case 1: the range ends within a burst of overwrites. The history omits the intermediate versions of a burst, so
	// atEnd is the burst's final version. Include the write of that version.
	if p.continuesRapidOverwrites(atEnd.Version) {
		end = max(end, writtenAt)
	}

	// Case 2: atEnd is the empty object that a FUSE client stores when it opens a new file. On close, the client has
	// overwritten that object with the content. Include the overwrite, which is recorded as the removal of atEnd.
	writtenInRange := p.FromIndex < writtenAt && writtenAt <= end
	if writtenInRange && atEnd.isUnfilledNewFile() {
		end = atEnd.RemovedAt.Index
	}
	return end
}

// continuesRapidOverwrites reports whether the last removal in the undo's time range is an overwrite by a client, and
// version was written within a second of that overwrite, before or after. The two then count as one burst of writes.
//
// It compares timestamps, because the versions in between may be missing: the history normally omits a version that its
// own writer overwrites within the same second.
func (p *planner) continuesRapidOverwrites(version *ompb.KeyInfo) bool {
	removal := p.lastRemovalUpTo(p.UntilIndex) // the planner is given no removals from before the range
	isOverwriteByClient := removal.GetOverwritten() && !removal.GetByUndo()
	if !isOverwriteByClient {
		return false
	}
	return time.Duration(version.WrittenNs-removal.TimeNs).Abs() < time.Second
}

// lastRemovalUpTo returns the key's last removal at or before a raft index, or nil.
func (k *Key) lastRemovalUpTo(index uint64) *ompb.Removal {
	firstLater, _ := slices.BinarySearchFunc(k.Removed, Position{Index: index + 1}, Position.compare)
	if firstLater == 0 {
		return nil
	}
	return k.recordAt(k.Removed[firstLater-1]).Removal
}

// hasChangedAfterRange reports whether the key's content is now different from its content at p.UntilIndex, the end of
// the undo's time range. The undo leaves such a key alone.
//
// A later change does not count if it has been undone. So a user can first undo Tuesday's changes, and then Monday's.
func (p *planner) hasChangedAfterRange() bool {
	if p.UntilIndex == afterAllChanges {
		return false
	}
	then := p.currentAt(p.UntilIndex)
	if then.Version == nil {
		return p.Current != nil
	}

	// then.Version includes what was appended to it later, so comparing the objects would not reveal appends.
	appendIndex, _ := p.appendAfter(then, p.UntilIndex, anyUser)
	wasAppendedTo := appendIndex != 0
	return wasAppendedTo || !p.Current.SameObject(then.Version)
}

// BeforeLastLoss returns the raft index just before a user last deleted or overwrote the key's object, or 0 if the
// history has no such change. The user "" stands for all users. key.Removed must cover the key's whole history.
func BeforeLastLoss(key Key, user string) uint64 {
	var beforeLoss uint64
	for record := range key.historyLatestFirst {
		if !key.isLossCausedBy(record, user) {
			continue
		}
		beforeLoss = record.RemovedAt.Index - 1

		// Deleting a key's versions by id, one after another, counts as a single loss. If this deletion continues such
		// a series, go further back in time to the start of the series.
		if !key.continuesSeriesOfErasures(record) {
			break
		}
	}
	return beforeLoss
}

// isLossCausedBy reports whether a record in the history says that a user has deleted or overwritten the content that
// the key showed. The user "" stands for all users.
func (k *Key) isLossCausedBy(record Record, user string) bool {
	switch {
	case record.isNoncurrentDeletion():
		return false
	case record.isUnfilledNewFile(): // a client has created an empty file, and then stored its content
		return false
	case record.Removal.GetRetagged(): // only the tags have changed
		return false
	case record.Removal.GetByUndo() && k.Current != nil:
		// If an undo's overwrite counted as a loss, running the undo twice would replace the restored object with the
		// unwanted one again. That danger exists only while the key has an object.
		return false
	}
	return user == anyUser || user == ompb.UserName(record.Removal.GetUser())
}

// continuesSeriesOfErasures reports whether record.Version was erased (deleted by its id), and had itself become
// current only because a client had erased the version above it.
func (k *Key) continuesSeriesOfErasures(record Record) bool {
	version := record.Version
	if !record.Removal.GetErased() {
		return false
	}
	if version.ByUndo {
		return false // an undo has made the version current on purpose
	}

	// A version that became current later than it was added was uncovered by the removal of a newer one.
	wasUncovered := version.AddedIndex < version.CurrentSince
	return wasUncovered && k.wasCurrentErasedAt(version.CurrentSince)
}

// wasCurrentErasedAt reports whether the current version was deleted by its id at a raft index.
func (k *Key) wasCurrentErasedAt(index uint64) bool {
	period := k.currentAtOrAfter(index - 1)
	return period.RemovedAt.Index == index && period.Removal.GetErased()
}
