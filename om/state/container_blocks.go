package state

import (
	"cmp"
	"iter"
	"math"

	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// BlocksOf returns the blocks of the container that are in use, or were deleted and still have a
// row, in order of local ids, starting after the given one.
func BlocksOf(tx *table.Txn, container, after uint64) iter.Seq[*ompb.ContainerBlock] {
	return func(yield func(*ompb.ContainerBlock) bool) {
		if after == math.MaxUint64 { // after+1 would overflow
			return
		}
		prefix := table.U64(container)
		from := table.BlockKey(container, after+1)
		for u := range joinUses(tx, table.Blocks.Scan(tx, prefix, from), table.References.Scan(tx, prefix, from)) {
			if !yield(u.asContainerBlock(tx)) {
				return
			}
		}
	}
}

// BlocksSince yields, in order, the blocks that have come into use since a raft index, each with its
// container id. The result may include older blocks too. With index 0, it yields all blocks in use.
func BlocksSince(tx *table.Txn, index uint64) iter.Seq2[uint64, *ompb.ContainerBlock] {
	return func(yield func(uint64, *ompb.ContainerBlock) bool) {
		for u := range joinUses(tx, table.Blocks.WrittenSince(tx, index), table.References.WrittenSince(tx, index)) {
			if !u.hasRow { // the block's row is older than the index, or missing
				u.readRow(tx)
				// Count comes from the block's row. If that older row counts references, the block was in use before
				// the index, and only one of its references has changed.
				if u.Count() > 0 {
					continue
				}
			}
			// InUse also looks at the reference rows, so a block whose own row is lost or wrong is still listed.
			if u.InUse() && !yield(u.Container, u.asContainerBlock(tx)) {
				return
			}
		}
	}
}

// maxContainerBlocks is the maximum and default page size of ListContainerBlocks.
const maxContainerBlocks = 10_000

// listContainerBlocks returns a page of the blocks of the container m. The limit 0 stands for the largest page.
func (c *call) listContainerBlocks(m *ompb.ContainerInfo, r *ompb.ListContainerBlocks) (*ompb.Response, error) {
	list := &ompb.ContainerBlocks{
		Container: m,
	}
	requested := cmp.Or(r.Limit, maxContainerBlocks)
	limit := int(min(requested, maxContainerBlocks))
	list.Nodes = c.registered(m.Nodes)
	for b := range BlocksOf(c.tx, r.Container, r.AfterLocal) {
		if len(list.Blocks) == limit {
			list.Truncated = true
			break
		}
		list.Blocks = append(list.Blocks, b)
	}
	return &ompb.Response{Result: &ompb.Response_ContainerBlocks{ContainerBlocks: list}}, nil
}
