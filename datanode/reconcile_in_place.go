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

// repairAndHeal is like repairLog, but also heals a damaged log that has to stay. The only log of a container is healed
// first, which shows whether the log may go. Any other log is healed if its replacement finds no space.
func (o *orders) repairAndHeal(ctx context.Context, what *dnpb.ReconcileContainer) error {
	isOnlyLog := !slices.ContainsFunc(what.GetSources(), isDatanode)
	if isOnlyLog {
		healed, err := o.healInPlace(ctx, what)
		if err != nil {
			return err
		}
		return healed.addTo(o.repairLog(ctx, what))
	}
	err := o.repairLog(ctx, what)
	if !errors.Is(err, ozerr.DiskFull) {
		return err
	}
	healed, healErr := o.healInPlace(ctx, what)
	return cmp.Or(healErr, healed.addTo(err))
}

// healInPlace verifies and repairs the blocks of a damaged log, and leaves other logs alone. It returns an error if no
// new log should be built.
func (o *orders) healInPlace(ctx context.Context, what *dnpb.ReconcileContainer) (healing, error) {
	repair, err := o.s.set.RepairDamagedInPlace(ctx, logOf(what), o.throttle)
	if repair == nil {
		return healing{}, err
	}
	whole := proto.CloneOf(what)
	whole.Locals = nil
	whole.Verify = true
	r := o.newReconcile(whole, repair)
	err = r.run(ctx)
	if _, lacks := errors.AsType[*lostError](err); lacks {
		return healing{lost: r.lost}, r.checkOldLogMayGo()
	}
	// A new log is the remedy for other failures, such as an unwritable log.
	return healing{readable: err == nil}, ctx.Err()
}

// addTo adds the result to the error of the rewrite, unless that error names lost blocks. err may be nil.
func (h healing) addTo(err error) error {
	_, namesLostBlocks := errors.AsType[*lostError](err)
	switch {
	case err == nil || namesLostBlocks:
		return err
	case len(h.lost) > 0:
		return &lostError{h.lost, err}
	case h.readable && errors.Is(err, ozerr.DiskFull): // other errors may come from new damage
		return &readableError{err}
	}
	return err
}
