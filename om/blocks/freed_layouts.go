// The reader of a large object knows only one page of its blocks, so it keeps the layout instead
// (om/state/layout.go). A freed layout has the grace period of a block, and keeps all its blocks while it is read.

package blocks

import (
	"context"
	"maps"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// keepLayout adds or renews a layout for the grace period.
func (r *readers) keepLayout(l *ompb.Layout, now time.Time) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	name := string(table.LayoutKey(l))
	if _, known := r.layouts[name]; !known && len(r.layouts) >= maxRead {
		return ozerr.New(ozerr.Unavailable, "%d objects are being read: too many to keep more", maxRead)
	}
	r.layouts[name] = now.Add(r.grace)
	return nil
}

func (r *readers) keptLayouts() map[string]time.Time {
	r.mu.Lock()
	defer r.mu.Unlock()
	return maps.Clone(r.layouts)
}

// blocksOfFreedLayouts returns the blocks of the freed layouts that are being read. The blocks of other layouts
// still have references.
func (r *readers) blocksOfFreedLayouts(tx *table.Txn) map[blockID]bool {
	blocks := map[blockID]bool{}
	for name := range r.keptLayouts() {
		freed := table.FreedLayouts.Get(tx, []byte(name)).GetLayout() // nil while its object exists
		for _, b := range table.LayoutBlocks(tx, freed, 0) {
			blocks[idOf(b.Decode(tx).Id)] = true
		}
	}
	return blocks
}

// forgetLayouts deletes the freed layouts whose time is over.
func (g *collector) forgetLayouts(ctx context.Context, now time.Time, view func(func(*table.Txn) error) error) error {
	var from []byte
	for {
		var due []*ompb.Layout
		err := view(func(tx *table.Txn) error {
			due = g.dueLayouts(tx, now, from)
			return tx.Err()
		})
		if err != nil || len(due) == 0 {
			return err
		}
		if _, err := g.propose(ctx, ompb.New(&ompb.ForgetLayouts{Layouts: due})); err != nil {
			return err
		}
		const lowestByte = 0 // appended to a row key, it gives the next possible key
		from = append(table.LayoutKey(due[len(due)-1]), lowestByte)
	}
}

// dueLayouts returns the freed layouts whose grace period is over and that no reader needs, as many as fit into one
// entry of the log. A freed layout is the list of blocks of a removed version. The scan begins at the row key from.
func (g *collector) dueLayouts(tx *table.Txn, now time.Time, from []byte) (due []*ompb.Layout) {
	kept := g.readers.keptLayouts()
	var rows uint64
	for name, freed := range table.FreedLayouts.Scan(tx, nil, from) {
		// The age is a lower bound: lag is how far the clock may be ahead.
		age := now.Add(-g.lag).Sub(time.Unix(0, freed.FreedNs))
		expired := age >= g.grace() || age < -maxKept // a wrong clock may have dated the row far in the future
		_, isBeingRead := kept[string(name)]
		isKeptForReader := isBeingRead && age < maxKept
		if !expired || isKeptForReader {
			continue
		}
		due = append(due, freed.Layout)
		rows += freed.Layout.GetRows()
		if rows >= maxOrder {
			break
		}
	}
	return due
}
