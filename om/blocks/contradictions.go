// The count in a block's row must equal the number of its reference rows, and a block that waits for its deletion must
// have no reference. Only a bug or damage breaks these rules. The bytes are kept then (om/state/blocks_in_use.go), and
// this file finds such blocks for the status. The rows themselves are the record, so each leader finds them again.

package blocks

import (
	"fmt"
	"slices"
	"sync"

	"github.com/mini-ozone/mini-ozone/om/state"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
)

const (
	comparedAtOnce    = 20_000 // blocks in one batch
	maxContradictions = 1000   // that are remembered
)

// contradictions holds the blocks whose rows disagree.
type contradictions struct {
	mu    sync.Mutex
	found map[blockID]bool // true: the block is in the queue of deleted blocks
	begun bool             // a batch has been compared in this term
	next  []byte           // the row key at which the comparison continues; nil: no pass is in progress
}

// note remembers a block. The caller holds mu.
func (c *contradictions) note(u state.BlockUse, queued bool) {
	if c.found == nil {
		c.found = map[blockID]bool{}
	}
	if id := (blockID{u.Container, u.Local}); len(c.found) < maxContradictions {
		c.found[id] = c.found[id] || queued
	}
}

// keeps reports whether a block in the queue of deleted blocks is in use, and remembers such a block.
func (c *contradictions) keeps(tx *table.Txn, id *commonpb.BlockID) bool {
	u := state.UseOf(tx, id)
	if u.InUse() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.note(u, true)
	}
	return u.InUse()
}

// compare compares the counts of the next blocks with their reference rows. The caller holds mu.
func (c *contradictions) compare(tx *table.Txn, limit int) {
	from := c.next
	c.begun, c.next = true, nil
	for u := range state.UsesFrom(tx, from) {
		if limit--; limit < 0 {
			c.next = table.BlockKey(u.Container, u.Local)
			return
		}
		if u.Count() != u.References && tx.Err() == nil {
			c.note(u, false)
		}
	}
}

// describe returns a line for each block whose rows still disagree, and forgets the others.
func (c *contradictions) describe(tx *table.Txn) (lines []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.begun { // the first status of a term must not hide what the last leader has shown
		c.compare(tx, comparedAtOnce)
	}
	for id, queued := range c.found {
		u := state.UseOf(tx, &commonpb.BlockID{Container: id.container, Local: id.local})
		if u.Count() == u.References && !(queued && u.InUse()) {
			delete(c.found, id)
			continue
		}
		line := fmt.Sprintf("block %d/%d: count %d, reference rows %d", u.Container, u.Local, u.Count(), u.References)
		if queued {
			line += ", queued for deletion"
		}
		lines = append(lines, line)
	}
	slices.Sort(lines)
	return lines
}

// CompareReferences compares the counts of a batch of blocks with their reference rows. It begins a new pass over all
// blocks if the last one has ended.
func (m *Manager) CompareReferences() error {
	c := &m.gc.contradictions
	return m.node.View(func(tx *table.Txn) error {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.compare(tx, comparedAtOnce)
		return tx.Err()
	})
}

// IsComparing reports whether a pass of CompareReferences is in progress.
func (m *Manager) IsComparing() bool {
	c := &m.gc.contradictions
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.next != nil
}

// Contradictions describes the known blocks whose rows disagree.
func (m *Manager) Contradictions(tx *table.Txn) []string { return m.gc.contradictions.describe(tx) }
