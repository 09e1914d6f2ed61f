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
	// smallRecords is the initial size of the scratch buffer: a small block and its
	// header.
	smallRecords = 16 << 10
)

// append writes records at the end of the log and returns their offsets and the new end. On
// failure none of them remains. The caller holds appendLock.
func (c *container) append(recs ...record) ([]int64, int64, error) {
	c.mu.RLock()
	start := c.end
	durable := c.durable
	state := c.state
	writeErr := c.writeErr
	c.mu.RUnlock()
	if !state.isWritable() {
		return nil, 0, writeErr
	}
	if err := c.checkLength(); err != nil { // the append would hide the loss behind zeros
		c.markDamaged(err)
		return nil, 0, ozerr.Wrap(ozerr.DiskFailed, err, "container %d", c.id)
	}
	offs := make([]int64, len(recs))
	end := start
	for i := range recs {
		recs[i].Durable = uint64(durable) // lets a recovery tell damage from an interrupted write
		offs[i] = end
		end = recs[i].End(end)
	}
	err := c.writeAll(recs, offs)
	// If the log ends inside a bad sector, overwriting that whole sector lets a second attempt succeed.
	if errors.Is(err, sectors.ErrBad) && c.renewLastSector(start, err) {
		err = c.writeAll(recs, offs)
	}
	if err != nil {
		return nil, 0, c.undoAppend(start, err)
	}
	c.mu.Lock()
	c.end = end
	// Large payloads are remembered, so that the sync loop can drop them from the page cache later.
	for i := range recs { // by index: copying records would grow the small stack of each caller
		if r := &recs[i]; len(r.payload) > maxBatch {
			c.cached.add(format.Piece{Off: r.PayloadAt(offs[i]), Length: r.PayloadLen})
		}
	}
	c.mu.Unlock()
	c.sizeStale.Store(true) // Maintain will measure the file again
	return offs, end, nil
}

// writeAll writes each record at its offset in offs. Headers and small payloads are collected in a buffer, so that
// they share a system call.
func (c *container) writeAll(recs []record, offs []int64) error {
	scratch, ok := c.disk.scratch.Get().(*[smallRecords]byte)
	if !ok {
		scratch = new([smallRecords]byte)
	}
	defer c.disk.scratch.Put(scratch)
	buf := scratch[:0] // grown for a call that needs more
	at := offs[0]      // where buf begins in the log
	for i, r := range recs {
		padding := offs[i] - at - int64(len(buf)) // records are aligned
		buf = append(buf, make([]byte, padding)...)
		buf = r.Append(buf, c.salt, offs[i])
		if len(buf)+len(r.payload) <= maxBatch {
			buf = append(buf, r.payload...)
			continue
		}
		// This payload is too large to copy. The buffer is written first, and then the payload from its own memory.
		if _, err := c.file.WriteAt(buf, at); err != nil {
			return err
		}
		at += int64(len(buf))
		buf = buf[:0]
		if _, err := c.file.WriteAt(r.payload, at); err != nil {
			return err
		}
		at += int64(len(r.payload))
	}
	if len(buf) == 0 {
		return nil
	}
	_, err := c.file.WriteAt(buf, at)
	return err
}

// undoAppend removes what a failed append wrote. After a full disk the container is usable
// again; after any other error it accepts no more writes.
func (c *container) undoAppend(end int64, err error) error {
	if isFull(err) {
		if terr := c.file.Truncate(end); terr == nil {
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
	// A mark is due if everything is synced, and records have been added since the last mark.
	needsMark := c.durable == c.end && c.marked < c.durable
	c.mu.RUnlock()
	if !needsMark {
		return nil
	}
	_, end, err := c.append(record{Record: format.Record{Type: format.Mark}})
	if err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.marked = end
	return nil
}
