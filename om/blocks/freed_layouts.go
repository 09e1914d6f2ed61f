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

// keepLayout records that a client is reading a large object, so that the object's blocks stay on the disks even if the
// object is deleted meanwhile. layout identifies the object's stored list of blocks.
//
// The record expires after the grace period unless the client renews it, so a dead client cannot keep blocks forever.
func (r *readers) keepLayout(layout *ompb.Layout, now time.Time) error {
	r.mu.Lock()
	defer r.mu.Unlock()

	key := string(table.LayoutKey(layout))
	_, isRenewal := r.layouts[key]
	if !isRenewal && len(r.layouts) >= maxRead {
		return ozerr.New(ozerr.Unavailable, "%d objects are being read: too many to keep more", maxRead)
	}
	expiry := now.Add(r.grace)
	r.layouts[key] = expiry
	return nil
}

func (r *readers) layoutsBeingRead() map[string]time.Time {
	r.mu.Lock()
	defer r.mu.Unlock()
	return maps.Clone(r.layouts)
}

// blocksOfFreedLayouts returns the blocks of the large objects that have been removed while clients still read them.
//
// The reader of a large object does not announce each block, but the object's layout, which is its stored list of
// blocks. When the object is removed, its layout is recorded in table.FreedLayouts.
func (r *readers) blocksOfFreedLayouts(tx *table.Txn) map[blockID]bool {
	const fromFirstRow = 0
	blocks := map[blockID]bool{}
	for layoutKey := range r.layoutsBeingRead() {
		layout := table.FreedLayouts.Get(tx, []byte(layoutKey)).GetLayout()
		if layout == nil {
			continue // the object still exists, so its blocks are not about to be deleted
		}
		for _, block := range table.LayoutBlocks(tx, layout, fromFirstRow) {
			blocks[idOf(block.Decode(tx).Id)] = true
		}
	}
	return blocks
}

// forgetLayouts deletes, batch by batch, the layouts that no reader needs any more.
//
// A layout is the stored list of a large object's blocks. When the object is deleted, om keeps its layout for a grace
// period, in case a client is still reading the object. After that, the layout is due for deletion.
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

// dueLayouts returns the next batch of freed layouts that can be deleted, starting at the row key from. A freed layout
// is the block list of a removed object, which om keeps for a while in case a client is still reading the object.
func (g *collector) dueLayouts(tx *table.Txn, now time.Time, from []byte) (due []*ompb.Layout) {
	beingRead := g.readers.layoutsBeingRead()
	earliestNow := now.Add(-g.maxClockError) // the clock may be fast

	var rowsToDelete uint64
	for key, freed := range table.FreedLayouts.Scan(tx, nil, from) {
		age := earliestNow.Sub(time.Unix(0, freed.FreedNs))
		_, isBeingRead := beingRead[string(key)]
		if !g.isLayoutDue(age, isBeingRead) {
			continue
		}
		due = append(due, freed.Layout)
		rowsToDelete += freed.Layout.GetRows()
		if rowsToDelete >= maxBatch { // enough work for one raft entry
			break
		}
	}
	return due
}

// isLayoutDue reports whether the block list (layout) of a removed object can be deleted. age is the time since the
// removal.
func (g *collector) isLayoutDue(age time.Duration, isBeingRead bool) bool {
	if isBeingRead && age < maxKept {
		return false // a reader postpones the deletion, though not forever
	}
	// A wrong clock may have dated the removal in the future, which makes the age negative. Do not wait for such a date
	// if it is further away than any layout is kept.
	isDatedFarInFuture := age < -maxKept
	return age >= g.grace() || isDatedFarInFuture
}
