package state

import (
	"cmp"
	"time"

	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// pastVersion names a past version by the position of its removal.
type pastVersion struct {
	bucket  uint64
	key     string
	removed position
}

func (p pastVersion) row() []byte {
	return table.PastKey(p.bucket, p.key, p.removed.generation, p.removed.ordinal)
}

func (p pastVersion) removalRow() []byte {
	return table.RemovalKey(p.bucket, p.removed.generation, p.removed.ordinal)
}

func (p pastVersion) reference() reference {
	return append(reference{pastReferenceKind}, p.removalRow()...)
}

// lastPosition returns the position at the end of the name of a past version, a removal or its reference.
func lastPosition(name []byte) position { return decodePosition(name[len(name)-positionSize:]) }

// currentSince returns the raft index at which a version became the current one.
func currentSince(v *ompb.KeyInfo) uint64 { return cmp.Or(v.CurrentSince, v.Generation) }

// wasCurrent reports whether some state shows a past version. The periods of those of a key do not overlap.
func wasCurrent(v *ompb.KeyInfo, removed position) bool { return currentSince(v) < removed.generation }

// writtenIndex returns the raft index at which the first bytes of a version were written. Neither an append nor
// becoming current again changes it.
func writtenIndex(v *ompb.KeyInfo) uint64 {
	return cmp.Or(v.GetWrittenIndex(), min(cmp.Or(v.GetCurrentSince(), present), v.GetGeneration()))
}

// tenant tells apart the versions of a key that have had the same position. A copy from another store can get that of a
// removed version, because its writer chooses its date.
type tenant struct {
	position
	since uint64 // raft index; before AgeLevel, always that of the position
}

func tenantOf(v *ompb.KeyInfo) tenant {
	return tenant{positionOf(v), max(writtenIndex(v), v.Generation)}
}

// keepAge makes v as old as the version whose place it takes with the same bytes. Otherwise a harmless change, such as
// that of a file's mode, would take the protection of an old object away.
func (c *call) keepAge(v, original *ompb.KeyInfo) {
	if FeatureLevel(c.tx) >= UndoLevel {
		v.WrittenIndex = writtenIndex(original)
	}
}

// holdAge records the age of v before its generation or its CurrentSince changes, from which the age follows otherwise.
func (c *call) holdAge(v *ompb.KeyInfo) {
	if FeatureLevel(c.tx) >= AgeLevel {
		v.WrittenIndex = writtenIndex(v)
	}
}

// setWriter records that the actor of this request has made v what it is.
func (c *call) setWriter(v *ompb.KeyInfo) {
	v.Writer = ""
	if c.actor() != v.Owner && c.clusterHistory() != nil {
		v.Writer = c.actor()
	}
}

// writer returns the actor that wrote a version.
func writer(v *ompb.KeyInfo) string { return cmp.Or(v.Writer, v.Owner) }

// setCurrentSince records in a row that its version is current from this entry on.
func (c *call) setCurrentSince(rows table.KeyTable, row []byte) {
	if v := rows.Brief(c.tx, row); v != nil {
		c.holdAge(v)
		v.CurrentSince = c.index
		rows.Change(c.tx, row, v)
	}
}

// moveToPast moves a version that is removed to the past versions, with its blocks, and reports whether
// it has done so. find must have returned v. next replaces it, and may be nil.
func (c *call) moveToPast(b *ompb.BucketInfo, v, next *ompb.KeyInfo) bool {
	r := &ompb.Removal{CurrentSince: currentSince(v), Erased: b.Versioning != ""}
	if !isCurrent(v) {
		r.CurrentSince = c.index // so no state shows this row
	}
	if !c.becomesPast(b, v, next, r) {
		return false
	}
	rows, row := rowOf(b, v)
	p := c.addRemoval(b, v, r)
	rows.Move(c.tx, row, table.Past, p.row())
	if !isCurrent(v) {
		c.setCurrentSince(table.Past, p.row())
	}
	c.moveReferences(referenceOf(b, v), p.reference(), v.Blocks, next.GetBlocks())
	return true
}

// copyToPast adds a copy of the current version, which next makes a noncurrent one, to the past versions.
// So the states of a bucket never depend on its noncurrent versions. cur may be only a head.
func (c *call) copyToPast(b *ompb.BucketInfo, cur, next *ompb.KeyInfo) {
	r := &ompb.Removal{CurrentSince: currentSince(cur)}
	if c.becomesPast(b, cur, next, r) {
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

// changeCopies gives the past versions that are copies of v its tags, ACL and locks. Otherwise the past, and an
// undo, would grant what has been revoked. Snapshots keep their tags.
func (c *call) changeCopies(b *ompb.BucketInfo, v *ompb.KeyInfo) {
	it := table.Past.Iter(c.tx, table.VersionsKey(b.Id, v.Key))
	defer it.Close()
	for ok := it.Seek(table.PastKey(b.Id, v.Key, v.Generation, 0)); ok; ok = it.Next() {
		head := table.Past.DecodeHead(it)
		if tenantOf(head) == tenantOf(v) {
			p := table.Past.Brief(c.tx, it.Key())
			if !pinned(c.history(b), currentSince(head), lastPosition(it.Key()).generation) ||
				FeatureLevel(c.tx) < GuardLevel {
				p.Meta = v.Meta
			}
			p.Acl = v.Acl
			p.Retention, p.LegalHold, p.LegalHoldOff = v.Retention, v.LegalHold, v.LegalHoldOff
			table.Past.Change(c.tx, it.Key(), p)
		}
		if wasCurrent(head, lastPosition(it.Key())) && currentSince(head) >= currentSince(v) {
			return // v has not been current since
		}
	}
}

// becomesPast notes a removal in the history of the bucket, and reports whether v becomes a past version.
func (c *call) becomesPast(b *ompb.BucketInfo, v, next *ompb.KeyInfo, r *ompb.Removal) bool {
	all := c.clusterHistory()
	if all == nil {
		return false
	}
	h, overwritten := c.history(b), next != nil && !next.DeleteMarker
	c.putHistory(b.Id, h)
	c.noteEmptying(b, h, overwritten)
	if FeatureLevel(c.tx) >= UndoLevel {
		r.Size, r.Overwritten = v.Size, overwritten
		r.Unlisted = v.DeleteMarker || c.req.GetRestoreKeys().GetByAdministrator()
	}
	// New tags and the removal of a newer version begin a new period of v, but it is no new version.
	if first := positionThen(v, 0).generation; first < r.CurrentSince && isCurrent(v) &&
		c.req.GetRestoreKeys() == nil && FeatureLevel(c.tx) >= AgeLevel {
		r.Created = first
	}
	switch {
	case pinned(h, r.CurrentSince, c.index):
		return true
	case !c.windowOpen(h):
		loseStates(h, c.index, c.latest())
		return false
	case r.Erased:
		return true
	}
	// No time names a version that was written in this second. So a key that one user rewrites all the
	// time leaves one past version a second.
	rewritten := overwritten && r.Since() >= all.LastIndex && writer(v) == c.actor() &&
		c.req.GetRestoreKeys() == nil
	return !rewritten && r.Since() < c.index
}

// emptyingPause is the longest pause between two of the deletions that empty a bucket.
const emptyingPause = time.Minute

// noteEmptying records where the latest series of deletions began, for UndeleteBucket. With versioning, an overwrite
// ends the series, because an undo does not put back the versions that were written after its moment.
func (c *call) noteEmptying(b *ompb.BucketInfo, h *ompb.BucketHistory, overwritten bool) {
	if overwritten {
		if b.Versioning != "" {
			h.LastDeletionNs = 0
		}
		return
	}
	if c.now()-h.LastDeletionNs > int64(emptyingPause) {
		h.EmptiedIndex, h.EmptiedNs = c.index-1, c.now()
	}
	h.LastDeletionNs = c.now()
}

// addRemoval stores the removal of a new past version, and counts it.
func (c *call) addRemoval(b *ompb.BucketInfo, v *ompb.KeyInfo, r *ompb.Removal) pastVersion {
	p := pastVersion{b.Id, v.Key, position{c.index, c.tx.Ordinal(c.index)}}
	r.Key, r.TimeNs, r.User = v.Key, c.latest(), c.actor()
	table.Removals.Put(c.tx, p.removalRow(), r)
	h := c.history(b)
	h.Objects, h.Bytes = h.Objects+1, h.Bytes+v.Size
	c.putHistory(b.Id, h)
	return p
}
