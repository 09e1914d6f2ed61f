// Two independent facts say whether a block is in use: the count in the block's row, and the reference rows.
//
// Invariant: a block is unused only if both facts say so. Everything that destroys bytes, or leaves bytes out of a
// copy, asks the functions of this file, directly or through BlocksOf and BlocksSince.

package state

import (
	"bytes"
	"encoding/binary"
	"iter"

	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// BlockUse holds both facts about a block.
type BlockUse struct {
	Container, Local uint64
	References       uint32 // the number of reference rows

	row    blockRow
	hasRow bool
}

// Count returns the number of references according to the block's row, which is 0 if the row is missing.
func (u BlockUse) Count() uint32 { return u.row.refs }

// InUse reports whether at least one of the facts says that the block is needed.
func (u BlockUse) InUse() bool { return u.Count() > 0 || u.References > 0 }

// UseOf returns the facts about one block.
func UseOf(tx *table.Txn, id *commonpb.BlockID) BlockUse {
	u := BlockUse{Container: id.GetContainer(), Local: id.GetLocal()}
	u.readRow(tx)
	for range table.References.Scan(tx, table.BlockKey(u.Container, u.Local), nil) {
		u.References++
	}
	return u
}

func (u *BlockUse) readRow(tx *table.Txn) {
	u.row, u.hasRow = (&call{tx: tx}).blockRow(blockID{u.Container, u.Local})
}

// joinUses merges sorted block rows and sorted reference rows. It yields each block that occurs in either, in order.
func joinUses(tx *table.Txn, rows, references iter.Seq2[[]byte, []byte]) iter.Seq[BlockUse] {
	return func(yield func(BlockUse) bool) {
		next, stop := iter.Pull(countReferences(references))
		defer stop()
		referenced, more := next()
		for key, value := range rows {
			u := blockOfRowKey(key)
			u.row, u.hasRow = decodeBlockRow(tx, value)
			if !u.hasRow { // the row is damaged, and tx has failed
				return
			}
			// referenced is the next block that has references. Consume all such blocks up to and including u.
			for more && !u.before(referenced) {
				isSameBlock := !referenced.before(u)
				if isSameBlock {
					u.References = referenced.References
				} else if !yield(referenced) { // an earlier block, which has references but no row
					return
				}
				referenced, more = next()
			}
			if !yield(u) {
				return
			}
		}
		for more && yield(referenced) { // the blocks after the last row
			referenced, more = next()
		}
	}
}

// countReferences groups sorted reference rows by block, and yields each block with its number of references.
func countReferences(references iter.Seq2[[]byte, []byte]) iter.Seq[BlockUse] {
	return func(yield func(BlockUse) bool) {
		var current BlockUse // the block whose rows are being counted
		started := false
		for key := range references {
			block := blockOfRowKey(key)
			if !started {
				current = block
				started = true
			}
			if reachedNextBlock := current.before(block); reachedNextBlock {
				if !yield(current) {
					return
				}
				current = block
			}
			current.References++
		}
		if started {
			yield(current)
		}
	}
}

// blockOfRowKey returns the block with which the key of a block row or of a reference row begins.
func blockOfRowKey(key []byte) BlockUse {
	return BlockUse{Container: binary.BigEndian.Uint64(key), Local: binary.BigEndian.Uint64(key[8:])}
}

func (u BlockUse) before(other BlockUse) bool {
	if u.Container != other.Container {
		return u.Container < other.Container
	}
	return u.Local < other.Local
}

// asContainerBlock returns the block as datanodes and backups need it. If the block's row is missing, the length and
// the checksum come from an object that refers to the block, so that the block can still be repaired.
func (u BlockUse) asContainerBlock(tx *table.Txn) *ompb.ContainerBlock {
	b := &ompb.ContainerBlock{
		Local: u.Local, Length: u.row.length, Crc32C: u.row.crc, HasCrc: u.hasRow, Freed: !u.InUse(),
	}
	if u.hasRow {
		return b
	}
	NewReferences(tx).Of(u.Container, u.Local, nil, func(r Reference) bool {
		for _, piece := range r.Key.Blocks {
			if idOf(piece) == (blockID{u.Container, u.Local}) {
				b.Length = piece.BlockLength
				b.Crc32C = piece.Crc32C
				b.HasCrc = true
			}
		}
		return b.Length == 0 // the search goes on until an object has the block
	})
	return b
}

// isUsedOnlyBy reports whether owns accepts all reference rows of a block, and the count in the block's row confirms
// that there are no others.
func isUsedOnlyBy(tx *table.Txn, references *table.Iter, id blockID, owns func(reference) bool) bool {
	u := BlockUse{Container: id.container, Local: id.local}
	prefix := id.row()
	for ok := references.Seek(prefix); ok && bytes.HasPrefix(references.Key(), prefix); ok = references.Next() {
		if !owns(references.Key()[len(prefix):]) {
			return false
		}
		u.References++
	}
	u.readRow(tx)
	return u.Count() == u.References
}

// hasBlockRows reports whether a container has a block row or a reference row.
func hasBlockRows(tx *table.Txn, container uint64) bool {
	prefix := table.U64(container)
	return holdsAny(table.Blocks.Iter(tx, prefix)) || holdsAny(table.References.Iter(tx, prefix))
}
