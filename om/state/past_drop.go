package state

import (
	"iter"
	"slices"
	"sort"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// dropPage is the number of past versions that one request drops or skips.
const dropPage = 1000

// removal is a past version with the row of its removal.
type removal struct {
	pastVersion
	*ompb.Removal
}

func (r removal) pinned(h *ompb.BucketHistory) bool {
	return pinned(h, r.GetCurrentSince(), r.removed.index)
}

// NextRemoval returns the raft index of a bucket's first removal at or after the row key from, or 0 if there is none.
func NextRemoval(tx *table.Txn, bucket uint64, from []byte) uint64 {
	for row := range table.Removals.Scan(tx, table.U64(bucket), from) {
		return lastPosition(row).index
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

// expirePage drops one page of a bucket's oldest past (soft-deleted) versions, and counts them in result. It keeps the
// versions that a snapshot or a fork has pinned, and those that the filters in r exclude.
//
// The stored cursor history.SweptTo says where the next page starts. result.Next only tells the sender that there is
// more to do.
func (c *call) expirePage(history *ompb.BucketHistory, r *ompb.ExpireHistory, result *ompb.Dropped) {
	// Read one more than a page, to find out whether another page follows.
	candidates := slices.Collect(removals(c.tx, r.BucketId, history.SweptTo, r.ToIndex, dropPage+1))
	for i, candidate := range candidates {
		if i == dropPage || hasDroppedEnough(r, result) {
			result.Next = candidate.removalRow()
			return
		}

		// Expiry does not filter by when a version was written, so the version itself need not be read.
		if candidate.pinned(history) || isSpared(r, candidate, nil /* version */) {
			result.Kept++
		} else {
			if dropped := c.dropPastVersion(history, candidate.pastVersion, result); !dropped {
				result.Next = candidate.removalRow() // this raft entry can take no more changes
				return
			}
			// The bucket can no longer be shown as it was before this version was deleted.
			noteLostStates(history, candidate.removed.index, candidate.TimeNs)
		}
		history.SweptTo = rowKeyAfter(candidate.removalRow())
	}
}

// thinPage does one page of thinning: to free space, it drops recently written data from a bucket's past (soft-deleted)
// versions before their undo window ends. It counts the versions in result. If there is more to do, it sets
// result.Next, which the leader sends back as r.From.
func (c *call) thinPage(history *ompb.BucketHistory, r *ompb.ExpireHistory, result *ompb.Dropped) {
	// Read one more than a page, to find out where the next page starts.
	candidates := slices.Collect(removals(c.tx, r.BucketId, r.From, r.ToIndex, dropPage+1))
	for i, candidate := range candidates {
		version := table.Past.Head(c.tx, candidate.row())
		if i == dropPage || hasDroppedEnough(r, result) {
			result.Next = candidate.removalRow()
			return
		}

		if candidate.pinned(history) { // a snapshot or a fork needs the version
			result.Kept++
			continue
		}
		if isSpared(r, candidate, version) {
			result.Kept++
			// A version written before r.WrittenFrom stays, but data appended to it since then is recent, and may go.
			if losesAppends(r, candidate, version) {
				c.dropAppends(history, candidate, r.WrittenFrom, result)
			}
			continue
		}

		if dropped := c.dropPastVersion(history, candidate.pastVersion, result); !dropped {
			result.Next = candidate.removalRow() // this raft entry can take no more changes
			return
		}
		noteThinned(history, candidate, version.GetWrittenIndex()) // which points in time now lack a version
		c.noteLossForUndo(history, candidate, version)             // which kinds of undo must warn about the loss
	}
}

func hasDroppedEnough(r *ompb.ExpireHistory, out *ompb.Dropped) bool {
	enoughObjects := r.MaxObjects > 0 && out.Objects >= r.MaxObjects
	enoughBytes := r.MaxBytes > 0 && out.FreedBytes >= r.MaxBytes
	return enoughObjects || enoughBytes
}

// isSpared reports whether one of the filters in r protects a past (soft-deleted) version from being dropped. rm
// records when and how the version was deleted. version may be nil if r has no filters.
func isSpared(r *ompb.ExpireHistory, rm removal, version *ompb.KeyInfo) bool {
	if version.GetWrittenIndex() < r.WrittenFrom {
		return true
	}
	lifetimeNs := rm.TimeNs - version.GetWrittenNs()
	if r.MaxLifeNs > 0 && lifetimeNs >= r.MaxLifeNs {
		return true
	}

	// KeepUndone protects the versions that an administrator's undo has replaced, so that the undo can be reversed.
	// They are recognized by being hidden from the list of change sets, which is otherwise true only of delete markers.
	wasUndone := rm.Unlisted
	return r.KeepUndone && wasUndone
}

// losesAppends reports whether a spared version still loses its recent appends. That happens in the last pass of
// thinning, which has no limit on the lifetime.
func losesAppends(r *ompb.ExpireHistory, rm removal, v *ompb.KeyInfo) bool {
	sparedOnlyForAge := v.GetWrittenIndex() < r.WrittenFrom && !rm.Unlisted
	return sparedOnlyForAge && r.MaxLifeNs == 0
}

// dropAppends frees the data that was appended to a past (soft-deleted) version at or after the raft index fromIndex,
// and counts the bytes in result. The rest of the version stays in the history.
//
// When space is short, the history gives up recently written versions but protects old ones. If that protection covered
// appends, a writer could fill the store by appending to old objects and then deleting them.
func (c *call) dropAppends(history *ompb.BucketHistory, rm removal, fromIndex uint64, result *ompb.Dropped) {
	lastWriteIndex := table.Past.Head(c.tx, rm.row()).GetGeneration()
	if lastWriteIndex < fromIndex {
		return
	}
	whole := table.Past.Get(c.tx, rm.row())
	truncated := withoutAppends(proto.CloneOf(whole), fromIndex-1)
	droppedBytes := whole.Size - truncated.Size
	if droppedBytes == 0 {
		return
	}
	if !c.tryReserveBlocks(whole) { // this raft entry can take no more changes, so the version stays whole
		return
	}

	// Release the appended blocks, and replace the stored version.
	keptBlocks := truncated.Blocks
	c.removeReference(rm.reference(), whole.Blocks, keptBlocks)
	c.deletePastRow(rm.row())
	table.Past.Put(c.tx, c.index, rm.row(), truncated)

	history.Bytes -= droppedBytes
	result.Bytes += droppedBytes
	result.FreedBytes = c.freed // a running total for the whole request

	// Record that the bucket's states since fromIndex are incomplete. ThinnedOthers says the same to an undo of a
	// single user's changes, which would have restored the data if somebody else had appended it.
	noteThinned(history, rm, fromIndex)
	history.ThinnedOthers = max(history.ThinnedOthers, rm.removed.index)
}

// tryReserveBlocks charges the blocks of a version to the raft entry's budget of changed block references (MaxMoved).
// It returns false if they do not fit.
func (c *call) tryReserveBlocks(version *ompb.KeyInfo) bool {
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

// noteThinned records that thinning, which frees space early, has dropped a soft-deleted version. The version existed
// from writtenIndex until its removal rm, so the bucket's states in that range of raft indexes are now incomplete.
//
// The history keeps a single range, from ThinnedFrom to ThinnedIndex, which is widened to cover all such losses.
func noteThinned(history *ompb.BucketHistory, rm removal, writtenIndex uint64) {
	oldRangeHasExpired := history.ThinnedIndex <= history.OldestIndex // if so, the range starts afresh
	if oldRangeHasExpired || writtenIndex < history.ThinnedFrom {
		history.ThinnedFrom = writtenIndex
	}

	if rm.removed.index > history.ThinnedIndex {
		history.ThinnedIndex = rm.removed.index
		// Points in time are whole seconds, so the first complete one is the second after the removal.
		history.ThinnedNs = nextSecond(rm.TimeNs)
	}
}

// noteLossForUndo records what an undo can no longer do, now that thinning has dropped a soft-deleted version to free
// space. rm describes the deletion or overwrite that had put the version into the history.
//
// The history has a high-water mark, a raft index, for each of three kinds of loss. An undo that goes back beyond a
// mark warns that its result may be incomplete.
func (c *call) noteLossForUndo(history *ompb.BucketHistory, rm removal, version *ompb.KeyInfo) {
	// A user has removed somebody else's version. Undoing that user's changes would have restored it.
	if version.Author() != rm.User {
		history.ThinnedOthers = max(history.ThinnedOthers, rm.removed.index)
	}
	// The version was erased from a versioned bucket, rather than just made noncurrent. An undo would have put it back
	// among the versions of its key.
	if rm.Erased {
		history.ThinnedErased = max(history.ThinnedErased, rm.removed.index)
	}
	// A replication target may still have the version. An undo with --exact would have sent it the deletion.
	if c.targetMayHaveMissed(history, rm, version) {
		history.ThinnedUnsent = max(history.ThinnedUnsent, rm.removed.index)
	}
}

// targetMayHaveMissed reports whether one of the bucket's replication targets may not have been told about rm, the
// removal of version.
func (c *call) targetMayHaveMissed(history *ompb.BucketHistory, rm removal, version *ompb.KeyInfo) bool {
	if len(c.targets(rm.bucket).Targets) == 0 {
		return false
	}
	// An overwrite reaches the targets as a write. There is no deletion to send, unless the overwrite has also erased
	// the old version from a versioned bucket.
	if rm.Overwritten && !rm.Erased {
		return false
	}

	bucket := BucketOf(c.tx, history)
	hasReplicationRules := c.replicatedTo(bucket) != nil
	if !hasReplicationRules {
		return true // there is no telling which targets should have been told
	}
	targetsTold := rm.SentTo
	targetsToTell := c.targetsOfRemoval(bucket, version)
	return targetsTold < targetsToTell
}

// removals yields the removals of a bucket, the oldest first. The range includes the row key "from" and the raft index
// "to", but has at most limit removals.
func removals(tx *table.Txn, bucket uint64, from []byte, to uint64, limit int) iter.Seq[removal] {
	return func(yield func(removal) bool) {
		for row, r := range table.Removals.Scan(tx, table.U64(bucket), from) {
			rm := removal{pastVersion{bucket, r.Key, lastPosition(row)}, r}
			limit--
			if limit < 0 || rm.removed.index > to {
				return
			}
			if !yield(rm) {
				return
			}
		}
	}
}

// purgeHistory permanently erases one page of a bucket's past (soft-deleted) versions, in key order. A user who purges
// wants the data gone, so the response also says where it may survive: in other objects, and in forks.
func (c *call) purgeHistory(r *ompb.PurgeHistory) (*ompb.Response, error) {
	bucket, err := c.bucketOrDeleted(r.Ref, r.DeletedId, r.ExpectedOwner)
	if err != nil {
		return nil, err
	}
	history := c.history(bucket)
	// r.Snapshots extends the purge to the versions that are kept for snapshots and forks. An unfinished fork has yet
	// to copy those versions.
	if copyingForks(history) > 0 && r.Snapshots {
		return nil, ozerr.New(ozerr.InvalidBucketState, "a fork of bucket %s is being copied: try again later",
			bucket.Name)
	}

	result, firstBlocks := c.purgePage(bucket, history, r)
	// Count the purged versions whose data lives on in a copy. A copy of an object shares all its blocks, so the first
	// block serves as a sample.
	for _, id := range firstBlocks {
		if BlockReferenced(c.tx, id) {
			result.Shared++
		}
	}
	if isLastPage := result.Next == nil; isLastPage {
		result.Forks = c.forksOf(bucket)
	}

	// Tell the backup about the purge even if nothing was erased here. The backup may still hold deleted objects that
	// are not in the bucket's history.
	c.changeBackupNeeds(func(needs *ompb.BackupNeeds) { needs.PurgedNs = c.now() })
	c.putOrDeleteHistory(bucket.Id, history)
	return droppedResponse(result), nil
}

// purgePage permanently drops one page of the past (soft-deleted) versions under r.Prefix. It also returns the first
// block of each dropped version, with which the caller checks whether another object still shares the data.
func (c *call) purgePage(bucket *ompb.BucketInfo, history *ompb.BucketHistory,
	r *ompb.PurgeHistory) (result *ompb.Dropped, firstBlocks []*commonpb.BlockID) {
	result = &ompb.Dropped{}
	snapshots := Snapshots(c.tx, bucket.Id)
	for i, version := range c.pastVersions(bucket, r.Prefix, r.After) {
		blocks := table.Past.Get(c.tx, version.row()).GetBlocks()
		rm := removal{pastVersion: version, Removal: table.Removals.Get(c.tx, version.removalRow())}
		if i == dropPage { // pastVersions also returns the first version of the next page
			result.Next = version.row()
			break
		}

		snapshotsWithVersion := rm.shownBy(snapshots)
		if slices.ContainsFunc(snapshotsWithVersion, c.isLocked) {
			result.Locked++
			continue
		}
		// Keep a version that a snapshot or a fork needs, unless the request asks to purge snapshots too.
		if rm.pinned(history) && !r.Snapshots {
			result.Kept++
			continue
		}

		if dropped := c.dropPastVersion(history, version, result); !dropped {
			result.Next = version.row() // this raft entry can take no more changes
			break
		}
		c.markIncomplete(bucket, snapshotsWithVersion)
		if r.Prefix == "" {
			// The whole history is being purged, so om refuses to read the bucket's earlier states from now on.
			noteLostStates(history, version.removed.index, rm.GetTimeNs())
		} else {
			// The earlier states stay readable. PurgedIndex lets an undo warn that they may lack keys.
			history.PurgedIndex = max(history.PurgedIndex, version.removed.index)
		}
		if len(blocks) > 0 {
			firstBlocks = append(firstBlocks, blocks[0].Id)
		}
	}
	return result, firstBlocks
}

// shownBy returns the snapshots that show the version. snapshots must be sorted by raft index.
func (r removal) shownBy(snapshots []*ompb.SnapshotInfo) []*ompb.SnapshotInfo {
	from := func(index uint64) int {
		return sort.Search(len(snapshots), func(i int) bool { return snapshots[i].Index >= index })
	}
	return snapshots[from(r.GetCurrentSince()):from(r.removed.index)]
}

func (c *call) markIncomplete(b *ompb.BucketInfo, snapshots []*ompb.SnapshotInfo) {
	for _, s := range snapshots {
		if !s.Incomplete {
			s.Incomplete = true
			table.Snapshots.Put(c.tx, table.ObjectKey(b.Id, s.Name), s)
		}
	}
}

// forksOf returns up to 20 direct or indirect forks of a bucket, including deleted forks that still have a history.
func (c *call) forksOf(b *ompb.BucketInfo) []string {
	family := []string{b.Volume + "/" + b.Name}
	for _, h := range table.Histories.Scan(c.tx, nil, table.U64(b.Id+1)) { // forks are newer than their source
		if len(family) <= 20 && slices.Contains(family, h.ForkedFrom) {
			family = append(family, h.Volume+"/"+h.Bucket)
		}
	}
	return family[1:]
}

// pastVersions returns a page of the past versions with a prefix, and the first one of the next page.
func (c *call) pastVersions(b *ompb.BucketInfo, prefix string, from []byte) (found []pastVersion) {
	it := table.Past.Iter(c.tx, table.NamePrefix(b.Id, prefix))
	defer it.Close()
	for ok := it.Seek(from); ok && len(found) <= dropPage; ok = it.Next() {
		found = append(found, pastVersion{b.Id, table.Past.Name(it), lastPosition(it.Key())})
	}
	return found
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
	if !c.tryReserveBlocks(version) {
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
