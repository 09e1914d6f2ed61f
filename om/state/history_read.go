package state

import (
	"bytes"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// The state of a bucket at a raft index consists of the versions that were current at that index. These
// versions are now in table.Keys or table.Past.

// objectAt returns a complete version of a key, selected either by a point in time or by a version id. With neither, it
// returns the current version.
func (c *call) objectAt(bucket *ompb.BucketInfo, key, versionID string, at *ompb.At) (*ompb.KeyInfo, error) {
	if at == nil {
		return c.existingObject(withBlocks, bucket, key, versionID)
	}
	if versionID != "" {
		return nil, ozerr.New(ozerr.InvalidArgument, "a request for an earlier state cannot have a version id")
	}
	index, err := c.resolve(bucket, at)
	if err != nil {
		return nil, err
	}
	if v := c.versionAt(bucket, key, index); v != nil {
		return v, nil
	}
	return nil, noVersion(key, "")
}

// versionAt returns the version that was current for a key at the raft index atIndex, including its blocks and parts.
// It returns nil if the key did not exist then. The result is marked as Latest, since it was the latest at the time.
func (c *call) versionAt(bucket *ompb.BucketInfo, key string, atIndex uint64) *ompb.KeyInfo {
	if c.isOnlyInSource(bucket, key) {
		// The bucket is a fork of another bucket, and the background copy has not reached this key yet. Read the key
		// from the source, as it was when the fork was taken.
		fork := bucket.Fork
		if atIndex < fork.CreatedIndex { // before its creation, the fork had no keys
			return nil
		}
		inSource := c.storedAt(fork.SourceId, key, fork.SourceIndex)
		return asLatest(forked(bucket, inSource))
	}
	return asLatest(c.storedAt(bucket.Id, key, atIndex))
}

// storedAt returns the version that was current for a key at the raft index atIndex, including its blocks and parts, or
// nil if there was none. Unlike versionAt, it reads only the bucket's own rows, even if the bucket is a fork.
func (c *call) storedAt(bucket uint64, key string, atIndex uint64) *ompb.KeyInfo {
	// Try the current version first. load uses atIndex only to cut off data that was appended later, and does not check
	// that the version existed then.
	current := c.load(table.Keys, table.ObjectKey(bucket, key), atIndex)
	if current != nil && current.CurrentSince <= atIndex {
		return current
	}
	if atIndex == present { // no past version is current now
		return nil
	}

	// The history lists a key's versions in the order of their removal. The only candidate is the first version that
	// stopped being current after atIndex.
	it := table.Past.Iter(c.tx, table.VersionsKey(bucket, key))
	defer it.Close()
	firstRemovedLater := table.PastKey(bucket, key, atIndex+1, 0 /* ordinal */)
	for ok := it.Seek(firstRemovedLater); ok; ok = it.Next() {
		candidate := table.Past.DecodeHead(it)
		removedAt := decodeTrailingPosition(it.Key())
		if !wasCurrent(candidate, removedAt) {
			continue // the deletion of a noncurrent version, which did not change what the key showed
		}
		if candidate.CurrentSince > atIndex {
			return nil // the key did not exist at atIndex, and got this version only later
		}
		return c.load(table.Past, it.Key(), atIndex)
	}
	return nil
}

// becameCurrentAfter reports whether the past version under the iterator became the current version of its key after
// the given raft index. It is false for a row that records the deletion of a noncurrent version.
func becameCurrentAfter(it *table.Iter, index uint64) bool {
	version := table.Past.DecodeHead(it)
	removedAt := decodeTrailingPosition(it.Key())
	return version.CurrentSince > index && wasCurrent(version, removedAt)
}

// detail is how much of a version a walk or a lookup decodes.
type detail int

const (
	headOnly detail = iota
	withMetadata
	withBlocks
)

// keyWalk iterates over the keys of a bucket as of a raft index, by merging the current versions with the history. It
// also visits keys that existed only before or after that index, for which takeVersionOf returns nil.
type keyWalk struct {
	c                    *call
	bucket               *ompb.BucketInfo
	at                   uint64
	detail               detail
	keys, past           *table.Iter
	keysValid, pastValid bool     // whether the iterator is at a row
	source               *keyWalk // of a fork that is being copied
}

// walkKeysAt returns an iterator over the keys with a prefix, which shows the bucket as it was at the raft index
// atIndex. decode says how much of each version the caller needs. The caller must begin with seek, and end with close.
func (c *call) walkKeysAt(bucket *ompb.BucketInfo, atIndex uint64, prefix string, decode detail) *keyWalk {
	walk := &keyWalk{
		c:      c,
		bucket: bucket,
		at:     atIndex,
		detail: decode,
		keys:   table.Keys.Iter(c.tx, table.ObjectKey(bucket.Id, prefix)),
		past:   table.Past.Iter(c.tx, table.NamePrefix(bucket.Id, prefix)),
	}

	// While a fork is being copied, some of its keys are stored only in the source bucket, so walk the source too.
	// Before its creation, however, the fork had no keys.
	if fork := bucket.Fork; fork != nil && atIndex >= fork.CreatedIndex {
		source := &ompb.BucketInfo{Id: fork.SourceId}
		walk.source = c.walkKeysAt(source, fork.SourceIndex, prefix, decode)
	}
	return walk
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
	w.keysValid = w.keys.Seek(table.ObjectKey(w.bucket.Id, name))

	needsHistory := w.at != present
	w.pastValid = needsHistory && w.past.Seek(table.NamePrefix(w.bucket.Id, name))

	if w.source != nil {
		// The bucket is a fork whose keys are being copied in order. Only the uncopied keys are read from its source.
		firstUncopied := w.bucket.Fork.CopiedTo + "\x00"
		w.source.seek(max(name, firstUncopied))
	}
}

// key returns the next key without advancing the walk, or "" at the end.
//
// The walk merges up to three sorted streams: the bucket's current objects, its past versions and, if the bucket is a
// fork, the keys of its source. The next key is the smallest one at the front of any stream.
func (w *keyWalk) key() (smallest string) {
	if w.keysValid {
		smallest = table.Keys.Name(w.keys)
	}
	if w.pastValid {
		smallest = minNonEmpty(smallest, table.Past.Name(w.past))
	}
	if w.source != nil {
		smallest = minNonEmpty(smallest, w.source.key())
	}
	return smallest
}

// minNonEmpty returns the smaller of two keys. It ignores an empty key, which stands for an exhausted iterator.
func minNonEmpty(a, b string) string {
	if a == "" {
		return b
	}
	if b == "" {
		return a
	}
	return min(a, b)
}

// takeVersionOf returns the version that key had at the raft index w.at, or nil if it had none, and advances the walk
// beyond key. The caller must not skip keys: key must be w.key(), or sort before it.
func (w *keyWalk) takeVersionOf(key string) *ompb.KeyInfo {
	// The version is either still current or in the history. Wherever it is found, both iterators must move on.
	var version *ompb.KeyInfo
	if w.keysValid && table.Keys.Name(w.keys) == key {
		version = w.decodeIfVisible(table.Keys, w.keys)
		w.keysValid = w.keys.Next()
	}
	if w.pastValid && table.Past.Name(w.past) == key {
		if version == nil {
			version = w.findInHistory(key)
		}
		endOfKey := table.After(table.VersionsKey(w.bucket.Id, key))
		w.advanceHistoryTo(endOfKey)
	}

	// If the bucket is a new fork of another bucket, its keys are still being copied from that source in the
	// background. For a key that has not been copied yet, the fork shows the source's version.
	if w.source != nil {
		inSource := w.source.takeVersionOf(key)
		if inSource != nil && w.c.isOnlyInSource(w.bucket, key) {
			return forked(w.bucket, inSource)
		}
	}
	return version
}

// findInHistory returns the past version of key that was current at the raft index w.at, or nil if there is none. It
// advances w.past, the iterator over the history, which must be at the first row of key.
func (w *keyWalk) findInHistory(key string) *ompb.KeyInfo {
	// The rows of a key are sorted by the raft index of their removal. Skip the versions that were gone by w.at.
	firstRemovedLater := table.PastKey(w.bucket.Id, key, w.at+1, 0 /* ordinal */)
	w.advanceHistoryTo(firstRemovedLater)

	for w.pastValid && table.Past.Name(w.past) == key {
		if version := w.decodeIfVisible(table.Past, w.past); version != nil {
			return version
		}

		// The row does not match, for one of two reasons. Either its version became current only after w.at. Then the
		// remaining rows are too new as well.
		if becameCurrentAfter(w.past, w.at) {
			return nil
		}
		// Or the row records the deletion of a noncurrent version. Such a row is visible at no time, and the version
		// that was current may still follow.
		w.pastValid = w.past.Next()
	}
	return nil
}

// advanceHistoryTo moves w.past, the iterator over the history, forward to the first row at or after rowKey.
func (w *keyWalk) advanceHistoryTo(rowKey []byte) {
	// Most keys have few past versions, so the row is usually close. Try a few steps before paying for a seek.
	const maxSteps = 8
	for steps := 0; w.pastValid && bytes.Compare(w.past.Key(), rowKey) < 0; steps++ {
		if steps < maxSteps {
			w.pastValid = w.past.Next()
		} else {
			w.pastValid = w.past.Seek(rowKey)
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
	if lastWriteIndex := v.Generation; lastWriteIndex > w.at { // something was appended later
		// Cutting off appends needs the blocks and parts, even if the caller does not want them.
		v = withoutAppends(rows.Decode(it), w.at)
		if w.detail != withBlocks {
			v.Blocks = nil
			v.Parts = nil
		}
	}
	return v
}

// listKeysAt lists a page of the keys that a bucket had at the point in time r.At, or has now if r.At is nil. It serves
// the two listings for which the bucket's current rows are not enough: of the past, and of a fork that is still being
// copied from its source.
func (c *call) listKeysAt(bucket *ompb.BucketInfo, r *ompb.ListKeys) (_ *ompb.Response, err error) {
	atIndex := uint64(present)
	if r.At != nil {
		if atIndex, err = c.resolve(bucket, r.At); err != nil {
			return nil, err
		}
	}
	decode := headOnly
	if r.Metadata {
		decode = withMetadata
	}

	walk := c.walkKeysAt(bucket, atIndex, r.Prefix, decode)
	defer walk.close()
	return &ompb.Response{Result: &ompb.Response_Keys{Keys: walk.listPage(r)}}, nil
}

// listPage returns the page of keys and common prefixes that r asks for, as of the raft index w.at.
//
// The walk also visits keys that did not exist at w.at. To bound the work, the page ends once maxExamined such keys
// have been skipped. A truncated page can therefore be short, or even empty.
func (w *keyWalk) listPage(r *ompb.ListKeys) *ompb.KeyList {
	list := &ompb.KeyList{}
	limit := newPageLimit(r.Limit)
	skipped := 0

	w.seek(listingStart(r.After, r.Prefix, r.Delimiter))
	for key := w.key(); key != "" && !list.Truncated; key = w.key() {
		version := w.takeVersionOf(key)
		folder, isInFolder := commonPrefix(key, r.Prefix, r.Delimiter)
		switch {
		case version == nil: // the key did not exist at w.at
			skipped++
			// If the page ended at the key "dir/", the next page would take all of that folder as listed, and skip it.
			mayEndPageHere := key != folder
			if skipped >= maxExamined && mayEndPageHere {
				list.Truncated = true
				list.Next = key
			}
		case limit.reached(len(list.Keys) + len(list.CommonPrefixes)):
			list.Truncated = true
		case isInFolder:
			list.CommonPrefixes = append(list.CommonPrefixes, folder)
			list.Next = folder
			w.seek(afterPrefix(folder))
		default:
			limit.count(version.Meta, version.Acl) // the limit also covers the page's size in bytes
			list.Keys = append(list.Keys, version)
			list.Next = key
		}
	}

	if !list.Truncated {
		list.Next = ""
	}
	return list
}
