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

// decodeTrailingPosition decodes the position that ends the row key of a past version or removal, or a past version's
// reference.
func decodeTrailingPosition(name []byte) position {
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

// wasCurrent reports whether a soft-deleted version was the current version of its key up to its removal. For a version
// that was removed while noncurrent, CurrentSince equals the raft index of the removal.
func wasCurrent(v *ompb.KeyInfo, removed position) bool { return v.CurrentSince < removed.index }

// moveToPast soft-deletes a version: it moves the version and its block references to the bucket's history. If the
// history does not need the version, moveToPast returns false and leaves its deletion to the caller. replacement is the
// version that overwrites it, or nil.
func (c *call) moveToPast(bucket *ompb.BucketInfo, why cause, version, replacement *ompb.KeyInfo) bool {
	record := c.describeSoftDeletion(bucket, why, version, replacement)
	if keep := c.offerToHistory(bucket, why, version, record); !keep {
		return false
	}

	// The history gets two rows: the record of who removed the version and when, and the version itself.
	liveTable, liveRow := rowOf(bucket, version)
	past := c.addRemoval(bucket, version, record)
	liveTable.Move(c.tx, liveRow, table.Past, past.row())
	if !isCurrent(version) {
		// Reads of the past show a version for the period from CurrentSince until its removal, which is now. A
		// noncurrent version must not show up in such reads, so give the moved row an empty period.
		version.CurrentSince = c.index
		table.Past.Change(c.tx, past.row(), version)
	}
	c.moveReferences(referenceOf(bucket, version), past.reference(), version.Blocks)
	return true
}

// describeSoftDeletion returns the history's record for a version that leaves the bucket altogether, as opposed to one
// that only becomes noncurrent. replacement is the version that overwrites it, or nil.
func (c *call) describeSoftDeletion(bucket *ompb.BucketInfo, why cause,
	version, replacement *ompb.KeyInfo) *ompb.Removal {
	record := c.describeRemoval(bucket, why, version, replacement)
	// In a versioned bucket, the history also records versions that merely become noncurrent. Erased tells an undo that
	// this version is really gone from the bucket. Without versioning that is always so, and the flag is unused.
	record.Erased = bucket.Versioning != ""
	if !isCurrent(version) {
		// The record says that the version was current from CurrentSince until now. It was not, so make that period
		// empty.
		record.CurrentSince = c.index
	}
	return record
}

// copyToPast copies the current version of a key to the history when successor makes it noncurrent. Reads of the past
// thus never depend on noncurrent versions. current need only have the fields that a listing shows.
func (c *call) copyToPast(bucket *ompb.BucketInfo, why cause, current, successor *ompb.KeyInfo) {
	record := c.describeRemoval(bucket, why, current, successor)
	if keep := c.offerToHistory(bucket, why, current, record); keep {
		c.addPastCopy(bucket, current.Key, record)
	}
}

// addPastCopy adds a copy of the current version of a key to the past versions.
func (c *call) addPastCopy(b *ompb.BucketInfo, key string, r *ompb.Removal) {
	if v := table.Keys.Get(c.tx, table.ObjectKey(b.Id, key)); v != nil {
		p := c.addRemoval(b, v, r)
		table.Past.Put(c.tx, c.index, p.row(), v)
		c.addReference(p.reference(), v.Blocks)
	}
}

// snapshotsLoseTags reports whether an edit changes the tags of a version that a snapshot or a fork shows (has pinned).
// If so, the caller must preserve a copy with the old tags. A noncurrent version already has a copy in the history.
func (c *call) snapshotsLoseTags(b *ompb.BucketInfo, e *edit) bool {
	retagsCurrent := isCurrent(e.old) && !maps.Equal(e.old.Meta.GetTags(), e.new.Meta.GetTags())
	return retagsCurrent && pinned(c.history(b), e.old.CurrentSince, c.index)
}

// updatePastCopies applies the tags, ACL and locks of a version to its copies in the history, which gets a copy each
// time the version stops being current. Otherwise a read of the past, or an undo, would grant access that has been
// revoked.
func (c *call) updatePastCopies(bucket *ompb.BucketInfo, version *ompb.KeyInfo) {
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
		removedAt := decodeTrailingPosition(it.Key())
		if past.SameVersion(version) {
			// Tags are the exception if a snapshot or a fork shows the copy. They are part of what a snapshot
			// preserves, whereas the ACL and the locks are not.
			keepTags := pinned(history, past.CurrentSince, removedAt.index)
			c.updatePastCopy(it.Key(), version, keepTags)
		}

		// Stop once the scan has reached the last period in which the version was current. No copy was made after that.
		if noLaterCopyExists(version, past, removedAt) {
			return
		}
	}
}

// noLaterCopyExists reports whether a chronological scan of a key's history has seen all copies of version. entry is
// the row that the scan has just read, which entered the history at removedAt.
//
// The history gets a copy at the end of each period in which a version was current. The last such period of version
// began at version.CurrentSince, so the scan is done when it reaches that period or a later one.
func noLaterCopyExists(version, entry *ompb.KeyInfo, removedAt position) bool {
	if !wasCurrent(entry, removedAt) {
		return false // the entry is a deleted noncurrent version, which stands for no period
	}
	return entry.CurrentSince >= version.CurrentSince
}

// hasAlwaysBeenCurrent reports whether a version is known to have been the current version of its key ever since it was
// first added to the bucket.
func hasAlwaysBeenCurrent(version *ompb.KeyInfo) bool {
	if version.ByUndo { // an undo resets AddedIndex when it puts a version back, which hides the version's earlier life
		return false
	}
	return isCurrent(version) && version.CurrentSince == version.AddedIndex
}

