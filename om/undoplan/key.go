package undoplan

import (
	"cmp"
	"iter"
	"slices"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Key is all that the planner knows about a key. The planner changes none of it.
type Key struct {
	Name    string
	Current *ompb.KeyInfo // without blocks and parts; nil: the key does not exist
	Removed []Position    // of the versions that were removed after Undo.FromIndex, the oldest first
	// Stored yields the heads of the versions that the key has now, the newest first. Only MakeExact reads them, once.
	Stored iter.Seq[*ompb.KeyInfo]
	Details
}

// Details is an unchanging view of one key. It is read on demand, because a key can have millions of versions.
type Details interface {
	// Period returns the record of the version that was removed at one of the positions in Key.Removed.
	Period(end Position) Record
	// Parts returns the parts of a period's version, which record its appends.
	Parts(end Position) []*ompb.Part
	// Truncated returns a period's version without what was appended after a raft index.
	Truncated(end Position, index uint64) *ompb.KeyInfo
	// LostMarkerAt reports whether a client erased a delete marker at a raft index, which may be before Undo.FromIndex.
	LostMarkerAt(index uint64) bool

	// Newest, WithOrder and WithID return a version or delete marker that the key has now, or nil.
	Newest() *ompb.KeyInfo
	WithOrder(Order) *ompb.KeyInfo
	WithID(versionID string) *ompb.KeyInfo
	// IsCopy reports whether the writer of a stored version chose its date or its id.
	IsCopy(Order) bool

	// TargetKeepsVersions reports whether a target of replication gets the key's versions, but not their removals.
	TargetKeepsVersions() bool
	// TargetsOfRemoval returns the number of targets whose rules select the removal of a version.
	TargetsOfRemoval(*ompb.KeyInfo) uint32
}

// Position is a location in the log: a raft index, and an ordinal within that entry.
type Position struct {
	Index   uint64
	Ordinal uint32
}

func (p Position) compare(q Position) int {
	return cmp.Or(cmp.Compare(p.Index, q.Index), cmp.Compare(p.Ordinal, q.Ordinal))
}

// Order is the position of a version among those of its key.
type Order struct {
	Ns     int64
	Serial uint64
}

func sortKeyOf(v *ompb.KeyInfo) Order { return Order{v.GetOrderNs(), v.GetSerial()} }

func (o Order) olderThan(p Order) bool {
	if o.Ns != p.Ns {
		return o.Ns < p.Ns
	}
	return o.Serial < p.Serial
}

// Record is an entry in a key's history: a version, and when and how it was removed. It covers the period during which
// the version was current. A noncurrent version that is erased gets an empty period. A Record without a removal stands
// for the key's current version.
type Record struct {
	Version   *ompb.KeyInfo // without blocks and parts
	RemovedAt Position      // zero: the period has not ended
	Removal   *ompb.Removal // nil: the period has not ended
}

// isNoncurrentDeletion reports whether the record is about the deletion of a version that was not current. The history
// marks such a record by setting CurrentSince to the raft index of the deletion. The result is also true if a single
// raft entry has made the version current, or retagged it, and then removed it.
func (r Record) isNoncurrentDeletion() bool { return r.Version.CurrentSince >= r.RemovedAt.Index }

// recordAt reads the history's record of the version that was removed at a position in the raft log.
func (k *Key) recordAt(removedAt Position) Record { return k.Details.Period(removedAt) }

// historyOldestFirst yields the records of the key's removed versions, in the order of their removal.
func (k *Key) historyOldestFirst(yield func(Record) bool) {
	for _, position := range k.Removed {
		if !yield(k.recordAt(position)) {
			return
		}
	}
}

// historyLatestFirst yields the records of the key's removed versions, beginning with the latest removal.
func (k *Key) historyLatestFirst(yield func(Record) bool) {
	for _, position := range slices.Backward(k.Removed) {
		if !yield(k.recordAt(position)) {
			return
		}
	}
}

// findRestored looks for a version from the history among the versions that the key has now. It returns nil if the
// version is not there. The lookup uses the sort key, which a restored version keeps even if it gets a new id.
func (k *Key) findRestored(removed *ompb.KeyInfo) *ompb.KeyInfo {
	return k.WithOrder(sortKeyOf(removed))
}

// isIDFree reports whether none of the key's versions has the given id.
func (k *Key) isIDFree(versionID string) bool { return k.WithID(versionID) == nil }

// removalsSince returns the positions of the removals from a position on.
func (k *Key) removalsSince(first Position) []Position {
	i, _ := slices.BinarySearchFunc(k.Removed, first, Position.compare)
	return k.Removed[i:]
}

// currentAtOrAfter returns the version that was current at a raft index or, if there was none, the next version that
// became current. The result also says when and how that version was removed. It is empty if the key has had no version
// since the index.
func (k *Key) currentAtOrAfter(index uint64) Record {
	// Versions are current one after another. So the wanted version is the first to stop being current after the index.
	// If none has stopped, it is the version that is still current.
	for _, position := range k.removalsSince(Position{Index: index + 1}) {
		record := k.recordAt(position)
		if record.isNoncurrentDeletion() {
			continue // deleting an old version does not change which version is current
		}
		return record
	}
	return Record{Version: k.Current}
}

// currentAt returns the version that was current at a raft index, together with the record of its removal. The result
// is empty if the key had no version then.
func (p *planner) currentAt(index uint64) Record {
	if index == p.BaselineIndex {
		// This is the state before all undone changes. Parts of it may have expired, which takes a wider search.
		return p.versionBeforeRange()
	}
	return p.firstCurrentBetween(index, index)
}

// versionBeforeRange returns the version that the key had before the undone changes, or an empty record.
//
// That is normally the version at p.FromIndex, and p.BaselineIndex is the same raft index. But if that state has
// expired, the baseline is the later index from which the history is complete. The oldest version that survives from
// the time in between is then the best substitute.
func (p *planner) versionBeforeRange() Record {
	return p.firstCurrentBetween(p.FromIndex, p.BaselineIndex)
}

// firstCurrentBetween returns the first version that was current at any raft index in [first, last], or an empty
// record.
func (k *Key) firstCurrentBetween(first, last uint64) Record {
	found := k.currentAtOrAfter(first)
	if found.Version.GetCurrentSince() > last {
		return Record{}
	}
	return found
}

// anyUser stands for all users where changes are filtered by user.
const anyUser = ""

// appendAfter finds the first append to record.Version after a raft index. It returns the raft index and the user of
// that append, or 0 if there is none. Only the appends of byUser count, which may be anyUser.
func (k *Key) appendAfter(record Record, index uint64, byUser string) (appendIndex uint64, user string) {
	if lastWriteIndex := record.Version.Generation; lastWriteIndex <= index {
		return 0, "" // the usual case, in which the list of appends need not be loaded
	}

	for appendedAt, appender := range k.appendsTo(record) {
		userMatches := byUser == anyUser || byUser == ompb.UserName(appender)
		if userMatches && appendedAt > index {
			return appendedAt, appender
		}
	}
	return 0, ""
}

// appendsTo yields the raft index and the user of each append to record.Version, the oldest first.
func (k *Key) appendsTo(record Record) iter.Seq2[uint64, string] {
	return func(yield func(uint64, string) bool) {
		// The position of the removal identifies the version. The zero position stands for the current version.
		for _, part := range k.Parts(record.RemovedAt) {
			appendInfo := part.Before // each append adds one part, and notes here when and by whom
			if appendInfo == nil {
				continue // a part of the original upload
			}
			if !yield(appendInfo.Index, appendInfo.User) {
				return
			}
		}
	}
}
