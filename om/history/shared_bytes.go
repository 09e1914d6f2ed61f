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
	index    uint64              // the raft index at which it began
	old      uint64              // versions written up to this raft index may be older than a day; 0: unknown
	pending  []uint64            // the buckets that are left; empty: the measurement has ended
	from     []byte              // where the first of them continues
	shared   map[uint64]measured // by bucket
	examined int                 // rows
	again    time.Time           // the earliest beginning of the next measurement
}

// MeasureSharing does a page of the measurement if one is due, and reports whether more pages follow. It must not run
// concurrently with itself.
func (s *Service) MeasureSharing(context.Context) (more bool, err error) {
	m := &s.sharing
	err = s.node.View(func(tx *table.Txn) error {
		old := state.IndexAt(tx, s.clock.Now().Latest.Add(-state.Guarded).UnixNano())
		hasChanged := tx.Index() != m.index || old != m.old
		isDue := hasChanged && !time.Now().Before(m.again)
		if len(m.pending) == 0 && isDue {
			m.begin(tx, old)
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
		*m = sharing{index: m.index, old: m.old, again: time.Now().Add(time.Duration(m.examined) * restPerRow)}
	}
	return len(m.pending) > 0, nil
}

func (m *sharing) begin(tx *table.Txn, old uint64) {
	*m = sharing{index: tx.Index(), old: old, shared: map[uint64]measured{}}
	for row, h := range table.Histories.Scan(tx, nil, nil) {
		m.examined++
		if h.Bytes > 0 {
			m.pending = append(m.pending, binary.BigEndian.Uint64(row))
			m.shared[binary.BigEndian.Uint64(row)] = measured{total: h.Bytes}
		}
	}
}

func (m *sharing) addPage(tx *table.Txn) {
	bucket := m.pending[0]
	page := state.MeasureSharing(tx, bucket, m.old, m.from)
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

// noteEvictable computes the result of Evictable.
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
