package om

import (
	"fmt"
	"slices"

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
	currentRecovery   uint64 // the recovery of this om, which may have been recovered again since
	hasNoDatanodesYet bool   // it was restored, and no datanode has registered since
}

// lookUpRestore looks up whether this store was restored from a backup, and what has happened to it since. The
// result's RestoreInfo is nil if the store was never restored, or if the tables cannot be read.
func (s *Server) lookUpRestore() restoredStore {
	restored, _ := s.node.Read(func(tx *table.Txn) restoredStore {
		info := table.Restore.Get(tx, nil)
		// A restore registers the backup itself as a pseudo datanode, which does not count here.
		return restoredStore{RestoreInfo: info, hasNoDatanodesYet: !hasRealDatanode(tx) && info != nil}
	})
	// The recovery id changes whenever the metadata is rebuilt after a disaster, whether by a restore or otherwise. It
	// tells callers whether that has happened again since the restore.
	restored.currentRecovery = s.node.Identity().Recovery
	return restored
}

// hasRealDatanode reports whether a datanode is registered, other than the pseudo datanode that stands for the backup
// during a restore.
func hasRealDatanode(tx *table.Txn) bool {
	for id := range table.Nodes.Scan(tx, nil, nil) {
		if string(id) != ompb.BackupNode {
			return true
		}
	}
	return false
}

// hasJoinedRestoredStore reports whether the store's latest disaster recovery was a restore from a backup, and the
// datanode has registered since then.
func (s *Server) hasJoinedRestoredStore(nodeID string) bool {
	restored := s.lookUpRestore()
	registered, err := s.isRegistered(nodeID)
	if err != nil || !registered {
		return false
	}
	// A restore erases all registrations, so this one must be newer. But a later recovery of another kind, which has an
	// id of its own, inherits datanodes that have never joined its version of the metadata.
	wasRestored := restored.RestoreInfo != nil
	return wasRestored && restored.Recovery == restored.currentRecovery
}

// belongsToOriginal reports whether a datanode of this cluster belongs to the original store, from whose backup this
// store was restored.
func (r restoredStore) belongsToOriginal(hb *dnpb.Heartbeat) bool {
	if r.RestoreInfo == nil { // never restored
		return false
	}
	// Each disaster recovery gives the metadata a higher recovery id, which its datanodes take over. An id that this
	// store has never had must come from the original.
	firstOwnID := r.Recovery // assigned by the restore
	lastOwnID := r.currentRecovery
	return hb.Recovery < firstOwnID || hb.Recovery > lastOwnID
}

// conflictWithOriginal checks whether the original store, from whose backup this store was restored, may still be
// alive. The sign is that one of the datanodes belongs to the original. It returns advice for the operator if so, and
// else "".
func (r restoredStore) conflictWithOriginal(datanodes []*dnpb.Heartbeat) string {
	i := slices.IndexFunc(datanodes, r.belongsToOriginal)
	if i < 0 {
		return ""
	}
	return fmt.Sprintf("this store was restored from a backup, and datanode %s belongs to its original. To use the "+
		"restored store, stop that datanode and wait a minute. To keep its newer data, restore only the metadata "+
		"instead (docs/guides/metadata-recovery.md)", describeNode(datanodes[i].Node))
}
