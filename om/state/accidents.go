package state

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Accidents are computed on demand from the removals of a bucket. They therefore add no cost to a deletion, and
// describe only what can still be restored.

const (
	accidentPause = time.Minute // the longest pause between two changes of an accident
	maxAccidents  = 200         // the limit while a list is being built
)

func (c *call) listAccidents(r *ompb.ListAccidents) (*ompb.Response, error) {
	b, err := c.bucketOrDeleted(r.Ref, r.DeletedId, r.ExpectedOwner)
	if err != nil {
		return nil, err
	}
	list := cmp.Or(r.SoFar, &ompb.AccidentList{})
	FindAccidents(c.tx, b.Id, r.Prefix, list, nil)
	return &ompb.Response{Result: &ompb.Response_Accidents{Accidents: list}}, nil
}

// FindAccidents adds the next page of the removals of a bucket to a list. Only keys with the prefix count. If each is
// not nil, it is called with every such removal and the name of its row in table.Past.
func FindAccidents(tx *table.Txn, bucket uint64, prefix string, list *ompb.AccidentList,
	each func(r *ompb.Removal, past []byte)) {
	if len(list.Next) == 0 {
		list.Next = table.RemovalKey(bucket, table.Histories.Get(tx, table.U64(bucket)).GetOldestIndex(), 0)
	}
	examined := 0
	list.More = false
	for row, r := range table.Removals.Scan(tx, table.U64(bucket), slices.Clone(list.Next)) {
		if examined++; examined > maxExamined {
			list.More = true
			return
		}
		rm := removal{pastVersion{bucket, r.Key, lastPosition(row)}, r}
		if strings.HasPrefix(r.Key, prefix) && !r.Unlisted && !r.Retagged && !rm.releasesLock(tx) {
			addToAccident(list, r, rm.removed.index)
			if each != nil {
				each(r, rm.row())
			}
		}
		list.Next = append(append(list.Next[:0], row...), 0)
	}
	forgetSmallAccidents(list, ompb.LatestAccidents+ompb.LargestAccidents, ompb.LatestAccidents)
}

// addToAccident adds the removal r, made at the given raft index, to the oldest matching accident, or begins a new
// accident. An accident matches if it has the same user, has paused for at most accidentPause, and began after the
// removed version was written. The last condition is needed because an undo returns to the start of the accident, and
// would not restore an object that was written later. That condition does not apply to noncurrent versions.
func addToAccident(list *ompb.AccidentList, r *ompb.Removal, index uint64) {
	i := slices.IndexFunc(list.Accidents, func(a *ompb.Accident) bool {
		existed := r.AddedIndex < a.FirstIndex || r.CurrentSince == index // the latter: a noncurrent version
		return r.TimeNs-a.LastNs <= int64(accidentPause) && existed && a.User == r.User
	})
	var a *ompb.Accident
	if i < 0 {
		forgetSmallAccidents(list, maxAccidents-1, maxAccidents/2)
		a = &ompb.Accident{User: r.User, FirstIndex: index, FirstNs: r.TimeNs, Prefix: r.Key}
		list.Accidents = append(list.Accidents, a)
	} else {
		a = list.Accidents[i]
		a.Prefix = commonFolder(a.Prefix, r.Key)
	}
	a.LastIndex, a.LastNs, a.Bytes = index, r.TimeNs, a.Bytes+r.Size
	if r.Overwritten {
		a.Overwritten++
	} else {
		a.Deleted++
	}
}

// commonFolder returns the longest prefix of both keys that ends with a slash, or "".
func commonFolder(a, b string) string {
	for {
		a = a[:strings.LastIndexByte(a, '/')+1]
		if strings.HasPrefix(b, a) {
			return a
		}
		a = a[:len(a)-1]
	}
}

// forgetSmallAccidents drops the smallest accidents until keep remain. latest is how many of the newest are exempt.
func forgetSmallAccidents(list *ompb.AccidentList, keep, latest int) {
	for len(list.Accidents) > keep {
		smallest := slices.MinFunc(list.Accidents[:len(list.Accidents)-latest], func(a, b *ompb.Accident) int {
			return cmp.Compare(a.Objects(), b.Objects())
		})
		list.Accidents = slices.DeleteFunc(list.Accidents, func(a *ompb.Accident) bool { return a == smallest })
	}
}
