package state

import (
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
)

// checkBlocks checks that a request may commit these blocks as an object or part of the given size. Normally each block
// must be newly written and used in full. With mayReuse, which is for UploadPartCopy, the request may also refer to
// blocks of other objects, or to ranges of such blocks.
func (c *call) checkBlocks(blocks []*commonpb.Block, size uint64, mayReuse bool) error {
	if err := checkPieces(blocks, size); err != nil {
		return err
	}
	for _, block := range blocks {
		id := idOf(block)
		container := table.Containers.Shared(c.tx, table.U64(id.container)) // read-only
		if container == nil {
			return noContainer(id.container)
		}
		row, committed := c.blockRow(id)
		whole := block.Offset == 0 && block.Length == block.BlockLength
		isNew := !committed && whole
		switch {
		case isNew && container.Fenced:
			// Once a container is fenced, datanodes may delete its uncommitted blocks as garbage.
			return ozerr.New(ozerr.ContainerClosed,
				"container %d is closed for commits: the object was written too long ago", id.container)
		case isNew:
			continue
		case !committed:
			return ozerr.New(ozerr.InvalidRequest, "block %d/%d: range of a block that is not committed",
				id.container, id.local)
		}

		// The block was committed before, so the request is trying to reuse it.
		switch {
		case row.refs == 0:
			return ozerr.New(ozerr.InvalidRequest, "block %d/%d was deleted", id.container, id.local)
		case !mayReuse:
			return ozerr.New(ozerr.InvalidRequest, "block %d/%d already belongs to another object",
				id.container, id.local)
		case row.length != block.BlockLength:
			return ozerr.New(ozerr.InvalidRequest, "block %d/%d has %d bytes, not %d",
				id.container, id.local, row.length, block.BlockLength)
		}
	}
	return nil
}

// checkPieces checks that the ranges lie within their blocks, add up to size, and agree about
// the length of each block.
func checkPieces(bs []*commonpb.Block, size uint64) error {
	var sum uint64
	lengths := make(map[blockID]uint64, len(bs))
	for _, b := range bs {
		id := idOf(b)
		// Both tests subtract, because a sum of the request's numbers could overflow.
		withinBlock := b.Offset <= b.BlockLength && b.Length <= b.BlockLength-b.Offset
		withinObject := b.Length > 0 && b.Length <= size-sum
		if !withinBlock || !withinObject {
			return ozerr.New(ozerr.InvalidRequest, "block %d/%d: invalid range of %d bytes at %d in a block of %d",
				id.container, id.local, b.Length, b.Offset, b.BlockLength)
		}
		if l, ok := lengths[id]; ok && l != b.BlockLength {
			return ozerr.New(ozerr.InvalidRequest, "block %d/%d is given with two lengths", id.container, id.local)
		}
		lengths[id] = b.BlockLength
		sum += b.Length
	}
	if sum != size {
		return ozerr.New(ozerr.InvalidRequest, "the blocks have %d bytes, but the object has %d", sum, size)
	}
	return nil
}
