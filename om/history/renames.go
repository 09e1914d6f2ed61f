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
type renames struct{ from, to string }

// recognize reports whether a deleted version lives on under another key.
func (r *renames) recognize(tx *table.Txn, bucket uint64, deleted *ompb.KeyInfo) bool {
	if deleted == nil || deleted.DeleteMarker {
		return false
	}
	// An empty object has no blocks that would lead to its copy. So look where the last rename would have put it.
	if deleted.Size == 0 {
		return r.hasMovedAlong(tx, bucket, deleted)
	}
	key := state.CurrentCopy(tx, bucket, deleted)
	if key != "" {
		// Remember the rename for empty objects: "old/a" to "new/a" gives "old" and "new".
		r.from, r.to = withoutCommonSuffix(deleted.Key, key)
	}
	return key != ""
}

// hasMovedAlong reports whether there is a newer empty object where the last rename would have put a deleted one.
func (r *renames) hasMovedAlong(tx *table.Txn, bucket uint64, deleted *ompb.KeyInfo) bool {
	rest, inFolder := strings.CutPrefix(deleted.Key, r.from)
	if !inFolder || r.from == r.to {
		return false
	}
	moved := table.Keys.Head(tx, table.ObjectKey(bucket, r.to+rest))
	return moved.GetAddedIndex() > deleted.AddedIndex && moved.Size == 0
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
	removal *ompb.Removal
	index   uint64 // of the removal
	deleted *ompb.KeyInfo
}

func (r rename) isFresh(now time.Time) bool { return now.UnixNano()-r.removal.TimeNs < int64(freshFor) }

func (f freshRenames) add(r rename, now time.Time) {
	if r.deleted.Size > 0 && r.isFresh(now) {
		f[r.deleted.Serial] = r
	}
}

// withoutCopy returns the renames whose object no longer exists under its new name, the oldest first. A rename is
// watched only briefly, so the call also forgets those whose time is over.
func (f freshRenames) withoutCopy(tx *table.Txn, bucket uint64, now time.Time) (lost []rename) {
	for serial, r := range f {
		if state.CurrentCopy(tx, bucket, r.deleted) == "" {
			lost = append(lost, r)
		}
		if !r.isFresh(now) {
			delete(f, serial)
		}
	}
	slices.SortFunc(lost, func(a, b rename) int { return cmp.Compare(a.index, b.index) })
	return lost
}
