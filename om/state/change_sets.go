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

// Change sets are computed on demand from the removals of a bucket. They therefore add no cost to a deletion, and
// describe only what can still be restored.

// listChangeSets examines one page of removals. The client carries the unfinished list from page to page, in r.SoFar.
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
	selects := func(rm *ompb.Removal, index uint64, _ []byte) bool {
		if index > until {
			return false
		}
		if r.By != "" && r.By != ompb.UserName(rm.User) {
			return false
		}
		if r.SingleKey {
			return rm.Key == r.Prefix
		}
		return strings.HasPrefix(rm.Key, r.Prefix)
	}
	FindChangeSets(c.tx, b.Id, list, selects, nil) // adds the page to list
	// After the last page, the client gets only the finished change sets, without the state of the search.
	if !list.More {
		list = &ompb.ChangeSetList{ChangeSets: ChangeSets(list)}
	}
	return &ompb.Response{Result: &ompb.Response_ChangeSets{ChangeSets: list}}, nil
}

// FindChangeSets groups the next page of a bucket's removals into change sets. list carries the progress from page to
// page. The callback selects can exclude removals, and the callback each is told of every lost object. Both may be nil.
// They get the removal, its raft index, and the row key of the version in table.Past.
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
		examined++
		index = rm.removed.index
		switch {
		case selects != nil && !selects(r, index, rm.row()): // the removal is skipped
		case rm.erasesMarker(tx):
			// An erased delete marker extends the period of a change set, but is no lost object.
			addToSeries(list, rm)
		case rm.losesObject(tx):
			addToSeries(list, rm)
			if each != nil {
				each(r, index, rm.row())
			}
		}
		rowCopy := append(list.Next[:0], row...) // reuses the buffer
		list.Next = rowKeyAfter(rowCopy)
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

// losesObject reports whether a removal counts as a deleted or overwritten object in the change sets.
func (r removal) losesObject(tx *table.Txn) bool {
	if r.Unlisted || r.Retagged {
		return false
	}
	return !r.cleansUp(tx) && !r.fillsNewFile(tx)
}

// erasesMarker reports whether a client has deleted a delete marker by its id.
func (r removal) erasesMarker(tx *table.Txn) bool {
	deletedByID := r.Erased && !r.Overwritten
	ofClient := !r.ByUndo && r.User != ompb.LifecycleActor
	if !deletedByID || !ofClient {
		return false
	}
	// The removals of all markers are unlisted, so the other removals need no read.
	return r.Unlisted && table.Past.Head(tx, r.row()).GetDeleteMarker()
}

// cleansUp reports whether a removal is the deletion of a work file by the program that has written it.
func (r removal) cleansUp(tx *table.Txn) bool {
	deletesWorkFile := !r.Overwritten && undoplan.IsWorkFile(r.Key, r.Size)
	return deletesWorkFile && undoplan.IsCleanup(r.Removal, table.Past.Head(tx, r.row()))
}

func (r removal) fillsNewFile(tx *table.Txn) bool {
	overwritesEmpty := r.Overwritten && r.Size == 0
	return overwritesEmpty && undoplan.FillsNewFile(r.Removal, table.Past.Head(tx, r.row()))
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
