package repair

import (
	"cmp"
	"encoding/binary"
	"maps"
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/om/raftnode"
	"github.com/mini-ozone/mini-ozone/om/state"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// catalog holds what conversions need to know from the metadata, besides the containers.
type catalog interface {
	// buckets returns the scheme settings of all buckets, by id.
	buckets() (map[uint64]schemeSetting, error)
	// bucketsOf returns the sorted ids of the buckets with objects in a container, and how many rows it has read.
	bucketsOf(container uint64) (buckets []uint64, rows int, err error)
	// changedContainers returns the containers whose rows have changed after a log index, or nil if they are unknown.
	// It also returns the index to pass to the next call.
	changedContainers(after uint64) (ids map[uint64]bool, index uint64, err error)
	// isRetired reports whether the metadata records that a container was emptied and forgotten.
	isRetired(container uint64) (bool, error)
}

// tables implements catalog by reading this om's local tables.
type tables struct {
	node *raftnode.Node

	// The last result of buckets, whose calls must not overlap.
	settings       map[uint64]schemeSetting
	settingsIndex  uint64 // the raft index up to which no bucket has changed
	settingsExpire time.Time
}

// buckets is called by every status and every round, so it reads the buckets again only if one has changed. The result
// also expires, because a deleted bucket leaves with its history, which changes no row of table.Buckets.
func (t *tables) buckets() (map[uint64]schemeSetting, error) {
	err := t.node.View(func(tx *table.Txn) error {
		changed, known := table.Buckets.ChangedSince(tx, t.settingsIndex)
		isUnchanged := known && len(changed) == 0
		if !isUnchanged || !time.Now().Before(t.settingsExpire) {
			settings := map[uint64]schemeSetting{}
			for id, b := range state.AllBuckets(tx) {
				settings[id] = schemeSetting{b.Replication, b.Scheme}
			}
			if err := tx.Err(); err != nil {
				return err
			}
			t.settings = settings
			t.settingsExpire = time.Now().Add(time.Duration(len(settings)) * ttlPerReference)
		}
		t.settingsIndex = tx.Index()
		return nil
	})
	return t.settings, err
}

func (t *tables) bucketsOf(container uint64) (buckets []uint64, rows int, err error) {
	err = t.node.View(func(tx *table.Txn) error {
		buckets, rows = state.BucketsOf(tx, container)
		return tx.Err()
	})
	return buckets, rows, err
}

// changedContainers returns the containers whose rows have changed after a log index, and the index up to which the
// result holds. ids is nil if the table no longer knows the changes that far back.
func (t *tables) changedContainers(after uint64) (ids map[uint64]bool, index uint64, err error) {
	err = t.node.View(func(tx *table.Txn) error {
		keys, known := table.Containers.ChangedSince(tx, after)
		index = tx.Index()
		if known {
			ids = map[uint64]bool{}
			for _, key := range keys {
				ids[binary.BigEndian.Uint64([]byte(key))] = true
			}
		}
		return nil
	})
	return ids, index, err
}

func (t *tables) isRetired(container uint64) (bool, error) {
	return t.node.Read(func(tx *table.Txn) bool { return state.IsRetired(tx, container) })
}

// loadAll calls visit for each container in this om's local tables. visit can call hasBlocksInMetadata to find out
// whether the container has any block that is not freed. That takes a further lookup, so it is done only on demand.
func (m *Manager) loadAll(visit func(info *ompb.ContainerInfo, hasBlocksInMetadata func() bool)) error {
	return m.node.View(func(tx *table.Txn) error {
		for _, info := range table.Containers.Scan(tx, nil, nil) {
			visit(info, func() bool { return hasBlocks(tx, info.Id) })
		}
		return tx.Err()
	})
}

// loadOne calls visit for one container in this om's local tables, or does nothing if there is no such container. visit
// can call hasBlocksInMetadata, at the cost of a further lookup, to find out whether any of its blocks is in use.
func (m *Manager) loadOne(id uint64, visit func(info *ompb.ContainerInfo, hasBlocksInMetadata func() bool)) error {
	return m.node.View(func(tx *table.Txn) error {
		if info := state.Container(tx, id); info != nil {
			visit(info, func() bool { return hasBlocks(tx, id) })
		}
		return tx.Err()
	})
}

// loadEachContainer calls visit for each of the given containers that exists in the metadata, in the order of their
// ids. It tries all of them, and returns the first error.
func (m *Manager) loadEachContainer(ids map[uint64]bool,
	visit func(info *ompb.ContainerInfo, hasBlocksInMetadata func() bool)) error {
	var firstErr error
	for _, id := range slices.Sorted(maps.Keys(ids)) {
		err := m.loadContainer(id, visit)
		firstErr = cmp.Or(firstErr, err)
	}
	return firstErr
}

// hasBlocks reports whether the metadata contains blocks of a container that are not freed. Freed blocks need
// no replicas: one that only a dead node holds must not keep that node in the replica set.
func hasBlocks(tx *table.Txn, container uint64) bool {
	for b := range state.BlocksOf(tx, container, 0) {
		if !b.Freed {
			return true
		}
	}
	return false
}
