package store

import (
	"context"
	"errors"

	"github.com/mini-ozone/mini-ozone/datanode/store/format"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/system/sectors"
)

// lockAppend waits for appendLock until ctx ends or the disk is known to hang.
func (c *container) lockAppend(ctx context.Context) error {
	select {
	case c.appendLock <- struct{}{}:
		return nil
	case <-c.disk.hung:
		return c.disk.hangErr()
	case <-ctx.Done():
		return ozerr.Wrap(ozerr.Timeout, ctx.Err(), "waiting to write to container %d", c.id)
	}
}

func (c *container) unlockAppend() { <-c.appendLock }

// record is a log record with its payload.
type record struct {
	format.Record
	payload []byte
}

const (
	// maxBatch limits the size of a write into which records are copied. Larger payloads are
	// written without a copy.
	maxBatch = 128 << 10
	// largePayload is the size above which a written payload is later dropped from the page cache.
	largePayload = maxBatch
	// scratchSize is the initial size of the scratch buffer: a small block and its
	// header.
	scratchSize = 16 << 10
)

// append writes records at the end of the log, and returns their offsets and the new end. If it fails, none of the
// records is added. The caller holds appendLock.
func (c *container) append(recs ...record) (offs []int64, end int64, err error) {
	c.mu.RLock()
	start := c.end
	durable := c.durable
	state := c.state
	writeErr := c.writeErr
	c.mu.RUnlock()
	if !state.isWritable() {
		return nil, 0, writeErr
	}
	// If another program has truncated the file, writing at the old end would fill the gap with zeros and hide it.
	if err := c.checkLength(); err != nil {
		c.markDamaged(err)
		return nil, 0, ozerr.Wrap(ozerr.DiskFailed, err, "container %d", c.id)
	}

	// Lay out the records. Each one states how much of the log is synced, which lets crash recovery tell damage from
	// an interrupted write.
	offs = make([]int64, len(recs))
	end = start
	for i := range recs {
		recs[i].Durable = uint64(durable)
		offs[i] = end
		end = recs[i].End(end)
	}

	err = c.writeAll(recs, offs)
	// If the log ends inside a bad sector, overwriting that whole sector lets a second attempt succeed.
	if errors.Is(err, sectors.ErrBad) && c.renewLastSector(start, err) {
		err = c.writeAll(recs, offs)
	}
	if err != nil {
		return nil, 0, c.undoAppend(start, err)
	}

	c.noteAppended(recs, offs, end)
	return offs, end, nil
}

// noteAppended updates the container after recs were written at the offsets offs. end is the new end of the log.
func (c *container) noteAppended(recs []record, offs []int64, end int64) {
	c.mu.Lock()
	c.end = end
	// Remember the large payloads, so that the sync loop can drop them from the page cache later.
	for i := range recs {
		rec := &recs[i] // a copy would make every writer's goroutine grow its stack
		if len(rec.payload) > largePayload {
			c.cached.add(format.Piece{Off: rec.PayloadAt(offs[i]), Length: rec.PayloadLen})
		}
	}
	c.mu.Unlock()
	c.sizeStale.Store(true) // Maintain will measure the file again
}

// writeAll writes each record at its offset in offs. In the file, the records follow each other like this:
//
//	header | payload | padding | header | payload | ...
//
// To save system calls, consecutive bytes are gathered in a batch. A payload that would take the batch beyond maxBatch
// is written directly instead, which saves copying it.
func (c *container) writeAll(recs []record, offs []int64) error {
	// The batch starts out in a small pooled buffer, which is enough for most calls, and grows if necessary.
	scratch, ok := c.disk.scratch.Get().(*[scratchSize]byte)
	if !ok {
		scratch = new([scratchSize]byte)
	}
	defer c.disk.scratch.Put(scratch)
	batch := scratch[:0]
	writeOff := offs[0] // where the next write to the file begins

	for i, rec := range recs {
		// Records begin at aligned offsets, so fill the gap after the previous record with zeros.
		previousEnd := writeOff + int64(len(batch))
		batch = append(batch, make([]byte, offs[i]-previousEnd)...)

		batch = rec.Append(batch, c.salt, offs[i]) // the header
		if len(batch)+len(rec.payload) <= maxBatch {
			batch = append(batch, rec.payload...)
			continue
		}

		if _, err := c.file.WriteAt(batch, writeOff); err != nil {
			return err
		}
		writeOff += int64(len(batch))
		batch = batch[:0]

		if _, err := c.file.WriteAt(rec.payload, writeOff); err != nil {
			return err
		}
		writeOff += int64(len(rec.payload))
	}

	if len(batch) == 0 {
		return nil
	}
	_, err := c.file.WriteAt(batch, writeOff)
	return err
}

// undoAppend handles an append that has failed with err, and returns the error for the writer. end is the length of the
// log before the append.
//
// Only an append to a full disk can be undone: the partial write is cut off, and the container stays usable. After any
// other error, or if the truncation fails, the container accepts no more writes.
func (c *container) undoAppend(end int64, err error) error {
	if isFull(err) {
		if truncateErr := c.file.Truncate(end); truncateErr == nil {
			return ozerr.Wrap(ozerr.DiskFull, err, "writing to container %d", c.id)
		}
	}
	return c.fail(err)
}

func (c *container) logEnd() int64 {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.end
}

// appendMark appends a mark, which is a record that only states how much of the log is durable. After a crash, an
// invalid record below that length is damage, and one above it is an interrupted write. The caller holds appendLock.
func (c *container) appendMark() error {
	c.mu.RLock()
	isFullySynced := c.durable == c.end
	hasGrownSinceLastMark := c.markedDurable < c.durable
	needsMark := isFullySynced && hasGrownSinceLastMark
	c.mu.RUnlock()
	if !needsMark {
		return nil
	}
	_, end, err := c.append(record{Type: format.Mark})
	if err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.markedDurable = end
	return nil
}
