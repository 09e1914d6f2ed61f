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

// importBlock copies a block into this log, chunk by chunk, from another log or datanode. The copy replaces any block
// with the same id, but only after the next sync. With hasCRC, the bytes must match b.CRC. A block that is deleted here
// stays deleted, which is not an error.
func (c *container) importBlock(ctx context.Context, b Block, hasCRC bool, read reader) error {
	p := &pending{local: b.Local}
	var isLastChunk bool // the last chunk has been read
	var isDeleted bool   // the block is deleted here, so the copy ends without an error
	copyNextChunk := func() error {
		n := int(min(copyStep, b.Length-p.length))
		data, sums, err := read(p.length, n)
		if err != nil {
			return err
		}
		if len(data) != n {
			return ozerr.New(ozerr.ChecksumMismatch, "block %d: got %d bytes, want %d", b.Local, len(data), n)
		}
		isLastChunk = p.length+uint64(n) == b.Length
		in := importedChunk(b, p.length, data, sums, isLastChunk)
		if !hasCRC { // the commit then expects the checksum of the bytes that were read
			b.CRC = crc32c.Combine(b.CRC, in.crc, int64(n))
			in.blockCRC = b.CRC
		}
		if err := c.disk.yieldToClients(ctx); err != nil {
			return err
		}
		isDeleted, err = c.importChunk(ctx, &p, in) // replaces p, which advances p.length
		return err
	}
	endTurn := func() {}
	defer func() { endTurn() }()
	for !isLastChunk {
		// Large blocks take turns at the disk, one run at a time, so that their chunks are not interleaved.
		if p.length%runBytes == 0 && b.Length > copyStep {
			endTurn()
			endTurn = c.disk.takeTurn(ctx)
		}
		// importStep limits how many chunks are copied to this disk at a time.
		if err := c.disk.importStep(ctx, copyNextChunk); err != nil || isDeleted {
			c.discardPending(p)
			return err
		}
		c.startWriteback(ctx)
	}
	return nil
}

// importedChunk returns a write of a repair. The block is verified when it is complete.
func importedChunk(b Block, off uint64, data []byte, sums []uint32, last bool) *incoming {
	return &incoming{
		local: b.Local, offset: off, data: data, sums: sums, crc: crc32c.Whole(sums, format.Unit, int64(len(data))),
		commit: last, length: b.Length, blockCRC: b.CRC,
	}
}

// discardPending marks the bytes of an incomplete import as dead.
func (c *container) discardPending(p *pending) {
	if len(p.pieces) == 0 {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.dead = append(c.dead, deadRange{pieces: p.pieces, until: c.end})
}

// importChunk appends a chunk of importBlock, and replaces *p with the new state of the block. gone reports that the
// block is deleted here, so that nothing was written.
func (c *container) importChunk(ctx context.Context, p **pending, in *incoming) (gone bool, err error) {
	if err := c.lockAppend(ctx); err != nil {
		return false, err
	}
	defer c.unlockAppend()
	if err := c.pinRows(in.local); err != nil {
		return false, err
	}
	c.mu.RLock()
	old, known := c.index.get(in.local)
	state := c.state
	writeErr := c.writeErr
	c.mu.RUnlock()
	// A write that replaces damaged bytes of the same log may use more of the disk's reserve. That is the case if the
	// log has the block already, or is unhealthy and may have lost the block's row too.
	replacesDamage := known || state.isUnhealthy()
	in.heals = replacesDamage && !state.isNewLog()
	if known && old.deleted() {
		return true, nil
	}
	if !state.isWritable() {
		return false, writeErr
	}
	next, _, err := c.appendBlock(ctx, *p, in)
	if err != nil {
		return false, err
	}
	*p = next
	if next.commit != nil {
		// This was the last chunk. After the next sync, the block takes the place of any old one in the index.
		next.commit.repair = true
		c.mu.Lock()
		c.committing = append(c.committing, next.commit)
		c.mu.Unlock()
	}
	return false, nil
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

// readVerified reads whole units of a block from offset off and checks them.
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

// readRemains reads whole units of a damaged block without checking them. If the file ends too early, the missing bytes
// read as zeros. But if even the first unit is cut short, the block counts as lost, and that is an error.
func (c *container) readRemains(m format.Manifest, off uint64, data []byte) error {
	clear(data)
	for unit := range slices.Chunk(data, format.Unit) {
		err := readPieces(c.file, m.Pieces, off, unit)
		lacksOnlyEnd := off > 0 && errors.Is(err, io.ErrUnexpectedEOF)
		if err != nil && !lacksOnlyEnd {
			return c.readError(err)
		}
		off += format.Unit
	}
	return nil
}

// unitReader is readVerified or readRemains.
type unitReader func(m format.Manifest, off uint64, data []byte) error

// copyBlock copies a block from another log of the same container. The units keep their checksums, so a damaged unit
// stays recognizable.
func (c *container) copyBlock(ctx context.Context, from *container, r row, read unitReader,
	throttle func(context.Context, int) error) error {
	var m format.Manifest
	err := from.disk.do(ctx, func() (err error) {
		m, err = from.rememberedManifest(from.file, r)
		return err
	})
	if err != nil {
		return from.readError(err)
	}
	buf := make([]byte, min(copyStep, m.Length))
	b := Block{r.local, uint64(r.length), r.crc}
	return c.importBlock(ctx, b, crcKnown, func(off uint64, n int) ([]byte, []uint32, error) {
		throttleErr := throttle(ctx, n)
		yieldErr := from.disk.yieldToClients(ctx)
		if err := cmp.Or(throttleErr, yieldErr); err != nil {
			return nil, nil, err
		}
		units := (n + format.Unit - 1) / format.Unit
		sums := m.Sums[off/format.Unit:][:units]
		err := from.disk.do(ctx, func() error { return read(m, off, buf[:n]) })
		return buf[:n], sums, err
	})
}
