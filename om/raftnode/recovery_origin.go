package raftnode

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/mini-ozone/mini-ozone/internal/system/atomicfile"
)

// originFile says from which state the last recovery in this directory has started.
const (
	originFile   = "recovered-from"
	originFormat = "recovery %d continues recovery %d after entry %d\n"
)

// noteOrigin records on disk from which copy of the metadata this node has just been recovered. The copy is identified
// by the id of its own last recovery and by its log index.
func (n *Node) noteOrigin(sourceRecovery, sourceIndex uint64) error {
	text := fmt.Appendf(nil, originFormat, n.Identity().Recovery, sourceRecovery, sourceIndex)
	return atomicfile.ReplaceFile(filepath.Join(n.cfg.Dir, originFile), text, atomicfile.Sync)
}

// WasRecoveredFromOlderThan reports whether this node was recovered from an older copy of the metadata than the given
// one, and so lacks some of its changes. A copy is identified by the id of its last recovery and by its log index.
func (n *Node) WasRecoveredFromOlderThan(recovery, index uint64) bool {
	last, found := readLastRecovery(n.cfg.Dir)
	if !found || last.id != n.Identity().Recovery {
		return false // the current recovery, if any, was made on another node, so its source is unknown here
	}
	return last.source.isOlderThan(metadataVersion{recovery: recovery, index: index})
}

// OriginLacks reports whether the metadata in dir was recovered or restored from an older copy than the given one, and
// so lacks some of its changes. A copy is identified by the id of its last recovery and by its log index.
func OriginLacks(dir string, recovery, index uint64) bool {
	last, found := readLastRecovery(dir)
	return found && last.source.isOlderThan(metadataVersion{recovery: recovery, index: index})
}

// LastRecoveryID returns the id of the last recovery or restore of the metadata in dir, or 0 if there was none.
func LastRecoveryID(dir string) uint64 {
	last, _ := readLastRecovery(dir)
	return last.id
}

// recoveryRecord is the content of the originFile.
type recoveryRecord struct {
	id     uint64
	source metadataVersion // of the copy from which the recovery started
}

// readLastRecovery returns the record that the last recovery or restore has left in dir, if there is a readable one.
func readLastRecovery(dir string) (record recoveryRecord, found bool) {
	text, _ := os.ReadFile(filepath.Join(dir, originFile)) // a missing file fails to parse below
	_, err := fmt.Sscanf(string(text), originFormat, &record.id, &record.source.recovery, &record.source.index)
	if err != nil {
		return recoveryRecord{}, false
	}
	return record, true
}

// metadataVersion says how recent a copy of the metadata is.
type metadataVersion struct {
	recovery uint64 // id of its last recovery, 0 if there was none
	index    uint64 // of its last log entry
}

// isOlderThan orders two copies of the metadata. A recovery, such as a restore from a backup, can set the log index
// back. So the recovery ids, which only grow, are compared first.
func (v metadataVersion) isOlderThan(other metadataVersion) bool {
	if v.recovery != other.recovery {
		return v.recovery < other.recovery
	}
	return v.index < other.index
}
