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

// CurrentCopy returns another key of the bucket whose current version has exactly the stored bytes of a past version,
// or "". Work files do not count, because FindChangeSets would overlook their deletion.
func CurrentCopy(tx *table.Txn, bucket uint64, past *ompb.KeyInfo) string {
	for _, name := range sharers(tx, bucket, past, versionReferenceKind) {
		key := string(name[:len(name)-orderSize])
		if key == past.Key || undoplan.IsWorkFile(key, past.Size) {
			continue
		}
		if slices.Equal(extentsOf(past), extentsOf(table.Keys.Get(tx, table.ObjectKey(bucket, key)))) {
			return key
		}
	}
	return ""
}

// BeforeRenames finds the original of the renamed version past, and returns its head. If there is none, it returns
// past. S3 clients rename with a copy and a deletion. So the original shares the blocks, has another key, is older, and
// was deleted.
func BeforeRenames(tx *table.Txn, bucket uint64, past *ompb.KeyInfo) *ompb.KeyInfo {
	for _, name := range sharers(tx, bucket, past, pastReferenceKind) {
		earlier := pastVersion{bucket: bucket, removed: lastPosition(name)}
		r := table.Removals.Get(tx, earlier.removalRow())
		if r == nil || r.Overwritten {
			continue
		}
		if r.Key != past.Key && r.AddedIndex < past.AddedIndex {
			earlier.key = r.Key
			return table.Past.Head(tx, earlier.row())
		}
	}
	return past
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
