// A block that waits for its deletion must have neither a count nor a reference row. Only a bug or damage breaks this
// rule. The collector then keeps the bytes (om/state/blocks_in_use.go), and remembers the block here for the status.
// The rows themselves are the record, so each leader finds them again. om/check compares the rows of all other blocks.

package blocks

import (
	"fmt"
	"slices"
	"sync"

	"github.com/mini-ozone/mini-ozone/om/state"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// maxContradictions is the number of blocks that are remembered.
const maxContradictions = 1000

// contradictions holds the rows of the queue of deleted blocks whose blocks are in use.
type contradictions struct {
	mu    sync.Mutex
	found map[blockID]*ompb.DeletedBlock
}

// noteIfInUse reports whether a block that is queued for deletion is still in use, in which case the metadata
// contradicts itself. It records up to maxContradictions such blocks in c.found.
func (c *contradictions) noteIfInUse(tx *table.Txn, row *ompb.DeletedBlock) bool {
	u := state.UseOf(tx, row.Id)
	if u.InUse() {
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.found == nil {
			c.found = map[blockID]*ompb.DeletedBlock{}
		}
		if len(c.found) < maxContradictions {
			c.found[blockID{u.Container, u.Local}] = row
		}
	}
	return u.InUse()
}

// isQueued reports whether a row is still in the queue of deleted blocks. A check removes the rows of blocks in use.
func isQueued(tx *table.Txn, row *ompb.DeletedBlock) bool {
	return table.Deleted.Get(tx, table.PositionKey(row.Index, row.Ordinal)) != nil
}

// Contradictions describes the blocks that are queued for deletion, but which the collector has kept because they are
// in use: their reference count is above zero, or a reference row exists. It forgets those for which that has ended.
func (m *Manager) Contradictions(tx *table.Txn) (lines []string) {
	c := &m.gc.contradictions
	c.mu.Lock()
	defer c.mu.Unlock()
	for id, row := range c.found {
		u := state.UseOf(tx, row.Id)
		if !u.InUse() || !isQueued(tx, row) {
			delete(c.found, id) // no longer a contradiction
			continue
		}
		lines = append(lines, fmt.Sprintf("block %d/%d: count %d, reference rows %d, queued for deletion",
			u.Container, u.Local, u.Count(), u.References))
	}
	slices.Sort(lines)
	return lines
}
