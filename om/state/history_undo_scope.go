package state

import (
	"slices"

	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/om/undoplan"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// findUndoScope checks whether the user, key or prefix to which an undo is to be limited occurs in a bucket at all,
// either now or in its history.
func (c *call) findUndoScope(r *ompb.FindUndoScope) (*ompb.Response, error) {
	bucket, err := c.bucketOrDeleted(r.Ref, r.DeletedId, "" /* expectedOwner */)
	if err != nil {
		return nil, err
	}

	var scope *ompb.UndoScope
	switch {
	case r.FindUser:
		scope = c.findChangeBy(bucket.Id, r.By, r.From)
	case r.SingleKey: // r.Prefix is a whole key
		scope = c.findKeyScope(bucket, r.Prefix, r.By)
	default:
		scope = &ompb.UndoScope{Exists: c.hasOrHadKeysUnder(bucket, r.Prefix)}
	}
	return &ompb.Response{Result: &ompb.Response_UndoScope{UndoScope: scope}}, nil
}

// findKeyScope looks for a single key in a bucket and in its history. The result also says how far an undo of that key
// has to go back: BeforeLastLoss is the raft index just before user last deleted or overwrote the key, or 0 if the
// history has no such change. An empty user stands for anybody.
func (c *call) findKeyScope(bucket *ompb.BucketInfo, name, user string) *ompb.UndoScope {
	// This is a search by prefix. If the key exists, it sorts first among the keys that begin with its name.
	isStored := c.firstStoredKey(bucket, name) == name
	key := c.keyWithItsPast(bucket, name)
	return &ompb.UndoScope{
		Exists:         isStored || len(key.Removed) > 0,
		BeforeLastLoss: undoplan.BeforeLastLoss(key, user),
	}
}

// hasOrHadKeysUnder reports whether a bucket or its history contains any key with the prefix.
func (c *call) hasOrHadKeysUnder(bucket *ompb.BucketInfo, prefix string) bool {
	if c.firstStoredKey(bucket, prefix) != "" {
		return true
	}
	return holdsAny(table.Past.Iter(c.tx, table.NamePrefix(bucket.Id, prefix)))
}

// firstStoredKey returns the first key with the prefix that has any version or delete marker in the bucket, or "".
func (c *call) firstStoredKey(bucket *ompb.BucketInfo, prefix string) string {
	versions := c.walkVersions(bucket, prefix)
	defer versions.close()
	versions.seekKey(prefix)
	return versions.key()
}

// keyWithItsPast returns the undo planner's input for one key: its current version, the positions in the raft log at
// which its past versions were removed, and a reader for further details.
func (c *call) keyWithItsPast(bucket *ompb.BucketInfo, name string) undoplan.Key {
	key := undoplan.Key{
		Name:    name,
		Current: table.Keys.Head(c.tx, table.ObjectKey(bucket.Id, name)),
		Details: &undoKey{c: c, bucket: bucket, source: bucket, name: name},
	}

	// The row key of a past version consists of this prefix and the position of the removal.
	prefix := table.VersionsKey(bucket.Id, name)
	it := table.Past.Iter(c.tx, prefix)
	defer it.Close()
	for ok := it.Seek(prefix); ok; ok = it.Next() {
		removedAt := decodeTrailingPosition(it.Key())
		key.Removed = append(key.Removed, undoplan.Position{Index: removedAt.index, Ordinal: removedAt.ordinal})
	}
	return key
}

// findChangeBy does one page of the search for any change that a user has made to a bucket. The result has Exists set
// if the page contains such a change. Otherwise its Next is the token of the next page, or nil at the end.
//
// Several tables are searched one after another, and a page stays within one table. A token consists of one byte with
// the number of the table, followed by the row key at which to continue.
func (c *call) findChangeBy(bucket uint64, user string, pageToken []byte) *ompb.UndoScope {
	bucketPrefix := table.U64(bucket)
	if len(pageToken) == 0 {
		pageToken = append([]byte{0}, bucketPrefix...)
	}
	tableNumber := pageToken[0]
	firstRow := pageToken[1:]

	searches := c.searchesForChangesBy(user)
	lastTable := byte(len(searches) - 1)
	search := searches[min(tableNumber, lastTable)] // the token comes from the client, and may be out of range

	it := search.open(c.tx, bucketPrefix)
	defer it.Close()
	examined := 0
	for ok := it.Seek(firstRow); ok; ok = it.Next() {
		examined++
		if examined > maxExamined {
			return &ompb.UndoScope{Next: slices.Concat([]byte{tableNumber}, it.Key())}
		}
		if search.matches(it.Key()) {
			return &ompb.UndoScope{Exists: true}
		}
	}

	if tableNumber < lastTable { // continue at the start of the next table
		return &ompb.UndoScope{Next: append([]byte{tableNumber + 1}, bucketPrefix...)}
	}
	return &ompb.UndoScope{}
}

// tableSearch says how to iterate over one table, and how to recognize the wanted rows in it.
type tableSearch struct {
	open    func(tx *table.Txn, prefix []byte) *table.Iter
	matches func(rowKey []byte) bool
}

// searchesForChangesBy returns a search for each table that can show a change by the user: first the records of removed
// versions, and then the past, current and noncurrent versions. Page tokens depend on this order.
func (c *call) searchesForChangesBy(user string) []tableSearch {
	removedByUser := func(rowKey []byte) bool { return table.Removals.Get(c.tx, rowKey).GetUser() == user }
	searches := []tableSearch{{open: table.Removals.Iter, matches: removedByUser}}

	for _, versions := range []table.KeyTable{table.Past, table.Keys, table.Versions} {
		writtenByUser := func(rowKey []byte) bool { return hasWritten(user, versions.Get(c.tx, rowKey)) }
		searches = append(searches, tableSearch{open: versions.Iter, matches: writtenByUser})
	}
	return searches
}

// hasWritten reports whether a user has added a version, made it current, or appended to it. version may be nil.
func hasWritten(user string, version *ompb.KeyInfo) bool {
	if version == nil {
		return false
	}
	if version.Author() == user || version.MadeCurrentBy() == user {
		return true
	}

	// Each append adds a part. The part's field Before holds what it takes to undo the append, including who made it.
	return slices.ContainsFunc(version.Parts, func(part *ompb.Part) bool {
		appendedBy := part.Before.GetUser()
		return appendedBy == user
	})
}
