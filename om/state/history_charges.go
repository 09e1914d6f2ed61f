// This file finds the blocks that count against the budgets of the history. It only reads, for MeasureSharing.

package state

import (
	"bytes"
	"encoding/binary"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// chargeCounter charges each block that only unprotected past versions have to the first of these versions. No other
// block may be charged: the eviction could not free it, and would erase other versions in its place.
type chargeCounter struct {
	tx         *table.Txn
	references *table.Iter // over table.References
	cutoffOf   func(bucket uint64) uint64
	protected  map[string]bool // by reference, because the blocks of a version mostly have the same users
}

// chargedBytes returns the total length of the blocks that are charged to a past version. own is the result of
// ownBlocks.
func (c chargeCounter) chargedBytes(history *ompb.BucketHistory, past removal, version *ompb.KeyInfo,
	own map[blockID]bool, cutoff uint64) (total uint64) {
	blocks := version.GetBlocks()
	switch protectedSize(c.tx, history, past, version, cutoff) {
	case version.GetSize():
		return 0
	case 0:
	default: // an original, whose later appends may be cut off
		original := withoutAppends(proto.CloneOf(version), cutoff-1)
		blocks = blocks[len(original.Blocks):]
	}

	ref := past.reference()
	for _, block := range uniqueBlocks(blocks) {
		id := idOf(block)
		if own[id] && !c.isKeptByOthers(id, ref) {
			total += block.BlockLength
		}
	}
	return total
}

// isKeptByOthers reports whether a protected past version has a block. The block must have only past versions as its
// users, and first must be the first of them.
func (c chargeCounter) isKeptByOthers(block blockID, first reference) bool {
	prefix := block.row()
	for ok := c.references.Seek(rowKeyAfter(append(block.row(), first...))); ok; ok = c.references.Next() {
		ref, isOfBlock := bytes.CutPrefix(c.references.Key(), prefix)
		if !isOfBlock {
			break
		}
		if c.isProtected(ref) {
			return true
		}
	}
	return false
}

// isProtected reports whether any part of the past version with this reference is protected.
func (c chargeCounter) isProtected(ref reference) bool {
	if protected, isKnown := c.protected[string(ref)]; isKnown {
		return protected
	}
	row := ref[1:] // the key in table.Removals, which begins with the bucket
	record := table.Removals.Get(c.tx, row)
	if record == nil { // the rows are inconsistent, so the block will never be freed
		return true
	}
	past := removalFromRow(binary.BigEndian.Uint64(row), row, record)
	history := table.Histories.Get(c.tx, table.U64(past.bucket))
	protected := protectedSize(c.tx, history, past, table.Past.Head(c.tx, past.row()), c.cutoffOf(past.bucket)) > 0
	c.protected[string(ref)] = protected
	return protected
}
