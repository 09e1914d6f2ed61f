package state

import (
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/om/undoplan"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func (c *call) findUndoPlace(r *ompb.FindUndoPlace) (*ompb.Response, error) {
	b, err := c.bucketOrDeleted(r.Ref, r.DeletedId, "")
	if err != nil {
		return nil, err
	}
	versions := c.walkVersions(b, r.Prefix)
	defer versions.close()
	versions.seekKey(r.Prefix)
	place := &ompb.UndoPlace{}
	if r.SingleKey {
		key := c.keyWithItsPast(b, r.Prefix)
		place.Exists = versions.key() == r.Prefix || len(key.Removed) > 0
		place.BeforeLastLoss = undoplan.BeforeLastLoss(key, r.By)
	} else {
		place.Exists = versions.key() != "" || holdsAny(table.Past.Iter(c.tx, table.NamePrefix(b.Id, r.Prefix)))
	}
	return &ompb.Response{Result: &ompb.Response_UndoPlace{UndoPlace: place}}, nil
}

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
