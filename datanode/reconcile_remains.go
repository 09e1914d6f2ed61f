// This file copies what is left of a block that no source has as a whole.

package datanode

import (
	"context"
	"slices"

	"github.com/mini-ozone/mini-ozone/datanode/store"
	"github.com/mini-ozone/mini-ozone/datanode/store/format"
	"github.com/mini-ozone/mini-ozone/internal/crc32c"
)

// storeRemains copies a partly lost block from src into the replica or shard under repair. The lost parts are stored as
// zeros, with checksums that do not match, so that no reader can mistake them for data.
func (r *reconcile) storeRemains(ctx context.Context, src blockSource, block *store.Block) error {
	originalSums, err := src.Sums(ctx)
	if err != nil {
		return err
	}
	// A block that has lost both ends is most likely lost entirely, and not worth copying.
	if err := readEitherEnd(ctx, src, block.Length); err != nil {
		return err
	}

	remains := remainsReader{src: src}
	readRemains := func(dst []byte, off uint64) error { return remains.readAt(ctx, dst, off) }
	length, nextChunk := r.bytesToStore(ctx, block.Length, originalSums, readRemains)

	nextChunkWithSums := func(off uint64, n int) ([]byte, []uint32, error) {
		// nextChunk reads through remains, which sets the flag again if this chunk has a lost part.
		remains.filledWithZeros = false
		chunk, err := nextChunk(n)
		if err != nil {
			return nil, nil, err
		}
		return chunk, r.sumsForRemains(chunk, off, originalSums, remains.filledWithZeros), nil
	}
	return r.repair.PutRemains(ctx, block.Local, length, nextChunkWithSums)
}

// sumsForRemains returns the checksums to store with the chunk at offset off of a partly lost block, one for each
// format.Unit bytes. filledWithZeros says that zeros have replaced lost bytes. Such data must fail its checksum.
func (r *reconcile) sumsForRemains(chunk []byte, off uint64, originalSums []uint32, filledWithZeros bool) []uint32 {
	sums := crc32c.Units(nil, chunk, format.Unit)
	isReplica := r.shard == 0
	switch {
	case isReplica:
		// Use the block's original checksums instead. The intact bytes match them, and the zeros do not.
		copy(sums, originalSums[off/format.Unit:])
	case filledWithZeros:
		// A shard's bytes are computed from the block, so the original checksums do not apply. Spoil the new ones.
		for i := range sums {
			sums[i] = ^sums[i]
		}
	}
	return sums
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
	src             blockSource
	filledWithZeros bool // it has met a lost unit
}

// readAt fills dst with the block's bytes from off on. For a lost unit it gives zeros, and sets r.filledWithZeros.
func (r *remainsReader) readAt(ctx context.Context, dst []byte, off uint64) error {
	if err := r.src.ReadAt(ctx, dst, off); !isLost(err) {
		return err
	}
	// Something in the range is lost. Single units show what is left.
	for unit := range slices.Chunk(dst, format.Unit) {
		if err := r.src.ReadAt(ctx, unit, off); isLost(err) {
			clear(unit)
			r.filledWithZeros = true
		} else if err != nil {
			return err
		}
		off += format.Unit
	}
	return nil
}
