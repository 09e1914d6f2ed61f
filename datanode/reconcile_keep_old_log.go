// Invariant: a new log replaces the old log only if the old log cannot have bytes that are needed and missing.

package datanode

import (
	"errors"
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

// keepReason says why the old log may have bytes of a block that the new log lacks.
// A later value outweighs an earlier one.
type keepReason int

const (
	noReasonToKeep keepReason = iota
	behindDamage              // the bytes may be behind a damaged record
	unreadableNow             // a read has failed, and may succeed later
)

// anyUnlisted stands for the ids of all blocks that om does not list. No block has this id.
const anyUnlisted = 0

// reasonToKeepOldLog decides whether a lost block is a reason to keep the old, damaged log instead of replacing it.
// That is the case if the old log may hold bytes of the block that the repair could not get at.
//
// The caller has tried to salvage the block's intact parts from the old log. salvaged says whether that has worked, and
// salvageErr is the read error, if there was one.
func (r *reconcile) reasonToKeepOldLog(salvaged bool, salvageErr error) keepReason {
	if r.indexFailed || errors.Is(salvageErr, ozerr.DiskFailed) {
		return unreadableNow // the disk may deliver the bytes later
	}

	hasOldLog := !r.repair.Missing()
	if salvaged || !hasOldLog {
		return noReasonToKeep
	}

	// We could not locate the block, but it may lie behind a damaged record. That chance is worth preserving if no
	// other datanode has the container.
	otherDatanodeHasCopy := slices.ContainsFunc(r.order.GetSources(), isDatanode)
	if !otherDatanodeHasCopy {
		return behindDamage
	}
	return noReasonToKeep
}

// keepOldLogForUnlisted records that a read of the old log has failed, and that the sources could not make up for the
// unlisted blocks of the current page. Only the fence of that page counts, because a writer may commit before a later
// fence.
func (r *reconcile) keepOldLogForUnlisted() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.fenced && !r.repair.LeavesFailedDisk() {
		r.keepReasons[anyUnlisted] = unreadableNow
	}
}

// checkOldLogReplaceable returns an error if replacing the old, damaged log could destroy data that the repair was
// unable to copy.
func (r *reconcile) checkOldLogReplaceable() error {
	reason := r.strongestKeepReason()
	if reason == noReasonToKeep {
		return nil
	}

	err := ozerr.New(ozerr.DiskFailed, "container %d has blocks that no source has, and that are unreadable now",
		r.order.GetContainer())
	if reason == unreadableNow {
		return err // a later read may succeed, so the blocks are not reported as lost yet
	}
	// The records that locate the blocks are damaged. A retry will not help, so tell om which blocks are lost.
	return &lostError{r.lost, err}
}

// strongestKeepReason returns the strongest reason that any block gives for keeping the old log instead of replacing
// it. The values of keepReason are ordered from weakest to strongest.
func (r *reconcile) strongestKeepReason() keepReason {
	strongest := r.keepReasons[anyUnlisted] // the blocks that om does not list share this entry
	for _, blockID := range r.lost {
		strongest = max(strongest, r.keepReasons[blockID])
	}
	return strongest
}
