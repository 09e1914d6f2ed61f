package state

import (
	"bytes"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// The state of a bucket at a raft index consists of the versions that were current at that index. These
// versions are now in table.Keys or table.Past.

// objectAt returns the complete version that a key had at the point in time at. If at is nil, it returns the stored
// version with the id, or the current one if id is "".
func (c *call) objectAt(b *ompb.BucketInfo, key, id string, at *ompb.At) (*ompb.KeyInfo, error) {
	if at == nil {
		return c.existingObject(b, key, id)
	}
	if id != "" {
		return nil, ozerr.New(ozerr.InvalidArgument, "a request for an earlier state cannot have a version id")
	}
	index, err := c.resolve(b, at)
	if err != nil {
		return nil, err
	}
	if v := c.versionAt(b, key, index); v != nil {
		return v, nil
	}
	return nil, noVersion(key, "")
}

// versionAt returns the complete version that a key has in a state, or nil.
func (c *call) versionAt(b *ompb.BucketInfo, key string, at uint64) (v *ompb.KeyInfo) {
	switch f := b.Fork; {
	case !c.isOnlyInSource(b, key):
		v = c.storedAt(b.Id, key, at)
	case at >= f.CreatedIndex: // before its creation, the fork had no keys
		v = forked(b, c.storedAt(f.SourceId, key, f.SourceIndex))
	}
	return asLatest(v)
}

// storedAt returns the complete version that was current for a key at the raft index at, or nil. It reads only the
// bucket's own rows, and never those of a fork's source.
func (c *call) storedAt(bucket uint64, key string, at uint64) *ompb.KeyInfo {
	if v := c.load(table.Keys, table.ObjectKey(bucket, key), at); v != nil && v.CurrentSince <= at {
		return v
	}
	if at == present {
		return nil
	}
	it := table.Past.Iter(c.tx, table.VersionsKey(bucket, key))
	defer it.Close()
	// Past versions are sorted by their removal. The wanted one was removed after at, but was current by then.
	for ok := it.Seek(table.PastKey(bucket, key, at+1, 0)); ok && !becameCurrentAfter(it, at); ok = it.Next() {
		if table.Past.DecodeHead(it).CurrentSince <= at {
			return c.load(table.Past, it.Key(), at)
		}
	}
	return nil
}

// becameCurrentAfter reports whether the past version under the iterator became current after the raft index at. If
// so, none of the key's remaining past versions was current at that index either.
func becameCurrentAfter(it *table.Iter, at uint64) bool {
	v := table.Past.DecodeHead(it)
	return v.CurrentSince > at && wasCurrent(v, lastPosition(it.Key()))
}

// detail is how much of a version a walk decodes.
type detail int

const (
	headOnly detail = iota
	withMetadata
	withBlocks
)

// keyWalk iterates over the keys of a state, and over keys that exist only in other states.
type keyWalk struct {
	c              *call
	bucket         *ompb.BucketInfo
	at             uint64
	detail         detail
	keys, past     *table.Iter
	inKeys, inPast bool     // whether the iterator is at a row
	source         *keyWalk // of a fork that is being copied
}

// walkKeysAt returns a walk over the keys with a prefix. Call seek first.
func (c *call) walkKeysAt(b *ompb.BucketInfo, at uint64, prefix string, d detail) *keyWalk {
	w := &keyWalk{
		c: c, bucket: b, at: at, detail: d,
		keys: table.Keys.Iter(c.tx, table.ObjectKey(b.Id, prefix)),
		past: table.Past.Iter(c.tx, table.NamePrefix(b.Id, prefix)),
	}
	if f := b.Fork; f != nil && at >= f.CreatedIndex {
		w.source = c.walkKeysAt(&ompb.BucketInfo{Id: f.SourceId}, f.SourceIndex, prefix, d)
	}
	return w
}

func (w *keyWalk) close() {
	w.keys.Close()
	w.past.Close()
	if w.source != nil {
		w.source.close()
	}
}

// seek moves to the first key at or after name.
func (w *keyWalk) seek(name string) {
	w.inKeys = w.keys.Seek(table.ObjectKey(w.bucket.Id, name))
	w.inPast = w.at != present && w.past.Seek(table.NamePrefix(w.bucket.Id, name))
	if w.source != nil {
		w.source.seek(max(name, w.bucket.Fork.CopiedTo+"\x00"))
	}
}

// key returns the next key, "" at the end.
func (w *keyWalk) key() (key string) {
	if w.inKeys {
		key = table.Keys.Name(w.keys)
	}
	if w.inPast {
		key = firstKey(key, table.Past.Name(w.past))
	}
	if w.source != nil {
		key = firstKey(key, w.source.key())
	}
	return key
}

// firstKey returns the first of two keys. "" stands for the end.
func firstKey(a, b string) string {
	if a == "" {
		return b
	}
	if b == "" {
		return a
	}
	return min(a, b)
}

// take advances the walk past key, which must not sort after w.key(). It returns the version that the key has in the
// state, or nil.
func (w *keyWalk) take(key string) (v *ompb.KeyInfo) {
	// The version of the state is either still current, or among the past versions. Both iterators must move on.
	if w.inKeys && table.Keys.Name(w.keys) == key {
		v = w.decodeIfVisible(table.Keys, w.keys)
		w.inKeys = w.keys.Next()
	}
	if w.inPast && table.Past.Name(w.past) == key {
		if v == nil {
			v = w.pastVersion(key)
		}
		w.skipPast(table.After(table.VersionsKey(w.bucket.Id, key)))
	}
	if w.source != nil { // a fork shows the version of its source until the key is copied
		if original := w.source.take(key); original != nil && w.c.isOnlyInSource(w.bucket, key) {
			return forked(w.bucket, original)
		}
	}
	return v
}

// pastVersion returns the past version that the next key has in the state, or nil.
func (w *keyWalk) pastVersion(key string) *ompb.KeyInfo {
	w.skipPast(table.PastKey(w.bucket.Id, key, w.at+1, 0)) // what was removed up to w.at is not in the state
	for ; w.inPast && table.Past.Name(w.past) == key; w.inPast = w.past.Next() {
		if v := w.decodeIfVisible(table.Past, w.past); v != nil || becameCurrentAfter(w.past, w.at) {
			return v
		}
	}
	return nil
}

// skipPast advances to the first past version at or after row. It steps before it seeks, as most keys have few rows.
func (w *keyWalk) skipPast(row []byte) {
	for steps := 0; w.inPast && bytes.Compare(w.past.Key(), row) < 0; steps++ {
		if steps < 8 {
			w.inPast = w.past.Next()
		} else {
			w.inPast = w.past.Seek(row)
		}
	}
}

// decodeIfVisible returns the version under the iterator as it was at the raft index w.at, or nil if it became current
// only later.
func (w *keyWalk) decodeIfVisible(rows table.KeyTable, it *table.Iter) (v *ompb.KeyInfo) {
	switch w.detail {
	case headOnly:
		v = rows.DecodeHead(it)
	case withMetadata:
		v = rows.DecodeMeta(it)
	case withBlocks:
		v = rows.Decode(it)
	}
	if v.CurrentSince > w.at {
		return nil
	}
	if v.Generation > w.at { // something was appended later
		// Cutting off appends needs the blocks and parts, even if the caller does not want them.
		v = withoutAppends(rows.Decode(it), w.at)
		if w.detail != withBlocks {
			v.Blocks = nil
			v.Parts = nil
		}
	}
	return v
}

// listKeysAt is listKeys for the past, and for a fork that is being copied. A page ends after maxExamined
// keys that the state does not have, so a truncated page can be short or empty.
func (c *call) listKeysAt(b *ompb.BucketInfo, r *ompb.ListKeys) (_ *ompb.Response, err error) {
	list := &ompb.KeyList{}
	limit := newPageLimit(r.Limit)
	at := uint64(present)
	wanted := headOnly
	if r.At != nil {
		if at, err = c.resolve(b, r.At); err != nil {
			return nil, err
		}
	}
	if r.Metadata {
		wanted = withMetadata
	}
	w := c.walkKeysAt(b, at, r.Prefix, wanted)
	defer w.close()
	w.seek(listingStart(r.After, r.Prefix, r.Delimiter))
	skipped := 0
	for key := w.key(); key != "" && !list.Truncated; key = w.key() {
		v := w.take(key)
		switch common, isCommon := commonPrefix(key, r.Prefix, r.Delimiter); {
		case v == nil:
			// The key exists only in other states.
			skipped++
			// The page must not end at a key such as "dir/", which equals its common prefix: the next page would take
			// the prefix for listed, and skip all keys below it.
			if skipped >= maxExamined && key != common {
				list.Truncated = true
				list.Next = key
			}
		case limit.reached(len(list.Keys) + len(list.CommonPrefixes)):
			list.Truncated = true
		case isCommon:
			list.CommonPrefixes = append(list.CommonPrefixes, common)
			list.Next = common
			w.seek(afterPrefix(common))
		default:
			limit.count(v.Meta, v.Acl)
			list.Keys = append(list.Keys, v)
			list.Next = key
		}
	}
	if !list.Truncated {
		list.Next = ""
	}
	return &ompb.Response{Result: &ompb.Response_Keys{Keys: list}}, nil
}
