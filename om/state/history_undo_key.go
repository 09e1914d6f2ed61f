package state

import (
	"cmp"

	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/om/undoplan"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// undoKey reads the rows of one key for the planner. It implements undoplan.Details. After a storage error, which fails
// the request, the versions of periods are empty.
type undoKey struct {
	c      *call
	bucket *ompb.BucketInfo // has the live versions
	source *ompb.BucketInfo // has the past versions: the bucket itself, or a deleted one
	name   string
	last   undoplan.Record // that was read last; most keys have only one
}

// clearLongLists clears the potentially long lists in a version, which the plan of an undo does not need. It modifies
// the version, which may be nil, and returns it.
func clearLongLists(version *ompb.KeyInfo) *ompb.KeyInfo {
	if version != nil {
		version.Blocks = nil
		version.Parts = nil
		version.LockChanges = nil
		version.LabelChanges = nil
	}
	return version
}

func (k *undoKey) past(end undoplan.Position) pastVersion {
	return pastVersion{k.source.Id, k.name, position{end.Index, end.Ordinal}}
}

// Period returns the period of the key's history that ended at the given position in the raft log. A period consists of
// the version that was current during it, and the record of how that version was removed. The last result is cached.
func (k *undoKey) Period(end undoplan.Position) undoplan.Record {
	if k.last.RemovedAt == end {
		return k.last
	}

	past := k.past(end)
	version := table.Past.Brief(k.c.tx, past.row())
	if version == nil {
		// A storage error has occurred, which will fail the request. Until then, the planner needs a non-nil version.
		version = &ompb.KeyInfo{}
	}
	k.last = undoplan.Record{
		Version:   clearLongLists(version), // the planner needs no lists of blocks and parts
		RemovedAt: end,
		Removal:   table.Removals.Get(k.c.tx, past.removalRow()),
	}
	return k.last
}

// complete reads the version that was removed at the given position in the raft log, with its blocks and parts. The
// zero position stands for the current version. The result is nil if there is no such version.
func (k *undoKey) complete(removedAt undoplan.Position) *ompb.KeyInfo {
	if removedAt.Index == 0 {
		return table.Keys.Get(k.c.tx, table.ObjectKey(k.bucket.Id, k.name))
	}
	return table.Past.Get(k.c.tx, k.past(removedAt).row())
}

func (k *undoKey) Parts(end undoplan.Position) []*ompb.Part { return k.complete(end).GetParts() }

func (k *undoKey) Truncated(end undoplan.Position, index uint64) *ompb.KeyInfo {
	return clearLongLists(withoutAppends(cmp.Or(k.complete(end), &ompb.KeyInfo{}), index))
}

// LostMarkerAt reports whether the key lost a delete marker at a raft index, because a client erased the marker by its
// version id.
func (k *undoKey) LostMarkerAt(index uint64) bool {
	tx := k.c.tx
	it := table.Past.Iter(tx, table.VersionsKey(k.source.Id, k.name))
	defer it.Close()

	// One raft entry can remove several versions of the key. The history is sorted by removal, so they are adjacent.
	firstOfEntry := table.PastKey(k.source.Id, k.name, index, 0 /* ordinal */)
	for ok := it.Seek(firstOfEntry); ok; ok = it.Next() {
		removedAt := decodeTrailingPosition(it.Key())
		if removedAt.index != index {
			break
		}
		version := pastVersion{bucket: k.source.Id, key: k.name, removed: removedAt}
		record := table.Removals.Get(tx, version.removalRow())
		if record == nil {
			continue
		}
		candidate := removal{pastVersion: version, Removal: record}
		if candidate.erasesMarker(tx) {
			return true
		}
	}
	return false
}

func (k *undoKey) Newest() *ompb.KeyInfo { return k.c.newest(k.bucket, k.name) }

func (k *undoKey) WithOrder(o undoplan.Order) *ompb.KeyInfo {
	return clearLongLists(k.c.findByOrder(k.bucket, k.name, order{o.Ns, o.Serial}))
}

func (k *undoKey) WithID(id string) *ompb.KeyInfo {
	return k.c.find(k.bucket, k.name, cmp.Or(id, nullVersion))
}

func (k *undoKey) IsCopy(o undoplan.Order) bool { return isCopy(k.WithOrder(o)) }

func (k *undoKey) TargetKeepsVersions() bool { return k.c.targetKeepsVersions(k.bucket, k.name) }

func (k *undoKey) TargetsOfRemoval(v *ompb.KeyInfo) uint32 { return k.c.targetsOfRemoval(k.bucket, v) }
