package store

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"

	"github.com/mini-ozone/mini-ozone/datanode/store/format"
	"github.com/mini-ozone/mini-ozone/internal/crc32c"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

// Block identifies a stored block and its content.
type Block struct {
	Local  uint64
	Length uint64
	CRC    uint32
}

// copyStep is how many bytes of a block are copied at a time.
const copyStep = 1 << 20

// reader returns n bytes of a block from an offset, and the checksums to store for their units.
type reader func(off uint64, n int) (data []byte, sums []uint32, err error)

// summing returns a reader that computes the checksums from the bytes.
func summing(read func(off uint64, n int) ([]byte, error)) reader {
	return func(off uint64, n int) ([]byte, []uint32, error) {
		data, err := read(off, n)
		if err != nil {
			return nil, nil, err
		}
		return data, unitSums(data), nil
	}
}

// Values of the parameter hasCRC of importBlock.
const (
	crcKnown   = true
	crcUnknown = false
)

// importBlock copies a block into this log, getting its bytes from read. With hasCRC, the bytes must match block.CRC. A
// block that was deleted here stays deleted, which is not an error.
//
// importBlock does not wait for a sync. Until the log is synced, readers still see any earlier block with the same id.
func (c *container) importBlock(ctx context.Context, block Block, hasCRC bool, read reader) error {
	progress := &pending{blockID: block.Local} // tracks the chunks written so far
	job := blockImport{to: c, block: block, hasCRC: hasCRC, read: read, written: progress}
	// Copy in runs of a few megabytes, between which other copies get to use the disk.
	for !job.isComplete && !job.isDeleted {
		if err := job.copyNextRun(ctx); err != nil {
			return err
		}
	}
	return nil
}

// blockImport is the state of one call of importBlock.
type blockImport struct {
	to     *container
	block  Block
	hasCRC bool // if false, block.CRC is computed as the bytes are read
	read   reader

	written    *pending // the part of the block that is in the log so far
	isComplete bool     // the last chunk has been written
	isDeleted  bool     // the destination has deleted the block, so the copy was abandoned
}

// copyNextRun copies the next run of the block: a series of chunks, up to runBytes in all, that should lie next to each
// other on the disk. If the copy fails or the block turns out to be deleted, everything written so far is discarded.
func (b *blockImport) copyNextRun(ctx context.Context) error {
	// Keep other large copies off the disk for the length of this run. Interleaved chunks would cost seeks.
	disk := b.to.disk
	hasSeveralChunks := b.block.Length > copyStep
	if hasSeveralChunks {
		endTurn := disk.takeTurn(ctx)
		defer endTurn()
	}

	runEnd := b.written.length + runBytes
	for !b.isComplete && b.written.length < runEnd {
		// importStep limits how many chunks, of large and small blocks alike, are copied to this disk at once.
		err := disk.importStep(ctx, func() error { return b.copyNextChunk(ctx) })
		if err != nil || b.isDeleted {
			b.to.discardPending(b.written)
			return err
		}
		b.to.startWriteback(ctx)
	}
	return nil
}

// copyNextChunk reads the next chunk of the block, appends it to the destination log, and records the progress in b.
func (b *blockImport) copyNextChunk(ctx context.Context) error {
	offset := b.written.length
	size := int(min(copyStep, b.block.Length-offset))
	data, sums, err := b.read(offset, size)
	if err != nil {
		return err
	}
	if len(data) != size {
		return ozerr.New(ozerr.ChecksumMismatch, "block %d: got %d bytes, want %d", b.block.Local, len(data), size)
	}

	isLast := offset+uint64(size) == b.block.Length
	chunk := importedChunk(b.block, offset, data, sums, isLast)
	if !b.hasCRC { // committing the block requires a CRC, so compute it as we go
		b.block.CRC = crc32c.Combine(b.block.CRC, chunk.crc, int64(size))
		chunk.blockCRC = b.block.CRC
	}

	if err := b.to.disk.yieldToClients(ctx); err != nil {
		return err
	}
	written, isDeleted, err := b.to.importChunk(ctx, b.written, chunk)
	if err != nil {
		return err
	}
	if isDeleted {
		b.isDeleted = true
		return nil
	}
	b.written = written
	b.isComplete = isLast
	return nil
}

// importedChunk returns a write of a repair. The block is verified when it is complete.
func importedChunk(b Block, off uint64, data []byte, sums []uint32, last bool) *incoming {
	return &incoming{
		blockID: b.Local, offset: off, data: data, sums: sums, crc: crc32c.Whole(sums, format.Unit, int64(len(data))),
		commit: last, blockLength: b.Length, blockCRC: b.CRC,
	}
}

