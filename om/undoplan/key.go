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
	Removed []Position    // of the versions that were removed after Undo.At, the oldest first
	// Stored yields the heads of the versions that the key has now, the newest first. Only MakeExact reads them, once.
	Stored iter.Seq[*ompb.KeyInfo]
	Details
}

// Details is an unchanging view of one key. It is read on demand, because a key can have millions of versions.
type Details interface {
	// Period returns the period that ended at one of the positions in Key.Removed.
	Period(end Position) Period
	// Parts returns the parts of a period's version, which record its appends.
	Parts(end Position) []*ompb.Part
	// Truncated returns a period's version without what was appended after a raft index.
	Truncated(end Position, index uint64) *ompb.KeyInfo
	// LostMarkerAt reports whether a client erased a delete marker at a raft index, which may be before Undo.At.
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

func orderOf(v *ompb.KeyInfo) Order { return Order{v.GetOrderNs(), v.GetSerial()} }

func (o Order) olderThan(p Order) bool {
	if o.Ns != p.Ns {
		return o.Ns < p.Ns
	}
	return o.Serial < p.Serial
}

// Period is the time during which a version was current. A noncurrent version that is erased gets an empty period.
type Period struct {
	Version *ompb.KeyInfo // without blocks and parts
	End     Position      // zero: the period has not ended
	Removal *ompb.Removal // nil: the period has not ended
}

func (p Period) wasNeverCurrent() bool { return p.Version.CurrentSince >= p.End.Index }

// removedFrom returns the positions of the removals from a position on.
func (k *Key) removedFrom(first Position) []Position {
	i, _ := slices.BinarySearchFunc(k.Removed, first, Position.compare)
	return k.Removed[i:]
}

// currentAtOrAfter returns the version that was current at a raft index or, if there was none, the next version that
// became current. The result also says when and how that version was removed. It is empty if the key has had no version
// since the index.
func (k *Key) currentAtOrAfter(index uint64) Period {
	// The wanted version is the first current version that was removed after the index.
	for _, position := range k.removedFrom(Position{Index: index + 1}) {
		past := k.Period(position)
		if past.wasNeverCurrent() {
			continue // this record is about the deletion of a noncurrent version
		}
		return past
	}
	return Period{Version: k.Current}
}

// currentAt returns the version that was current at a raft index, together with the record of its removal. The result
// is empty if the key had no version then.
//
// The index p.BaselineIndex is special, because it stands for p.At, the point in time that the user has asked for. The
// two are normally equal. But if the user asks for index 100 and the history is complete only from 150, the baseline is
// 150. The best answer is then the oldest surviving version that was current at any time from 100 to 150.
func (p *planner) currentAt(index uint64) Period {
	searchFrom := index
	if index == p.BaselineIndex {
		searchFrom = p.At
	}

	found := p.currentAtOrAfter(searchFrom)
	if found.Version.GetCurrentSince() > index {
		return Period{} // the version became current only later
	}
	return found
}

// anyUser makes appendAfter consider the appends of all users.
const anyUser = ""

// appendAfter finds the first append to period.Version after a raft index. It returns the raft index and the user of
// that append, or 0 if there is none. Only the appends of byUser count, which may be anyUser.
func (k *Key) appendAfter(period Period, index uint64, byUser string) (appendIndex uint64, user string) {
	// Generation is the raft index of the version's last write or append. Checking it usually saves reading the parts.
	if period.Version.Generation <= index {
		return 0, ""
	}

	// Each append adds a part. The parts are loaded on demand, and period.End identifies the version in the history.
	for _, part := range k.Parts(period.End) {
		// An appended part records what the object was before, and also who made the append and when.
		appendRecord := part.Before // nil for the parts of the original upload
		userMatches := byUser == anyUser || byUser == ompb.UserName(appendRecord.GetUser())
		if userMatches && appendRecord.GetIndex() > index {
			return appendRecord.Index, appendRecord.User
		}
	}
	return 0, ""
}
