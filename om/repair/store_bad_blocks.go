// Bad blocks are stored in the metadata until they are repaired. Otherwise a new leader would count a damaged replica
// as good, and would not repair the replica before the next scrub.

package repair

import (
	"context"
	"maps"
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// storedBadBlocks mirrors the table of bad blocks. A row may list blocks that are good again, which costs a new leader
// only their verification.
type storedBadBlocks struct {
	mu   ticks.Mutex
	rows map[replicaKey][]uint64 // local ids, in order
}

// LoadBadBlocks reads the bad blocks that earlier leaders have stored. Call it before the first round.
func (m *Manager) LoadBadBlocks(tx *table.Txn) {
	for _, row := range table.BadBlocks.Scan(tx, nil, nil) {
		at := replicaKey{row.Container, row.Node}
		m.storedBad.rows[at] = row.Locals
		m.damage.queueBadBlocks(at, row.Locals)
	}
}

// SaveBadBlocks stores the bad blocks that were reported, and deletes the rows of replicas that are repaired.
func (m *Manager) SaveBadBlocks(ctx context.Context) error {
	if err := m.storedBad.mu.LockContext(ctx); err != nil {
		return err
	}
	defer m.storedBad.mu.Unlock()
	stored := m.storedBad.rows
	bad := m.running.badBlocks()
	// Visit each replica that has a row or has bad blocks now. For a repaired one, an empty list deletes the row.
	either := maps.Clone(stored)
	maps.Copy(either, bad)
	for _, at := range sortedReplicas(either) {
		blockIDs := bad[at]
		if len(blockIDs) > 0 && containsAll(stored[at], blockIDs) {
			continue // the row may also list repaired blocks, which does no harm
		}
		row := &ompb.SetBadBlocks{Container: at.container, Node: at.node, Locals: blockIDs}
		if _, err := m.propose(ctx, ompb.New(row)); err != nil {
			stored[at] = nil // the row may have either content, so the next call writes it again
			return err
		}
		stored[at] = blockIDs
		if len(blockIDs) == 0 {
			delete(stored, at)
		}
	}
	return nil
}

func containsAll(sorted, ids []uint64) bool {
	for _, id := range ids {
		if _, found := slices.BinarySearch(sorted, id); !found {
			return false
		}
	}
	return true
}
