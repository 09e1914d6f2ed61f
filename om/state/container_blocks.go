package state

import (
	"cmp"
	"encoding/binary"
	"iter"

	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// BlocksOf returns the blocks of the container that have a reference, or were deleted and still have a
// row, in order of local ids, starting after the given one.
func BlocksOf(tx *table.Txn, container, after uint64) iter.Seq[*ompb.ContainerBlock] {
	return func(yield func(*ompb.ContainerBlock) bool) {
		for name, v := range table.Blocks.Scan(tx, table.U64(container), append(table.BlockKey(container, after), 0)) {
			row, ok := decodeBlockRow(tx, v)
			if !ok {
				return
			}
			b := &ompb.ContainerBlock{
				Local:  binary.BigEndian.Uint64(name[8:]),
				Length: row.length,
				Crc32C: row.crc,
				HasCrc: row.hasCRC,
				Freed:  row.refs == 0,
			}
			if !yield(b) {
				return
			}
		}
	}
}

// BlocksSince returns, in order, the blocks that have a reference and had none at an index, with their containers.
// There may be older ones among them. With index 0 it returns all that have a reference. Do not keep a block.
func BlocksSince(tx *table.Txn, index uint64) iter.Seq2[uint64, *ompb.ContainerBlock] {
	return func(yield func(uint64, *ompb.ContainerBlock) bool) {
		b := &ompb.ContainerBlock{}
		for name, v := range table.Blocks.WrittenSince(tx, index) {
			row, ok := decodeBlockRow(tx, v)
			b.Local, b.Length, b.Crc32C = binary.BigEndian.Uint64(name[8:]), row.length, row.crc
			if !ok || (row.refs > 0 && !yield(binary.BigEndian.Uint64(name), b)) {
				return
			}
		}
	}
}

// maxContainerBlocks is the maximum and default page size of ListContainerBlocks.
const maxContainerBlocks = 10_000

func (c *call) listContainerBlocks(r *ompb.ListContainerBlocks) (*ompb.Response, error) {
	m := Container(c.tx, r.Container)
	if m == nil {
		return nil, noContainer(r.Container)
	}
	list, limit := &ompb.ContainerBlocks{
		Container: m,
	}, int(cmp.Or(min(r.Limit, maxContainerBlocks), maxContainerBlocks))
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
