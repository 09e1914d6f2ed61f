// How much space is on its way back from deleted blocks, and how fast writers take space. Both are in bytes of blocks,
// without copies and parity.

package blocks

import (
	"slices"
	"sync"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/diskspace"
	"github.com/mini-ozone/mini-ozone/om/table"
)

// reclaimTime is the longest time from the freeing of a block until om sees its space, while space is short and the
// datanodes work: ShortGrace, a round of the collector, and two heartbeats.
const reclaimTime = 10 * time.Second

// flow follows freed blocks until their space has been reported. A block whose deletion the collector has postponed for
// a reader counts neither as queued nor as being deleted. The zero value is ready, and is safe for concurrent use.
type flow struct {
	mu             sync.Mutex
	firstUncounted string      // the key of the first row of table.Deleted that has not been counted
	queued         uint64      // of the counted rows that the collector has not reached
	totalBegun     uint64      // of all deletions of this term
	recent         []*deletion // within reclaimTime; an older one waits for a datanode that does not work
	samples        []sample    // within reclaimTime
}

// deletion is the blocks of one step of the collector.
type deletion struct {
	at                 time.Time
	bytes, unconfirmed uint64
}

type sample struct {
	at         time.Time
	capacity   uint64
	writeMeter int64 // grows by each byte that is written
}

// count adds the sizes of new entries in the block deletion queue (table.Deleted) to f.queued, the bytes that await
// deletion. It counts at most limit rows, and the next call resumes after them.
func (f *flow) count(tx *table.Txn, limit int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, row := range table.Deleted.Scan(tx, nil, []byte(f.firstUncounted)) {
		if limit <= 0 {
			break
		}
		limit--
		f.queued += row.Length
		f.firstUncounted = string(table.PositionKey(row.Index, row.Ordinal+1))
	}
}

// noteCollected updates the estimate of the space that is about to become free, after a round of garbage collection.
//
// The collector has advanced in the queue of freed blocks to the row key cursor, past blocks with a total size of
// scannedBytes. deleting lists the blocks whose deletion begins now.
func (f *flow) noteCollected(cursor []byte, scannedBytes uint64, deleting []*pendingDelete) {
	f.mu.Lock()
	defer f.mu.Unlock()

	// f.queued is the size of the rows from the collector's cursor up to the key f.firstUncounted. Later rows are added
	// when somebody asks for the estimate.
	if string(cursor) < f.firstUncounted {
		f.queued -= min(f.queued, scannedBytes)
	} else {
		// The collector has passed all counted rows. Reset the sum instead of subtracting: it may include rows that a
		// consistency check has removed, and that the collector therefore never saw.
		f.queued = 0
		f.firstUncounted = string(cursor)
	}
	f.addDeletion(deleting)
}

// addDeletion records that the deletion of a batch of blocks begins now. The caller holds mu.
func (f *flow) addDeletion(blocks []*pendingDelete) {
	batch := &deletion{at: time.Now()}
	for _, block := range blocks {
		block.partOf = batch // so that confirm can subtract the block from batch.unconfirmed
		batch.bytes += block.row.Length
	}
	batch.unconfirmed = batch.bytes
	f.totalBegun += batch.bytes

	// Working datanodes finish a deletion within reclaimTime, so no more space is to be expected from older batches.
	f.recent = slices.DeleteFunc(f.recent, func(old *deletion) bool { return time.Since(old.at) >= reclaimTime })
	f.recent = append(f.recent, batch)
}

// confirm records that all datanodes have deleted a block.
func (f *flow) confirm(block *pendingDelete) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if block.partOf != nil {
		block.partOf.unconfirmed -= block.row.Length
	}
}

// recentDeletions returns the total size of the blocks whose deletion began recently, and how much of that total the
// datanodes have not yet confirmed as deleted. Recently means within reclaimTime, the time that working datanodes need
// to free the space. The caller holds mu.
func (f *flow) recentDeletions() (bytes, unconfirmed uint64) {
	for _, d := range f.recent {
		if time.Since(d.at) < reclaimTime {
			bytes += d.bytes
			unconfirmed += d.unconfirmed
		}
	}
	return bytes, unconfirmed
}

// BytesAwaitingDeletion estimates how much space is about to become free. It adds up the freed blocks that are still
// queued for the garbage collector, and those that the datanodes have recently been told to delete.
func (m *Manager) BytesAwaitingDeletion() uint64 {
	flow := &m.gc.flow

	// flow.queued is updated lazily, so first count the blocks that were freed since the last call. An error can be
	// ignored, because the next call continues where this one has stopped.
	_ = m.node.View(func(tx *table.Txn) error {
		flow.count(tx, m.cfg.DeleteLimit)
		return nil
	})

	flow.mu.Lock()
	defer flow.mu.Unlock()
	_, unconfirmed := flow.recentDeletions()
	return flow.queued + unconfirmed
}

// justDeleted returns the total size of the blocks whose deletion began recently. Confirmed deletions count too,
// because the space of small blocks returns only after the datanode has compacted their container.
func (f *flow) justDeleted() uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	bytes, _ := f.recentDeletions()
	return bytes
}

// RecentlyWritten takes a new measurement of the store's space, and estimates from it how many bytes were written
// within the last reclaimTime (the time that a deletion needs to free space).
//
// Counting commits would not work, because a long upload takes space before its commit, and a copied object takes none.
func (m *Manager) RecentlyWritten(space diskspace.Usable) uint64 {
	flow := &m.gc.flow
	flow.mu.Lock()
	defer flow.mu.Unlock()

	// The write meter is the bytes deleted so far minus the free bytes. Writing 1 GB raises it by 1 GB. Deleting 1 GB
	// adds to both terms, and leaves it unchanged.
	current := flow.readWriteMeter(space.Free)
	// Samples are kept for reclaimTime, or until the capacity changes: a lost disk must not look like a large upload.
	flow.addSample(sample{at: time.Now(), capacity: space.Capacity, writeMeter: current})

	// The meter can also fall, for example when another program frees disk space. So measure the rise from its lowest
	// reading, not from its oldest.
	lowest := current
	for _, earlier := range flow.samples {
		lowest = min(lowest, earlier.writeMeter)
	}
	return uint64(current - lowest)
}

// readWriteMeter returns a number that rises by one for each byte written to the store. Only differences between
// readings have a meaning; a single reading may well be negative. The caller holds mu.
//
// The drop in free space alone would miss writes that deletions have made up for. If 3 GB were deleted and the free
// space still fell by 2 GB, then 5 GB were written.
func (f *flow) readWriteMeter(freeBytes uint64) int64 {
	_, stillDeleting := f.recentDeletions()
	deletedBytes := f.totalBegun - stillDeleting
	return int64(deletedBytes) - int64(freeBytes)
}

// addSample records a measurement of the store's space, and drops the samples that are too old. It also drops those
// with a different capacity, or the loss of a disk would look like a large upload. The caller holds mu.
func (f *flow) addSample(newest sample) {
	f.samples = slices.DeleteFunc(f.samples, func(old sample) bool {
		return time.Since(old.at) > reclaimTime || old.capacity != newest.capacity
	})
	f.samples = append(f.samples, newest)
}
