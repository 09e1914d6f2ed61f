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
// the same stored bytes. It returns the key of the copy, or "" if it finds none. Such a copy shows that the deletion
// was part of a rename, and lost no data.
func CurrentCopy(tx *table.Txn, bucket uint64, deleted *ompb.KeyInfo) string {
	for _, ref := range sharers(tx, bucket, deleted, versionReferenceKind) {
		// ref names a live version that shares a block. It consists of the key and a sort order of fixed size.
		key := string(ref[:len(ref)-orderSize])
		if key == deleted.Key {
			continue
		}
		// A copy that looks like a lock file or a temporary file does not count. Programs clean those up all the time,
		// so its deletion would go unreported, and the data would be lost unnoticed.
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
		// ref names a past version that shares a block. It contains only the position in the raft log at which that
		// version was removed. The record of the removal has the rest, including the key.
		candidate := pastVersion{bucket: bucket, removed: lastPosition(ref)}
		record := table.Removals.Get(tx, candidate.removalRow())
		wasDeleted := record != nil && !record.Overwritten
		if !wasDeleted {
			continue
		}

		isOlder := record.AddedIndex < version.AddedIndex
		if isOlder && record.Key != version.Key {
			candidate.key = record.Key
			return table.Past.Head(tx, candidate.row())
		}
	}
	return version
}

// sharers finds the versions in a bucket that share the first block of v. kind selects live or past versions. It
// returns up to maxSharers references, each without its leading kind and bucket id. If nothing but v uses the block,
// the result is empty.
func sharers(tx *table.Txn, bucket uint64, v *ompb.KeyInfo, kind byte) (names [][]byte) {
	if len(v.GetBlocks()) == 0 {
		return nil
	}
	id := idOf(v.Blocks[0])
	if block, _ := (&call{tx: tx}).blockRow(id); block.refs < 2 {
		return nil
	}
	prefix := slices.Concat(id.row(), []byte{kind}, table.U64(bucket))
	for row := range table.References.Scan(tx, prefix, nil) {
		names = append(names, slices.Clone(row[len(prefix):]))
		if len(names) == maxSharers {
			break
		}
	}
	return names
}

// extent is a range of the bytes of a block.
type extent struct {
	block      blockID
	begin, end uint64
}

// extentsOf returns where the bytes of v are. It joins adjacent slices, into which a multipart copy cuts a block.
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
