package state

import (
	"slices"

	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/om/undoplan"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// findUndoScope reports whether an undo would find anything under a key or a prefix, now or in the history. With
// r.FindUser, it searches for a change by the user r.By instead.
func (c *call) findUndoScope(r *ompb.FindUndoScope) (*ompb.Response, error) {
	b, err := c.bucketOrDeleted(r.Ref, r.DeletedId, "")
	if err != nil {
		return nil, err
	}
	if r.FindUser {
		return &ompb.Response{Result: &ompb.Response_UndoScope{UndoScope: c.findChangeBy(b.Id, r.By, r.From)}}, nil
	}
	versions := c.walkVersions(b, r.Prefix)
	defer versions.close()
	versions.seekKey(r.Prefix)
	found := &ompb.UndoScope{}
	if r.SingleKey {
		key := c.keyWithItsPast(b, r.Prefix)
		found.Exists = versions.key() == r.Prefix || len(key.Removed) > 0
		found.BeforeLastLoss = undoplan.BeforeLastLoss(key, r.By)
	} else {
		found.Exists = versions.key() != "" || holdsAny(table.Past.Iter(c.tx, table.NamePrefix(b.Id, r.Prefix)))
	}
	return &ompb.Response{Result: &ompb.Response_UndoScope{UndoScope: found}}, nil
}

// keyWithItsPast returns a key as the planner needs it, with the positions of all its removals.
func (c *call) keyWithItsPast(b *ompb.BucketInfo, name string) undoplan.Key {
	key := undoplan.Key{
		Name:    name,
		Current: table.Keys.Head(c.tx, table.ObjectKey(b.Id, name)),
		Details: &undoKey{undoPage: &undoPage{c: c, bucket: b, source: b}, name: name},
	}
	rows := table.VersionsKey(b.Id, name)
	past := table.Past.Iter(c.tx, rows)
	defer past.Close()
	for ok := past.Seek(rows); ok; ok = past.Next() {
		end := lastPosition(past.Key())
		key.Removed = append(key.Removed, undoplan.Position{Index: end.index, Ordinal: end.ordinal})
	}
	return key
}

// findChangeBy searches a page of a bucket's removals and versions for a change by a user. A page stays within one
// table. from is the page token: one byte with the number of the table, and then the first row key.
func (c *call) findChangeBy(bucket uint64, user string, from []byte) *ompb.UndoScope {
	prefix := table.U64(bucket)
	// Number 0 is table.Removals, and these tables have the numbers 1 to 3.
	tables := []table.KeyTable{table.Past, table.Keys, table.Versions}
	if len(from) == 0 {
		from = append([]byte{0}, prefix...)
	}
	tableNumber := from[0]
	firstRow := from[1:]
	open := table.Removals.Iter
	matches := func(row []byte) bool { return table.Removals.Get(c.tx, row).GetUser() == user }
	if tableNumber > 0 {
		validNumber := min(int(tableNumber), len(tables))
		versions := tables[validNumber-1]
		open = versions.Iter
		matches = func(row []byte) bool { return hasWritten(user, versions.Get(c.tx, row)) }
	}
	it := open(c.tx, prefix)
	defer it.Close()
	examined := 0
	for ok := it.Seek(firstRow); ok; ok = it.Next() {
		examined++
		if examined > maxExamined {
			return &ompb.UndoScope{Next: slices.Concat([]byte{tableNumber}, it.Key())}
		}
		if matches(it.Key()) {
			return &ompb.UndoScope{Exists: true}
		}
	}
	// This table has no such change, so the next page begins with the next table.
	if int(tableNumber) < len(tables) {
		return &ompb.UndoScope{Next: append([]byte{tableNumber + 1}, prefix...)}
	}
	return &ompb.UndoScope{}
}

// hasWritten reports whether a user has added v, made it current or appended to it. v may be nil.
func hasWritten(user string, v *ompb.KeyInfo) bool {
	if v == nil {
		return false
	}
	if v.Author() == user || v.MadeCurrentBy() == user {
		return true
	}
	return slices.ContainsFunc(v.Parts, func(p *ompb.Part) bool { return p.Before.GetUser() == user })
}
