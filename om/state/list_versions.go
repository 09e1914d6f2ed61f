package state

import (
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// versionWalk iterates over the versions of a bucket, ordered by key, and the newest first for
// each key. It merges table.Keys and table.Versions.
type versionWalk struct {
	c               *call
	bucket          *ompb.BucketInfo
	keys, older     *table.Iter
	inKeys, inOlder bool   // whether the iterator is at a row
	metadata        bool   // take returns metadata, tags and ACLs too
	previousKey     string // key of the previous version; the first version of a key is its latest
}

func (c *call) walkVersions(b *ompb.BucketInfo, prefix string) *versionWalk {
	return &versionWalk{
		c: c, bucket: b,
		keys:  table.Keys.Iter(c.tx, table.ObjectKey(b.Id, prefix)),
		older: table.Versions.Iter(c.tx, table.NamePrefix(b.Id, prefix)),
	}
}

func (w *versionWalk) close() {
	w.keys.Close()
	w.older.Close()
}

// seekKey moves to the first version of the first key at or after name.
func (w *versionWalk) seekKey(name string) {
	w.inKeys = w.keys.Seek(table.ObjectKey(w.bucket.Id, name))
	w.inOlder = w.older.Seek(table.NamePrefix(w.bucket.Id, name))
}

// seekOlder moves to the first version after the one with an order. That version may have become the
// current one in the meantime.
func (w *versionWalk) seekOlder(key string, o order) {
	w.seekKey(key)
	hasCurrent := w.inKeys && table.Keys.Name(w.keys) == key
	if hasCurrent && !orderOf(table.Keys.DecodeHead(w.keys)).older(o) {
		w.inKeys = w.keys.Next()
	}
	w.inOlder = w.older.Seek(rowKeyAfter(versionRow(w.bucket, key, o)))
}

// key returns the key of the next version, "" at the end.
func (w *versionWalk) key() string {
	switch {
	case w.nextIsCurrent():
		return table.Keys.Name(w.keys)
	case w.inOlder:
		return table.Versions.Name(w.older)
	}
	return ""
}

// nextIsCurrent reports whether the next version is a current one.
func (w *versionWalk) nextIsCurrent() bool {
	if !w.inKeys {
		return false
	}
	return !w.inOlder || table.Keys.Name(w.keys) <= table.Versions.Name(w.older)
}

// take returns the next version and advances.
func (w *versionWalk) take() (v *ompb.KeyInfo) {
	// The walk merges two tables: the current versions, and the older ones.
	if w.nextIsCurrent() {
		v = w.decode(table.Keys, w.keys)
		w.inKeys = w.keys.Next()
	} else {
		v = w.decode(table.Versions, w.older)
		w.inOlder = w.older.Next()
	}
	v.Latest = v.Key != w.previousKey // the versions of a key come newest first
	w.previousKey = v.Key
	return v
}

// decode returns the version under the iterator, with its metadata if the walk asks for that.
func (w *versionWalk) decode(rows table.KeyTable, it *table.Iter) *ompb.KeyInfo {
	if w.metadata {
		return rows.DecodeMeta(it)
	}
	return rows.DecodeHead(it)
}

// listVersions lists all versions and delete markers. In a bucket without versioning, each key
// has a null version.
func (c *call) listVersions(b *ompb.BucketInfo, r *ompb.ListVersions) (*ompb.Response, error) {
	if b.Fork != nil {
		return c.listForkVersions(b, r)
	}
	w := c.walkVersions(b, r.Prefix)
	defer w.close()
	w.metadata = r.Metadata
	if r.AfterVersion == "" {
		w.seekKey(listingStart(r.AfterKey, r.Prefix, r.Delimiter))
	} else if err := w.startInKey(r.AfterKey, r.AfterVersion); err != nil {
		return nil, err
	}
	list := &ompb.VersionList{}
	limit := newPageLimit(r.Limit)
	for key := w.key(); key != ""; key = w.key() {
		if limit.reached(len(list.Versions) + len(list.CommonPrefixes)) {
			list.Truncated = true
			break
		}
		if common, is := commonPrefix(key, r.Prefix, r.Delimiter); is {
			list.CommonPrefixes = append(list.CommonPrefixes, common)
			list.NextKey = common
			list.NextVersion = ""
			w.seekKey(afterPrefix(common))
			continue
		}
		v := w.take()
		list.Versions = append(list.Versions, v)
		limit.count(v.Meta, v.Acl)
		list.NextKey = key
		list.NextVersion = versionName(v)
	}
	if !list.Truncated {
		list.NextKey = ""
		list.NextVersion = ""
	}
	return &ompb.Response{Result: &ompb.Response_Versions{Versions: list}}, nil
}

// startInKey moves to the first version after the given one. That version may no longer exist,
// because clients delete what they have listed. The order of a removed null version, or of one
// with an id of another store, is unknown, so the listing then starts with all versions of the key.
func (w *versionWalk) startInKey(key, id string) error {
	validID := id == nullVersion || isVersionID(id)
	if key == "" || !validID {
		return ozerr.New(ozerr.InvalidArgument, "invalid version id %.40q of key %.40q to continue from", id, key)
	}
	// om's own ids contain the order, so it is known even if the version is gone.
	o, known := parseVersionID(id)
	if v := w.c.find(w.bucket, key, id); v != nil {
		o = orderOf(v)
	} else if !known {
		w.seekKey(key)
		return nil
	}
	w.seekOlder(key, o)
	if newest := w.c.newest(w.bucket, key); newest != nil && !orderOf(newest).older(o) {
		// An earlier page had the newest version of the key, so take must not mark the next one as the latest.
		w.previousKey = key
	}
	return nil
}
