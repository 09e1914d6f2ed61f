// This file copies what is left of a block that no source has as a whole.

package datanode

import (
	"context"
	"slices"

	"github.com/mini-ozone/mini-ozone/datanode/store"
	"github.com/mini-ozone/mini-ozone/datanode/store/format"
	"github.com/mini-ozone/mini-ozone/internal/crc32c"
)

// putRemains is like put, but stores zeros for the units that src has lost. It leaves out a block of which both
// ends are lost, because such a block is most likely lost as a whole.
//
// Invariant: whatever is stored in place of lost bytes fails its checksum.
func (r *reconcile) putRemains(ctx context.Context, src blockSource, b *store.Block) error {
	sums, err := src.Sums(ctx)
	if err != nil {
		return err
	}
	if err := readEitherEnd(ctx, src, b.Length); err != nil {
		return err
	}
	remains := remainsReader{src: src}
	length, next := r.bytesToStore(ctx, b.Length, sums, func(dst []byte, off uint64) error {
		return remains.readAt(ctx, dst, off)
	})
	return r.repair.PutRemains(ctx, b.Local, length, func(off uint64, n int) ([]byte, []uint32, error) {
		remains.gap = false
		data, err := next(n)
		if err != nil {
			return nil, nil, err
		}
		storedSums := crc32c.Units(nil, data, format.Unit)
		if r.shard == 0 { // a replica keeps the original checksums, which the zeros fail
			copy(storedSums, sums[off/format.Unit:])
		} else if remains.gap { // this part of the shard was computed from zeros, so its checksums are inverted
			for i := range storedSums {
				storedSums[i] = ^storedSums[i]
			}
		}
		return data, storedSums, nil
	})
}

// readEitherEnd returns nil if the first or the last unit of a block can be read.
func readEitherEnd(ctx context.Context, src blockSource, length uint64) error {
	unit := make([]byte, min(format.Unit, length))
	if err := src.ReadAt(ctx, unit, 0); !isLost(err) || length <= format.Unit {
		return err
	}
	last := (length - 1) / format.Unit * format.Unit
	return src.ReadAt(ctx, unit[:length-last], last)
}

// remainsReader reads a block with zeros in place of lost units.
type remainsReader struct {
	src blockSource
	gap bool // it has met a lost unit
}

// readAt fills dst with the block's bytes from off on. For a lost unit it gives zeros, and sets r.gap.
func (r *remainsReader) readAt(ctx context.Context, dst []byte, off uint64) error {
	if err := r.src.ReadAt(ctx, dst, off); !isLost(err) {
		return err
	}
	// Something in the range is lost. Single units show what is left.
	for unit := range slices.Chunk(dst, format.Unit) {
		if err := r.src.ReadAt(ctx, unit, off); isLost(err) {
			clear(unit)
			r.gap = true
		} else if err != nil {
			return err
		}
		off += format.Unit
	}
	return nil
}
