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

	// The newest version of a key is stored differently from the others, so a version that loses this role needs an
	// update.
	removesNewest := edit.old.SameVersion(newest)          // false if either is nil
	addsNewest := orderOf(newest).older(orderOf(edit.new)) // nil counts as older than any version
	if removesNewest || addsNewest {
		if newest.GetDeleteMarker() {
			table.Markers.Delete(c.tx, table.ObjectKey(bucket.Id, newest.Key))
		} else if newest != nil && !removesNewest {
			c.demote(bucket, why, newest, edit.new) // the object stays as a noncurrent version
		}
	}

	// The role passes to the new version, or else to the next older one.
	if edit.new != nil {
		c.storeVersion(bucket, edit.new, addsNewest)
	}
	uncoversOlder := removesNewest && !addsNewest
	if uncoversOlder && bucket.Versioning != "" {
		c.promote(bucket, why, c.nextOlder(bucket, newest))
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

	// A large version lists its blocks in extra rows, its layout. Detach deletes only the main row, because running
	// downloads may still read the layout, which is therefore freed separately.
	versionTable, row := rowOf(bucket, version)
	layout := versionTable.Detach(c.tx, row)
	c.freeLayout(layout)
	c.removeReference(referenceOf(bucket, version), version.Blocks, nil /* keep */)
}

// demote makes the current version a noncurrent one, because next is newer. cur may be only a head.
func (c *call) demote(b *ompb.BucketInfo, why cause, cur, next *ompb.KeyInfo) {
	c.copyToPast(b, why, cur, next)
	table.Keys.Move(c.tx, table.ObjectKey(b.Id, cur.Key), table.Versions, versionRow(b, cur.Key, orderOf(cur)))
	c.indexVersionID(b, cur)
}

// promote makes an older version the newest of its key, after the version above it was removed. successor is nil if the
// key has no version left.
func (c *call) promote(bucket *ompb.BucketInfo, why cause, successor *ompb.KeyInfo) {
	if successor == nil {
		return
	}
	row := table.ObjectKey(bucket.Id, successor.Key)

	// A delete marker stays in table.Versions, and table.Markers points to it.
	if successor.DeleteMarker {
		table.Markers.Put(c.tx, row, orderOf(successor).bytes())
		return
	}

	// An object moves to table.Keys, where it is found without the index of ids.
	c.unindexVersionID(bucket, successor)
	table.Versions.Move(c.tx, versionRow(bucket, successor.Key, orderOf(successor)), table.Keys, row)

	// The caller has decoded only some fields of successor, so read all attributes before rewriting the row.
	current := table.Keys.Brief(c.tx, row)
	if current == nil { // after a storage error
		return
	}
	c.markCurrentAgain(why, current)
	table.Keys.Change(c.tx, row, current)
	if why.undo { // an undo announces each object that it brings back
		c.emit(bucket, notification.CreatedCopy, current)
	}
}

// indexVersionID lets findExactly find a version in table.Versions by its id.
func (c *call) indexVersionID(b *ompb.BucketInfo, v *ompb.KeyInfo) {
	if _, own := parseVersionID(v.VersionId); !own {
		table.VersionIDs.Put(c.tx, table.VersionIDKey(b.Id, v.Key, versionName(v)), orderOf(v).bytes())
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

func (c *call) unindexVersionID(b *ompb.BucketInfo, v *ompb.KeyInfo) {
	if _, own := parseVersionID(v.VersionId); !own {
		table.VersionIDs.Delete(c.tx, table.VersionIDKey(b.Id, v.Key, versionName(v)))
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

	// The content changes. Conditional requests detect that by the Generation, and undos by the Origin, so both get new
	// values.
	edit.new.Generation = c.index
	edit.new.Origin = c.nextIDs("version", 1)

	c.addReference(referenceOf(bucket, edit.new), edit.appended.Blocks)
	versionTable.Extend(c.tx, c.index, row, edit.new, edit.appended)
}

// writeAttributes stores an edit that changes a version's tags, ACL, locks or id, but not its content.
func (c *call) writeAttributes(bucket *ompb.BucketInfo, edit *edit) {
	versionTable, row := rowOf(bucket, edit.old)

	// An undo reverts neither ACLs nor tags. Record when they changed, so that it can warn the user.
	if !proto.Equal(edit.old.Acl, edit.new.Acl) || !maps.Equal(edit.old.Meta.GetTags(), edit.new.Meta.GetTags()) {
		edit.new.RelabelledIndex = c.index
	}

	// A snapshot must keep showing the old tags. So the history records the change like an overwrite: a copy with the
	// old tags is removed now, and the version with the new tags is current from now on.
	if c.snapshotsLoseTags(bucket, edit) {
		c.addCopy(bucket, edit.key(), &ompb.Removal{CurrentSince: edit.old.CurrentSince, Retagged: true})
		edit.new.CurrentSince = c.index
	}

	// Only noncurrent versions are in the index of ids.
	if edit.old.VersionId != edit.new.VersionId && !isCurrent(edit.old) {
		c.unindexVersionID(bucket, edit.old)
		c.indexVersionID(bucket, edit.new)
	}
	versionTable.Change(c.tx, row, edit.new)

	// Update the version's copies in the history too, so that a read of the past cannot grant access that was revoked.
	c.changeCopies(bucket, edit.new)
}
