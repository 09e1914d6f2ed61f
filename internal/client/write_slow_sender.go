// This file keeps slow senders from occupying the memory for which other uploads wait.
//
// An upload reserves a whole stripe, which a slow sender takes long to fill. If others wait meanwhile, the upload gives
// up its reservation, and continues one checksum unit at a time, in turns with the other slow uploads. A unit cannot
// be encoded on its own, so the rest of the body is stored in copies, as small objects are. om encodes those copies
// after their container has closed. A block with more than three copies still uses the striped format, with a single
// data shard.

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
	reserved    *fairqueue.Grant // see admitUpload
	since       time.Time        // when the upload last got reserved
	forOneWrite *fairqueue.Grant // of a slow upload, for the bytes that it is collecting
	slow        bool
	wasOverdue  bool // the previous chunk, even if nobody was waiting then
}

func (m *uploadMemory) release() {
	m.reserved.Release()
	m.forOneWrite.Release()
}

// nextChunkSize returns how many bytes to read from the body next. That is normally a whole chunk. But a slow sender
// would tie up so large a buffer for too long, so its body is read in smaller units. For such a sender, nextChunkSize
// also waits until there is memory for the next unit.
func (w *writer) nextChunkSize(source *bodySource) (int, error) {
	chunkSize := source.chunkSize()
	unitSize := min(chunkSize, checksumUnit)
	if w.memory.slow {
		if err := w.awaitMemoryForUnit(source, unitSize, chunkSize); err != nil {
			return 0, err
		}
		return unitSize, nil
	}

	// A read cannot give its buffer back. So if memory is short, only a sender that is known to be quick gets a chunk.
	load := w.c.uploads.Stats()
	isMemoryShort := load.Used > load.Capacity/2
	mayBeSlow := source.delivered == 0 || w.memory.wasOverdue
	isRequested := len(source.readAheadGrants) > 0 // as a whole chunk
	if isMemoryShort && mayBeSlow && !isRequested {
		return unitSize, nil
	}

	// After such a unit, go on in units up to the next chunk boundary, so that the later chunks are aligned.
	if atChunkBoundary := source.delivered%int64(chunkSize) == 0; !atChunkBoundary {
		return unitSize, nil
	}
	return chunkSize, nil
}

// awaitMemoryForUnit blocks until a slow upload has the memory to read the next unitSize bytes of its body. A slow
// upload must not tie up memory for long, so it acquires just enough for one write, and queues again after each write.
func (w *writer) awaitMemoryForUnit(source *bodySource, unitSize, chunkSize int) (err error) {
	if w.waitingBytes != 0 { // still collecting bytes for a write, whose memory is already held
		return nil
	}

	// Hold as little as possible while queuing. First give back the memory of the previous write, which is done.
	w.memory.forOneWrite.Release()
	// The upload may also still have the large reservation with which it began, before it proved slow. Keep only the
	// part that pays for the buffers of the body's own reader.
	w.memory.reserved.ShrinkTo(source.overhead())

	// With replication, each unit is written as soon as it is read. With erasure coding, units are collected until they
	// fill a stripe, which for a slow upload has chunkSize bytes.
	writeSize := unitSize
	if w.cur != nil && w.cur.striped() {
		writeSize = chunkSize
	}
	class := fairqueue.Class{User: w.class.User, Small: true, Slow: true}
	if w.memory.forOneWrite, err = w.c.uploads.Acquire(w.ctx, class, chunkMemory(writeSize)); err != nil {
		return ozerr.Ended(w.ctx, "waiting for memory")
	}
	return nil
}

// whenSlow returns a channel that receives when a chunk of this size is overdue, or nil if that no longer matters.
func (w *writer) whenSlow(size int) <-chan time.Time {
	if w.memory.slow {
		return nil
	}
	return time.After(time.Duration(max(size, checksumUnit)) * time.Second / slowSender)
}

// giveWay frees most of the memory of an upload whose sender is slow, if other uploads are waiting for memory. It
// writes out the buffered bytes, and marks the upload as slow, so that the rest of the body is read in small steps.
// pendingReadSize is the size of the read from the body that is still in progress.
func (w *writer) giveWay(source *bodySource, pendingReadSize int) error {
	if w.c.uploads.Stats().Waiting == 0 {
		return nil
	}
	w.memory.slow = true

	// Erasure coding has to buffer a whole stripe, which the upload can no longer afford. Switch to the replicated
	// blocks that small objects use.
	w.kind.small = true
	isErasureCoded := w.cur != nil && w.cur.scheme.Data > 1
	if isErasureCoded {
		if err := w.endBlockEarly(); err != nil {
			return err
		}
	}
	err := w.flush()

	// Keep memory for the body's reader, for the pending read, and for any bytes that flush could not write.
	stillInUse := source.overhead() + chunkMemory(pendingReadSize) + int64(w.waitingBytes)
	w.memory.reserved.ShrinkTo(stillInUse)
	return err
}
