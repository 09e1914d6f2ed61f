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
	if next > 0 {
		table.IDs.Put(c.tx, []byte(kind), table.U64(next+n))
	}
	return next
}

// NextID returns the lowest id of a kind that is not reserved yet.
func NextID(tx *table.Txn, kind string) uint64 {
	v, ok := table.IDs.Get(tx, []byte(kind))
	switch {
	case !ok:
		return 1
	case len(v) != 8:
		tx.Corrupt("id row")
		return 0
	}
	return binary.BigEndian.Uint64(v)
}

// reservedIDs returns the kinds of ids that servers keep outside of the tables.
func reservedIDs() []string { return []string{"block", "container", "order"} }

func (c *call) skipIDs(r *ompb.SkipIDs) (*ompb.Response, error) {
	c.raiseIDs(0, r.To)
	return nil, nil
}

// raiseIDs advances each counter of reservedIDs by skip, and further if necessary to reach the minimum to.
func (c *call) raiseIDs(skip, to uint64) {
	for _, kind := range reservedIDs() {
		next := NextID(c.tx, kind)
		c.nextIDs(kind, max(next+skip, to)-next)
	}
}

func (c *call) reserveIDs(r *ompb.ReserveIDs) (*ompb.Response, error) {
	if !slices.Contains(reservedIDs(), r.Kind) {
		return nil, ozerr.New(ozerr.InvalidArgument, "unknown kind of ids %q", r.Kind)
	}
	tooMany := r.Count > 1<<32 || r.Skip > 1<<48 // one request must not use up the 64 bits of the counter
	if r.Count == 0 || tooMany {
		return nil, ozerr.New(ozerr.InvalidArgument, "cannot reserve %d ids", r.Count)
	}
	from := c.nextIDs(r.Kind, r.Skip+r.Count) + r.Skip
	return &ompb.Response{Result: &ompb.Response_Ids{Ids: &ompb.IDRange{First: from, End: from + r.Count}}}, nil
}
