// A history's row has the sum of the sizes of its past versions. Renames, copies, forks and versioning make these
// versions share their blocks with live objects and with each other, so the sum says little about space. The leader
// measures the shared bytes in the background, and leaves them out of every figure that it reports. The same
// measurement finds how much space an eviction could free, and what counts against the budgets (charges.go).

package history

import (
	"context"
	"time"

	"github.com/mini-ozone/mini-ozone/om/state"
	"github.com/mini-ozone/mini-ozone/om/table"
)

// restPerRow is the pause after a measurement for each row that it has read: about a hundred times as long as the read.
const restPerRow = time.Millisecond

// rowsPerBucket is the cost of turning to another bucket, with a new transaction and new iterators, in rows.
const rowsPerBucket = 10

// measured is what a measurement has found in the history of a bucket, in bytes.
type measured struct{ total, shared, evictable uint64 }

// measurement is the progress of one scan of all histories for their shared and evictable bytes.
type measurement struct {
	index       uint64              // the raft index at which it began
	dayAgoIndex uint64              // versions written up to this raft index may be older than a day; 0: unknown
	bucketsLeft []uint64            // the buckets that are left; empty: the measurement has ended
	pageToken   []byte              // where the first of them continues
	byBucket    map[uint64]measured // by bucket
	rowsRead    int                 // rows
	notBefore   time.Time           // the earliest beginning of the next measurement

	originalsBefore map[uint64]uint64 // by bucket, see bucket.originalsBefore
	charges         charges
}

// MeasureSharing measures how many bytes the past versions of each bucket share with other objects, and how many bytes
// their eviction would free. A measurement takes many calls. Each call reads one page, if a measurement is running or
// due, and reports whether more pages follow. Calls must not overlap with each other, or with rounds.
func (s *Service) MeasureSharing(context.Context) (more bool, err error) {
	if s.clock.Now().AwaitsPeer() { // that lasts only a moment, in which the originals cannot be told from the rest
		return false, nil
	}
	current := &s.measuring
	err = s.node.View(func(tx *table.Txn) error {
		// Eviction spares what a bucket contained a day ago, so the measurement needs the raft index of that time.
		dayAgoIndex := state.IndexAt(tx, s.clock.Now().Latest.Add(-oneDay).UnixNano())
		if !current.isRunning() && current.isDue(tx.Index(), dayAgoIndex) {
			term, _ := s.node.Leading()
			current.begin(term, s.readRoundState(tx), dayAgoIndex) // lists the buckets to measure in bucketsLeft
		}
		if len(current.bucketsLeft) > 0 {
			current.addPage(tx)
		}
		return tx.Err()
	})

	switch {
	case err != nil:
		*current = measurement{} // the next call starts over
		return false, err
	case !current.isRunning(): // no measurement was due
		return false, nil
	case len(current.bucketsLeft) > 0:
		return true, nil
	}
	s.charges = current.charges
	result := current.finish()
	s.lastMeasurement.Store(&result)
	return false, nil
}

// isRunning reports whether begin has been called, and finish has not.
func (m *measurement) isRunning() bool { return m.byBucket != nil }

// isDue reports whether the histories should be measured again: the last result may be outdated, and the pause after it
// is over. The arguments are the raft indexes of now and of a day ago.
func (m *measurement) isDue(appliedIndex, dayAgoIndex uint64) bool {
	// The result can change even without writes, because eviction spares whatever a bucket contained a day ago.
	mayBeOutdated := appliedIndex != m.index || dayAgoIndex != m.dayAgoIndex
	return mayBeOutdated && !time.Now().Before(m.notBefore)
}

// finish ends the measurement and returns its results by bucket id. m keeps only what isDue needs to schedule the next
// measurement. To limit the load, the pause until then grows with the number of rows that were read.
func (m *measurement) finish() map[uint64]measured {
	result := m.byBucket
	pause := time.Duration(m.rowsRead+rowsPerBucket*len(result)) * restPerRow
	*m = measurement{index: m.index, dayAgoIndex: m.dayAgoIndex, notBefore: time.Now().Add(pause)}
	return result
}

// begin starts to measure how many bytes of each bucket's history are shared with other objects, and how many could be
// evicted. It only queues the buckets; addPage does the work. What a bucket contained at the raft index dayAgoIndex is
// kept for undo, and will not count as evictable.
func (m *measurement) begin(term uint64, round roundState, dayAgoIndex uint64) {
	*m = measurement{
		index: round.appliedIndex, dayAgoIndex: dayAgoIndex, byBucket: map[uint64]measured{},
		originalsBefore: map[uint64]uint64{}, charges: charges{term: term, byBucket: map[uint64]charge{}},
	}
	for _, bkt := range round.buckets {
		m.rowsRead++ // determines the pause before the next measurement
		if bkt.Bytes > 0 {
			m.bucketsLeft = append(m.bucketsLeft, bkt.id)
			m.byBucket[bkt.id] = measured{total: bkt.Bytes}
			m.originalsBefore[bkt.id] = bkt.originalsBefore
			m.charges.byBucket[bkt.id] = charge{total: bkt.Bytes}
		}
	}
}

// originalsCutoff returns the raft index just before which a bucket held its originals. If the bucket had no recent
// removal when the measurement began, that is the index of its first removal since then, or 0.
func (m *measurement) originalsCutoff(tx *table.Txn, bucketID uint64) uint64 {
	if index := m.originalsBefore[bucketID]; index != 0 {
		return index
	}
	return state.NextRemoval(tx, bucketID, table.RemovalKey(bucketID, m.index+1, 0))
}

// addPage reads the next page of past versions of the first pending bucket. It adds up the bytes that these versions
// share with other objects, and the bytes that could be freed by evicting them.
func (m *measurement) addPage(tx *table.Txn) {
	bucketID := m.bucketsLeft[0]
	dayAgoIndex := m.dayAgoIndex // what the bucket contained a day ago may not be evicted
	cutoffOf := func(id uint64) uint64 { return m.originalsCutoff(tx, id) }
	page := state.MeasureSharing(tx, bucketID, dayAgoIndex, cutoffOf, m.pageToken)
	m.rowsRead += page.Examined
	m.charges.add(bucketID, page.Charged)

	sums := m.byBucket[bucketID]
	sums.shared += page.Shared
	sums.evictable += page.Evictable
	m.byBucket[bucketID] = sums

	m.pageToken = page.Next
	if page.Next == nil { // the bucket is done
		m.bucketsLeft = m.bucketsLeft[1:]
	}
}

// OwnBytes returns the size of a bucket's history without the bytes that it shared at the last measurement. total is
// the sum of the sizes of the past versions.
func (s *Service) OwnBytes(bucket, total uint64) uint64 {
	shared := s.lastMeasurement.Load()
	if shared == nil {
		return total
	}
	return total - min(total, (*shared)[bucket].shared)
}

// evictableBytes returns how many bytes the eviction of a bucket's history would free. It is based on the last
// measurement, and is 0 until there is one.
func (s *Service) evictableBytes(bkt bucket) uint64 {
	measurements := s.lastMeasurement.Load()
	if measurements == nil {
		return 0
	}
	last := (*measurements)[bkt.id]
	// The history may have shrunk since it was measured. To be safe, take all of that off the evictable part.
	shrunkBy := subOrZero(last.total, bkt.Bytes)
	return subOrZero(last.evictable, shrunkBy)
}
