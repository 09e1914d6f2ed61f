package state

import (
	"cmp"

	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// previous holds the versions that a write affects.
type previous struct {
	cur      *ompb.KeyInfo // the current version; nil: none, or deleted by a marker
	replaced *ompb.KeyInfo // the version that the write replaces: the null version, unless the bucket keeps it
	imported *imported     // set if the new version is a copy from another store
}

// freed returns what the write frees.
func (p previous) freed() amount {
	if p.imported != nil {
		return sizeOf(p.imported.old)
	}
	return sizeOf(p.replaced)
}

// checkReplace returns the versions that a write affects, and an error if it is not allowed.
func (c *call) checkReplace(b *ompb.BucketInfo, key string, cond *ompb.Condition) (old previous, err error) {
	if err := cmp.Or(checkKey(key), c.checkOutsideSnapshots(b, key)); err != nil {
		return old, err
	}
	if err := c.inherit(b, key); err != nil {
		return old, err
	}
	switch {
	case b.Versioning == enabled && c.keepsHistory(b):
		old.cur = c.find(b, key, "")
	case b.Versioning == enabled:
		old.cur = table.Keys.Head(c.tx, table.ObjectKey(b.Id, key))
	default:
		old.cur = c.find(b, key, "")
		old.replaced = old.cur
		if b.Versioning == suspended && (old.cur == nil || old.cur.VersionId != "") {
			old.replaced = c.find(b, key, nullVersion)
		}
	}
	if err := checkCondition(cond, old.cur); err != nil {
		return old, err
	}
	if err := c.removable(old.replaced, false); err != nil {
		return old, err
	}
	if old.cur != old.replaced && c.keepsHistory(b) { // a copy of it becomes a past version
		return old, c.reserveMoves(len(old.cur.GetBlocks()))
	}
	return old, nil
}

// removable returns an error if v is locked, or has too many blocks for this entry. v may be nil.
func (c *call) removable(v *ompb.KeyInfo, bypass bool) error {
	if err := locked(v, c.earliest(), bypass); err != nil {
		return err
	}
	return c.reserveMoves(len(v.GetBlocks()))
}

// putNewest makes k the newest version of its key, unless it is a copy of an older one. Its blocks
// must have been checked.
func (c *call) putNewest(b *ompb.BucketInfo, k *ompb.KeyInfo, old previous) {
	c.count(b, k.Key, sizeOf(k))
	c.setWriter(k)
	if old.imported != nil {
		c.putImported(b, k, old)
		return
	}
	c.setPosition(b, k)
	c.addReference(referenceOf(b, k), k.Blocks)
	c.storeNewest(b, k, old)
}

// putMarker adds a delete marker to a key, see putNewest. modified is as in putKey.
func (c *call) putMarker(b *ompb.BucketInfo, key string, old previous, modified int64) *ompb.KeyInfo {
	date := cmp.Or(modified, c.now())
	// No client has written the marker that a lifecycle rule puts over a copy, so an import may remove it.
	expiresCopy := c.req.GetDeleteKeys().GetLifecycle() && old.cur.GetImported() && FeatureLevel(c.tx) >= StrictLevel
	m := &ompb.KeyInfo{
		Key:          key,
		DeleteMarker: true,
		Owner:        c.req.User,
		CreatedNs:    date,
		ModifiedNs:   date,
		Imported:     modified != 0 || expiresCopy,
		Replicated:   c.req.Replicated,
	}
	c.putNewest(b, m, old)
	return m
}

// storeNewest stores the newest version of a key, which may be a delete marker.
func (c *call) storeNewest(b *ompb.BucketInfo, v *ompb.KeyInfo, old previous) {
	c.keepDateOrder(b, v)
	c.markWritten(b, v, true)
	c.retireCurrent(b, old, v)
	if !v.DeleteMarker {
		table.Keys.Put(c.tx, c.index, table.ObjectKey(b.Id, v.Key), v)
		return
	}
	table.Versions.Put(c.tx, c.index, versionRow(b, v), v)
	p := c.places(b, v.Key)
	if p.marker = positionOf(v); v.VersionId == "" {
		p.null = p.marker
	}
	c.putPlaces(b, v.Key, p)
}

// storeOlder stores a version that is not the newest of its key.
func (c *call) storeOlder(b *ompb.BucketInfo, v *ompb.KeyInfo) {
	c.markWritten(b, v, false)
	table.Versions.Put(c.tx, c.index, versionRow(b, v), v)
	c.placeNull(b, v)
}

// placeNull records the position of a noncurrent version, if it is the null version.
func (c *call) placeNull(b *ompb.BucketInfo, v *ompb.KeyInfo) {
	if v.VersionId == "" {
		p := c.places(b, v.Key)
		p.null = positionOf(v)
		c.putPlaces(b, v.Key, p)
	}
}

// setPosition sets the position of a new version, and its id if versioning is enabled.
func (c *call) setPosition(b *ompb.BucketInfo, v *ompb.KeyInfo) {
	v.Generation, v.Ordinal, v.VersionId, v.CurrentSince = c.index, c.tx.Ordinal(c.index), "", 0
	if b.Versioning == enabled {
		v.VersionId = c.newVersionID(positionOf(v))
	}
}

// retireCurrent removes the version that next replaces. If another version is current, it becomes
// a noncurrent one.
func (c *call) retireCurrent(b *ompb.BucketInfo, old previous, next *ompb.KeyInfo) {
	if old.replaced != nil {
		c.remove(b, old.replaced, next)
	}
	if old.cur != nil && old.cur != old.replaced {
		c.copyToPast(b, old.cur, next)
		table.Keys.Move(c.tx, table.ObjectKey(b.Id, old.cur.Key), table.Versions, versionRow(b, old.cur))
		c.placeNull(b, old.cur)
	}
}

// remove removes a version, which may become a past version. next replaces it, and may share its
// blocks; it is nil if nothing does.
func (c *call) remove(b *ompb.BucketInfo, v, next *ompb.KeyInfo) {
	if next == nil {
		c.markRemoved(b, v)
	}
	c.forgetForeignID(b, v)
	c.count(b, v.Key, amount{}.minus(sizeOf(v)))
	if !c.moveToPast(b, v, next) {
		rows, row := rowOf(b, v)
		rows.Delete(c.tx, row)
		c.removeReference(referenceOf(b, v), v.Blocks, next.GetBlocks())
	}
}

// removeVersion removes one of several versions, see remove. If it was the newest, the next older
// one takes its place.
func (c *call) removeVersion(b *ompb.BucketInfo, v, next *ompb.KeyInfo) {
	newest := b.Versioning != "" && c.isNewest(b, v)
	c.remove(b, v, next)
	if newest {
		c.promote(b, v.Key, positionOf(v))
	}
}

// promote makes the newest remaining version current, unless it is a delete marker. p is the
// position of the removed newest version. The search starts there, so that it does not have to
// skip removed rows.
func (c *call) promote(b *ompb.BucketInfo, key string, p position) {
	v := c.nextOlder(b, key, p)
	switch {
	case v == nil:
		table.Places.Delete(c.tx, table.ObjectKey(b.Id, key))
	case v.DeleteMarker:
		at := c.places(b, key)
		at.marker = positionOf(v)
		c.putPlaces(b, key, at)
	default:
		row := table.ObjectKey(b.Id, key)
		table.Versions.Move(c.tx, versionRow(b, v), table.Keys, row)
		if c.clusterHistory() != nil {
			c.setCurrentSince(table.Keys, row)
		}
	}
}

// changeInPlace writes a changed version, which find returned, back to its row.
func (c *call) changeInPlace(b *ompb.BucketInfo, v *ompb.KeyInfo) {
	rows, row := rowOf(b, v)
	rows.Change(c.tx, row, v)
	c.markChanged(b, v)
	if h := c.history(b); h.Objects > 0 && (b.Versioning != "" || v.CurrentSince > v.Generation) { // see keepTags
		c.changeCopies(b, v)
	}
}
