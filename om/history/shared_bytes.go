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

// measured is what a measurement has found in the history of a bucket, in bytes.
type measured struct{ total, shared, evictable uint64 }

// sharing is a measurement of the shared bytes of all histories.
type sharing struct {
	index     uint64              // the raft index at which it began
	oldUpTo   uint64              // versions written up to this raft index may be older than a day; 0: unknown
	pending   []uint64            // the buckets that are left; empty: the measurement has ended
	from      []byte              // where the first of them continues
	shared    map[uint64]measured // by bucket
	examined  int                 // rows
	notBefore time.Time           // the earliest beginning of the next measurement
}

// MeasureSharing measures how many bytes the histories share with other objects, and how many an eviction would free.
// Each call does one page, if a measurement is running or due, and reports whether more follow. Calls must not overlap.
func (s *Service) MeasureSharing(context.Context) (more bool, err error) {
	m := &s.sharing
	err = s.node.View(func(tx *table.Txn) error {
		dayAgo := state.IndexAt(tx, s.clock.Now().Latest.Add(-state.Guarded).UnixNano())
		// The result changes with each write, and also when versions become a day old, which protects them.
		hasChanged := tx.Index() != m.index || dayAgo != m.oldUpTo
		isDue := hasChanged && !time.Now().Before(m.notBefore)
		if len(m.pending) == 0 && isDue {
			m.begin(tx, dayAgo)
		}
		if len(m.pending) > 0 {
			m.addPage(tx)
		}
		return tx.Err()
	})
	if err != nil {
		*m = sharing{}
		return false, err
	}
	if len(m.pending) == 0 && m.shared != nil { // a measurement has just ended
		result := m.shared
		s.shared.Store(&result)
		// The pause before the next measurement grows with the number of rows that this one has read.
		pause := time.Duration(m.examined) * restPerRow
		*m = sharing{index: m.index, oldUpTo: m.oldUpTo, notBefore: time.Now().Add(pause)}
	}
	return len(m.pending) > 0, nil
}

// begin starts a measurement, and queues every bucket whose history has bytes. old is the raft index of a day ago.
func (m *sharing) begin(tx *table.Txn, old uint64) {
	*m = sharing{index: tx.Index(), oldUpTo: old, shared: map[uint64]measured{}}
	for row, h := range table.Histories.Scan(tx, nil, nil) {
		m.examined++
		if h.Bytes > 0 {
			m.pending = append(m.pending, binary.BigEndian.Uint64(row))
			m.shared[binary.BigEndian.Uint64(row)] = measured{total: h.Bytes}
		}
	}
}

// addPage measures the next page of the first pending bucket, and adds the result to that bucket's sums.
func (m *sharing) addPage(tx *table.Txn) {
	bucket := m.pending[0]
	page := state.MeasureSharing(tx, bucket, m.oldUpTo, m.from)
	sum := m.shared[bucket]
	m.shared[bucket] = measured{sum.total, sum.shared + page.Shared, sum.evictable + page.Evictable}
	m.examined += page.Examined
	m.from = page.Next
	if page.Next == nil {
		m.pending = m.pending[1:]
	}
}

// OwnBytes returns the size of a bucket's history without the bytes that it shared at the last measurement. total is
// the sum of the sizes of the past versions.
func (s *Service) OwnBytes(bucket, total uint64) uint64 {
	shared := s.shared.Load()
	if shared == nil {
		return total
	}
	return total - min(total, (*shared)[bucket].shared)
}

// noteEvictable updates the estimate of how many bytes an eviction could free, from the last measurement. The estimate
// is 0 while the clock is unreliable, or while other programs have taken the space.
func (s *Service) noteEvictable(a agenda) {
	var sum uint64
	mayEvict := !a.space.WaitsForOthers() && s.clock.Good()
	if last := s.shared.Load(); last != nil && mayEvict {
		for _, b := range worthEvicting(a.buckets, &demand{}, a.space.Own()) {
			m := (*last)[b.id]
			// Assume that all which the history has lost since the measurement was evictable.
			dropped := m.total - min(m.total, b.Bytes)
			sum += m.evictable - min(m.evictable, dropped)
		}
	}
	s.evictable.Store(sum)
}

// Evictable returns how many bytes of blocks eviction would free if writers needed them. It is as old as the last
// measurement, less what the histories have shrunk since.
func (s *Service) Evictable() uint64 { return s.evictable.Load() }
