// A block that the store has lost must not stop the backup of all other changes, and its object may be
// impossible to delete for years because of a lock. After some time, restore points are therefore made
// without the block. Such points record the loss, and never count as complete.

package backup

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
)

const (
	// maxLost is how many pieces a restore point may lack. A larger number suggests that datanodes are down.
	maxLost = 10_000
	// lostTried is how many lost pieces each round tries to read again.
	lostTried = 4
)

// ErrIncomplete is wrapped by the error of a round whose point lacks blocks that the store cannot read.
var ErrIncomplete = errors.New("the newest restore point has everything except")

// allInUse reports whether om confirms that every piece still belongs to an object. A piece that does not
// was deleted rather than lost, and the next round will not need it.
func (w *Writer) allInUse(ctx context.Context, pieces []wanted) bool {
	return !slices.ContainsFunc(pieces, func(p wanted) bool {
		used, err := w.store.Client.BlockInUse(ctx, p.container, p.local)
		return err != nil || !used
	})
}

// lostBlocksHaveChanged tests a random sample of the blocks that the backup omits because the store could not read
// them. It reports whether one of them has since been deleted or become readable. Either way, a new full restore point
// would lack less data.
func (w *Writer) lostBlocksHaveChanged(ctx context.Context) bool {
	for range min(len(w.lost), lostTried) {
		sample := w.lost[rand.IntN(len(w.lost))]

		// Ask om whether the block is still needed, and where it is stored.
		inUse, err := w.store.Client.BlockInUse(ctx, sample.container, sample.local)
		if err != nil {
			return false // the next backup round tries again
		}
		container, lookupErr := w.store.Client.ReadContainer(ctx, sample.container)

		switch {
		case !inUse:
			return true // deleted
		case lookupErr != nil:
			continue // still lost
		case readPiece(ctx, container, sample, make([]byte, sample.storedSize())) == nil:
			return true // readable again
		}
	}
	return false
}

// checkComplete returns an error if the newest point lacks blocks.
func (w *Writer) checkComplete() error {
	if len(w.lost) == 0 {
		return nil
	}
	return fmt.Errorf(`%w %d pieces of objects that the store cannot read; "ozone admin container report" lists them`,
		ErrIncomplete, len(w.lost))
}
