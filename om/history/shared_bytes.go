// A history's row has the sum of the sizes of its past versions. Renames, copies, forks and versioning make these
// versions share their blocks with live objects and with each other, so the sum says little about space. The leader
// measures the shared bytes in the background, and leaves them out of every figure that it reports. The same
// measurement finds how much space an eviction could free.

package history

import (
	"context"
	"encoding/binary"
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
}

// MeasureSharing measures how many bytes the past versions of each bucket share with other objects, and how many bytes
// their eviction would free. A measurement takes many calls. Each call reads one page, if a measurement is running or
// due, and reports whether more pages follow. Calls must not overlap.
func (s *Service) MeasureSharing(context.Context) (more bool, err error) {
	current := &s.measuring
	err = s.node.View(func(tx *table.Txn) error {
		// Eviction spares what a bucket contained a day ago, so the measurement needs the raft index of that time.
		dayAgoIndex := state.IndexAt(tx, s.clock.Now().Latest.Add(-oneDay).UnixNano())
		if !current.isRunning() && current.isDue(tx.Index(), dayAgoIndex) {
			current.begin(tx, dayAgoIndex) // lists the buckets to measure in bucketsLeft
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
func (m *measurement) begin(tx *table.Txn, dayAgoIndex uint64) {
	*m = measurement{index: tx.Index(), dayAgoIndex: dayAgoIndex, byBucket: map[uint64]measured{}}
	for row, history := range table.Histories.Scan(tx, nil, nil) {
		m.rowsRead++ // determines the pause before the next measurement
		if history.Bytes > 0 {
			bucketID := binary.BigEndian.Uint64(row)
			m.bucketsLeft = append(m.bucketsLeft, bucketID)
			m.byBucket[bucketID] = measured{total: history.Bytes}
		}
	}
}

// addPage reads the next page of past versions of the first pending bucket. It adds up the bytes that these versions
// share with other objects, and the bytes that could be freed by evicting them.
func (m *measurement) addPage(tx *table.Txn) {
	bucketID := m.bucketsLeft[0]
	dayAgoIndex := m.dayAgoIndex // what the bucket contained a day ago may not be evicted
	page := state.MeasureSharing(tx, bucketID, dayAgoIndex, m.pageToken)
	m.rowsRead += page.Examined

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
