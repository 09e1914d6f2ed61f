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

// writeVersions writes the rows and the block references for an edit that adds, removes or replaces a version. newest
// is the newest version of the key before the edit, or nil.
func (c *call) writeVersions(bucket *ompb.BucketInfo, why cause, edit *edit, newest *ompb.KeyInfo) {
	// Add the new references first, so that blocks which both versions share are not freed.
	if edit.new != nil {
		c.addReference(referenceOf(bucket, edit.new), edit.new.Blocks)
	}
	if edit.old != nil {
		c.removeVersion(bucket, why, edit.old, edit.new)
	}

	// The newest version of a key has a special role. An object is stored as the key's current version, and a delete
	// marker is listed in an index. If another version gets on top, the former newest version must give up that role.
	newestWasRemoved := edit.old.SameVersion(newest) // false if either is nil
	switch {
	case edit.addsVersionAbove(newest): // as in an ordinary PUT
		c.unindexNewestMarker(bucket, newest)
		if isCurrent(newest) && !newestWasRemoved {
			c.demote(bucket, why, newest, edit.new) // the previous object stays, as a noncurrent version
		}
		c.storeVersion(bucket, edit.new, true /* isNewest */)

	case newestWasRemoved: // the next older version moves up
		c.unindexNewestMarker(bucket, newest)
		if edit.new != nil { // a replacement with an earlier date joins the older versions first
			c.storeVersion(bucket, edit.new, false /* isNewest */)
		}
		if mayHaveOlderVersions := bucket.Versioning != ""; mayHaveOlderVersions {
			c.promote(bucket, why, c.nextOlder(bucket, newest))
		}

	case edit.new != nil: // the newest version stays on top
		c.storeVersion(bucket, edit.new, false /* isNewest */)
	}
}

// addsVersionAbove reports whether the edit adds a version that is newer than other. Any version is newer than nil.
func (e *edit) addsVersionAbove(other *ompb.KeyInfo) bool {
	return orderOf(other).older(orderOf(e.new))
}

// unindexNewestMarker updates table.Markers, the index of the keys whose newest version is a delete marker, when a
// version stops being the newest of its key. It does nothing if that version is nil or an ordinary object.
func (c *call) unindexNewestMarker(bucket *ompb.BucketInfo, formerNewest *ompb.KeyInfo) {
	if formerNewest.GetDeleteMarker() {
		table.Markers.Delete(c.tx, table.ObjectKey(bucket.Id, formerNewest.Key))
	}
}

// storeVersion writes the rows of a version that is being added to its key. The newest version is the key's current
// object and goes to table.Keys, unless it is a delete marker. Everything else goes to table.Versions.
func (c *call) storeVersion(bucket *ompb.BucketInfo, version *ompb.KeyInfo, isNewest bool) {
	version.Latest = isNewest // rowOf chooses the table by this field
	versionTable, row := rowOf(bucket, version)
	versionTable.Put(c.tx, c.index, row, version)
	if isNewest && !version.DeleteMarker {
		return // the current object is found by its key alone
	}

	// table.Versions is keyed by sort order. Other lookups need an index: by version id, and for the delete marker that
	// hides a key.
	c.indexVersionID(bucket, version)
	if isNewest {
		table.Markers.Put(c.tx, table.ObjectKey(bucket.Id, version.Key), orderOf(version).bytes())
	}
}

// removeVersion takes a version out of a bucket. The version moves to the bucket's history if an undo or a snapshot may
// need it, and is otherwise deleted for good. replacement is the version that overwrites it, or nil.
func (c *call) removeVersion(bucket *ompb.BucketInfo, why cause, version, replacement *ompb.KeyInfo) {
	if !isCurrent(version) { // the current version is found by its key, and is not in the index of ids
		c.unindexVersionID(bucket, version)
	}

	if !why.dataIsGone { // a version without its data is of no use to the history
		if moved := c.moveToPast(bucket, why, version, replacement); moved {
			return
		}
	}

	c.deleteVersionRow(bucket, version)
	c.removeReference(referenceOf(bucket, version), version.Blocks, nil /* blocks to keep */) // frees unshared blocks
}

// deleteVersionRow deletes the row of a version. A large version also has a layout: extra rows that list its blocks.
// Running downloads may still be reading those, so they are handed to freeLayout, which defers their deletion.
func (c *call) deleteVersionRow(bucket *ompb.BucketInfo, version *ompb.KeyInfo) {
	versionTable, row := rowOf(bucket, version)
	layout := versionTable.Detach(c.tx, row) // deletes the row, but not the layout
	c.freeLayout(layout)
}

// demote makes the current version of a key noncurrent, because successor is being added on top of it. current need
// only have the fields that a listing shows.
func (c *call) demote(bucket *ompb.BucketInfo, why cause, current, successor *ompb.KeyInfo) {
	c.copyToPast(bucket, why, current, successor) // so that the bucket can still be read as it was before

	currentRow := table.ObjectKey(bucket.Id, current.Key)
	noncurrentRow := versionRow(bucket, current.Key, orderOf(current))
	table.Keys.Move(c.tx, currentRow, table.Versions, noncurrentRow)
	c.indexVersionID(bucket, current)
}

// promote makes an older version the newest of its key, after the version above it was removed. successor is nil if the
// key has no version left.
func (c *call) promote(bucket *ompb.BucketInfo, why cause, successor *ompb.KeyInfo) {
	if successor == nil {
		return
	}
	if successor.DeleteMarker {
		// The key now has no current object. Record which marker hides the key.
		table.Markers.Put(c.tx, table.ObjectKey(bucket.Id, successor.Key), orderOf(successor).bytes())
		return
	}
	c.moveToCurrentTable(bucket, why, successor)
}

