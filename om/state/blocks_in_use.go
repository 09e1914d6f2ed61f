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
// A block with references but no row indicates damaged metadata, and is included so that it still counts as in use.
func joinUses(tx *table.Txn, rows, references iter.Seq2[[]byte, []byte]) iter.Seq[BlockUse] {
	return func(yield func(BlockUse) bool) {
		nextReferenced, stop := iter.Pull(countReferences(references))
		defer stop()
		referenced, more := nextReferenced()

		for key, value := range rows {
			block := blockOfRowKey(key)
			block.row, block.hasRow = decodeBlockRow(tx, value)
			if !block.hasRow { // the row is damaged, and tx has failed
				return
			}

			// Referenced blocks that sort before this row have no row of their own.
			for more && referenced.before(block) {
				if !yield(referenced) {
					return
				}
				referenced, more = nextReferenced()
			}

			if more && referenced.id() == block.id() {
				block.References = referenced.References
				referenced, more = nextReferenced()
			}
			if !yield(block) {
				return
			}
		}

		// The referenced blocks after the last row.
		for more && yield(referenced) {
			referenced, more = nextReferenced()
		}
	}
}

func (u BlockUse) id() blockID { return blockID{u.Container, u.Local} }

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
	block := &ompb.ContainerBlock{
		Local: u.Local, Length: u.row.length, Crc32C: u.row.crc, HasCrc: u.hasRow, Freed: !u.InUse(),
	}
	if u.hasRow {
		return block
	}
	NewReferences(tx).Of(u.Container, u.Local, nil, func(ref Reference) bool {
		for _, piece := range ref.Key.Blocks {
			if idOf(piece) == (blockID{u.Container, u.Local}) {
				block.Length = piece.BlockLength
				block.Crc32C = piece.Crc32C
				block.HasCrc = true
			}
		}
		keepSearching := block.Length == 0 // no object has supplied the length yet
		return keepSearching
	})
	return block
}

// isUsedOnlyBy reports whether every reference to a block satisfies the predicate isOwn. references is an iterator over
// the table of references, which the call repositions.
func isUsedOnlyBy(tx *table.Txn, references *table.Iter, id blockID, isOwn func(reference) bool) bool {
	var ownReferences uint32
	prefix := id.row() // the key of a reference row consists of the block's id and the reference
	for ok := references.Seek(prefix); ok && bytes.HasPrefix(references.Key(), prefix); ok = references.Next() {
		if !isOwn(references.Key()[len(prefix):]) {
			return false
		}
		ownReferences++
	}

	// The block's own row counts the references independently. If it disagrees, a reference row may have been lost, and
	// somebody else may still use the block.
	row, _ := (&call{tx: tx}).blockRow(id) // a missing row counts as no references
	return row.refs == ownReferences
}

// hasBlockRows reports whether a container has a block row or a reference row.
func hasBlockRows(tx *table.Txn, container uint64) bool {
	prefix := table.U64(container)
	return holdsAny(table.Blocks.Iter(tx, prefix)) || holdsAny(table.References.Iter(tx, prefix))
}
