package state

import (
	"iter"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// dropPageSize is the number of past versions that one request drops or skips.
const dropPageSize = 1000

// removal is a past version with the row of its removal.
type removal struct {
	pastVersion
	*ompb.Removal
}

// pinned reports whether a snapshot or a fork needs the removed version, having been taken while it was current.
func (r removal) pinned(h *ompb.BucketHistory) bool {
	return pinned(h, r.GetCurrentSince(), r.removed.index)
}

// NextRemoval returns the raft index of a bucket's first removal at or after the row key from, or 0 if there is none.
func NextRemoval(tx *table.Txn, bucket uint64, from []byte) uint64 {
	for row := range table.Removals.Scan(tx, table.U64(bucket), from) {
		return decodeTrailingPosition(row).index
	}
	return 0
}

// expireHistory permanently drops one page of a bucket's past (soft-deleted) versions. It starts with the versions that
// were deleted first, and stops at those deleted after the raft index r.ToIndex.
//
// The request has two modes. Ordinary expiry drops the oldest part of the history. Thinning frees space early: it drops
// only versions written since the raft index r.WrittenFrom, so that older data can still be restored.
func (c *call) expireHistory(r *ompb.ExpireHistory) (*ompb.Response, error) {
	result := &ompb.Dropped{}
	history := table.Histories.Get(c.tx, table.U64(r.BucketId))
	if history == nil {
		return droppedResponse(result), nil
	}

	if isThinning := r.WrittenFrom > 0; isThinning {
		c.thinPage(history, r, result)
	} else {
		c.expirePage(history, r, result)
	}
	c.putOrDeleteHistory(r.BucketId, history)
	return droppedResponse(result), nil
}

// expirePage drops one page of a bucket's oldest past (soft-deleted) versions, and counts them in result. It continues
// from the stored cursor history.SweptTo. If there is more to do, it tells the sender so by setting result.Next.
func (c *call) expirePage(history *ompb.BucketHistory, r *ompb.ExpireHistory, result *ompb.Dropped) {
	// Read one more than a page, to find out whether another page follows.
	candidates := slices.Collect(removals(c.tx, r.BucketId, history.SweptTo, r.ToIndex, dropPageSize+1))
	for i, candidate := range candidates {
		if i == dropPageSize || hasDroppedEnough(r, result) {
			result.Next = candidate.removalRow()
			return
		}
		if fitsRaftEntry := c.expireVersion(history, r, candidate, result); !fitsRaftEntry {
			result.Next = candidate.removalRow()
			return
		}
		history.SweptTo = rowKeyAfter(candidate.removalRow())
	}
}

// expireVersion drops one past (soft-deleted) version unless it is protected, and counts it in result. It returns false
// if the raft entry can take no more changes, so that the version has to wait for the next request.
func (c *call) expireVersion(history *ompb.BucketHistory, r *ompb.ExpireHistory, candidate removal,
	result *ompb.Dropped) (fitsRaftEntry bool) {
	// Expiry filters only by facts about the deletion, so the version itself need not be read.
	isInSnapshotOrFork := candidate.pinned(history)
	if isInSnapshotOrFork || isExcludedByFilters(r, candidate, nil /* version */) {
		result.Kept++
		return true
	}

	if !c.dropPastVersion(history, candidate.pastVersion, result) {
		return false
	}
	// The bucket can no longer be shown as it was before this version was deleted.
	noteLostStates(history, candidate.removed.index, candidate.TimeNs)
	return true
}

// thinPage does one page of thinning, which frees space by dropping past (soft-deleted) versions before their undo
// window ends. It counts the versions in result. If there is more to do, it sets result.Next, which the leader sends
// back as r.From.
func (c *call) thinPage(history *ompb.BucketHistory, r *ompb.ExpireHistory, result *ompb.Dropped) {
	// Read one more than a page, to find out where the next page starts.
	candidates := slices.Collect(removals(c.tx, r.BucketId, r.From, r.ToIndex, dropPageSize+1))
	for i, candidate := range candidates {
		version := table.Past.Head(c.tx, candidate.row())
		if i == dropPageSize || hasDroppedEnough(r, result) {
			result.Next = candidate.removalRow()
			return
		}
		if fitsRaftEntry := c.thinVersion(history, r, candidate, version, result); !fitsRaftEntry {
			result.Next = candidate.removalRow()
			return
		}
	}
}

// thinVersion drops one past (soft-deleted) version early to free space, unless the version is protected. It counts the
// outcome in totals. It returns false if the raft entry is full, so that the version has to wait for the next request.
func (c *call) thinVersion(history *ompb.BucketHistory, r *ompb.ExpireHistory, deletion removal,
	version *ompb.KeyInfo, totals *ompb.Dropped) (fitsRaftEntry bool) {
	if deletion.pinned(history) { // a snapshot or a fork needs the version
		totals.Kept++
		return true
	}

	// The request spares some versions, such as the old ones that were written before the raft index r.WrittenFrom.
	if isExcludedByFilters(r, deletion, version) {
		totals.Kept++
		// An old version stays, but it may end with new data that was appended to it.
		if mayDropAppends(r, deletion, version) {
			c.dropAppends(history, deletion, r.WrittenFrom, totals) // does nothing if the raft entry is full
		}
		return true
	}

	if !c.dropPastVersion(history, deletion.pastVersion, totals) {
		return false
	}
	widenHistoryGap(history, deletion, version.GetWrittenIndex()) // which points in time now lack a version
	c.noteLossForUndo(history, deletion, version)                 // which kinds of undo must warn about the loss
	return true
}

func hasDroppedEnough(r *ompb.ExpireHistory, out *ompb.Dropped) bool {
	enoughObjects := r.MaxObjects > 0 && out.Objects >= r.MaxObjects
	enoughBytes := r.MaxBytes > 0 && out.FreedBytes >= r.MaxBytes
	return enoughObjects || enoughBytes
}

// isExcludedByFilters reports whether one of the filters in r protects a past (soft-deleted) version from being
// dropped. version may be nil if neither r.WrittenFrom nor r.MaxLifeNs is set.
func isExcludedByFilters(r *ompb.ExpireHistory, deletion removal, version *ompb.KeyInfo) bool {
	if isOldData := version.GetWrittenIndex() < r.WrittenFrom; isOldData {
		return true
	}
	lifetimeNs := deletion.TimeNs - version.GetWrittenNs()
	dropsOnlyShortLived := r.MaxLifeNs > 0
	if dropsOnlyShortLived && lifetimeNs >= r.MaxLifeNs {
		return true
	}

	// KeepUndone protects what an administrator's undo has replaced, so that the undo can be reversed. The record of a
	// deletion does not tell such versions from delete markers, so markers are kept too.
	return r.KeepUndone && deletion.isMarkerOrUndoneByAdmin()
}

// mayDropAppends reports whether a request to free space may cut recently appended data off a soft-deleted version that
// is too old to be dropped as a whole.
func mayDropAppends(r *ompb.ExpireHistory, deletion removal, version *ompb.KeyInfo) bool {
	// What an administrator's undo has replaced stays whole, so that the undo can be reversed.
	if deletion.isMarkerOrUndoneByAdmin() {
		return false
	}
	isProtectedByAge := version.GetWrittenIndex() < r.WrittenFrom

	// The leader frees space in passes. The early passes set MaxLifeNs, to drop only short-lived versions. Cutting
	// appends is a last resort, and waits for the pass without that limit.
	isLastPass := r.MaxLifeNs == 0
	return isProtectedByAge && isLastPass
}

// dropAppends frees the data that was appended to a past (soft-deleted) version at or after the raft index fromIndex,
// and counts the bytes in result. The rest of the version stays in the history.
//
// When space is short, the history gives up recently written versions but protects old ones. If that protection covered
// appends, a writer could fill the store by appending to old objects and then deleting them.
func (c *call) dropAppends(history *ompb.BucketHistory, deletion removal, fromIndex uint64, result *ompb.Dropped) {
	lastWriteIndex := table.Past.Head(c.tx, deletion.row()).GetGeneration() // every append updates the generation
	if lastWriteIndex < fromIndex {
		return
	}
	whole := table.Past.Get(c.tx, deletion.row())
	lastKeptIndex := fromIndex - 1
	truncated := withoutAppends(proto.CloneOf(whole), lastKeptIndex)
	droppedBytes := whole.Size - truncated.Size
	if droppedBytes == 0 {
		return
	}
	if !c.tryReserveBlockUpdates(whole) { // this raft entry can take no more changes, so the version stays whole
		return
	}

	c.storeTruncated(deletion.pastVersion, whole, truncated)
	history.Bytes -= droppedBytes
	result.Bytes += droppedBytes
	result.FreedBytes = c.freed // the request's total so far; unlike Bytes, without blocks that are still shared

	// Record the loss, so that a later undo can warn that its result is incomplete.
	widenHistoryGap(history, deletion, fromIndex)
	noteLossOfOthersData(history, deletion) // any user may have appended the data, not only the one who deleted it
}

// storeTruncated replaces a past (soft-deleted) version with a shortened copy, and releases the blocks that are cut
// off.
func (c *call) storeTruncated(past pastVersion, whole, truncated *ompb.KeyInfo) {
	keptBlocks := truncated.Blocks
	c.removeReference(past.reference(), whole.Blocks, keptBlocks)

	// Put alone would destroy the old list of blocks at once. deletePastRow keeps that list for running downloads.
	c.deletePastRow(past.row())
	table.Past.Put(c.tx, c.index, past.row(), truncated)
}

// noteLossOfOthersData records that the history has evicted data that one user wrote and another user deleted, in the
// removal rm. An undo of a single user's changes warns if it goes back beyond the latest such removal.
func noteLossOfOthersData(history *ompb.BucketHistory, rm removal) {
	history.ThinnedOthers = max(history.ThinnedOthers, rm.removed.index)
}

// tryReserveBlockUpdates charges the blocks of a version to the raft entry's budget of changed block references
// (MaxBlockUpdates). It returns false if they do not fit.
func (c *call) tryReserveBlockUpdates(version *ompb.KeyInfo) bool {
	// The first item of a raft entry may exceed the budget. Each version counts as an item of its own, so that this
	// exception covers one version rather than the whole request.
	c.beginNextItem()
	return c.reserveBlockUpdates(len(version.Blocks)) == nil
}

// deletePastRow deletes a version from table.Past. A large version lists its blocks and parts in extra rows, its
// layout. These are freed separately, because a download may still be reading them.
func (c *call) deletePastRow(row []byte) {
	layout := table.Past.Detach(c.tx, row)
	c.freeLayout(layout)
}

// widenHistoryGap records that a soft-deleted version was dropped early to free space. The bucket's history is then
// incomplete for the lifetime of that version, from the raft index writtenIndex until its deletion.
//
// One gap, [ThinnedFrom, ThinnedIndex), covers all such losses. For example, losing a version that lived from index 30
// to 40 widens the gap [10, 20) to [10, 40).
func widenHistoryGap(history *ompb.BucketHistory, deletion removal, writtenIndex uint64) {
	gapStart := history.ThinnedFrom
	gapEnd := history.ThinnedIndex
	historyStart := history.OldestIndex

	gapHasExpired := gapEnd <= historyStart // if so, a new gap begins
	if gapHasExpired || writtenIndex < gapStart {
		history.ThinnedFrom = writtenIndex
	}
	if deletion.removed.index > gapEnd {
		history.ThinnedIndex = deletion.removed.index
		history.ThinnedNs = nextSecond(deletion.TimeNs) // the end of the gap as a time, in whole seconds
	}
}

// noteLossForUndo records that a deletion can no longer be undone, because its version was dropped from the history to
// free space ("thinned"). Undos that reach back to the deletion then warn the user. Three kinds of undo need only some
// versions, so each has its own record.
func (c *call) noteLossForUndo(history *ompb.BucketHistory, deletion removal, version *ompb.KeyInfo) {
	deletionIndex := deletion.removed.index

	// An undo of one user's changes needs the versions that others wrote and this user removed. The user's own versions
	// are among the changes to be undone.
	if version.Author() != deletion.User {
		noteLossOfOthersData(history, deletion)
	}
	// An undo in a versioned bucket needs the history's copy only if the version did not stay as a noncurrent one.
	if deletion.Erased {
		history.ThinnedErased = max(history.ThinnedErased, deletionIndex)
	}
	// An undo with --exact needs the deletions that a replication target has missed, in order to send them.
	if c.targetMayHaveMissed(history, deletion, version) {
		history.ThinnedUnsent = max(history.ThinnedUnsent, deletionIndex)
	}
}

// targetMayHaveMissed reports whether one of the bucket's replication targets may not have been told about rm, the
// removal of version.
func (c *call) targetMayHaveMissed(history *ompb.BucketHistory, rm removal, version *ompb.KeyInfo) bool {
	if len(c.targets(rm.bucket).Targets) == 0 {
		return false
	}
	// An ordinary overwrite reaches the targets as a write, so there is no deletion to miss. The exception, marked as
	// Erased, is an overwrite in a versioned bucket that destroys the old version instead of keeping it as noncurrent.
	if rm.Overwritten && !rm.Erased {
		return false
	}

	// Targets stay registered when the bucket's replication rules are deleted, but nothing is sent to them any more.
	bucket := BucketOf(c.tx, history)
	hasReplicationRules := c.replicatedTo(bucket) != nil
	if !hasReplicationRules {
		return true // there is no telling which targets should have been told
	}

	// The record says only how many targets were told. Compare that with how many the present rules would tell.
	notifiedCount := rm.SentTo
	requiredCount := c.targetsOfRemoval(bucket, version)
	return notifiedCount < requiredCount
}

// removals yields up to limit of a bucket's deletions and overwrites, oldest first. It starts at fromRow, a cursor into
// table.Removals, and leaves out what was removed after the raft index maxIndex.
func removals(tx *table.Txn, bucket uint64, fromRow []byte, maxIndex uint64, limit int) iter.Seq[removal] {
	return func(yield func(removal) bool) {
		count := 0
		for row, record := range table.Removals.Scan(tx, table.U64(bucket), fromRow) {
			rm := removalFromRow(bucket, row, record)
			if count >= limit || rm.removed.index > maxIndex {
				return
			}
			if !yield(rm) {
				return
			}
			count++
		}
	}
}

// removalFromRow builds a removal from the key and the value of a row in table.Removals. The row key ends with the
// position in the raft log at which the version was removed.
func removalFromRow(bucket uint64, row []byte, record *ompb.Removal) removal {
	version := pastVersion{bucket: bucket, key: record.Key, removed: decodeTrailingPosition(row)}
	return removal{pastVersion: version, Removal: record}
}

func droppedResponse(d *ompb.Dropped) *ompb.Response {
	return &ompb.Response{Result: &ompb.Response_Dropped{Dropped: d}}
}

// dropPastVersion permanently removes a past (soft-deleted) version, releases its blocks, and counts it in result.
//
// It returns false if it has removed nothing, and the caller must stop. Either the raft entry has used up its budget of
// changed block references, or the version is missing, which fails the whole transaction.
func (c *call) dropPastVersion(history *ompb.BucketHistory, past pastVersion, result *ompb.Dropped) bool {
	version := table.Past.Get(c.tx, past.row())
	if version == nil {
		c.tx.Corrupt("a soft-deleted object is missing")
		return false
	}
	if !c.tryReserveBlockUpdates(version) {
		return false
	}

	c.removeReference(past.reference(), version.Blocks, nil /* keep */)
	c.deletePastRow(past.row())
	table.Removals.Delete(c.tx, past.removalRow())

	history.Objects--
	history.Bytes -= version.Size
	result.Objects++
	result.Bytes += version.Size
	result.FreedBytes = c.freed // a running total for the whole request
	return true
}

// replacePastLocks takes an attacker's object locks off past (soft-deleted) versions, so that an undo cannot bring the
// locks back. The locks of a version follow from its list of lock changes. Each plan replaces that list with plan.Left,
// the changes that are left without the attacker's.
func (c *call) replacePastLocks(plans []*ompb.ReplaceLocks_Version) error {
	// Check all plans first, so that a failed request changes nothing.
	versions := make([]*ompb.KeyInfo, len(plans))
	for i, plan := range plans {
		versions[i] = table.Past.Brief(c.tx, plan.PastRow)
		if !plan.Matches(versions[i]) {
			return ozerr.New(ozerr.PreconditionFailed, "the history of key %q has changed: try again", plan.Key)
		}
	}

	for i, plan := range plans {
		versions[i].SetLocks(plan.Left)
		table.Past.Change(c.tx, plan.PastRow, versions[i])
	}
	return nil
}
