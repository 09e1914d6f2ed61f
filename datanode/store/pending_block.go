// This file checks write requests against the bytes that an unfinished block has received so far.

package store

import (
	"slices"

	"github.com/mini-ozone/mini-ozone/datanode/store/format"
	"github.com/mini-ozone/mini-ozone/internal/crc32c"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

// replacesEndOf reports whether the request is a valid replacement of the end of an unfinished block. Such a request
// says: keep the bytes before in.offset, drop the rest, and finish the block with in.data.
func (in *incoming) replacesEndOf(block *pending) bool {
	if !in.truncate {
		return false // only a truncation may drop bytes
	}
	if len(in.data) == 0 {
		return false // this merely shortens the block, and puts nothing in place of the dropped bytes
	}
	if in.offset%format.Unit != 0 {
		return false // each checksum covers format.Unit bytes, and we cannot keep a part of a checksum
	}

	keepsSomeBytes := in.offset > 0 // otherwise the request would replace the whole block, not its end
	dropsSomeBytes := in.offset < block.length
	startsInsideBlock := keepsSomeBytes && dropsSomeBytes
	finishesBlock := in.offset+uint64(len(in.data)) == in.blockLength
	return startsInsideBlock && finishesBlock
}

// cutAt returns a copy of the unfinished block p with only its first length bytes, and the log ranges of the bytes that
// were cut off. length must be a multiple of format.Unit, the number of bytes under one checksum.
func (p *pending) cutAt(length uint64) (shortened *pending, cutOff []format.Piece) {
	kept, cutOff := splitPieces(p.pieces, length)
	keptSums := slices.Clone(p.sums[:length/format.Unit])
	return &pending{blockID: p.blockID, length: length, sums: keptSums, pieces: kept}, cutOff
}

// checkNext returns an error unless the request is a valid next step for the unfinished block p. A valid request either
// commits the bytes received so far, repeats the previous chunk, or brings the next chunk. Only in the last case is
// hasNewData true.
func (p *pending) checkNext(in *incoming) (hasNewData bool, err error) {
	if in.onlyCommits(p) {
		// The writer believes that it has sent bytes, but we have none. A restart, for example, drops unfinished
		// blocks.
		if in.blockLength > 0 && p.length == 0 {
			return false, ozerr.New(ozerr.BlockNotFound, "no bytes of block %d were written", in.blockID)
		}
		return false, nil
	}
	if in.repeatsLastChunkOf(p) {
		return false, nil
	}
	if err := p.checkChunkOffset(in); err != nil {
		return false, err
	}
	return true, nil
}

// onlyCommits reports whether the request is a well-formed commit of bytes that the block already has.
func (in *incoming) onlyCommits(block *pending) bool {
	if len(in.data) > 0 {
		return false
	}
	// A request without data can only be a commit, so just its offset remains to be checked.
	if in.truncate {
		return true // the protocol ignores the offset of a commit that shortens the block
	}
	return in.offset == block.length // otherwise the writer disagrees with us about how much it has sent
}

// repeatsLastChunkOf reports whether the request brings the block's latest chunk again, as it does when a client
// retries.
func (in *incoming) repeatsLastChunkOf(block *pending) bool {
	if block.length == 0 {
		return false // there has been no chunk yet
	}
	hasSameContent := uint32(len(in.data)) == block.lastLen && in.crc == block.lastCRC
	return in.offset == block.lastOff && hasSameContent
}

// checkChunkOffset returns an error unless the request's chunk can be appended directly to the bytes that p has so far.
// The caller has already ruled out a retry of the previous chunk, so any overlap with those bytes counts as a conflict.
func (p *pending) checkChunkOffset(in *incoming) error {
	switch {
	case in.offset < p.length:
		return ozerr.New(ozerr.BlockConflict, "block %d has different bytes at offset %d", in.blockID, in.offset)
	case in.offset > 0 && p.length == 0:
		return ozerr.New(ozerr.BlockNotFound, "block %d: write at offset %d, but no earlier bytes are stored",
			in.blockID, in.offset)
	case in.offset > p.length:
		return ozerr.New(ozerr.InvalidRequest, "block %d has %d bytes, got a write at offset %d",
			in.blockID, p.length, in.offset)
	case in.offset%format.Unit != 0: // each checksum covers one unit, and must not span two chunks
		return ozerr.New(ozerr.InvalidRequest, "block %d: the length of the chunk before offset %d is not a "+
			"multiple of %d", in.blockID, in.offset, format.Unit)
	}
	return nil
}

// addChunk extends the length and the checksums of the unfinished block p by the request's chunk. It does not store the
// chunk. p may be a shallow copy, because appending to sums does not change the elements that the original sees.
func (p *pending) addChunk(in *incoming) {
	p.sums = append(p.sums, in.sums...)
	p.length += uint64(len(in.data))

	// Remember the chunk, so that we recognize it if the client sends it again.
	p.lastOff = in.offset
	p.lastLen = uint32(len(in.data))
	p.lastCRC = in.crc
}

// checkCommit verifies that the length and the checksum in a commit request match the bytes that the block has
// received. It returns a manifest with the block's length and checksums. The caller still has to add where the bytes
// are stored.
func (c *container) checkCommit(block *pending, in *incoming) (manifest format.Manifest, err error) {
	manifest = format.Manifest{Length: in.blockLength, CRC: in.blockCRC, Sums: block.sums}

	// With truncate, the writer may commit just the beginning of what it has sent.
	shortensBlock := in.truncate && in.blockLength < block.length
	if shortensBlock {
		if manifest.Sums, err = c.truncateSums(block, in); err != nil {
			return manifest, err
		}
	} else if in.blockLength != block.length {
		return manifest, ozerr.New(ozerr.BlockConflict, "block %d has %d bytes, not %d",
			in.blockID, block.length, in.blockLength)
	}

	// Combine the checksums of the block's parts into the checksum of the whole block.
	if actual := crc32c.Whole(manifest.Sums, format.Unit, int64(manifest.Length)); actual != in.blockCRC {
		return manifest, ozerr.New(ozerr.ChecksumMismatch, "block %d sums to %08x, not %08x",
			in.blockID, actual, in.blockCRC)
	}
	return manifest, nil
}

// truncateSums returns the checksums that an unfinished block has once it is truncated to in.blockLength bytes. A block
// has one checksum for each unit of format.Unit bytes.
func (c *container) truncateSums(block *pending, in *incoming) ([]uint32, error) {
	wholeUnits := in.blockLength / format.Unit
	bytesInLastUnit := in.blockLength % format.Unit
	sums := slices.Clone(block.sums[:wholeUnits])
	if bytesInLastUnit == 0 {
		return sums, nil
	}

	// The cut goes through a unit, which therefore needs a new checksum. Verify the unit against its old checksum
	// first, or the new one could make damaged bytes look valid.
	lastUnit, err := c.readPendingUnit(block, in, wholeUnits*format.Unit)
	if err != nil {
		c.markDamaged(err)
		return nil, err
	}
	if crc32c.Sum(lastUnit) != block.sums[wholeUnits] {
		err := ozerr.New(ozerr.ChecksumMismatch, "container %d: uncommitted block %d is damaged", c.id, block.blockID)
		c.markDamaged(err)
		return nil, err
	}
	return append(sums, crc32c.Sum(lastUnit[:bytesInLastUnit])), nil
}

// readPendingUnit returns the checksum unit that begins at byte unitStart of an unfinished block. Chunks begin at unit
// boundaries, so the unit comes either entirely from the current request or entirely from the log.
func (c *container) readPendingUnit(block *pending, in *incoming, unitStart uint64) ([]byte, error) {
	unit := make([]byte, min(format.Unit, block.length-unitStart))

	// If the request has brought the block's last chunk, block.length already counts that chunk, but the log may not
	// have its bytes yet. A request that only commits brings no chunk.
	lastChunkStart := block.lastOff
	requestHasLastChunk := len(in.data) > 0 && lastChunkStart+uint64(len(in.data)) == block.length
	if requestHasLastChunk && unitStart >= lastChunkStart {
		copy(unit, in.data[unitStart-lastChunkStart:])
		return unit, nil
	}

	if err := readPieces(c.file, block.pieces, unitStart, unit); err != nil {
		return nil, c.readError(err)
	}
	return unit, nil
}

// splitPieces returns the pieces of the first length bytes, and those of the rest.
func splitPieces(pieces []format.Piece, length uint64) (first, rest []format.Piece) {
	for _, p := range pieces {
		n := uint32(min(uint64(p.Length), length))
		length -= uint64(n)
		if n > 0 {
			first = append(first, format.Piece{Off: p.Off, Length: n})
		}
		if n < p.Length {
			rest = append(rest, format.Piece{Off: p.Off + int64(n), Length: p.Length - n})
		}
	}
	return first, rest
}
