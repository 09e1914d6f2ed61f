package state

import (
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/versionid"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// versionRow returns the name of a row in table.Versions.
func versionRow(b *ompb.BucketInfo, key string, o order) []byte {
	return table.VersionKey(b.Id, key, o.ns, o.serial)
}

// rowOf returns the table and the row of a version that find returned.
func rowOf(b *ompb.BucketInfo, v *ompb.KeyInfo) (table.KeyTable, []byte) {
	if isCurrent(v) {
		return table.Keys, table.ObjectKey(b.Id, v.Key)
	}
	return table.Versions, versionRow(b, v.Key, orderOf(v))
}

// isCurrent reports whether v, which find returned or which is nil, is in table.Keys.
func isCurrent(v *ompb.KeyInfo) bool { return v.GetLatest() && !v.DeleteMarker }

// asLatest marks v, which may be nil, as the newest version of its key.
func asLatest(v *ompb.KeyInfo) *ompb.KeyInfo {
	if v != nil {
		v.Latest = true
	}
	return v
}

// current returns the complete current version of a key, or nil. A fork may read it from its source bucket.
func (c *call) current(b *ompb.BucketInfo, key string) *ompb.KeyInfo {
	return c.versionAt(b, key, present)
}

// briefCurrent is like current, but may omit the blocks and the parts.
func (c *call) briefCurrent(b *ompb.BucketInfo, key string) *ompb.KeyInfo {
	if c.isOnlyInSource(b, key) {
		return c.current(b, key)
	}
	return asLatest(table.Keys.Brief(c.tx, table.ObjectKey(b.Id, key)))
}

// find returns a complete version of a key, or nil. An empty id selects the current version, which is never
// a delete marker. Any other id may name a delete marker, and may be written with or without dashes. Latest
// is set in the result if it is the current version.
func (c *call) find(b *ompb.BucketInfo, key, id string) *ompb.KeyInfo {
	namesOnlyVersion := b.Versioning == "" && id == nullVersion
	if id == "" || namesOnlyVersion {
		return c.current(b, key)
	}
	v := c.findExactly(b, key, id)
	if v != nil || !isVersionID(id) {
		return v
	}
	return c.findExactly(b, key, versionid.Other(id))
}

// findExactly returns the complete version of a key that has exactly this id, or nil. Unlike find, it does not also try
// the id with or without dashes.
func (c *call) findExactly(b *ompb.BucketInfo, key, id string) *ompb.KeyInfo {
	if cur := table.Keys.Head(c.tx, table.ObjectKey(b.Id, key)); cur != nil && versionName(cur) == id {
		return c.current(b, key)
	}
	// om's own ids contain the order, which names the row. For all other ids, an index has the order.
	o, found := parseVersionID(id)
	if !found {
		o, found = c.storedOrder(table.VersionIDs, table.VersionIDKey(b.Id, key, id))
	}
	if !found {
		return nil
	}
	if v := c.load(table.Versions, versionRow(b, key, o), present); v != nil && versionName(v) == id {
		return v
	}
	return nil
}

// findByOrder returns the complete version that has an order, or nil.
func (c *call) findByOrder(b *ompb.BucketInfo, key string, o order) *ompb.KeyInfo {
	if cur := table.Keys.Head(c.tx, table.ObjectKey(b.Id, key)); cur != nil && orderOf(cur) == o {
		return c.current(b, key)
	}
	return table.Versions.Get(c.tx, versionRow(b, key, o))
}

// storedOrder returns the order in a row of table.VersionIDs or table.Markers, and whether the row exists.
func (c *call) storedOrder(rows table.Raw, row []byte) (order, bool) {
	raw, ok := rows.Get(c.tx, row)
	if ok && len(raw) == orderSize {
		return decodeOrder(raw), true
	}
	if ok {
		c.tx.Corrupt("order of a version")
	}
	return order{}, false
}

// newest returns the head of the newest stored version of a key, which may be a delete marker, or nil.
func (c *call) newest(b *ompb.BucketInfo, key string) *ompb.KeyInfo {
	row := table.ObjectKey(b.Id, key)
	if v := table.Keys.Head(c.tx, row); v != nil || b.Versioning == "" {
		return asLatest(v)
	}
	// The key has no current version. If a delete marker is the reason, table.Markers points to it.
	if o, ok := c.storedOrder(table.Markers, row); ok {
		return asLatest(table.Versions.Head(c.tx, versionRow(b, key, o)))
	}
	return nil
}

// isNewest reports whether v, which find returned, is the newest version of its key.
func (c *call) isNewest(b *ompb.BucketInfo, v *ompb.KeyInfo) bool {
	if v.Latest {
		return true
	}
	// find sets Latest only in the current version, and so never in a delete marker.
	return v.DeleteMarker && c.newest(b, v.Key).SameVersion(v)
}

// nextOlder returns the head of the newest version in table.Versions that is older than v, or nil. The search starts
// at v, so that it does not have to skip the rows of removed newer versions.
func (c *call) nextOlder(b *ompb.BucketInfo, v *ompb.KeyInfo) *ompb.KeyInfo {
	it := table.Versions.Iter(c.tx, table.VersionsKey(b.Id, v.Key))
	defer it.Close()
	if !it.Seek(rowKeyAfter(versionRow(b, v.Key, orderOf(v)))) {
		return nil
	}
	return table.Versions.DecodeHead(it)
}

// existingObject returns the version of a key with an id, or the current version if id is "". A missing version or a
// delete marker is an error.
func (c *call) existingObject(b *ompb.BucketInfo, key, id string) (*ompb.KeyInfo, error) {
	v := c.find(b, key, id)
	switch {
	case v == nil:
		return nil, noVersion(key, id)
	case v.DeleteMarker:
		return nil, ozerr.New(ozerr.KeyNotFound, "version %s of key %q is a delete marker", id, key)
	}
	return v, nil
}

func noVersion(key, id string) error {
	if id == "" {
		return ozerr.New(ozerr.KeyNotFound, "key %q does not exist", key)
	}
	return ozerr.New(ozerr.VersionNotFound, "key %q has no version %q", key, id)
}
