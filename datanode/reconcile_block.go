// This file repairs a single block that om lists.

package datanode

import (
	"cmp"
	"context"
	"errors"

	"github.com/mini-ozone/mini-ozone/datanode/store/format"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

// reconcileBlock gives the repaired replica a good copy of a block that om lists. It uses this datanode's own copy if
// that is intact, and otherwise fetches the block from other datanodes.
//
// An error aborts the whole repair. Failures that affect only this block are recorded in r instead.
func (r *reconcile) reconcileBlock(ctx context.Context, block wantedBlock, hasOwnCopy, verify bool) error {
	if hasOwnCopy {
		err := r.useOwnCopy(ctx, block.Local, verify)
		if err == nil {
			r.markIntact(block.Local)
			return nil
		}
		if ctx.Err() != nil || !isUnreadable(err) {
			return err
		}
		// Our copy is damaged, but fetch can still use its intact parts.
	}

	err := r.fetch(ctx, block, hasOwnCopy, r.storeBlock)
	switch {
	case err == nil:
		r.markIntact(block.Local)
		return nil
	case ctx.Err() != nil, errors.Is(err, errLocalStore):
		return err
	case isLost(err): // nobody has the whole block intact, so save what is left of it
		return r.keepRemains(ctx, block, hasOwnCopy)
	default:
		r.noteTransientError(err)
		return nil
	}
}

// markIntact lets a block count as a good copy again, in case an earlier repair has quarantined it as incomplete.
func (r *reconcile) markIntact(blockID uint64) { r.repair.EndQuarantine(blockID) }

// noteTransientError remembers the first failure of a block that a retry may cure. The repair goes on with the other
// blocks, and fails with this error at the end.
func (r *reconcile) noteTransientError(err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.transientErr = cmp.Or(r.transientErr, err)
}

// useOwnCopy keeps this datanode's copy of a block, or returns why it cannot. verify demands that the block is read and
// checked in any case.
func (r *reconcile) useOwnCopy(ctx context.Context, blockID uint64, verify bool) error {
	switch {
	case r.repair.WritesNewLog():
		return r.repair.Keep(ctx, blockID) // verifies the block, and copies it to the new log
	case verify, r.repair.HasRemains(blockID): // remains: an earlier repair could store only parts of the block
		return r.repair.Verify(ctx, blockID)
	}
	return nil // the block stays where it is, and is trusted
}

// keepRemains handles a block that cannot be made whole. It saves the parts that are still intact (the remains), and
// records the block as lost.
//
// A repair must never make things worse: whatever could be read on this datanode before must stay readable. So the
// remains of our own copy are preferred to those of other datanodes.
func (r *reconcile) keepRemains(ctx context.Context, block wantedBlock, hasOwnCopy bool) error {
	var ownCopyErr error
	if hasOwnCopy {
		ownCopyErr = r.repair.KeepDamaged(ctx, block.Local)
		if ownCopyErr != nil && !isUnreadable(ownCopyErr) {
			return ownCopyErr
		}
	}

	keptOwnCopy := hasOwnCopy && ownCopyErr == nil
	if !keptOwnCopy {
		if err := r.fetchRemains(ctx, block); err != nil {
			return err
		}
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	r.lost = append(r.lost, block.Local)
	// The log file under repair may hold more of the block than we could read. If so, it must not be replaced.
	r.keepReasons[block.Local] = r.reasonToKeepOldLog(keptOwnCopy, ownCopyErr)
	return nil
}

// fetchRemains copies the intact parts of a lost block from other datanodes into the new log that the repair is
// building. It does nothing in a repair in place. Finding no intact part is not an error.
func (r *reconcile) fetchRemains(ctx context.Context, block wantedBlock) error {
	if !r.repair.WritesNewLog() {
		return nil
	}
	if block.Length <= format.Unit { // one checksum covers the whole block, so no part of it can be verified alone
		return nil
	}
	const withOwnCopy = false
	err := r.fetch(ctx, block, withOwnCopy, r.storeRemains)
	if isLost(err) {
		return nil
	}
	return err
}

// isUnreadable reports whether err means that the stored bytes of a block are bad.
func isUnreadable(err error) bool {
	return isLost(err) || errors.Is(err, ozerr.DiskFailed)
}

// isLost reports whether err means that a source will never have good bytes of a block.
func isLost(err error) bool {
	return errors.Is(err, ozerr.ChecksumMismatch) || errors.Is(err, ozerr.BlockNotFound)
}
