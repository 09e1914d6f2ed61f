package state

import (
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/versionid"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// versionRow returns the name of the version's row in table.Versions.
func versionRow(b *ompb.BucketInfo, v *ompb.KeyInfo) []byte {
	return table.VersionKey(b.Id, v.Key, v.Generation, v.Ordinal)
}

// rowOf returns the table and the row of a version that find returned.
func rowOf(b *ompb.BucketInfo, v *ompb.KeyInfo) (table.KeyTable, []byte) {
	if isCurrent(v) {
		return table.Keys, table.ObjectKey(b.Id, v.Key)
	}
	return table.Versions, versionRow(b, v)
}

// isCurrent reports whether v, which find returned, is in table.Keys.
func isCurrent(v *ompb.KeyInfo) bool { return v.Latest && !v.DeleteMarker }

// find returns a version of a key, or nil. id "" stands for the current version, which is never a
// delete marker; other ids can be those of delete markers. Latest is set for the current
// version. The id may have either spelling.
func (c *call) find(b *ompb.BucketInfo, key, id string) *ompb.KeyInfo {
	v := c.findExactly(b, key, id)
	if v != nil || !isVersionID(id) || FeatureLevel(c.tx) < ReplicationLevel {
		return v
	}
	return c.findExactly(b, key, versionid.Other(id))
}

func (c *call) findExactly(b *ompb.BucketInfo, key, id string) *ompb.KeyInfo {
	row := table.ObjectKey(b.Id, key)
	if id == "" {
		return c.current(row)
	}
	if cur := table.Keys.Head(c.tx, row); cur != nil && versionName(cur) == id {
		return c.current(row)
	}
	if b.Versioning == "" {
		return nil
	}
	p, own := parseVersionID(id)
	switch {
	case id == nullVersion:
		p = c.places(b, key).null
	case !own:
		p = c.foreignPosition(b, key, id)
	}
	v := table.Versions.Get(c.tx, table.VersionKey(b.Id, key, p.generation, p.ordinal))
	if v == nil || versionName(v) != id {
		return nil
	}
	return v
}

func (c *call) current(row []byte) *ompb.KeyInfo {
	v := table.Keys.Get(c.tx, row)
	if v != nil {
		v.Latest = true
	}
	return v
}

// places holds the positions of two versions of a key in table.Versions: the null version, and the
// newest version if it is a delete marker. A position is never reused, so it may stay when
// its row is removed. The marker is ignored if there is a current version, so that a PUT does
// not need to update it.
type places struct{ null, marker position }

func (c *call) places(b *ompb.BucketInfo, key string) (p places) {
	raw, ok := table.Places.Get(c.tx, table.ObjectKey(b.Id, key))
	switch {
	case ok && len(raw) == 2*positionSize:
		p.null, p.marker = decodePosition(raw), decodePosition(raw[positionSize:])
	case ok:
		c.tx.Corrupt("places row")
	}
	return p
}

func (c *call) putPlaces(b *ompb.BucketInfo, key string, p places) {
	table.Places.Put(c.tx, table.ObjectKey(b.Id, key), append(p.null.bytes(), p.marker.bytes()...))
}

// newest returns the head of the newest version of a key, which may be a delete marker, or nil.
func (c *call) newest(b *ompb.BucketInfo, key string) *ompb.KeyInfo {
	v := table.Keys.Head(c.tx, table.ObjectKey(b.Id, key))
	if v == nil && b.Versioning != "" {
		p := c.places(b, key).marker
		v = table.Versions.Head(c.tx, table.VersionKey(b.Id, key, p.generation, p.ordinal))
	}
	if v != nil {
		v.Latest = true
	}
	return v
}

// nextOlder returns the head of the newest version in table.Versions that is older than p, or
// nil.
func (c *call) nextOlder(b *ompb.BucketInfo, key string, p position) *ompb.KeyInfo {
	it := table.Versions.Iter(c.tx, table.VersionsKey(b.Id, key))
	defer it.Close()
	if !it.Seek(append(table.VersionKey(b.Id, key, p.generation, p.ordinal), 0)) {
		return nil
	}
	return table.Versions.DecodeHead(it)
}

// existingObject returns a version, see find. A missing version or a delete marker is an error.
func (c *call) existingObject(b *ompb.BucketInfo, key, id string) (*ompb.KeyInfo, error) {
	if err := c.inherit(b, key); err != nil {
		return nil, err
	}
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
