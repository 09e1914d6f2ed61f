package state

import (
	"cmp"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/om/undoplan"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// ChangeSets are computed on demand from the removals of a bucket. They therefore add no cost to a deletion, and
// describe only what can still be restored.

func (c *call) listChangeSets(r *ompb.ListChangeSets) (*ompb.Response, error) {
	b, err := c.bucketOrDeleted(r.Ref, r.DeletedId, r.ExpectedOwner)
	if err != nil {
		return nil, err
	}
	list := cmp.Or(r.SoFar, &ompb.ChangeSetList{})
	until, _, err := c.resolveWhatIsLeft(b, r.Until)
	if err != nil {
		return nil, err
	}
	FindChangeSets(c.tx, b.Id, list, func(rm *ompb.Removal, index uint64, _ []byte) bool {
		inPlace := rm.Key == r.Prefix || (!r.SingleKey && strings.HasPrefix(rm.Key, r.Prefix))
		return inPlace && index <= until && (r.By == "" || r.By == ompb.UserName(rm.User))
	}, nil)
	if !list.More {
		list = &ompb.ChangeSetList{ChangeSets: ChangeSets(list)}
	}
	return &ompb.Response{Result: &ompb.Response_ChangeSets{ChangeSets: list}}, nil
}

// FindChangeSets adds the next page of the removals of a bucket to a list. Both functions get a removal with its raft
// index and the name of its row in table.Past, and may be nil. selects limits the removals that count. each is called
// for every object that counts.
func FindChangeSets(tx *table.Txn, bucket uint64, list *ompb.ChangeSetList,
	selects func(r *ompb.Removal, index uint64, past []byte) bool,
	each func(r *ompb.Removal, index uint64, past []byte)) {
	if len(list.Next) == 0 {
		list.Next = table.RemovalKey(bucket, table.Histories.Get(tx, table.U64(bucket)).GetOldestIndex(), 0)
	}
	examined := 0
	index := uint64(0)
	list.More = false
	for row, r := range table.Removals.Scan(tx, table.U64(bucket), slices.Clone(list.Next)) {
		rm := removal{pastVersion{bucket, r.Key, lastPosition(row)}, r}
		if examined >= maxExamined && rm.removed.index != index { // no page splits a raft entry
			list.More = true
			return
		}
		examined = examined + 1
		index = rm.removed.index
		switch {
		case selects != nil && !selects(r, index, rm.row()):
		case rm.erasesMarker(tx):
			addToSeries(list, rm)
		case !r.Unlisted && !r.Retagged && !rm.cleansUp(tx) && !rm.fillsNewFile(tx):
			addToSeries(list, rm)
			if each != nil {
				each(r, index, rm.row())
			}
		}
		list.Next = append(append(list.Next[:0], row...), 0)
	}
	forgetSmallChangeSets(list, ompb.LatestChangeSets+ompb.LargestChangeSets)
}

// ChangeSets returns the latest and the largest change sets that FindChangeSets has found so far, the oldest first. The
// list does not change, so that its series can go on.
func ChangeSets(list *ompb.ChangeSetList) []*ompb.ChangeSet {
	list = proto.CloneOf(list)
	for _, s := range list.Open {
		endSeries(list, s)
	}
	forgetSmallChangeSets(list, ompb.LatestChangeSets+ompb.LargestChangeSets)
	return list.ChangeSets
}

// erasesMarker reports whether a client has deleted a delete marker by its id.
func (r removal) erasesMarker(tx *table.Txn) bool {
	return r.Unlisted && r.Erased && !r.ByUndo && !r.Overwritten && r.User != ompb.LifecycleActor &&
		table.Past.Head(tx, r.row()).GetDeleteMarker()
}

// cleansUp reports whether a removal is the deletion of a work file by the program that has written it.
func (r removal) cleansUp(tx *table.Txn) bool {
	return !r.Overwritten && undoplan.IsWorkFile(r.Key, r.Size) &&
		undoplan.IsCleanup(r.Removal, table.Past.Head(tx, r.row()))
}

func (r removal) fillsNewFile(tx *table.Txn) bool {
	return r.Overwritten && r.Size == 0 && undoplan.FillsNewFile(r.Removal, table.Past.Head(tx, r.row()))
}

// forgetSmallChangeSets drops the smallest change sets until keep remain. The latest ones are exempt.
func forgetSmallChangeSets(list *ompb.ChangeSetList, keep int) {
	for len(list.ChangeSets) > keep {
		older := list.ChangeSets[:len(list.ChangeSets)-ompb.LatestChangeSets]
		smallest := slices.MinFunc(older, func(a, b *ompb.ChangeSet) int {
			return cmp.Compare(a.Objects(), b.Objects())
		})
		list.ChangeSets = slices.DeleteFunc(list.ChangeSets, func(a *ompb.ChangeSet) bool { return a == smallest })
	}
}
