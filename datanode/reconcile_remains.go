// This file copies what is left of a block that no source has as a whole.

package datanode

import (
	"context"
	"slices"

	"github.com/mini-ozone/mini-ozone/datanode/store"
	"github.com/mini-ozone/mini-ozone/datanode/store/format"
	"github.com/mini-ozone/mini-ozone/internal/crc32c"
)

// storeRemains copies the remains of a partly lost block, meaning the parts that src can still read, into the replica
// or shard under repair. The lost parts are stored as zeros with checksums that do not match, so that no reader can
// mistake them for data.
func (r *reconcile) storeRemains(ctx context.Context, src blockSource, block *store.Block) error {
	originalSums, err := src.Sums(ctx)
	if err != nil {
		return err
	}
	// If neither end is readable, most likely nothing is. Fail with the read error rather than store only zeros.
	if err := readEitherEnd(ctx, src, block.Length); err != nil {
		return err
	}

	remains := r.newRemainsReader(ctx, src, block.Length, originalSums)
	nextChunkWithSums := func(off uint64, n int) ([]byte, []uint32, error) {
		chunk, hasLostParts, err := remains.next(n)
		if err != nil {
			return nil, nil, err
		}
		return chunk, r.sumsForRemains(chunk, off, originalSums, hasLostParts), nil
	}
	return r.repair.PutRemains(ctx, block.Local, r.storedLength(block.Length), nextChunkWithSums)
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

// readEitherEnd is a cheap test of whether anything is left of a block. Instead of reading the whole block, it samples
// the first checksum unit and, if that unit is lost, the last one. It returns nil as soon as a read succeeds.
func readEitherEnd(ctx context.Context, src blockSource, length uint64) error {
	unit := make([]byte, min(format.Unit, length))
	err := src.ReadAt(ctx, unit, 0)
	if !isLost(err) {
		return err // either success, or a failure that says nothing about the block
	}
	if length <= format.Unit { // the lost unit was the only one
		return err
	}

	lastUnitStart := (length - 1) / format.Unit * format.Unit
	return src.ReadAt(ctx, unit[:length-lastUnitStart], lastUnitStart)
}

// remainsReader reads a block with zeros in place of lost units.
type remainsReader struct {
	src       blockSource
	nextChunk chunkReader // gets the block's bytes through readAt
	lostUnits int         // how often readAt has had to substitute zeros
}

// newRemainsReader returns a reader of the bytes that the repair must store for a partly lost block.
func (r *reconcile) newRemainsReader(ctx context.Context, src blockSource, blockLength uint64,
	sums []uint32) *remainsReader {
	remains := &remainsReader{src: src}
	readWithZeros := func(dst []byte, off uint64) error { return remains.readAt(ctx, dst, off) }
	remains.nextChunk = r.newChunkReader(ctx, blockLength, sums, readWithZeros)
	return remains
}

// next returns the next n bytes to store, and reports whether reading them has run into lost parts of the block.
func (r *remainsReader) next(n int) (chunk []byte, hasLostParts bool, err error) {
	lostBefore := r.lostUnits
	chunk, err = r.nextChunk(n)
	return chunk, r.lostUnits > lostBefore, err
}

// readAt fills dst with the block's bytes from off on. A unit (the bytes that one checksum covers) that is lost reads
// as zeros, and is counted in r.lostUnits.
func (r *remainsReader) readAt(ctx context.Context, dst []byte, off uint64) error {
	if err := r.src.ReadAt(ctx, dst, off); !isLost(err) {
		return err
	}
	// Something in the range is lost. Single units show what is left.
	for unit := range slices.Chunk(dst, format.Unit) {
		if err := r.src.ReadAt(ctx, unit, off); isLost(err) {
			clear(unit)
			r.lostUnits++
		} else if err != nil {
			return err
		}
		off += format.Unit
	}
	return nil
}
