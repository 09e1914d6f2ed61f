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

func (o Order) older(p Order) bool {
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

// periodAfter returns the first period that ended after a raft index, or the current period if there is none.
func (k *Key) periodAfter(index uint64) Period {
	for _, end := range k.removedFrom(Position{Index: index + 1}) {
		if period := k.Period(end); !period.wasNeverCurrent() {
			return period
		}
	}
	return Period{Version: k.Current}
}

// periodAt returns the period of the version that was current at a raft index. It has no version if the key had none.
func (p *planner) periodAt(index uint64) Period {
	from := index
	// p.Existed equals p.At, unless that state has expired; then it is the oldest complete state. The search still
	// begins at p.At, to find the surviving version that is closest to the requested point in time.
	if index == p.Existed {
		from = p.At
	}
	if period := p.periodAfter(from); period.Version.GetCurrentSince() <= index {
		return period
	}
	return Period{}
}

// appendAfter finds the first append to period.Version after index. It returns the raft index and the user of that
// append, or 0 if there is none. If by names a user, only that user's appends count.
func (k *Key) appendAfter(period Period, index uint64, by string) (uint64, string) {
	if period.Version.Generation <= index { // each append raises the generation, so the parts need not be read
		return 0, ""
	}
	for _, part := range k.Parts(period.End) {
		a := part.Before // nil unless the part was appended
		selected := by == "" || by == ompb.UserName(a.GetUser())
		if selected && a.GetIndex() > index {
			return a.Index, a.User
		}
	}
	return 0, ""
}
