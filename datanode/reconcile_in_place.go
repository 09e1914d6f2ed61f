// A damaged log is replaced by a new one. That needs space for a whole copy, and is not allowed while the only log of a
// container hides the bytes of a lost block. Neither obstacle may keep blocks from being healed or reported as lost.

package datanode

import (
	"context"
	"errors"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// blockFindings is the result of repairDamagedInPlace. The zero value means that nothing is known about the blocks.
type blockFindings struct {
	lost        []uint64
	allReadable bool // the log has good bytes of all blocks that om lists
}

// readableError is the failure to replace a damaged log in which no block is lost.
type readableError struct{ error }

func (e *readableError) Unwrap() error { return e.error }

// repairWithFallback repairs a log, the file that holds a replica or shard.
//
// Normally repairLog is enough, which replaces a damaged log with a new one. But the damaged log may have to stay,
// because it is the only copy or because the disk is full. In those cases its blocks are repaired in place.
func (o *orders) repairWithFallback(ctx context.Context, order *dnpb.ReconcileContainer) error {
	otherDatanodeHasCopy := slices.ContainsFunc(order.GetSources(), isDatanode)
	if !otherDatanodeHasCopy {
		return o.repairOnlyCopy(ctx, order)
	}

	repairErr := o.repairLog(ctx, order)
	if !errors.Is(repairErr, ozerr.DiskFull) {
		return repairErr
	}

	// There is no space for a new log, but there may be enough for the bad blocks alone.
	findings, err := o.repairDamagedInPlace(ctx, order)
	if err != nil {
		return err
	}
	// The log was not replaced, so the order has still failed. The error also tells om whether any blocks are lost.
	return findings.attachTo(repairErr)
}

// repairOnlyCopy repairs the log file of a container that no other datanode has.
func (o *orders) repairOnlyCopy(ctx context.Context, order *dnpb.ReconcileContainer) error {
	// First heal what can be healed within the existing file. This destroys nothing, and it fails if the file may hold
	// the last copy of a block that we cannot extract.
	findings, err := o.repairDamagedInPlace(ctx, order)
	if err != nil {
		return err
	}

	// The file still has its damaged records, and so counts as unhealthy. repairLog needs no other datanode to fix
	// that: it copies the blocks from the old file to a new one, and discards the old file.
	if err := o.repairLog(ctx, order); err != nil {
		// The file stays unhealthy. Add what the first step has found, so that om knows whether blocks are lost.
		return findings.attachTo(err)
	}
	return nil
}

// repairDamagedInPlace appends good copies of the bad blocks to a damaged log file, and returns whether all blocks are
// now readable or which ones are lost. It does nothing if the log is healthy or missing.
//
// This is only first aid: the file keeps its damaged records until it is replaced with a new one. An error means that
// the file must not be replaced yet.
func (o *orders) repairDamagedInPlace(ctx context.Context, order *dnpb.ReconcileContainer) (blockFindings, error) {
	repair, err := o.s.store.BeginInPlaceRepair(ctx, logOf(order), o.throttleRepair(order.GetContainer()))
	if err != nil {
		return blockFindings{}, err
	}
	if repair == nil { // there is no damaged log here
		return blockFindings{}, nil
	}

	// Verify every block, even if om has asked for only a few.
	verifyAll := proto.CloneOf(order)
	verifyAll.Locals = nil // the ids of the blocks to repair; none means all
	verifyAll.Verify = true
	job := o.newReconcile(verifyAll, repair)
	repairErr := job.run(ctx)

	if _, hasLostBlocks := errors.AsType[*lostError](repairErr); hasLostBlocks {
		// The lost blocks may still be somewhere in the damaged file, in which case it has to stay.
		return blockFindings{lost: job.lost}, job.checkOldLogReplaceable()
	}
	// Replacing the file is the remedy for any other repairErr, so that error shows only in the findings.
	return blockFindings{allReadable: repairErr == nil}, ctx.Err()
}

// attachTo adds the findings to the error of a failed repair. om then learns from the error which blocks are lost, or
// that all blocks are readable. If there is nothing to add, repairErr is returned unchanged. It must not be nil.
func (f blockFindings) attachTo(repairErr error) error {
	if _, alreadyListsLostBlocks := errors.AsType[*lostError](repairErr); alreadyListsLostBlocks {
		return repairErr
	}
	if len(f.lost) > 0 {
		return &lostError{f.lost, repairErr}
	}
	// A full disk leaves readable blocks readable. Any other error may come from new damage, so we promise nothing.
	if f.allReadable && errors.Is(repairErr, ozerr.DiskFull) {
		return &readableError{repairErr}
	}
	return repairErr
}
