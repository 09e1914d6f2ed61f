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

// listChangeSets summarizes a bucket's deletions and overwrites as change sets: groups of removals that one user made
// in quick succession. Each request examines one page of removals. The client sends the unfinished list back in
// r.SoFar to continue.
func (c *call) listChangeSets(r *ompb.ListChangeSets) (*ompb.Response, error) {
	bucket, err := c.bucketOrDeleted(r.Ref, r.DeletedId, r.ExpectedOwner)
	if err != nil {
		return nil, err
	}
	// Translate r.Until to a raft index. It is only an upper bound, so it does not matter whether the history still has
	// all versions of that time.
	untilIndex, _, err := c.resolveAllowingIncomplete(bucket, r.Until)
	if err != nil {
		return nil, err
	}
	matchesRequest := func(rm *ompb.Removal, index uint64, _ []byte) bool {
		if index > untilIndex {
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

	list := cmp.Or(r.SoFar, &ompb.ChangeSetList{})
	FindChangeSets(c.tx, bucket.Id, list, matchesRequest, nil /* onLostObject */)
	if !list.More {
		// This was the last page, so the client gets the finished change sets without the state of the search.
		list = &ompb.ChangeSetList{ChangeSets: ChangeSets(list)}
	}
	return &ompb.Response{Result: &ompb.Response_ChangeSets{ChangeSets: list}}, nil
}

// FindChangeSets reads the next page of a bucket's deletions and overwrites, and groups them into change sets: removals
// that one user made in quick succession. Start with an empty list, and call again with the same list while list.More
// is set.
//
// filter selects the removals to consider. onLostObject is called for each removal that is counted as a lost object.
// Either may be nil. Both get the removal's raft index and the removed version's key in table.Past.
func FindChangeSets(tx *table.Txn, bucket uint64, list *ompb.ChangeSetList,
	filter func(r *ompb.Removal, index uint64, pastRow []byte) bool,
	onLostObject func(r *ompb.Removal, index uint64, pastRow []byte)) {
	if isFirstPage := len(list.Next) == 0; isFirstPage {
		oldestIndex := table.Histories.Get(tx, table.U64(bucket)).GetOldestIndex()
		list.Next = table.RemovalKey(bucket, oldestIndex, 0)
	}
	list.More = false

	examined := 0
	var previousIndex uint64
	startRow := slices.Clone(list.Next) // a copy, because the loop overwrites list.Next in place
	for row, record := range table.Removals.Scan(tx, table.U64(bucket), startRow) {
		rm := removalFromRow(bucket, row, record)
		index := rm.removed.index
		if examined >= maxExamined && index != previousIndex { // a page ends only between two raft entries
			list.More = true
			return
		}
		examined++
		previousIndex = index

		if filter == nil || filter(record, index, rm.row()) {
			isCounted := groupRemoval(tx, list, rm)
			if isCounted && onLostObject != nil {
				onLostObject(record, index, rm.row())
			}
		}

		// Advance the cursor beyond this row, reusing the cursor's buffer.
		rowCopy := append(list.Next[:0], row...)
		list.Next = rowKeyAfter(rowCopy)
	}

	// Between pages the list may be longer. Now that all removals are read, trim it to what clients are shown.
	forgetSmallChangeSets(list, ompb.LatestChangeSets+ompb.LargestChangeSets)
}

// groupRemoval adds a removal to the change sets in list, if it is of a kind that a user may want to undo. It reports
// whether the removal counts as a deleted or overwritten object.
func groupRemoval(tx *table.Txn, list *ompb.ChangeSetList, rm removal) (isCounted bool) {
	switch {
	case rm.erasesMarker(tx): // no object is lost, but an undo of the change set must restore the delete marker too
		addToSeries(list, rm)
		return false
	case rm.losesObject(tx):
		addToSeries(list, rm)
		return true
	}
	return false
}

// ChangeSets returns the results that FindChangeSets has collected in list so far, oldest first. Each result sums up
// removals that one user made in quick succession. list is not modified, so the search can continue.
func ChangeSets(list *ompb.ChangeSetList) []*ompb.ChangeSet {
	finished := proto.CloneOf(list)
	// An open series is a change set that further removals could still extend. Report it as it stands.
	for _, series := range finished.Open {
		endSeries(finished, series)
	}

	// Keep the latest few change sets, and the largest of the others.
	forgetSmallChangeSets(finished, ompb.LatestChangeSets+ompb.LargestChangeSets)
	return finished.ChangeSets
}

// losesObject reports whether a removal should be shown to users as a lost object, which they may want to restore.
func (r removal) losesObject(tx *table.Txn) bool {
	if r.isMarkerOrUndoneByAdmin() { // a marker has no content, and an administrator's undo is a repair
		return false
	}
	if r.Retagged { // the object is still there, with other tags
		return false
	}
	// Programs routinely delete their own temporary files, and create a file empty before they fill it.
	return !r.deletesOwnWorkFile(tx) && !r.fillsNewFile(tx)
}

// erasesMarker reports whether this removal is a client's deletion of a delete marker by its version id.
func (r removal) erasesMarker(tx *table.Txn) bool {
	// Erased means that a version has left a versioned bucket, instead of becoming noncurrent. That happens either
	// because a write replaces the version, or because it is deleted by its id.
	deletedByID := r.Erased && !r.Overwritten
	madeByClient := !r.ByUndo && r.User != ompb.LifecycleActor
	if !deletedByID || !madeByClient {
		return false
	}

	// Only the stored version shows for certain that it is a marker. Most removals can be ruled out without that read.
	mayBeMarker := r.isMarkerOrUndoneByAdmin()
	return mayBeMarker && table.Past.Head(tx, r.row()).GetDeleteMarker()
}

// deletesOwnWorkFile reports whether a removal is the deletion of a work file by the program that has written it.
func (r removal) deletesOwnWorkFile(tx *table.Txn) bool {
	deletesWorkFile := !r.Overwritten && undoplan.IsWorkFile(r.Key, r.Size)
	return deletesWorkFile && undoplan.IsCleanup(r.Removal, table.Past.Head(tx, r.row()))
}

// fillsNewFile reports whether a removal is merely a program overwriting the empty file that it has just created.
func (r removal) fillsNewFile(tx *table.Txn) bool {
	overwritesEmpty := r.Overwritten && r.Size == 0
	return overwritesEmpty && undoplan.FillsNewFile(r.Removal, table.Past.Head(tx, r.row()))
}

// forgetSmallChangeSets shortens the list to limit change sets by dropping the smallest. The most recent few, at the
// end of the list, are kept whatever their size. limit must be at least their number, ompb.LatestChangeSets.
func forgetSmallChangeSets(list *ompb.ChangeSetList, limit int) {
	const recentCount = ompb.LatestChangeSets
	bySize := func(a, b *ompb.ChangeSet) int { return cmp.Compare(a.Objects(), b.Objects()) }
	for len(list.ChangeSets) > limit {
		older := list.ChangeSets[:len(list.ChangeSets)-recentCount]
		smallest := slices.MinFunc(older, bySize)
		list.ChangeSets = slices.DeleteFunc(list.ChangeSets, func(set *ompb.ChangeSet) bool { return set == smallest })
	}
}
