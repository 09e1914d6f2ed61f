package state

import (
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// versionWalk iterates over the versions of a bucket, ordered by key, and the newest first for
// each key. It merges table.Keys and table.Versions.
type versionWalk struct {
	c                             *call
	bucket                        *ompb.BucketInfo
	current, noncurrent           *table.Iter
	currentValid, noncurrentValid bool   // whether the iterator is at a row
	metadata                      bool   // take returns metadata, tags and ACLs too
	previousKey                   string // key of the previous version; the first version of a key is its latest
}

func (c *call) walkVersions(b *ompb.BucketInfo, prefix string) *versionWalk {
	return &versionWalk{
		c: c, bucket: b,
		current:    table.Keys.Iter(c.tx, table.ObjectKey(b.Id, prefix)),
		noncurrent: table.Versions.Iter(c.tx, table.NamePrefix(b.Id, prefix)),
	}
}

func (w *versionWalk) close() {
	w.current.Close()
	w.noncurrent.Close()
}

// seekKey moves to the first version of the first key at or after name.
func (w *versionWalk) seekKey(name string) {
	w.currentValid = w.current.Seek(table.ObjectKey(w.bucket.Id, name))
	w.noncurrentValid = w.noncurrent.Seek(table.NamePrefix(w.bucket.Id, name))
}

// seekOlder positions the walk at the first version of key that is older than lastListed, or at the next key if there
// is none. lastListed is the sort position of the version with which the previous page ended.
//
// The walk merges an iterator over current versions with one over noncurrent versions, so both have to be moved.
func (w *versionWalk) seekOlder(key string, lastListed order) {
	w.seekKey(key)

	// The current version has normally been listed already. But if the client has deleted the listed versions, an older
	// version has become current, and must not be skipped.
	if w.currentValid && table.Keys.Name(w.current) == key {
		current := table.Keys.DecodeHead(w.current)
		isStillToList := orderOf(current).older(lastListed)
		if !isStillToList {
			w.currentValid = w.current.Next()
		}
	}

	// Noncurrent versions are sorted newest first.
	w.noncurrentValid = w.noncurrent.Seek(rowKeyAfter(versionRow(w.bucket, key, lastListed)))
}

// key returns the key of the next version, "" at the end.
func (w *versionWalk) key() string {
	switch {
	case w.nextIsCurrent():
		return table.Keys.Name(w.current)
	case w.noncurrentValid:
		return table.Versions.Name(w.noncurrent)
	}
	return ""
}

// nextIsCurrent reports whether the next version is a current one.
func (w *versionWalk) nextIsCurrent() bool {
	if !w.currentValid {
		return false
	}
	return !w.noncurrentValid || table.Keys.Name(w.current) <= table.Versions.Name(w.noncurrent)
}

// take returns the next version and advances.
func (w *versionWalk) take() (v *ompb.KeyInfo) {
	// The walk merges two tables: the current versions, and the older ones.
	if w.nextIsCurrent() {
		v = w.decode(table.Keys, w.current)
		w.currentValid = w.current.Next()
	} else {
		v = w.decode(table.Versions, w.noncurrent)
		w.noncurrentValid = w.noncurrent.Next()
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
	if isForkBeingCopied := b.Fork != nil; isForkBeingCopied {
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

// startInKey positions the walk just after the version with which the previous page of a listing ended. That version
// may no longer exist, because clients often delete what they have listed.
func (w *versionWalk) startInKey(key, id string) error {
	validID := id == nullVersion || isVersionID(id)
	if key == "" || !validID {
		return ozerr.New(ozerr.InvalidArgument, "invalid version id %.40q of key %.40q to continue from", id, key)
	}

	lastListed, known := w.sortPositionOf(key, id)
	if !known {
		w.seekKey(key) // start the key over, so that no version is left out
		return nil
	}
	w.seekOlder(key, lastListed)

	// The walk flags the first version that it sees of each key as the latest. If it resumes below the newest version,
	// it must treat the key as already seen.
	if w.newestWasListed(key, lastListed) {
		w.previousKey = key
	}
	return nil
}

// newestWasListed reports whether the earlier pages of a listing have covered the version that is now the key's newest.
// lastListed is the sort position of the last version on those pages.
func (w *versionWalk) newestWasListed(key string, lastListed order) bool {
	newest := w.c.newest(w.bucket, key)
	if newest == nil {
		return false
	}

	// Versions are listed newest first, so the answer is normally yes. But suppose that v3 and v2 were listed, and then
	// deleted. The newest version is now v1, which is older than lastListed and has yet to be listed.
	isStillToList := orderOf(newest).older(lastListed)
	return !isStillToList
}

// sortPositionOf returns where the version with this id sorts among the versions of its key. For a version that no
// longer exists, the position is known only if om has generated the id, because such an id encodes the position. The
// id "null" and the ids of other stores do not.
func (w *versionWalk) sortPositionOf(key, id string) (position order, known bool) {
	if version := w.c.find(w.bucket, key, id); version != nil {
		return orderOf(version), true
	}
	return parseVersionID(id)
}
