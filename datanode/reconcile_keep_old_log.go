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

// reasonToKeepOldLog decides whether the old log file must be kept for the sake of a block that the repair could not
// restore completely. A repair normally discards that file, and with it any bytes that were not extracted.
//
// salvaged reports that the block was found in the old log, and its intact parts were copied. salvageErr is the error
// of that attempt, if any.
func (r *reconcile) reasonToKeepOldLog(salvaged bool, salvageErr error) keepReason {
	containerExistsElsewhere := slices.ContainsFunc(r.order.GetSources(), isDatanode)
	switch {
	case r.indexFailed, errors.Is(salvageErr, ozerr.DiskFailed):
		// The disk has failed to read the log's index or the block itself. It may succeed later.
		return unreadableNow
	case salvaged, r.repair.HasNoOldLog():
		// There is nothing more to get.
		return noReasonToKeep
	case containerExistsElsewhere:
		// The old log shows no trace of the block. The mere chance that damage hides the block justifies keeping
		// only the last copy of a container.
		return noReasonToKeep
	default:
		// A damaged record may be hiding the block, and this file is the last chance to find it.
		return behindDamage
	}
}

// keepOldLogForUncommitted keeps the repair from discarding the old log file, which may hold blocks that we could not
// read and that their writers have yet to commit at om. It does nothing if such commits have become impossible, or if
// the file's disk has been given up.
func (r *reconcile) keepOldLogForUncommitted() {
	r.mu.Lock()
	defer r.mu.Unlock()
	// om accepts no commits for a fenced container, so no object will ever need the blocks. This test cannot wait until
	// the end of the repair: by then, om might have accepted a commit and fenced the container afterwards.
	if r.fenced {
		return
	}
	if r.repair.LeavesFailedDisk() { // the new log is on another disk, and retrying the old disk is futile
		return
	}
	// keepReasons is keyed by block id, but all blocks that om does not list share one entry. This entry makes
	// checkOldLogReplaceable fail, so that a later repair can try to read the blocks again.
	r.keepReasons[anyUnlisted] = unreadableNow
}

// checkOldLogReplaceable returns an error if replacing the old, damaged log could destroy data that the repair was
// unable to copy.
func (r *reconcile) checkOldLogReplaceable() error {
	switch r.strongestKeepReason() {
	case unreadableNow:
		// The disk has failed to read the blocks. A retry may succeed, so they are not reported as lost yet.
		return r.uncopiedBlocksError()
	case behindDamage:
		// The records that locate the blocks are damaged. A retry will not help, so tell om which blocks are lost.
		return &lostError{r.lost, r.uncopiedBlocksError()}
	default:
		return nil
	}
}

// uncopiedBlocksError says that the repair could get some blocks neither from the old log nor from other datanodes.
func (r *reconcile) uncopiedBlocksError() error {
	return ozerr.New(ozerr.DiskFailed, "container %d has blocks that no source has, and that are unreadable now",
		r.order.GetContainer())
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
