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

// moveToPast moves a removed version and its block references to the history, and reports whether the history has kept
// the version. next is the version that replaces v, or nil.
func (c *call) moveToPast(b *ompb.BucketInfo, why cause, v, next *ompb.KeyInfo) bool {
	// Erased means that a bucket with versioning loses the version for good.
	r := &ompb.Removal{CurrentSince: v.CurrentSince, Erased: b.Versioning != ""}
	if !isCurrent(v) {
		// Reads of the past show a version from CurrentSince until its removal. They must not show a noncurrent
		// version, so it gets an empty period, both here and in its own row below.
		r.CurrentSince = c.index
	}
	if !c.becomesPast(b, why, v, next, r) {
		return false
	}
	rows, row := rowOf(b, v)
	p := c.addRemoval(b, v, r)
	rows.Move(c.tx, row, table.Past, p.row())
	if !isCurrent(v) {
		v.CurrentSince = r.CurrentSince
		table.Past.Change(c.tx, p.row(), v)
	}
	c.moveReferences(referenceOf(b, v), p.reference(), v.Blocks)
	return true
}

// copyToPast copies the current version to the history when next makes it noncurrent, so that the past states of a
// bucket never depend on its noncurrent versions. cur may be only a head.
func (c *call) copyToPast(b *ompb.BucketInfo, why cause, cur, next *ompb.KeyInfo) {
	r := &ompb.Removal{CurrentSince: cur.CurrentSince}
	if c.becomesPast(b, why, cur, next, r) {
		c.addCopy(b, cur.Key, r)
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

// changeCopies applies the tags, ACL and locks of v to its copies in the history. Otherwise a read of the past, or an
// undo, would grant access that has been revoked. Copies that a snapshot shows keep their tags.
func (c *call) changeCopies(b *ompb.BucketInfo, v *ompb.KeyInfo) {
	h := c.history(b)
	// The history gets a copy when a version stops being current. So a version that has been current ever since it was
	// added has no copies, and the search can be skipped.
	inFirstPeriod := v.CurrentSince == v.AddedIndex && !v.ByUndo
	neverCopied := isCurrent(v) && inFirstPeriod
	if h.Objects == 0 || neverCopied {
		return
	}
	it := table.Past.Iter(c.tx, table.VersionsKey(b.Id, v.Key))
	defer it.Close()
	// Past versions are sorted by their removal, and no copy of v was removed before v was written.
	for ok := it.Seek(table.PastKey(b.Id, v.Key, v.WrittenIndex, 0)); ok; ok = it.Next() {
		head := table.Past.DecodeHead(it)
		removed := lastPosition(it.Key())
		if head.SameVersion(v) {
			pastCopy := table.Past.Brief(c.tx, it.Key())
			before := labelsOf(pastCopy)
			if !pinned(h, head.CurrentSince, removed.index) {
				pastCopy.Meta = v.Meta
			}
			pastCopy.Acl = v.Acl
			pastCopy.RelabelledIndex = v.RelabelledIndex
			c.addLabelChange(pastCopy, before, nil)
			pastCopy.SetLocks(v.LockChanges)
			table.Past.Change(c.tx, it.Key(), pastCopy)
		}
		if wasCurrent(head, removed) && head.CurrentSince >= v.CurrentSince {
			return // this period is v's last one or a later one, so no copy of v follows
		}
	}
}

// becomesPast decides whether the history keeps v, which is being removed or made noncurrent. next is the version that
// replaces v, or nil. The function also fills in the removal r, and notes the change in the bucket's history.
func (c *call) becomesPast(b *ompb.BucketInfo, why cause, v, next *ompb.KeyInfo, r *ompb.Removal) bool {
	r.Size = v.Size
	r.AddedIndex = v.AddedIndex
	r.Overwritten = next != nil && !next.DeleteMarker
	// The list of change sets shows neither removed delete markers nor what an administrator's undo has replaced.
	r.Unlisted = v.DeleteMarker || !why.listed
	r.ByUndo = why.undo
	// SentTo counts the targets of replication that are told of the removal, or need not be, as after an expiration.
	if why.replicates || why.expires {
		r.SentTo = c.targetsOfRemoval(b, v)
	}
	h := c.history(b)
	c.putHistory(b.Id, h) // h is written at the commit, with the changes below
	if !r.Overwritten && why.listed {
		c.noteDeletion(h)
	}
	switch {
	case pinned(h, r.CurrentSince, c.index): // a snapshot or a fork shows v
		return true
	case !c.windowOpen(h):
		// Without an undo window, v is gone, and so the earlier states are incomplete.
		noteLostStates(h, c.index, c.latestNow())
		return false
	case r.Erased: // a bucket with versioning loses v, which an undo puts back however briefly it existed
		return true
	}
	// A version that is written and replaced within one second cannot be addressed by time, and need not be kept. A key
	// that one user rewrites constantly therefore leaves one past version per second.
	// LastIndex is the first raft entry of the present second.
	withinSecond := r.Overwritten && v.AddedIndex >= c.clusterHistory().LastIndex
	byItsWriter := v.MadeCurrentBy() == c.actor() && !why.undo
	if withinSecond && byItsWriter {
		return false
	}
	return v.AddedIndex < c.index // no state shows a version that one raft entry adds and removes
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

// resendRemoval tells the targets of replication that a past version was removed.
func (c *call) resendRemoval(b *ompb.BucketInfo, p pastVersion) {
	v := table.Past.Head(c.tx, p.row())
	r := table.Removals.Get(c.tx, p.removalRow())
	if v == nil || r == nil {
		return
	}
	const wasNewest = true
	for _, t := range c.replicatedTo(b) {
		c.queueRemoved(b, t, v, wasNewest)
	}
	// Record how many targets know of the removal now, so that the next undo does not send it again.
	r.SentTo = c.targetsOfRemoval(b, v)
	table.Removals.Put(c.tx, p.removalRow(), r)
}

// addRemoval stores the removal of a new past version, and counts it.
func (c *call) addRemoval(b *ompb.BucketInfo, v *ompb.KeyInfo, r *ompb.Removal) pastVersion {
	p := pastVersion{b.Id, v.Key, position{c.index, c.tx.Ordinal(c.index)}}
	r.Key = v.Key
	r.TimeNs = c.latestNow()
	r.User = c.actor()
	table.Removals.Put(c.tx, p.removalRow(), r)
	h := c.history(b)
	h.Objects++
	h.Bytes += v.Size
	c.putHistory(b.Id, h)
	return p
}
