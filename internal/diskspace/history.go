// The shares of a store that decide about its history: the deleted and overwritten objects that it keeps for an undo.

package diskspace

// History says how the history of a store yields to uploads. Its figures are those of Usable.
type History struct {
	Capacity uint64
	Foreign  uint64 // the part of Capacity that the files of other programs take
	Margin   uint64 // what disks at the level Reserve must get back before they take uploads again
	// Written is what the store has taken in the last seconds. Evicted bytes need seconds to become free, so this much
	// more must be free or on its way, or the writers would have to wait.
	Written uint64
}

// Own returns the space that the store can have. The small shares are of this figure, because a hundredth of a shared
// disk can be all of it.
func (h History) Own() uint64 { return h.Capacity - h.Foreign }

// Budget returns how much history without special protection a store keeps, however much space is free.
func (h History) Budget() uint64 { return h.Capacity / 4 }

// ThrowawayBudget is Budget for a store whose history must not crowd out the other programs on its disks.
func (h History) ThrowawayBudget() uint64 { return h.Own() / 4 }

// Short returns the free space below which freed blocks are deleted within seconds instead of minutes. That begins
// before the warning NearFull and before any eviction, so that dead bytes cause neither.
func (h History) Short() uint64 { return h.Capacity*15/100 + h.Written }

// KeptFree returns the most space that eviction keeps free while nobody writes. It is for the first seconds of a burst.
func (h History) KeptFree() uint64 { return h.Capacity / 10 }

// Excess returns how many bytes of a history must be evicted. free includes the bytes that are on their way. In a store
// that objects have nearly filled, the history and the free space get equal parts of the rest, so that undo works.
func (h History) Excess(history, free uint64) uint64 {
	wanted := min(h.KeptFree(), (history+free+1)/2) + h.Written
	return min(history, wanted-min(wanted, free))
}

// KeptFreeOfOriginals returns the free space below which the last resort is evicted: objects that are younger than a
// day, and that ransomware may be overwriting. That is only as much as lets uploads continue.
func (h History) KeptFreeOfOriginals() uint64 {
	wanted := h.Own() / 25
	if wanted < h.Margin { // the disks are so small that this share alone may let no upload through
		wanted += h.Margin
	}
	return wanted
}

// MostEvictedInVain returns how much is evicted while a disk is absent, if that brings no usable space.
func (h History) MostEvictedInVain() uint64 { return 2*h.KeptFree() + h.Margin }

// Turnover returns how much must have been evicted from a bucket before its young originals yield to the speed of
// writers. Ransomware that overwrites each object once or twice stays below that.
func (h History) Turnover() uint64 { return h.Capacity }

// Negligible returns how much history is never evicted from the buckets that have the least, because it would free
// almost nothing. A bucket may also keep this much beyond a smaller quota. capacity is in bytes or in rows.
func Negligible(capacity uint64) uint64 { return capacity / 100 }
