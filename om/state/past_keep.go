package state

import (
	"encoding/binary"
	"maps"
	"time"

	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// position is a location in the log: a raft index, and an ordinal within that entry.
type position struct {
	index   uint64
	ordinal uint32
}

const positionSize = 8 + 4

func (p position) bytes() []byte { return table.PositionKey(p.index, p.ordinal) }

// lastPosition decodes the position that ends the row key of a past version or removal, or a past version's reference.
func lastPosition(name []byte) position {
	b := name[len(name)-positionSize:]
	return position{binary.BigEndian.Uint64(b), binary.BigEndian.Uint32(b[8:])}
}

// pastVersion names a past version by the position of its removal.
type pastVersion struct {
	bucket  uint64
	key     string
	removed position
}

func (p pastVersion) row() []byte {
	return table.PastKey(p.bucket, p.key, p.removed.index, p.removed.ordinal)
}

func (p pastVersion) removalRow() []byte {
	return table.RemovalKey(p.bucket, p.removed.index, p.removed.ordinal)
}

func (p pastVersion) reference() reference {
	return append(reference{pastReferenceKind}, p.removalRow()...)
}

// wasCurrent reports whether a past version was current in some state. The periods of a key's versions never overlap.
func wasCurrent(v *ompb.KeyInfo, removed position) bool { return v.CurrentSince < removed.index }

// moveToPast soft-deletes a version: it moves the version and its block references to the bucket's history. If the
// history does not need the version, moveToPast returns false and leaves its deletion to the caller. replacement is the
// version that overwrites it, or nil.
func (c *call) moveToPast(bucket *ompb.BucketInfo, why cause, version, replacement *ompb.KeyInfo) bool {
	record := c.describeRemoval(bucket, why, version, replacement)
	// The history of a versioned bucket also has copies of versions that merely became noncurrent. Erased tells an undo
	// that this version has really left the bucket.
	record.Erased = bucket.Versioning != ""
	isNoncurrent := !isCurrent(version)
	if isNoncurrent {
		// Reads of the past show a version from CurrentSince until its removal, which is now. They must not show a
		// noncurrent version, so make that interval empty.
		record.CurrentSince = c.index
	}
	if keep := c.offerToHistory(bucket, why, version, record); !keep {
		return false
	}

	liveTable, liveRow := rowOf(bucket, version)
	past := c.addRemoval(bucket, version, record)
	liveTable.Move(c.tx, liveRow, table.Past, past.row())
	if isNoncurrent { // the moved row has its own CurrentSince, which must agree with the record
		version.CurrentSince = record.CurrentSince
		table.Past.Change(c.tx, past.row(), version)
	}
	c.moveReferences(referenceOf(bucket, version), past.reference(), version.Blocks)
	return true
}

// copyToPast copies the current version to the history when next makes it noncurrent, so that the past states of a
// bucket never depend on its noncurrent versions. cur may be only a head.
func (c *call) copyToPast(b *ompb.BucketInfo, why cause, cur, next *ompb.KeyInfo) {
	record := c.describeRemoval(b, why, cur, next)
	if keep := c.offerToHistory(b, why, cur, record); keep {
		c.addCopy(b, cur.Key, record)
	}
}

// addCopy adds a copy of the current version of a key to the past versions.
func (c *call) addCopy(b *ompb.BucketInfo, key string, r *ompb.Removal) {
	if v := table.Keys.Get(c.tx, table.ObjectKey(b.Id, key)); v != nil {
		p := c.addRemoval(b, v, r)
		table.Past.Put(c.tx, c.index, p.row(), v)
		c.addReference(p.reference(), v.Blocks)
	}
}

// snapshotsLoseTags reports whether a change in place gives new tags to a version that a snapshot or a fork shows. The
// snapshot or fork then gets a past version with the old tags, and the version begins a new period.
func (c *call) snapshotsLoseTags(b *ompb.BucketInfo, e *edit) bool {
	retagsCurrent := isCurrent(e.old) && !maps.Equal(e.old.Meta.GetTags(), e.new.Meta.GetTags())
	return retagsCurrent && pinned(c.history(b), e.old.CurrentSince, c.index)
}

// changeCopies applies the tags, ACL and locks of a version to its copies in the history, which gets a copy each time
// the version stops being current. Otherwise a read of the past, or an undo, would grant access that has been revoked.
func (c *call) changeCopies(bucket *ompb.BucketInfo, version *ompb.KeyInfo) {
	history := c.history(bucket)
	if history.Objects == 0 || hasAlwaysBeenCurrent(version) {
		return
	}

	// The past versions of a key are sorted by when they entered the history. No copy can have entered it before the
	// version was written.
	it := table.Past.Iter(c.tx, table.VersionsKey(bucket.Id, version.Key))
	defer it.Close()
	earliestRow := table.PastKey(bucket.Id, version.Key, version.WrittenIndex, 0)
	for ok := it.Seek(earliestRow); ok; ok = it.Next() {
		past := table.Past.DecodeHead(it)
		removedAt := lastPosition(it.Key())
		if past.SameVersion(version) {
			isInSnapshot := pinned(history, past.CurrentSince, removedAt.index)
			c.updatePastCopy(it.Key(), version, isInSnapshot)
		}

		// The versions of a key take turns at being current, and each turn leaves one copy. So no copies follow once
		// the scan has reached the version's latest turn, or a turn after that.
		reachedLatestTurn := wasCurrent(past, removedAt) && past.CurrentSince >= version.CurrentSince
		if reachedLatestTurn {
			return
		}
	}
}

// hasAlwaysBeenCurrent reports whether a version is known to have been the current version of its key ever since it was
// first added to the bucket.
func hasAlwaysBeenCurrent(version *ompb.KeyInfo) bool {
	if version.ByUndo { // an undo resets AddedIndex when it puts a version back, which hides the version's earlier life
		return false
	}
	return isCurrent(version) && version.CurrentSince == version.AddedIndex
}

// updatePastCopy gives the copy of a version in a row of table.Past the present ACL, locks and tags of that version. A
// copy that is part of a snapshot keeps its tags.
func (c *call) updatePastCopy(row []byte, version *ompb.KeyInfo, isInSnapshot bool) {
	pastCopy := table.Past.Brief(c.tx, row)

	oldACLAndTags := labelsOf(pastCopy)
	if !isInSnapshot {
		pastCopy.Meta = version.Meta // contains the tags
	}
	pastCopy.Acl = version.Acl
	pastCopy.RelabelledIndex = version.RelabelledIndex
	c.addLabelChange(pastCopy, oldACLAndTags, nil /* uploadCreator */) // records who has made the change

	pastCopy.SetLocks(version.LockChanges)
	table.Past.Change(c.tx, row, pastCopy)
}

// describeRemoval returns the record for the history that says how a version is being deleted, overwritten or made
// noncurrent. replacement is the version or delete marker that takes over, or nil.
func (c *call) describeRemoval(bucket *ompb.BucketInfo, why cause, version, replacement *ompb.KeyInfo) *ompb.Removal {
	record := &ompb.Removal{
		CurrentSince: version.CurrentSince,
		AddedIndex:   version.AddedIndex,
		Size:         version.Size,
		Overwritten:  replacement != nil && !replacement.DeleteMarker,
		ByUndo:       why.undo,
		// The list of changes that users can undo omits delete markers, and what an administrator's undo has replaced.
		Unlisted: version.DeleteMarker || !why.listed,
	}
	// SentTo is the number of replication targets to which a later undo need not send this removal. Either they are
	// told now, or the removal is a lifecycle expiration, which is never replicated.
	if why.replicates || why.expires {
		record.SentTo = c.targetsOfRemoval(bucket, version)
	}
	return record
}

// offerToHistory tells the bucket's history that a version is being removed or made noncurrent, as record describes. It
// reports whether the history wants to keep the version, in which case the caller stores it there.
func (c *call) offerToHistory(bucket *ompb.BucketInfo, why cause, version *ompb.KeyInfo,
	record *ompb.Removal) (keep bool) {
	history := c.history(bucket)
	// The transaction holds on to the pointer and encodes it when it commits, so the changes below are stored too.
	c.putHistory(bucket.Id, history)

	isOrdinaryDeletion := !record.Overwritten && why.listed // not, for example, part of an administrator's undo
	if isOrdinaryDeletion {
		c.noteDeletion(history)
	}

	if pinned(history, record.CurrentSince, c.index) { // a snapshot or a fork needs the version
		return true
	}
	if !c.windowOpen(history) {
		// Without an undo window the version is lost, so the bucket can no longer be shown as it was before now.
		noteLostStates(history, c.index, c.latestNow())
		return false
	}
	if record.Erased { // an undo puts back every version that a versioned bucket has lost, however short-lived
		return true
	}
	return !c.isTooShortLivedToKeep(why, version, record)
}

// isTooShortLivedToKeep reports whether a version that is being removed, as record describes, has existed so briefly
// that the history can do without it.
func (c *call) isTooShortLivedToKeep(why cause, version *ompb.KeyInfo, record *ompb.Removal) bool {
	// Points in time are whole seconds, so none refers to a version that is written and overwritten within one second.
	// If its own writer overwrites it, it is dropped: a key that one user rewrites constantly then leaves only one
	// version per second. What an undo overwrites is kept, so that the undo can be reversed.
	if record.Overwritten {
		startOfThisSecond := c.clusterHistory().LastIndex // the raft index of the latest point in time
		overwrittenByItsWriter := version.MadeCurrentBy() == c.actor() && !why.undo
		if version.AddedIndex >= startOfThisSecond && overwrittenByItsWriter {
			return true
		}
	}

	// No reader has ever seen a version that a single raft entry adds and removes.
	return version.AddedIndex >= c.index
}

// emptyingPause is the longest pause between two of the deletions that empty a bucket.
const emptyingPause = time.Minute

// noteDeletion records where the latest series of deletions began, for UndeleteBucket.
func (c *call) noteDeletion(h *ompb.BucketHistory) {
	if c.now()-h.LastDeletionNs > int64(emptyingPause) {
		h.EmptiedIndex = c.index - 1
	}
	h.LastDeletionNs = c.now()
}

// resendRemoval queues the deletion of a past (soft-deleted) version for the bucket's replication targets. An undo asks
// for this when it finds that a target has missed the deletion.
func (c *call) resendRemoval(bucket *ompb.BucketInfo, past pastVersion) {
	version := table.Past.Head(c.tx, past.row())
	record := table.Removals.Get(c.tx, past.removalRow())
	if version == nil || record == nil { // the version has left the history since the undo was planned
		return
	}

	// A target without versioning is told only about the removal of a key's newest version. Treat the version as the
	// newest, so that such targets are included, as they are in the count below.
	const wasNewest = true
	for _, target := range c.replicatedTo(bucket) {
		c.queueRemoved(bucket, target, version, wasNewest)
	}

	// Store the number of targets that have been told, so that repeating the undo does not send the deletion again.
	targetCount := c.targetsOfRemoval(bucket, version)
	record.SentTo = targetCount
	table.Removals.Put(c.tx, past.removalRow(), record)
}

// addRemoval registers a version that is entering the bucket's history. It completes and stores the record of who
// removed the version and when, and adds the version to the history's totals. The result identifies the row of
// table.Past in which the caller must store the version itself.
func (c *call) addRemoval(bucket *ompb.BucketInfo, version *ompb.KeyInfo, record *ompb.Removal) pastVersion {
	// One raft entry can remove many versions. The ordinal, a counter within the entry, tells them apart.
	removedAt := position{index: c.index, ordinal: c.tx.Ordinal(c.index)}
	past := pastVersion{bucket: bucket.Id, key: version.Key, removed: removedAt}

	record.Key = version.Key
	record.TimeNs = c.latestNow() // the upper bound of the clock, so that the removal never looks older than it is
	record.User = c.actor()
	table.Removals.Put(c.tx, past.removalRow(), record)

	history := c.history(bucket)
	history.Objects++
	history.Bytes += version.Size
	c.putHistory(bucket.Id, history)
	return past
}
