package om

import (
	"fmt"
	"slices"

	"github.com/mini-ozone/mini-ozone/om/raftnode"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// restoredStore describes metadata that come from a backup of the whole store. Such a store starts without datanodes
// and fills empty ones, so it serves without an adoption.
//
// Invariant: a restored store never adopts a datanode of its original, which would delete the blocks
// that were written after the backup. Until an operator has resumed the store, it serves no clients
// while such a datanode reports, because the original may be alive. This relies on those datanodes
// reporting within Config.DatanodeWait after the start.
type restoredStore struct {
	*ompb.RestoreInfo        // nil: the store was never restored as a whole
	latest            uint64 // the recovery of this om, which may have been recovered again since
	alone             bool   // it was restored, and no datanode has registered since
}

// restoredStore returns whether the store was restored from a backup, and whether it is still alone, which means that
// no real datanode has registered since. If the tables cannot be read, the result is that of a store that was never
// restored.
func (s *Server) restoredStore() restoredStore {
	r, _ := raftnode.Read(s.node, func(tx *table.Txn) restoredStore {
		row := table.Restore.Get(tx, nil)
		for id := range table.Nodes.Scan(tx, nil, nil) {
			if string(id) != ompb.BackupNode {
				return restoredStore{RestoreInfo: row}
			}
		}
		return restoredStore{RestoreInfo: row, alone: row != nil}
	})
	r.latest = s.node.Identity().Recovery
	return r
}

// hasJoinedRestoredStore reports whether this metadata has registered a datanode since it was restored. That datanode
// follows the metadata even if it stopped before it could record so, and it may be the only one.
func (s *Server) hasJoinedRestoredStore(node string) bool {
	r := s.restoredStore()
	registered, err := s.isRegistered(node)
	if err != nil || !registered {
		return false
	}
	// After a later recovery, the datanode may have registered with other metadata than this.
	return r.RestoreInfo != nil && r.Recovery == r.latest
}

// isOriginal reports whether a datanode of this cluster follows the original of the restored store.
func (r restoredStore) isOriginal(hb *dnpb.Heartbeat) bool {
	if r.RestoreInfo == nil {
		return false
	}
	// The recoveries from the restore up to the latest one are this store's own.
	return hb.Recovery < r.Recovery || hb.Recovery > r.latest
}

// objection returns what an operator has to do if one of the datanodes follows the original, and otherwise "".
func (r restoredStore) objection(datanodes []*dnpb.Heartbeat) string {
	i := slices.IndexFunc(datanodes, r.isOriginal)
	if i < 0 {
		return ""
	}
	return fmt.Sprintf("this store was restored from a backup, and datanode %s belongs to its original. To use the "+
		"restored store, stop that datanode and wait a minute. To keep its newer data, restore only the metadata "+
		"instead (docs/guides/metadata-recovery.md)", describeNode(datanodes[i].Node))
}
