// S3 clients rename an object by copying it and deleting the original. The copy shares the blocks of the original, so
// the references of a block lead from one to the other.

package state

import (
	"slices"

	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/om/undoplan"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// maxSharers is how many references of a block are examined in search of a rename.
const maxSharers = 16

// CurrentCopy looks for a live copy of a deleted version: an object under another key of the bucket that uses exactly
// the same stored bytes. It returns the key of the copy, or "" if it finds none.
//
// The alarm for mass deletions uses it to ignore renames. If a copy exists, no data is lost yet, and the alarm counts
// the loss only when the copy is deleted too.
func CurrentCopy(tx *table.Txn, bucket uint64, deleted *ompb.KeyInfo) string {
	for _, ref := range sharers(tx, bucket, deleted, versionReferenceKind) {
		// ref names a live version that shares a block. It consists of the key and a sort order of fixed size.
		key := string(ref[:len(ref)-orderSize])
		if key == deleted.Key {
			continue
		}
		// The alarm ignores a work file (a lock file or temporary file) that its own writer deletes within a day. If
		// such a copy were accepted, renaming an object to a temporary name and then deleting it could go unnoticed.
		if undoplan.IsWorkFile(key, deleted.Size) {
			continue
		}

		candidate := table.Keys.Get(tx, table.ObjectKey(bucket, key))
		if slices.Equal(extentsOf(deleted), extentsOf(candidate)) {
			return key
		}
	}
	return ""
}

// BeforeRenames traces a version back to what it was before it was renamed. It returns that original from the history,
// with only the fields that a listing shows. If there is no sign of a rename, it returns version itself.
//
// S3 clients rename an object by copying it and deleting the original. So the original is an older, deleted version of
// another key that shares the blocks.
func BeforeRenames(tx *table.Txn, bucket uint64, version *ompb.KeyInfo) *ompb.KeyInfo {
	for _, ref := range sharers(tx, bucket, version, pastReferenceKind) {
		// A reference names a past version by the position in the raft log at which the version was removed.
		removedAt := decodeTrailingPosition(ref)
		record := table.Removals.Get(tx, table.RemovalKey(bucket, removedAt.index, removedAt.ordinal))
		wasDeleted := record != nil && !record.Overwritten
		if !wasDeleted {
			continue
		}

		isOlder := record.AddedIndex < version.AddedIndex
		if isOlder && record.Key != version.Key {
			original := pastVersion{bucket: bucket, key: record.Key, removed: removedAt}
			return table.Past.Head(tx, original.row())
		}
	}
	return version
}

// sharers finds the versions in a bucket that may be copies of a version. A copy shares all blocks with its original,
// so it is enough to list who refers to the first block. kind selects references from live or from past versions.
//
// The result has up to maxSharers references, each cut down to the part that names a version within the bucket. It may
// include the reference of version itself.
func sharers(tx *table.Txn, bucket uint64, version *ompb.KeyInfo, kind byte) (refs [][]byte) {
	if len(version.GetBlocks()) == 0 {
		return nil
	}
	firstBlock := idOf(version.Blocks[0])
	if !hasSeveralReferences(tx, firstBlock) { // saves the scan
		return nil
	}

	prefix := slices.Concat(firstBlock.row(), []byte{kind}, table.U64(bucket))
	for row := range table.References.Scan(tx, prefix, nil) {
		refs = append(refs, slices.Clone(row[len(prefix):]))
		if len(refs) == maxSharers {
			break
		}
	}
	return refs
}

// hasSeveralReferences reports whether more than one version or part uses a block.
func hasSeveralReferences(tx *table.Txn, id blockID) bool {
	reader := &call{tx: tx}
	block, found := reader.blockRow(id)
	return found && block.refs > 1
}

// extent is a range of the bytes of a block.
type extent struct {
	block      blockID
	begin, end uint64
}

// extentsOf returns the ranges of blocks that hold the bytes of version v. Adjacent ranges of one block are merged,
// because a multipart copy may have split them: [0, 5) and [5, 8) become [0, 8).
func extentsOf(v *ompb.KeyInfo) (all []extent) {
	for _, b := range v.GetBlocks() {
		next := extent{idOf(b), b.Offset, b.Offset + b.Length}
		if len(all) > 0 {
			last := &all[len(all)-1]
			if last.block == next.block && last.end == next.begin {
				last.end = next.end
				continue
			}
		}
		all = append(all, next)
	}
	return all
}