// updatePastCopy gives the history's copy of a version the version's present locks, ACL and, unless keepTags is set,
// tags. Otherwise an undo that restores the copy would bring back access that has since been revoked. row is the copy's
// key in table.Past.
func (c *call) updatePastCopy(row []byte, version *ompb.KeyInfo, keepTags bool) {
	pastCopy := table.Past.Brief(c.tx, row) // reads the attributes, without long lists of blocks

	oldLabels := labelsOf(pastCopy)
	if !keepTags {
		pastCopy.Meta = version.Meta // the tags are the only part of Meta that can have changed
	}
	pastCopy.Acl = version.Acl

	// Record when the labels (the ACL and the tags) have changed, and who has changed them.
	pastCopy.RelabelledIndex = version.RelabelledIndex
	pastCopy.PublishedIndex = version.PublishedIndex
	c.addLabelChange(pastCopy, oldLabels, nil /* onBehalfOf */)

	pastCopy.SetLocks(version.LockChanges)
	table.Past.Change(c.tx, row, pastCopy) // writes the attributes back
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
		// Users are shown lists of the objects that they have lost (change sets). A delete marker is no such loss.
		Unlisted: version.DeleteMarker || !why.inChangeSets,
	}

	// A later undo with --exact sends the removal to the replication targets, unless SentTo counts them all. Lifecycle
	// expirations must never be replicated, so they are recorded as sent too.
	if countsAsSent := why.replicates || why.expires; countsAsSent {
		record.SentTo = c.targetsOfRemoval(bucket, version)
	}
	return record
}

// offerToHistory tells the bucket's history that a version is being removed or made noncurrent, as record describes. It
// reports whether the history wants to keep the version, in which case the caller stores it there.
func (c *call) offerToHistory(bucket *ompb.BucketInfo, why cause, version *ompb.KeyInfo,
	record *ompb.Removal) (keep bool) {
	history := c.history(bucket)
	// Mark the history as modified. It is encoded only at commit, so this also covers the changes below.
	c.putHistory(bucket.Id, history)

	// A user may be emptying the bucket in order to delete it. To bring the bucket back, om must know when that began.
	isLossToUser := why.inChangeSets // false for an administrator's undo, for example
	if isDeletion := !record.Overwritten; isDeletion && isLossToUser {
		c.noteEmptying(history)
	}

	if pinned(history, record.CurrentSince, c.index) { // a snapshot or a fork needs the version
		return true
	}
	if !c.windowOpen(history) {
		// Without an undo window the version is lost, so the bucket can no longer be shown as it was before now.
		noteLostStates(history, c.index, c.latestNow())
		return false
	}

	// No date can refer to a version that has existed only for an instant, so omitting it leaves no gap to record.
	return !c.isTooShortLivedToKeep(why, version, record)
}

// isTooShortLivedToKeep reports whether a version that is being removed, as record describes, has existed so briefly
// that the history can do without it.
func (c *call) isTooShortLivedToKeep(why cause, version *ompb.KeyInfo, record *ompb.Removal) bool {
	// Erased is set when a bucket with versioning loses a version, instead of keeping it as noncurrent. An undo must be
	// able to put back every such version, however short its life.
	if record.Erased {
		return false
	}
	if record.Overwritten && c.isRapidRewrite(why, version) {
		return true // a key that one user rewrites constantly leaves only one version per second
	}
	addedByThisRaftEntry := version.AddedIndex >= c.index
	return addedByThisRaftEntry // then no reader has ever seen the version
}

// isRapidRewrite reports whether the sender is overwriting a version that the sender wrote within the same second. The
// history is only exact to the second, so it need not keep such a version.
func (c *call) isRapidRewrite(why cause, overwritten *ompb.KeyInfo) bool {
	if why.undo { // what an undo overwrites is needed to reverse the undo
		return false
	}
	if overwritten.MadeCurrentBy() != c.actor() { // somebody else's version is needed to undo the sender's changes
		return false
	}
	// The cluster notes the raft index at which each second begins. LastIndex is the most recent of these.
	firstIndexOfThisSecond := c.clusterHistory().LastIndex
	return overwritten.AddedIndex >= firstIndexOfThisSecond
}

// emptyingPause is the longest pause between two of the deletions that empty a bucket.
const emptyingPause = time.Minute

// noteEmptying is called for each deletion, and tracks where the latest uninterrupted series of deletions began. If the
// series empties the bucket and the bucket is then deleted, an undelete returns to history.EmptiedIndex.
func (c *call) noteEmptying(history *ompb.BucketHistory) {
	if startsNewSeries := c.now()-history.LastDeletionNs > int64(emptyingPause); startsNewSeries {
		history.EmptiedIndex = c.index - 1 // the state just before this deletion
	}
	history.LastDeletionNs = c.now()
}

// resendRemoval queues the deletion of a past (soft-deleted) version for the bucket's replication targets. An undo asks
// for this when it finds that a target has missed the deletion.
func (c *call) resendRemoval(bucket *ompb.BucketInfo, past pastVersion) {
	version := table.Past.Head(c.tx, past.row())
	record := table.Removals.Get(c.tx, past.removalRow())
	if version == nil || record == nil { // the version has left the history since the undo was planned
		return
	}

	// Some targets mirror only the newest version of each key, and are told of no other removals. Assume that this
	// version was the newest, so that no target is left out. If it was not, the sender just brings such a
	// target up to date with the key's present state.
	const wasNewest = true
	for _, target := range c.replicatedTo(bucket) {
		c.queueRemoved(bucket, target, version, wasNewest)
	}

	// Update the number of targets that have been told, so that repeating the undo does not send the deletion again.
	record.SentTo = c.targetsOfRemoval(bucket, version)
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
