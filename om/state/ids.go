package state

import (
	"encoding/binary"
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// nextIDs reserves n ids of a kind and returns the first. Ids start at 1 and are never reused.
func (c *call) nextIDs(kind string, n uint64) uint64 {
	next := NextID(c.tx, kind)
	if next > 0 { // 0 means that the counter is corrupt, which fails the transaction
		table.IDs.Put(c.tx, []byte(kind), table.U64(next+n))
	}
	return next
}

// NextID returns the lowest id of a kind that is not reserved yet.
func NextID(tx *table.Txn, kind string) uint64 {
	stored, anyReserved := table.IDs.Get(tx, []byte(kind))
	switch {
	case !anyReserved:
		return 1
	case len(stored) != 8: // the row holds one uint64
		tx.Corrupt("id row")
		return 0
	}
	return binary.BigEndian.Uint64(stored)
}

// reservableIDKinds returns the kinds of ids that servers keep outside of the tables.
func reservableIDKinds() []string { return []string{"block", "container", "order"} }

// skipIDs makes sure that all ids that are reserved from now on are at least r.To.
func (c *call) skipIDs(r *ompb.SkipIDs) (*ompb.Response, error) {
	c.raiseIDs(0, r.To)
	return nil, nil
}

// raiseIDs advances the counter of each reservable kind of id by skip, and further if it would still be below to.
func (c *call) raiseIDs(skip, to uint64) {
	for _, kind := range reservableIDKinds() {
		next := NextID(c.tx, kind)
		c.nextIDs(kind, max(next+skip, to)-next)
	}
}

// reserveIDs reserves a range of r.Count consecutive ids, for the leader to hand out.
//
// The range starts after a gap of r.Skip unused ids. A new leader asks for a random gap, so that two stores that were
// restored from the same backup do not give the same ids to different blocks.
func (c *call) reserveIDs(r *ompb.ReserveIDs) (*ompb.Response, error) {
	if !slices.Contains(reservableIDKinds(), r.Kind) {
		return nil, ozerr.New(ozerr.InvalidArgument, "unknown kind of ids %q", r.Kind)
	}
	tooMany := r.Count > 1<<32 || r.Skip > 1<<48 // one request must not use up the 64 bits of the counter
	if r.Count == 0 || tooMany {
		return nil, ozerr.New(ozerr.InvalidArgument, "cannot reserve %d ids", r.Count)
	}

	gapStart := c.nextIDs(r.Kind, r.Skip+r.Count)
	first := gapStart + r.Skip
	return &ompb.Response{Result: &ompb.Response_Ids{Ids: &ompb.IDRange{First: first, End: first + r.Count}}}, nil
}
