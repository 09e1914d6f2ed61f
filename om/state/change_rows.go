package state

import (
	"maps"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/s3rules/notification"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Invariant: the version of a key with the highest order is in table.Keys, unless it is a delete marker; then
// table.Markers has its order. All other versions are in table.Versions, and table.VersionIDs has the order of those
// whose id does not contain it.

// writeVersions writes the rows and the references of an edit that adds, removes or replaces a version. newest is the
// newest version of the key before the edit, or nil.
func (c *call) writeVersions(b *ompb.BucketInfo, why cause, e *edit, newest *ompb.KeyInfo) {
	if e.new != nil { // first, so that the blocks that it shares with the old version are not freed
		c.addReference(referenceOf(b, e.new), e.new.Blocks)
	}
	if e.old != nil {
		c.removeVersion(b, why, e.old, e.new)
	}
	removesNewest := e.old.SameVersion(newest)
	addsNewest := orderOf(newest).older(orderOf(e.new))
	newestChanges := removesNewest || addsNewest
	newestRemains := newest != nil && !removesNewest
	// The version that was the newest loses that role: a delete marker loses its row in table.Markers, and an object
	// that stays becomes noncurrent.
	switch {
	case newest.GetDeleteMarker() && newestChanges:
		table.Markers.Delete(c.tx, table.ObjectKey(b.Id, newest.Key))
	case newestRemains && addsNewest:
		c.demote(b, why, newest, e.new)
	}
	if e.new != nil {
		c.storeVersion(b, e.new, addsNewest)
	}
	uncoversOlder := removesNewest && !addsNewest
	if uncoversOlder && b.Versioning != "" {
		c.promote(b, why, c.nextOlder(b, newest))
	}
}

// storeVersion writes the rows of a version that is being added to its key.
func (c *call) storeVersion(b *ompb.BucketInfo, v *ompb.KeyInfo, newest bool) {
	v.Latest = newest
	rows, row := rowOf(b, v)
	rows.Put(c.tx, c.index, row, v)
	if !isCurrent(v) {
		c.indexVersionID(b, v)
	}
	if newest && v.DeleteMarker {
		table.Markers.Put(c.tx, table.ObjectKey(b.Id, v.Key), orderOf(v).bytes())
	}
}

// removeVersion removes the row of a version, which may become a past version. next replaces it, and may be nil.
func (c *call) removeVersion(b *ompb.BucketInfo, why cause, v, next *ompb.KeyInfo) {
	if !isCurrent(v) {
		c.unindexVersionID(b, v)
	}
	// A discarded version has no content any more, so the history does not keep it.
	movedToPast := !why.discards && c.moveToPast(b, why, v, next)
	if !movedToPast {
		rows, row := rowOf(b, v)
		c.freeLayout(rows.Detach(c.tx, row))
		c.removeReference(referenceOf(b, v), v.Blocks, nil)
	}
}

// demote makes the current version a noncurrent one, because next is newer. cur may be only a head.
func (c *call) demote(b *ompb.BucketInfo, why cause, cur, next *ompb.KeyInfo) {
	c.copyToPast(b, why, cur, next)
	table.Keys.Move(c.tx, table.ObjectKey(b.Id, cur.Key), table.Versions, versionRow(b, cur.Key, orderOf(cur)))
	c.indexVersionID(b, cur)
}

// promote makes a version in table.Versions the newest of its key. v is its head, or nil if no version is left.
func (c *call) promote(b *ompb.BucketInfo, why cause, v *ompb.KeyInfo) {
	if v == nil {
		return
	}
	row := table.ObjectKey(b.Id, v.Key)
	// A delete marker stays in table.Versions, and table.Markers points to it. An object moves to table.Keys.
	if v.DeleteMarker {
		table.Markers.Put(c.tx, row, orderOf(v).bytes())
		return
	}
	c.unindexVersionID(b, v)
	table.Versions.Move(c.tx, versionRow(b, v.Key, orderOf(v)), table.Keys, row)
	v = table.Keys.Brief(c.tx, row)
	if v == nil { // after a storage error
		return
	}
	// An empty AddedBy means "the writer". beginPeriod makes the caller the writer, so save the author first.
	v.AddedBy = v.Author()
	c.beginPeriod(why, v)
	table.Keys.Change(c.tx, row, v)
	if why.undo {
		c.emit(b, notification.CreatedCopy, v)
	}
}

// indexVersionID lets findExactly find a version in table.Versions by its id.
func (c *call) indexVersionID(b *ompb.BucketInfo, v *ompb.KeyInfo) {
	if _, own := parseVersionID(v.VersionId); !own {
		table.VersionIDs.Put(c.tx, table.VersionIDKey(b.Id, v.Key, versionName(v)), orderOf(v).bytes())
	}
}

// reindex rewrites the index rows that point to a version in table.Versions.
func (c *call) reindex(b *ompb.BucketInfo, v *ompb.KeyInfo) {
	c.indexVersionID(b, v)
	it := table.Versions.Iter(c.tx, table.VersionsKey(b.Id, v.Key))
	defer it.Close()
	row := table.ObjectKey(b.Id, v.Key)
	// table.Markers points only to a delete marker that is the newest version of its key.
	if !v.DeleteMarker || table.Keys.Has(c.tx, row) {
		return
	}
	isNewest := it.Seek(nil) && table.Versions.DecodeHead(it).SameVersion(v)
	if isNewest {
		table.Markers.Put(c.tx, row, orderOf(v).bytes())
	}
}

func (c *call) unindexVersionID(b *ompb.BucketInfo, v *ompb.KeyInfo) {
	if _, own := parseVersionID(v.VersionId); !own {
		table.VersionIDs.Delete(c.tx, table.VersionIDKey(b.Id, v.Key, versionName(v)))
	}
}

// writeInPlace stores a change to an existing version: new tags, a new ACL or lock, a restored id, or an append.
func (c *call) writeInPlace(b *ompb.BucketInfo, e *edit) {
	rows, row := rowOf(b, e.old)
	if e.appended != nil {
		// An append makes new content. Conditions recognize content by its Generation, and undos by its Origin, so both
		// must change.
		e.new.Generation = c.index
		e.new.Origin = c.nextIDs("version", 1)
		c.addReference(referenceOf(b, e.new), e.appended.Blocks)
		rows.Extend(c.tx, c.index, row, e.new, e.appended)
		return
	}
	if !proto.Equal(e.old.Acl, e.new.Acl) || !maps.Equal(e.old.Meta.GetTags(), e.new.Meta.GetTags()) {
		e.new.RelabelledIndex = c.index // lets an undo warn, because it reverts neither tags nor ACLs
	}
	// A snapshot must keep showing the old tags. So the history gets a copy with those, and the version with the new
	// tags counts as current only from now on.
	if c.snapshotsLoseTags(b, e) {
		c.addCopy(b, e.key(), &ompb.Removal{CurrentSince: e.old.CurrentSince, Retagged: true})
		e.new.CurrentSince = c.index
	}
	// Only noncurrent versions are in the index of ids.
	if e.old.VersionId != e.new.VersionId && !isCurrent(e.old) {
		c.unindexVersionID(b, e.old)
		c.indexVersionID(b, e.new)
	}
	rows.Change(c.tx, row, e.new)
	c.changeCopies(b, e.new)
}
