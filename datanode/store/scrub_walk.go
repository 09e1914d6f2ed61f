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
	x     *Scrubber
	c     *container
	after int64 // blocks that were committed up to this offset are verified already

	off     int64           // of the next record
	record  format.Record   // the one that was read last
	suspect map[uint64]bool // blocks with a payload that is unreadable or fails its checksum
	broken  bool            // the record at off is unreadable, so the walk has ended
}

// advanceThrough advances the walk over the records that begin up to the offset end, and checks the payloads of live
// blocks. Damage is no error: an unreadable record ends the walk with w.broken, and a bad payload puts its block in
// w.suspect.
func (w *walk) advanceThrough(ctx context.Context, end int64) (err error) {
	for ; !w.broken && w.off <= end; w.off = w.record.End(w.off) {
		if err := cmp.Or(ctx.Err(), w.c.disk.yieldToClients(ctx)); err != nil {
			return err
		}
		if w.record, err = format.ReadRecord(w.c.file, w.c.salt, w.off); err != nil {
			w.broken = true
			break
		}
		r, known, err := w.c.rowOf(w.record.Local, fromDisk)
		if err != nil {
			w.suspect[w.record.Local] = true
		} else if known && r.off() > w.after { // neither deleted (offset 0), nor verified earlier in this pass
			if err := w.checkPayload(ctx); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkPayload compares the payload of the last record with its checksum.
// If they differ, or the read fails, the block becomes a suspect. The only error is that of the throttle.
func (w *walk) checkPayload(ctx context.Context) error {
	sum := uint32(0)
	start := w.record.PayloadAt(w.off)
	end := start + int64(w.record.PayloadLen)
	for at := start; at < end; at += copyStep {
		p := w.x.buf[:min(copyStep, end-at)]
		if err := w.x.throttle(ctx, len(p)); err != nil {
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
