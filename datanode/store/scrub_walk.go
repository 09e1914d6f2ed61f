package store

import (
	"cmp"
	"context"

	"github.com/mini-ozone/mini-ozone/datanode/store/format"
	"github.com/mini-ozone/mini-ozone/internal/crc32c"
)

// walk reads a log for the scrubber in file order, so that the head of a hard disk does not jump, even if
// blocks are interleaved. It only raises suspicions: a bad record may be one that a repair has replaced.
type walk struct {
	scrubber     *Scrubber
	c            *container
	verifiedUpTo int64 // blocks that were committed up to this offset are verified already

	off          int64           // of the next record
	record       format.Record   // the one that was read last
	suspect      map[uint64]bool // blocks with a payload that is unreadable or fails its checksum
	hitBadRecord bool            // the record at off is unreadable, so the walk has ended
}

// newWalk returns a walk that begins at the first record of c's log. It skips the payloads of blocks that were
// committed at or before the offset verifiedUpTo.
func (x *Scrubber) newWalk(c *container, verifiedUpTo int64) *walk {
	return &walk{scrubber: x, c: c, verifiedUpTo: verifiedUpTo, off: format.FileHeaderSize, suspect: map[uint64]bool{}}
}

// advanceThrough reads and checks the next records of the log, up to and including the record at the offset last.
//
// Damage is not returned as an error. An unreadable record sets w.hitBadRecord, which ends the walk for good. A block
// whose payload cannot be verified is added to w.suspect.
func (w *walk) advanceThrough(ctx context.Context, last int64) (err error) {
	for !w.hitBadRecord && w.off <= last {
		if err := cmp.Or(ctx.Err(), w.c.disk.yieldToClients(ctx)); err != nil {
			return err
		}
		if w.record, err = format.ReadRecord(w.c.file, w.c.salt, w.off); err != nil {
			w.hitBadRecord = true
			return nil
		}
		if err := w.checkPayloadIfNeeded(ctx); err != nil {
			return err
		}
		w.off = w.record.End(w.off)
	}
	return nil
}

// checkPayloadIfNeeded checks the payload of the record that was just read, provided that it belongs to a live block
// which this pass has not verified yet.
func (w *walk) checkPayloadIfNeeded(ctx context.Context) error {
	block, isInIndex, err := w.c.rowOf(w.record.Local, fromDisk) // may have to read the index file
	if err != nil {
		// We cannot tell whether the payload matters. As a suspect, the block is verified separately later.
		w.suspect[w.record.Local] = true
		return nil
	}

	isLive := isInIndex && !block.deleted()
	if !isLive || block.off() <= w.verifiedUpTo {
		return nil
	}
	return w.checkPayload(ctx)
}

// foundIntact reports whether the walk has found all records of a block intact. Call it right after advancing through
// the record that commits the block, because it also compares that record with the block's index row.
func (w *walk) foundIntact(block row) bool {
	if w.hitBadRecord || w.suspect[block.blockID] {
		return false
	}
	return w.record.Local == block.blockID && w.record.BlockCRC == block.crc
}

// checkPayload compares the payload of the last record with its checksum.
// If they differ, or the read fails, the block becomes a suspect. The only error is that of the throttle.
func (w *walk) checkPayload(ctx context.Context) error {
	sum := uint32(0)
	start := w.record.PayloadAt(w.off)
	end := start + int64(w.record.PayloadLen)
	for at := start; at < end; at += copyStep {
		p := w.scrubber.buf[:min(copyStep, end-at)]
		if err := w.scrubber.throttle(ctx, len(p)); err != nil {
			return err
		}
		if format.ReadFull(w.c.file, p, at) != nil {
			w.suspect[w.record.Local] = true
			return nil
		}
		sum = crc32c.Combine(sum, crc32c.Sum(p), int64(len(p)))
	}
	if sum != w.record.PayloadCRC {
		w.suspect[w.record.Local] = true
	}
	return nil
}
