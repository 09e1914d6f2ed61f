package raftnode

import (
	"slices"
	"sync"

	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Oms can compare the sums of their rows only at the same entry. In an idle group, that is the last one. In a busy
// group, each om also ends a transaction at every sumInterval-th entry, and keeps the last keptSums of these sums.
const (
	sumInterval = 256
	keptSums    = 4
)

// recentSums are the sums at the last multiples of sumInterval.
type recentSums struct {
	mu   sync.Mutex
	list []*ompb.RowSum
}

func rowSum(tx *table.Txn) *ompb.RowSum {
	sum := tx.StateSum()
	return &ompb.RowSum{Index: tx.Index(), Term: tx.Term(), Rows: sum.Rows, Hash: sum.Hash}
}

// recordChecksum saves the table's current checksum, unless it cannot be read. Only the newest keptSums are kept.
func (r *recentSums) recordChecksum(db *table.DB) {
	tx := db.View()
	defer tx.Discard()
	if sum := rowSum(tx); tx.Err() == nil {
		r.mu.Lock()
		defer r.mu.Unlock()
		surplus := max(len(r.list)+1-keptSums, 0)
		r.list = append(r.list[surplus:], sum)
	}
}

// RowSums returns checksums of this node's whole table, which the oms compare to detect that they have diverged. Only
// checksums at the same log index are comparable. So the result has those that were saved at a few recent indexes,
// followed by the current one.
func (n *Node) RowSums() ([]*ompb.RowSum, error) {
	n.fsm.sums.mu.Lock()
	sums := slices.Clone(n.fsm.sums.list)
	n.fsm.sums.mu.Unlock()
	current, err := n.Read(rowSum)
	if err != nil {
		return nil, err
	}
	return append(sums, current), nil
}
