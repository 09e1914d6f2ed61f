// A damaged log is replaced by a new one. That needs space for a whole copy, and is not allowed while the only log of a
// container hides the bytes of a lost block. Neither obstacle may keep blocks from being healed or reported as lost.

package datanode

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// healing is the result of healInPlace. The zero value means that nothing is known about the blocks.
type healing struct {
	lost     []uint64
	readable bool // the log has good bytes of all blocks that om lists
}

// readableError is the failure to replace a damaged log in which no block is lost.
type readableError struct{ error }

func (e *readableError) Unwrap() error { return e.error }

// repairAndHeal repairs a log. Normally repairLog is enough, which replaces a damaged log with a new one. But the
// damaged log may have to stay: if no other datanode has the container, or if the disk is full. In these two cases,
// healInPlace also repairs the blocks inside the damaged log.
func (o *orders) repairAndHeal(ctx context.Context, what *dnpb.ReconcileContainer) error {
	isOnlyLog := !slices.ContainsFunc(what.GetSources(), isDatanode)
	// No other datanode has the container. The repair in place comes first, and shows whether the log may be given up.
	if isOnlyLog {
		healed, err := o.healInPlace(ctx, what)
		if err != nil {
			return err
		}
		err = o.repairLog(ctx, what)
		return healed.attachTo(err)
	}
	err := o.repairLog(ctx, what)
	if !errors.Is(err, ozerr.DiskFull) {
		return err
	}
	// There is no space for a new log, but there may be enough for the bad blocks.
	healed, healErr := o.healInPlace(ctx, what)
	return cmp.Or(healErr, healed.attachTo(err))
}

// healInPlace verifies and repairs the blocks inside a damaged log, and returns what it has found. It does nothing for
// other logs. An error tells the caller not to replace the log. So most failures of the repair are not returned: a new
// log is the remedy for them.
func (o *orders) healInPlace(ctx context.Context, what *dnpb.ReconcileContainer) (healing, error) {
	repair, err := o.s.set.RepairDamagedInPlace(ctx, logOf(what), o.throttle)
	if repair == nil { // there is no damaged log here, or err says why its repair cannot begin
		return healing{}, err
	}
	// All blocks are verified, whichever the order names.
	whole := proto.CloneOf(what)
	whole.Locals = nil
	whole.Verify = true
	r := o.newReconcile(whole, repair)
	err = r.run(ctx)
	// With lost blocks, the old log must stay if it may still hide their bytes.
	if _, hasLostBlocks := errors.AsType[*lostError](err); hasLostBlocks {
		return healing{lost: r.lost}, r.checkOldLogMayGo()
	}
	return healing{readable: err == nil}, ctx.Err()
}

// attachTo attaches what the repair in place has found to err, the failure to build a new log, so that om learns it:
// which blocks are lost, or that all are readable. nil stays nil, and so does an error that names lost blocks itself.
func (h healing) attachTo(err error) error {
	_, namesLostBlocks := errors.AsType[*lostError](err)
	switch {
	case err == nil || namesLostBlocks:
		return err
	case len(h.lost) > 0:
		return &lostError{h.lost, err}
	// Only after a full disk are the blocks sure to be still readable. Other errors may come from new damage.
	case h.readable && errors.Is(err, ozerr.DiskFull):
		return &readableError{err}
	}
	return err
}
