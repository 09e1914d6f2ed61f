package state

import (
	"encoding/binary"
	"slices"

	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// blockRow is the content of a block's row.
type blockRow struct {
	refs   uint32 // number of keys and parts that refer to the block
	length uint64 // of the stored block, in bytes
	crc    uint32 // CRC32C of the stored block
}

// reference names a version, a past version or a part in the reference rows of its blocks.
type reference []byte

// The first byte of a reference says what it names.
const (
	versionReferenceKind = 'V'
	pastReferenceKind    = 'H'
	partReferenceKind    = 'P'
)

// referenceOf returns the reference of a version. It contains the serial, so no other version has the same one.
func referenceOf(b *ompb.BucketInfo, v *ompb.KeyInfo) reference {
	return slices.Concat(reference{versionReferenceKind}, table.ObjectKey(b.Id, v.Key), orderOf(v).bytes())
}

func partReference(upload []byte, number uint32) reference {
	return append(reference{partReferenceKind}, table.PartKey(upload, number)...)
}

type blockID struct{ container, local uint64 }

func idOf(b *commonpb.Block) blockID {
	return blockID{b.GetId().GetContainer(), b.GetId().GetLocal()}
}

func (id blockID) row() []byte { return table.BlockKey(id.container, id.local) }

// blockRow returns the row of a block, and whether it has one.
func (c *call) blockRow(id blockID) (blockRow, bool) {
	v, ok := table.Blocks.Get(c.tx, id.row())
	if !ok {
		return blockRow{}, false
	}
	return decodeBlockRow(c.tx, v)
}

// decodeBlockRow fails the transaction and returns false if the row is damaged.
func decodeBlockRow(tx *table.Txn, v []byte) (blockRow, bool) {
	if len(v) != 4+8+4 { // refs, length, crc
		tx.Corrupt("block row")
		return blockRow{}, false
	}
	return blockRow{binary.BigEndian.Uint32(v), binary.BigEndian.Uint64(v[4:]), binary.BigEndian.Uint32(v[12:])}, true
}

func (c *call) putBlockRow(id blockID, row blockRow) {
	v := binary.BigEndian.AppendUint32(make([]byte, 0, 16), row.refs)
	v = binary.BigEndian.AppendUint64(v, row.length)
	v = binary.BigEndian.AppendUint32(v, row.crc)
	table.Blocks.Put(c.tx, id.row(), v)
}

// uniqueBlocks returns each stored block in bs once, in order. An object can contain several slices
// of the same block.
func uniqueBlocks(bs []*commonpb.Block) []*commonpb.Block {
	if len(bs) < 2 {
		return bs
	}
	seen := make(map[blockID]bool, len(bs))
	out := make([]*commonpb.Block, 0, len(bs))
	for _, b := range bs {
		if id := idOf(b); !seen[id] {
			seen[id] = true
			out = append(out, b)
		}
	}
	return out
}

// addReference records that a version or part refers to each of the blocks. That takes two writes per block: a row for
// the reference, and a higher reference count in the block's own row.
func (c *call) addReference(ref reference, blocks []*commonpb.Block) {
	for _, block := range uniqueBlocks(blocks) {
		id := idOf(block)
		referenceKey := append(id.row(), ref...)
		stored, hasCount := c.blockRow(id)

		// A reference must not be counted twice. A new block has no count yet, so the lookup is skipped for it.
		isCounted := hasCount && table.References.Has(c.tx, referenceKey)
		if isCounted {
			continue
		}
		table.References.Put(c.tx, referenceKey, nil)
		c.putBlockRow(id, blockRow{refs: stored.refs + 1, length: block.BlockLength, crc: block.Crc32C})
	}
}

// restoreReference adds ref to a block whose rows are wrong, and counts the block's references again.
func (c *call) restoreReference(ref reference, b *commonpb.Block) {
	table.References.Put(c.tx, append(idOf(b).row(), ref...), nil)
	c.putBlockRow(idOf(b), blockRow{UseOf(c.tx, b.Id).References, b.BlockLength, b.Crc32C})
}

// removeReference removes ref from the blocks, except those in keep. Blocks without references
// are deleted.
func (c *call) removeReference(ref reference, bs, keep []*commonpb.Block) {
	kept := make(map[blockID]bool, len(keep))
	for _, b := range keep {
		kept[idOf(b)] = true
	}
	for _, b := range uniqueBlocks(bs) {
		id := idOf(b)
		row := append(id.row(), ref...)
		if kept[id] || !table.References.Has(c.tx, row) {
			continue
		}
		table.References.Delete(c.tx, row)
		r, ok := c.blockRow(id)
		// The block had a reference row, but its count is missing or 0. The rows are inconsistent, so it is not safe to
		// free the block.
		if !ok || r.refs == 0 {
			continue
		}
		r.refs--
		c.putBlockRow(id, r)
		if r.refs == 0 {
			c.free(id, r.length)
		}
	}
}

// moveReferences hands blocks over from one referrer to another, for example from a live version to its entry in the
// bucket's history.
func (c *call) moveReferences(from, to reference, blocks []*commonpb.Block) {
	for _, block := range uniqueBlocks(blocks) {
		oldRow := append(idOf(block).row(), from...)
		if !table.References.Has(c.tx, oldRow) {
			// There is nothing to hand over, so the new reference is an additional one, and has to be counted.
			c.addReference(to, []*commonpb.Block{block})
			continue
		}
		// One reference replaces another, so the block's reference count need not be touched.
		table.References.Delete(c.tx, oldRow)
		table.References.Put(c.tx, append(idOf(block).row(), to...), nil)
	}
}

// releaseBlocks queues blocks for deletion that a client has written, but will not commit to any object.
func (c *call) releaseBlocks(r *ompb.ReleaseBlocks) (*ompb.Response, error) {
	// One raft entry may update the rows of only so many blocks.
	if err := c.reserveBlockUpdates(len(r.Blocks)); err != nil {
		return nil, err
	}

	for _, block := range uniqueBlocks(r.Blocks) {
		id := idOf(block)
		if _, hasRow := c.blockRow(id); hasRow {
			continue // the block was committed after all, or is already being deleted
		}
		if Container(c.tx, id.container) == nil {
			continue // om knows no datanodes from which to delete the block
		}
		// A row without references marks the block as deleted, so that a late commit of it fails.
		c.putBlockRow(id, blockRow{refs: 0, length: block.BlockLength, crc: block.Crc32C})
		c.free(id, block.BlockLength)
	}
	return nil, nil
}

// free adds an unreferenced block to the queue of blocks that the datanodes are to delete.
func (c *call) free(id blockID, length uint64) {
	c.freed += length

	// The queue is sorted by raft index. The ordinal tells apart the blocks that the same raft entry frees.
	ordinal := c.tx.Ordinal(c.index)
	table.Deleted.Put(c.tx, table.PositionKey(c.index, ordinal), &ompb.DeletedBlock{
		Index: c.index, Ordinal: ordinal, Length: length, DeletedNs: c.now(),
		Id: &commonpb.BlockID{Container: id.container, Local: id.local},
	})
}

// forgetDeletedBlocks removes the last rows of blocks whose deletion the datanodes have confirmed.
func (c *call) forgetDeletedBlocks(r *ompb.ForgetDeletedBlocks) (*ompb.Response, error) {
	for _, f := range r.Blocks {
		row := table.PositionKey(f.Index, f.Ordinal)
		d := table.Deleted.Get(c.tx, row)
		if d == nil {
			continue
		}
		table.Deleted.Delete(c.tx, row)
		table.Blocks.Delete(c.tx, blockID{d.GetId().GetContainer(), d.GetId().GetLocal()}.row())
	}
	return nil, nil
}

// BlockReferenced reports whether a version, a past version or a part refers to the block.
func BlockReferenced(tx *table.Txn, id *commonpb.BlockID) bool {
	row, _ := (&call{tx: tx}).blockRow(blockID{id.GetContainer(), id.GetLocal()})
	return row.refs > 0
}
