package state

import (
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
)

// checkBlocks checks that an object of this size may consist of these blocks. They must be
// complete new blocks in existing containers that are not fenced. With share, which is for
// UploadPartCopy, blocks and slices of blocks that already have a reference are allowed too.
func (c *call) checkBlocks(bs []*commonpb.Block, size uint64, share bool) error {
	if err := checkPieces(bs, size); err != nil {
		return err
	}
	for _, b := range bs {
		id := idOf(b)
		container := table.Containers.Shared(c.tx, table.U64(id.container))
		if container == nil {
			return noContainer(id.container)
		}
		row, committed := c.blockRow(id)
		whole := b.Offset == 0 && b.Length == b.BlockLength
		isNew := !committed && whole
		switch {
		case isNew && container.Fenced:
			return ozerr.New(ozerr.ContainerClosed,
				"container %d is closed for commits: the object was written too long ago", id.container)
		case isNew:
			continue
		case !committed:
			return ozerr.New(ozerr.InvalidRequest, "block %d/%d: range of a block that is not committed",
				id.container, id.local)
		case row.refs == 0:
			return ozerr.New(ozerr.InvalidRequest, "block %d/%d was deleted", id.container, id.local)
		case !share:
			return ozerr.New(ozerr.InvalidRequest, "block %d/%d already belongs to another object",
				id.container, id.local)
		case row.length != b.BlockLength:
			return ozerr.New(ozerr.InvalidRequest, "block %d/%d has %d bytes, not %d",
				id.container, id.local, row.length, b.BlockLength)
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