// moveToCurrentTable makes a noncurrent version current, by moving it from table.Versions to table.Keys.
func (c *call) moveToCurrentTable(bucket *ompb.BucketInfo, why cause, version *ompb.KeyInfo) {
	currentRow := table.ObjectKey(bucket.Id, version.Key)
	c.unindexVersionID(bucket, version) // only noncurrent versions are indexed by id
	table.Versions.Move(c.tx, versionRow(bucket, version.Key, orderOf(version)), table.Keys, currentRow)

	// Record who has made the version current, and when. Read the row again for that: the parameter version is only
	// partly decoded, so writing it back would lose fields.
	stored := table.Keys.Brief(c.tx, currentRow)
	if stored == nil { // a storage error, which fails the transaction
		return
	}
	c.markCurrentAgain(why, stored)
	table.Keys.Change(c.tx, currentRow, stored)

	if why.undo { // an undo announces each object that it brings back
		c.emit(bucket, notification.CreatedCopy, stored)
	}
}

// indexVersionID lets a noncurrent version be found by its id. The index maps the id to the sort order under which the
// version is stored. Ids that om has generated encode that order, and so need no entry.
func (c *call) indexVersionID(bucket *ompb.BucketInfo, version *ompb.KeyInfo) {
	if _, encodesOrder := parseVersionID(version.VersionId); !encodesOrder {
		row := table.VersionIDKey(bucket.Id, version.Key, versionName(version))
		table.VersionIDs.Put(c.tx, row, orderOf(version).bytes())
	}
}

// reindex repairs the index rows that point to a version in table.Versions: the row for its id, and the row in
// table.Markers if it is a delete marker and the newest version of its key.
func (c *call) reindex(bucket *ompb.BucketInfo, version *ompb.KeyInfo) {
	c.indexVersionID(bucket, version)
	if !version.DeleteMarker {
		return
	}

	row := table.ObjectKey(bucket.Id, version.Key)
	if table.Keys.Has(c.tx, row) {
		return // the key has a current object, which is newer than everything in table.Versions
	}
	newestFirst := table.Versions.Iter(c.tx, table.VersionsKey(bucket.Id, version.Key))
	defer newestFirst.Close()
	isNewest := newestFirst.Seek(nil) && table.Versions.DecodeHead(newestFirst).SameVersion(version)
	if isNewest {
		table.Markers.Put(c.tx, row, orderOf(version).bytes())
	}
}

// unindexVersionID removes a version from the index that maps ids to sort orders. An id that encodes its own sort order
// was never indexed.
func (c *call) unindexVersionID(bucket *ompb.BucketInfo, version *ompb.KeyInfo) {
	if _, encodesOrder := parseVersionID(version.VersionId); !encodesOrder {
		table.VersionIDs.Delete(c.tx, table.VersionIDKey(bucket.Id, version.Key, versionName(version)))
	}
}

// writeInPlace stores an edit that modifies an existing version instead of replacing it.
func (c *call) writeInPlace(bucket *ompb.BucketInfo, edit *edit) {
	if edit.appended != nil {
		c.writeAppend(bucket, edit)
	} else {
		c.writeAttributes(bucket, edit)
	}
}

// writeAppend stores an edit that appends blocks and parts to a version.
func (c *call) writeAppend(bucket *ompb.BucketInfo, edit *edit) {
	versionTable, row := rowOf(bucket, edit.old)

	// Conditional requests detect changed content by its Generation, and undos by its Origin. Renew both.
	edit.new.Generation = c.index
	edit.new.Origin = c.nextIDs("version", 1) // origins share a counter with the serial numbers of versions

	c.addReference(referenceOf(bucket, edit.new), edit.appended.Blocks) // keeps the new blocks from being freed
	versionTable.Extend(c.tx, c.index, row, edit.new, edit.appended)
}

// writeAttributes stores an edit that changes a version's tags, ACL, locks or id, but not its content.
func (c *call) writeAttributes(bucket *ompb.BucketInfo, edit *edit) {
	versionTable, row := rowOf(bucket, edit.old)

	// An undo reverts neither ACLs nor tags. Record when they changed, so that it can warn the user.
	if !proto.Equal(edit.old.Acl, edit.new.Acl) || !maps.Equal(edit.old.Meta.GetTags(), edit.new.Meta.GetTags()) {
		edit.new.RelabelledIndex = c.index
		c.notePublication(edit)
	}

	// A snapshot must keep showing the old tags. So record the change like an overwrite: a copy with the old tags
	// enters the history as removed now, and the retagged version counts as current from now on.
	if c.snapshotsLoseTags(bucket, edit) {
		c.addPastCopy(bucket, edit.key(), &ompb.Removal{CurrentSince: edit.old.CurrentSince, Retagged: true})
		edit.new.CurrentSince = c.index
	}

	// Only noncurrent versions are in the index of ids.
	if edit.old.VersionId != edit.new.VersionId && !isCurrent(edit.old) {
		c.unindexVersionID(bucket, edit.old)
		c.indexVersionID(bucket, edit.new)
	}
	versionTable.Change(c.tx, row, edit.new)

	// Update the version's copies in the history too, so that a read of the past cannot grant access that was revoked.
	// Copies that a snapshot shows, like the one made above, keep their tags.
	c.updatePastCopies(bucket, edit.new)
}
