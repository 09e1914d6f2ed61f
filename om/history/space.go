package history

import (
	"cmp"
	"math"

	"github.com/mini-ozone/mini-ozone/internal/diskspace"
)

// rowBytes is what a past version needs on om's disk, with a margin for badger's compactions.
const rowBytes = 1024

// Space is the free space of the cluster, in bytes.
type Space struct {
	// The space for objects on the datanodes, excluding replicas and parity. A Capacity of 0 means unknown.
	diskspace.History
	Free             uint64
	AwaitingDeletion uint64 // has been freed, and is not in Free yet
	Taken            uint64 // would be free if other programs had not taken it lately, see ForeignUse

	Metadata     uint64 // on om's disk, beyond its reserve, with what other programs have taken lately
	MetadataFull bool   // om refuses requests that make its state grow

	// BeforeAbsence is nil unless a disk or a machine is absent. It then has the size of the store with all disks, or a
	// Capacity of 0 if this om has never seen them all.
	BeforeAbsence *diskspace.History
	WriterWaits   bool // a writer has lately found no space

	isThrowaway bool   // see Config.YoungIsThrowaway
	freedInVain uint64 // by evictions during an absence, since uploads last had any space
}

// IsShort reports whether space is so low that freed blocks should be deleted promptly.
func (r Space) IsShort() bool { return r.Free < r.Short() }

// expectedFree returns the space that should soon be free without any eviction: once the datanodes have deleted the
// freed blocks, and other programs have given back what they have just taken.
func (r Space) expectedFree() uint64 { return r.Free + r.AwaitingDeletion + r.Taken }

// WaitsForOthers reports whether other programs have taken so much that eviction may not keep uploads going.
func (r Space) WaitsForOthers() bool { return r.Taken > 0 && r.Taken >= r.KeptFreeOfOriginals() }

// isAboutToRunOut reports whether the free space lasts only for seconds.
func (r Space) isAboutToRunOut() bool { return r.Capacity > 0 && r.Free <= r.Written }

// waitsForDisks reports whether a lack of space evicts nothing, because the return of a disk may end it.
func (r Space) waitsForDisks() bool {
	writesAreBlocked := r.WriterWaits || r.MetadataFull
	return r.BeforeAbsence != nil && !writesAreBlocked
}

// isFutile reports whether the history has proved to lie on other disks than those that keep the writers waiting.
func (r Space) isFutile() bool { return r.freedInVain > r.MostEvictedInVain() }

// canGainByEviction reports whether the history counts as usable space. A store without any space, free or on its way,
// has already evicted all that it may.
func (r Space) canGainByEviction() bool {
	isExhausted := r.Free+r.AwaitingDeletion == 0 && !r.waitsForDisks()
	wouldHelp := !isExhausted && !r.isFutile()
	return wouldHelp && !r.WaitsForOthers()
}

// ExcessBytes returns how much of a history of the given size must be evicted to leave enough space for uploads.
func (r Space) ExcessBytes(historyBytes uint64) uint64 {
	needsAbsentDisk := r.waitsForDisks() || r.isFutile()
	if r.Capacity == 0 || needsAbsentDisk {
		return 0
	}
	return r.Excess(historyBytes, r.expectedFree())
}

// excessVersions returns how many past versions must be evicted to leave enough space on om's disk.
func (r Space) excessVersions(pastVersions uint64) uint64 {
	if r.waitsForDisks() { // the metadata may have moved to a fuller disk
		return 0
	}
	return subOrZero(pastVersions, r.Metadata/rowBytes)
}

func (r Space) withAllDisks() diskspace.History { return *cmp.Or(r.BeforeAbsence, &r.History) }

// StoreBudget returns how many bytes of unprotected history all buckets together may keep.
func (r Space) StoreBudget() uint64 {
	whole := r.withAllDisks()
	switch {
	case whole.Capacity == 0: // not known
		return math.MaxUint64
	case r.isThrowaway:
		return whole.ThrowawayBudget()
	}
	return whole.Budget()
}

// bucketBudget returns how many bytes of unprotected history a bucket may keep. That is its quota, but at least an
// amount that is negligible for the store.
func (r Space) bucketBudget(quota uint64) uint64 {
	capacity := cmp.Or(r.withAllDisks().Capacity, math.MaxUint64)
	return max(quota, diskspace.Negligible(capacity))
}
