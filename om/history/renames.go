package history

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/om/state"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// renames recognizes the deletions in a bucket that only complete a rename. It remembers how the last rename has
// changed the beginning of its key, because an empty object has no blocks that would lead to its copy.
type renames struct{ oldPrefix, newPrefix string }

// recognize reports whether a deletion was part of a rename, that is, whether another key has a copy of the deleted
// version. The copy is found through the blocks that the two share.
func (r *renames) recognize(tx *table.Txn, bucket uint64, deleted *ompb.KeyInfo) bool {
	if deleted == nil || deleted.DeleteMarker {
		return false
	}
	// An empty object has no blocks that would lead to its copy. So look where the last rename would have put it.
	if deleted.Size == 0 {
		return r.followsLastRename(tx, bucket, deleted)
	}
	key := state.CurrentCopy(tx, bucket, deleted)
	if key != "" {
		// Remember the rename for empty objects: "old/a" to "new/a" gives "old" and "new".
		r.oldPrefix, r.newPrefix = withoutCommonSuffix(deleted.Key, key)
	}
	return key != ""
}

// followsLastRename reports whether a deleted empty object appears to have been renamed along with its folder.
//
// Renames are normally recognized by the blocks that the copy shares with the original, but an empty object has no
// blocks. So this function goes by the last recognized rename: after "old/a" has become "new/a", the deletion of
// "old/b" counts as a rename if there is a newer empty object "new/b".
func (r *renames) followsLastRename(tx *table.Txn, bucketID uint64, deleted *ompb.KeyInfo) bool {
	if r.oldPrefix == r.newPrefix { // both are empty until a rename has been recognized
		return false
	}
	suffix, hasOldPrefix := strings.CutPrefix(deleted.Key, r.oldPrefix)
	if !hasOldPrefix {
		return false
	}

	candidate := table.Keys.Head(tx, table.ObjectKey(bucketID, r.newPrefix+suffix))
	if candidate == nil {
		return false
	}
	return candidate.AddedIndex > deleted.AddedIndex && candidate.Size == 0
}

func withoutCommonSuffix(a, b string) (string, string) {
	for a != "" && strings.HasSuffix(b, a[len(a)-1:]) {
		a = a[:len(a)-1]
		b = b[:len(b)-1]
	}
	return a, b
}

// freshFor is how long the copy of a rename is watched. A version that is overwritten within a second leaves no
// removal, so its loss would not be counted.
const freshFor = 2 * time.Second

// freshRenames are the renames whose copies are watched, by the serial of the deleted version.
type freshRenames map[uint64]rename

type rename struct {
	removal  *ompb.Removal
	index    uint64 // of the removal
	original *ompb.KeyInfo
}

func (r rename) isFresh(now time.Time) bool { return now.UnixNano()-r.removal.TimeNs < int64(freshFor) }

// add starts to watch that a renamed object does not vanish, if the rename has only just happened. An empty object
// cannot be watched, because the copy is found through the blocks that it shares with the original.
func (f freshRenames) add(r rename, now time.Time) {
	if r.original.Size > 0 && r.isFresh(now) {
		f[r.original.Serial] = r
	}
}

// sweep returns the renames in f whose object has vanished since, the oldest first. It also drops the renames that are
// too old to be watched any longer. Being returned does not remove a rename from f: detector.countLoss does that.
func (f freshRenames) sweep(tx *table.Txn, bucketID uint64, now time.Time) (lost []rename) {
	for serial, watched := range f {
		// A rename copies an object and deletes the original, so the data survives only as long as a copy does.
		hasCopy := state.CurrentCopy(tx, bucketID, watched.original) != ""
		if !hasCopy {
			lost = append(lost, watched)
		}
		if !watched.isFresh(now) {
			delete(f, serial)
		}
	}
	slices.SortFunc(lost, func(a, b rename) int { return cmp.Compare(a.index, b.index) })
	return lost
}
