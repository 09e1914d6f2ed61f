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

// returnTime is the longest time from the freeing of a block until om sees its space, while space is short and the
// datanodes work: ShortGrace, a round of the collector, and two heartbeats.
const returnTime = 10 * time.Second

// flow follows freed blocks until their space has been reported. The zero value is ready, and is safe for concurrent
// use.
type flow struct {
	mu      sync.Mutex
	next    string      // the key of the first row of table.Deleted that has not been counted
	queued  uint64      // of the counted rows that the collector has not reached
	ordered uint64      // of all deletions of this term
	recent  []*deletion // within returnTime; an older one waits for a datanode that does not work
	samples []sample    // within returnTime
}

// deletion is the blocks of one step of the collector.
type deletion struct {
	at                 time.Time
	bytes, unconfirmed uint64
}

type sample struct {
	at       time.Time
	capacity uint64
	consumed int64 // grows by each byte that is written
}

// count adds the sizes of newly freed blocks to f.queued. It reads at most limit rows, and continues at f.next, where
// the last call has stopped.
func (f *flow) count(tx *table.Txn, limit int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, row := range table.Deleted.Scan(tx, nil, []byte(f.next)) {
		if limit <= 0 {
			break
		}
		limit--
		f.queued += row.Length
		f.next = string(table.PositionKey(row.Index, row.Ordinal+1))
	}
}

// noteCollected updates the estimate of the space that is about to be free, after a step of the collector. The step
// has read the queue of freed blocks up to the row key next. passed is their size, which no longer counts as
// queued. deleted lists the blocks among them whose deletion begins now.
func (f *flow) noteCollected(next []byte, passed uint64, deleted []*pendingDelete) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.queued -= min(f.queued, passed)
	// f.queued covers the rows up to f.next. If the collector has got that far, nothing counted is left. The
	// subtraction alone could leave a rest, if a check has removed rows after they were counted.
	if string(next) >= f.next {
		f.next = string(next)
		f.queued = 0
	}
	d := &deletion{at: time.Now()}
	for _, block := range deleted {
		block.partOf = d
		d.bytes += block.row.Length
	}
	d.unconfirmed = d.bytes
	f.ordered += d.bytes
	f.recent = slices.DeleteFunc(f.recent, func(old *deletion) bool { return time.Since(old.at) >= returnTime })
	f.recent = append(f.recent, d)
}

// confirm records that all datanodes have deleted a block.
func (f *flow) confirm(block *pendingDelete) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if block.partOf != nil {
		block.partOf.unconfirmed -= block.row.Length
	}
}

// deletions adds up the deletions within returnTime. The caller holds mu.
func (f *flow) deletions() (bytes, unconfirmed uint64) {
	for _, d := range f.recent {
		if time.Since(d.at) < returnTime {
			bytes += d.bytes
			unconfirmed += d.unconfirmed
		}
	}
	return bytes, unconfirmed
}

// Coming returns the bytes of freed blocks that the datanodes still have to delete, apart from those that readers keep.
func (m *Manager) Coming() uint64 {
	// First add the newly freed blocks to flow.queued.
	_ = m.node.View(func(tx *table.Txn) error { // after an error, the next call counts the rest
		m.gc.flow.count(tx, m.cfg.DeleteLimit)
		return nil
	})
	f := &m.gc.flow
	f.mu.Lock()
	defer f.mu.Unlock()
	_, unconfirmed := f.deletions()
	return f.queued + unconfirmed // not ordered yet, and ordered but not reported done
}

// justDeleted returns the bytes of the deletions within returnTime. Small blocks still need a compaction then.
func (f *flow) justDeleted() uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	bytes, _ := f.deletions()
	return bytes
}

// Written records the usable space now, and returns how many bytes were written within the last returnTime, which is
// how long it takes until freed space can be used. It measures the disks and not the commits, because a long upload
// takes space before its commit, and a copied object takes none.
func (m *Manager) Written(now diskspace.Usable) uint64 {
	f := &m.gc.flow
	f.mu.Lock()
	defer f.mu.Unlock()
	_, unconfirmed := f.deletions()
	// A deletion raises the deleted bytes and the free space alike, so their difference grows only through writes.
	deleted := f.ordered - unconfirmed
	newest := sample{at: time.Now(), capacity: now.Capacity, consumed: int64(deleted) - int64(now.Free)}
	f.samples = slices.DeleteFunc(f.samples, func(s sample) bool {
		return time.Since(s.at) > returnTime || s.capacity != now.Capacity // the loss of a disk is no upload
	})
	f.samples = append(f.samples, newest)
	least := newest.consumed
	for _, s := range f.samples {
		least = min(least, s.consumed)
	}
	return uint64(newest.consumed - least)
}
