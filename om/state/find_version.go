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

func (c *call) currentWith(decode detail, b *ompb.BucketInfo, key string) *ompb.KeyInfo {
	if decode == withBlocks {
		return c.current(b, key)
	}
	return c.briefCurrent(b, key)
}

// find returns the version of a key that has the given id, including its blocks and parts, or nil if there is none.
//
// An empty id selects the current version, which is never a delete marker. Any other id may name a delete marker.
// Latest is set in the result only if it is the current version.
func (c *call) find(bucket *ompb.BucketInfo, key, id string) *ompb.KeyInfo {
	return c.findWith(withBlocks, bucket, key, id)
}

// findWith is like find, but may omit the blocks and the parts unless decode is withBlocks.
func (c *call) findWith(decode detail, bucket *ompb.BucketInfo, key, id string) *ompb.KeyInfo {
	isSoleVersion := bucket.Versioning == "" && id == nullVersion // without versioning, a key has only the null version
	if id == "" || isSoleVersion {
		return c.currentWith(decode, bucket, key)
	}

	if version := c.findExactly(decode, bucket, key, id); version != nil {
		return version
	}
	if !isVersionID(id) {
		return nil
	}
	// The same id can be spelled as plain hex digits or with dashes, like a UUID.
	otherSpelling := versionid.Other(id)
	return c.findExactly(decode, bucket, key, otherSpelling)
}

// findExactly returns the version of a key whose id is spelled exactly like id, or nil. Unlike find, it does not try
// adding or removing dashes.
func (c *call) findExactly(decode detail, bucket *ompb.BucketInfo, key, id string) *ompb.KeyInfo {
	current := table.Keys.Head(c.tx, table.ObjectKey(bucket.Id, key))
	if current != nil && versionName(current) == id {
		return c.currentWith(decode, bucket, key) // reads it again, this time with more than its head
	}

	// The other versions are stored under their sort order (a time and a serial number), not under their id. An id that
	// om has generated encodes the sort order. Any other id has to be looked up in an index.
	sortOrder, found := parseVersionID(id)
	if !found {
		sortOrder, found = c.storedOrder(table.VersionIDs, table.VersionIDKey(bucket.Id, key, id))
	}
	if !found {
		return nil
	}

	var version *ompb.KeyInfo
	if row := versionRow(bucket, key, sortOrder); decode == withBlocks {
		version = c.load(table.Versions, row, present)
	} else {
		version = table.Versions.Brief(c.tx, row)
	}
	if version == nil || versionName(version) != id {
		return nil
	}
	return version
}

// findByOrder returns the complete version that has an order, or nil.
func (c *call) findByOrder(b *ompb.BucketInfo, key string, o order) *ompb.KeyInfo {
	if cur := table.Keys.Head(c.tx, table.ObjectKey(b.Id, key)); cur != nil && orderOf(cur) == o {
		return c.current(b, key)
	}
	return table.Versions.Get(c.tx, versionRow(b, key, o))
}

// storedOrder looks up a version in indexTable, which is table.VersionIDs or table.Markers. It returns the version's
// order: the time and serial number under which table.Versions stores it. The result is false if the row is missing or
// damaged.
func (c *call) storedOrder(indexTable table.Raw, rowKey []byte) (order, bool) {
	encoded, found := indexTable.Get(c.tx, rowKey)
	if !found {
		return order{}, false
	}
	if len(encoded) != orderSize {
		c.tx.Corrupt("order of a version")
		return order{}, false
	}
	return decodeOrder(encoded), true
}

// newest returns the newest stored version of a key, which may be a delete marker, or nil if there is none. It decodes
// only the version's head: the fields that a listing shows.
func (c *call) newest(bucket *ompb.BucketInfo, key string) *ompb.KeyInfo {
	row := table.ObjectKey(bucket.Id, key)
	if current := table.Keys.Head(c.tx, row); current != nil {
		return asLatest(current)
	}
	if bucket.Versioning == "" { // such a bucket has no delete markers
		return nil
	}

	// If a delete marker hides the key, table.Markers has the sort order under which table.Versions stores that marker.
	markerOrder, hasMarker := c.storedOrder(table.Markers, row)
	if !hasMarker {
		return nil
	}
	return asLatest(table.Versions.Head(c.tx, versionRow(bucket, key, markerOrder)))
}

// isNewest reports whether v, which find returned, is the newest version of its key.
func (c *call) isNewest(b *ompb.BucketInfo, v *ompb.KeyInfo) bool {
	if v.Latest {
		return true
	}
	// find sets Latest only in the current version, and so never in a delete marker.
	return v.DeleteMarker && c.newest(b, v.Key).SameVersion(v)
}

// nextOlder returns the next older version of the same key, or nil if there is none. Only the head of the result is
// decoded, that is, the fields that a listing shows.
func (c *call) nextOlder(bucket *ompb.BucketInfo, version *ompb.KeyInfo) *ompb.KeyInfo {
	it := table.Versions.Iter(c.tx, table.VersionsKey(bucket.Id, version.Key))
	defer it.Close()

	// The rows of a key are sorted newest first, so the wanted row is the next one. Seeking straight to it avoids
	// walking over the tombstones of newer versions that were removed.
	row := versionRow(bucket, version.Key, orderOf(version))
	if !it.Seek(rowKeyAfter(row)) {
		return nil
	}
	return table.Versions.DecodeHead(it)
}

// existingObject returns the version of a key with an id, or the current version if id is "". A missing version or a
// delete marker is an error. A change of attributes needs only withMetadata, whose cost is the same for all objects.
func (c *call) existingObject(decode detail, b *ompb.BucketInfo, key, id string) (*ompb.KeyInfo, error) {
	v := c.findWith(decode, b, key, id)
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
