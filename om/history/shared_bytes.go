// A history's row has the sum of the sizes of its past versions. Renames, copies, forks and versioning make these
// versions share their blocks with live objects and with each other, so the sum says little about space. The leader
// measures the shared bytes in the background, and leaves them out of every figure that it reports.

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

// sharing is a measurement of the shared bytes of all histories.
type sharing struct {
	index    uint64            // the raft index at which it began
	pending  []uint64          // the buckets that are left; empty: the measurement has ended
	from     []byte            // where the first of them continues
	shared   map[uint64]uint64 // bytes by bucket
	examined int               // rows
	again    time.Time         // the earliest beginning of the next measurement
}

// MeasureSharing does a page of the measurement if one is due, and reports whether more pages follow. It must not run
// concurrently with itself.
func (s *Service) MeasureSharing(context.Context) (more bool, err error) {
	m := &s.sharing
	err = s.node.View(func(tx *table.Txn) error {
		isDue := tx.Index() != m.index && !time.Now().Before(m.again)
		if len(m.pending) == 0 && isDue {
			m.begin(tx)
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
	if len(m.pending) == 0 && m.shared != nil {
		result := m.shared
		s.shared.Store(&result)
		*m = sharing{index: m.index, again: time.Now().Add(time.Duration(m.examined) * restPerRow)}
	}
	return len(m.pending) > 0, nil
}

func (m *sharing) begin(tx *table.Txn) {
	*m = sharing{index: tx.Index(), shared: map[uint64]uint64{}}
	for row, h := range table.Histories.Scan(tx, nil, nil) {
		m.examined++
		if h.Bytes > 0 {
			m.pending = append(m.pending, binary.BigEndian.Uint64(row))
		}
	}
}

func (m *sharing) addPage(tx *table.Txn) {
	bucket := m.pending[0]
	page := state.MeasureSharing(tx, bucket, m.from)
	m.shared[bucket] += page.Shared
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
	return total - min(total, (*shared)[bucket])
}