// discardPending gives up a partly written block. Its bytes are marked as dead, so that their space is freed later by
// punching holes into the log.
func (c *container) discardPending(block *pending) {
	if len(block.pieces) == 0 {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	// The holes have to wait until a checkpoint covers the log up to its current end. Before that, crash recovery would
	// read these records, and mistake a hole for a torn write.
	c.dead = append(c.dead, deadRange{pieces: block.pieces, minCheckpoint: c.end})
}

// importChunk appends one chunk of a block that is being copied into this log. soFar describes the chunks written
// before, and updated also includes this one. If the block was deleted here, importChunk writes nothing and reports
// isDeleted.
func (c *container) importChunk(ctx context.Context, soFar *pending,
	chunk *incoming) (updated *pending, isDeleted bool, err error) {
	if err := c.lockAppend(ctx); err != nil {
		return nil, false, err
	}
	defer c.unlockAppend()

	// The block's index row may be on disk. Load it, because index.get sees only the rows in memory.
	if err := c.pinRows(chunk.blockID); err != nil {
		return nil, false, err
	}
	c.mu.RLock()
	existing, isIndexed := c.index.get(chunk.blockID)
	state := c.state
	writeErr := c.writeErr
	c.mu.RUnlock()
	if isIndexed && existing.deleted() {
		return nil, true, nil
	}
	if !state.isWritable() {
		return nil, false, writeErr
	}

	chunk.replacesDamaged = replacesDamagedBlock(state, isIndexed) // such a write may use more of the disk's reserve
	updated, _, err = c.appendBlock(ctx, soFar, chunk)
	if err != nil {
		return nil, false, err
	}

	if updated.commit != nil {
		// This was the last chunk. After the next sync, the block replaces any existing one in the index.
		updated.commit.repair = true
		c.mu.Lock()
		c.committing = append(c.committing, updated.commit)
		c.mu.Unlock()
	}
	return updated, false, nil
}

// replacesDamagedBlock reports whether a block that is copied into a log in the given state replaces a damaged copy in
// the same log. isIndexed says that the log's index already has the block.
func replacesDamagedBlock(state containerState, isIndexed bool) bool {
	if state.isNewLog() { // a log that is being built from scratch has nothing to replace
		return false
	}
	// An unhealthy log may have lost the block's index row along with its bytes.
	return isIndexed || state.isUnhealthy()
}

// verify reads a committed block from the disk, checks every unit, and passes the bytes to
// take. take may be nil, and must not keep the bytes.
func (c *container) verify(ctx context.Context, r row, buf []byte, take func(off uint64, data []byte) error) error {
	m, err := c.readManifest(c.file, r)
	if err != nil {
		return c.readError(err)
	}
	for off := uint64(0); off < m.Length; off += copyStep {
		if err := cmp.Or(ctx.Err(), c.disk.yieldToClients(ctx)); err != nil {
			return ozerr.Wrap(ozerr.Canceled, err, "reading container %d", c.id)
		}
		data := buf[:min(copyStep, m.Length-off)]
		if err := c.readVerified(m, off, data); err != nil {
			return err
		}
		if take == nil {
			continue
		}
		if err := take(off, data); err != nil {
			return err
		}
	}
	return nil
}

// readVerified fills data from offset off of a block, and verifies it against the manifest, which has one checksum for
// every format.Unit bytes. The range must consist of whole units, of which the block's last may be short.
func (c *container) readVerified(m format.Manifest, off uint64, data []byte) error {
	if err := readPieces(c.file, m.Pieces, off, data); err != nil {
		return c.readError(err)
	}
	sums := m.Sums[off/format.Unit:]
	for i, got := range unitSums(data) {
		if got != sums[i] {
			return ozerr.New(ozerr.ChecksumMismatch, "container %d: unit %d of a block sums to %08x, not %08x", c.id,
				int(off/format.Unit)+i, got, sums[i])
		}
	}
	return nil
}

// readRemains fills data with the bytes of a damaged block from offset off on, without verifying them. It salvages what
// a truncated file still has: missing bytes read as zeros.
func (c *container) readRemains(m format.Manifest, off uint64, data []byte) error {
	clear(data)
	for unit := range slices.Chunk(data, format.Unit) {
		err := readPieces(c.file, m.Pieces, off, unit)
		// Readers can use only whole checksum units. If the file ends before even the block's first unit is
		// complete, there is nothing to salvage.
		isFirstUnitOfBlock := off == 0
		lacksOnlyEnd := !isFirstUnitOfBlock && errors.Is(err, io.ErrUnexpectedEOF)
		if err != nil && !lacksOnlyEnd {
			return c.readError(err)
		}
		off += format.Unit
	}
	return nil
}

// unitReader is readVerified or readRemains.
type unitReader func(m format.Manifest, off uint64, data []byte) error

// copyBlock copies the block with the given index row from another log of the same container into c. read fetches the
// bytes from that log.
//
// A block has one checksum for each unit of format.Unit bytes. These checksums are copied instead of recomputed, so
// that damaged bytes can still be recognized in the copy.
func (c *container) copyBlock(ctx context.Context, from *container, indexRow row, read unitReader,
	throttle func(context.Context, int) error) error {
	var manifest format.Manifest // says where the block's bytes are, and holds their checksums
	err := from.disk.do(ctx, func() (err error) {
		manifest, err = from.cachedManifest(from.file, indexRow)
		return err
	})
	if err != nil {
		return from.readError(err)
	}

	buf := make([]byte, min(copyStep, manifest.Length))
	readChunk := func(off uint64, size int) (data []byte, sums []uint32, err error) {
		throttleErr := throttle(ctx, size)
		yieldErr := from.disk.yieldToClients(ctx)
		if err := cmp.Or(throttleErr, yieldErr); err != nil {
			return nil, nil, err
		}
		firstUnit := off / format.Unit
		unitCount := (size + format.Unit - 1) / format.Unit
		sums = manifest.Sums[firstUnit:][:unitCount]
		err = from.disk.do(ctx, func() error { return read(manifest, off, buf[:size]) })
		return buf[:size], sums, err
	}

	block := Block{Local: indexRow.blockID, Length: uint64(indexRow.length), CRC: indexRow.crc}
	return c.importBlock(ctx, block, crcKnown, readChunk)
}
