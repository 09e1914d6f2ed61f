package state

import (
	"cmp"
	"iter"
	"math"

	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// BlocksOf returns the container's blocks with ids greater than after, in ascending order. It merges the tables Blocks
// and References, and includes deleted blocks whose rows have not been removed yet.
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

// BlocksSince yields, in order, the blocks that have come into use since a raft index, each with its container id. It
// may yield some older blocks too. With index 0, it yields all blocks in use.
//
// The use of a block is recorded twice: table.Blocks has a row with its reference count, and table.References has a row
// for each reference. Both tables are searched, so that a block is found even if its count is lost or wrong.
func BlocksSince(tx *table.Txn, index uint64) iter.Seq2[uint64, *ompb.ContainerBlock] {
	return func(yield func(uint64, *ompb.ContainerBlock) bool) {
		newCounts := table.Blocks.WrittenSince(tx, index)
		newReferences := table.References.WrittenSince(tx, index)
		for block := range joinUses(tx, newCounts, newReferences) {
			if hasNewCount := block.hasRow; !hasNewCount {
				// The block has a new reference, but its count has not been written since index. Fetch that older
				// count, which tells whether the block was in use back then.
				block.readRow(tx)
				wasAlreadyInUse := block.Count() > 0
				if wasAlreadyInUse {
					continue
				}
			}
			if !block.InUse() { // neither table shows a use: the count was written because the block was freed
				continue
			}
			if !yield(block.Container, block.asContainerBlock(tx)) {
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
