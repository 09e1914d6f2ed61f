package shardfile

import (
	"encoding/binary"
	"slices"

	"github.com/mini-ozone/mini-ozone/datanode/store/format"
	"github.com/mini-ozone/mini-ozone/internal/crc32c"
)

// Builder builds the metadata of a shard. The zero value has no blocks.
type Builder struct {
	rows, sums []byte
	last       Block
}

// Add adds a block with a higher id and a later offset than the last one. sums are the checksums of its
// units; a block of one unit needs none.
func (m *Builder) Add(b Block, sums []uint32) {
	for _, v := range []uint64{b.Local - m.last.Local, b.Offset - m.last.End(), b.Length} {
		m.rows = binary.AppendUvarint(m.rows, v)
	}
	m.rows, m.last = format.AppendSums(m.rows, b.CRC), b
	if b.sumsLen() > 0 {
		list := format.AppendSums(nil, sums...)
		m.sums = format.AppendSums(append(m.sums, list...), crc32c.Sum(list))
	}
}

// Finish returns the metadata, and sets its lengths and checksums in h. shards holds the checksums of the
// units of each shard.
func (m *Builder) Finish(h *Header, shards [][]uint32) []byte {
	meta := format.AppendSums(slices.Concat(m.rows, m.sums), slices.Concat(shards...)...)
	h.IndexLen, h.BlockSumsLen = uint64(len(m.rows)), uint64(len(m.sums))
	h.IndexCRC, h.MetaCRC = crc32c.Sum(m.rows), crc32c.Sum(meta)
	return meta
}

// ShardSums returns the checksums of the units of a shard from its metadata. Errors wrap
// format.ErrInvalid.
func ShardSums(h Header, meta []byte) ([]uint32, error) {
	if uint64(len(meta)) != h.Size()-h.MetaAt() || crc32c.Sum(meta) != h.MetaCRC {
		return nil, invalid("checksum of the metadata of a shard")
	}
	return format.ParseSums(meta[h.shardSumsAt(h.Number)-h.MetaAt() : h.shardSumsAt(h.Number+1)-h.MetaAt()]), nil
}
