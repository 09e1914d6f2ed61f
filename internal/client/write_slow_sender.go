// This file keeps slow senders from occupying the memory for which other uploads wait.
//
// An upload reserves a whole stripe, which a slow sender takes long to fill. If others wait meanwhile, the upload gives
// up its reservation, and continues one checksum unit at a time, in turns with the other slow uploads. A unit cannot
// be encoded on its own, so the rest of the body is stored in copies, as small objects are. om encodes those copies
// after their container has closed.

package client

import (
	"time"

	"github.com/mini-ozone/mini-ozone/internal/fairqueue"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

// slowSender is the rate in bytes per second below which an upload gives way to others.
const slowSender = 1 << 20

// uploadMemory is what an upload holds of Client.uploads.
type uploadMemory struct {
	reserved *fairqueue.Grant // see admitUpload
	since    time.Time        // when the upload last got reserved
	turn     *fairqueue.Grant // of a slow upload, for the bytes that it is collecting
	slow     bool
}

func (m *uploadMemory) release() {
	m.reserved.Release()
	m.turn.Release()
}

// nextChunkSize returns how many bytes to read from the body next: a whole chunk, or only one checksum unit to save
// memory. For a slow upload, it first waits until there is memory for those bytes.
func (w *writer) nextChunkSize(source *bodySource) (int, error) {
	size := source.chunkSize()
	unit := min(size, usualUnit)
	if w.memory.slow {
		if err := w.awaitMemoryForUnit(source, unit, size); err != nil {
			return 0, err
		}
		return unit, nil
	}
	load := w.c.uploads.Stats()
	// While memory is short, the first chunk is read in units, because the speed of the sender is unknown.
	beginsInUnits := source.delivered == 0 && load.Used > load.Capacity/2
	continuesInUnits := source.delivered%int64(size) != 0 // until the units add up to a whole chunk
	if beginsInUnits || continuesInUnits {
		return unit, nil
	}
	return size, nil
}

// awaitMemoryForUnit waits until a slow upload has the memory to read its next unit. Such an upload has given up its
// reservation. Whenever it has stored all its bytes, it frees their memory and queues for another turn.
func (w *writer) awaitMemoryForUnit(source *bodySource, unit, chunkSize int) (err error) {
	if w.waitingBytes != 0 { // the current turn continues
		return nil
	}
	w.memory.turn.Release()
	w.memory.reserved.Shrink(source.overhead())
	need := unit
	// A slow upload is stored in copies. But more than three copies are written as stripes with one data cell, and
	// the units must then be collected until they fill that cell.
	if w.cur != nil && w.cur.striped() {
		need = chunkSize
	}
	class := fairqueue.Class{User: w.class.User, Small: true, Slow: true}
	if w.memory.turn, err = w.c.uploads.Acquire(w.ctx, class, chunkMemory(need)); err != nil {
		return ozerr.Ended(w.ctx, "waiting for memory")
	}
	return nil
}

// whenSlow returns a channel that receives when a chunk of this size is overdue, or nil if that no longer matters.
func (w *writer) whenSlow(size int) <-chan time.Time {
	if w.memory.slow {
		return nil
	}
	return time.After(time.Duration(max(size, usualUnit)) * time.Second / slowSender)
}

// giveWay stores the collected bytes and frees their memory, if other uploads wait. The upload keeps the memory of the
// chunk that is being read, which has this size.
func (w *writer) giveWay(source *bodySource, size int) error {
	if w.c.uploads.Stats().Waiting == 0 {
		return nil
	}
	w.memory.slow = true
	// Without the memory for a stripe, the rest of the body goes into new blocks with copies, as small objects do.
	w.kind.small = true
	if w.cur != nil && w.cur.scheme.Data > 1 {
		if err := w.endBlockEarly(); err != nil {
			return err
		}
	}
	err := w.flush()
	w.memory.reserved.Shrink(source.overhead() + chunkMemory(size) + int64(w.waitingBytes))
	return err
}
