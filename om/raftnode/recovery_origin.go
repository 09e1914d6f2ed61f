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

func (n *Node) noteOrigin(recovery, index uint64) error {
	text := fmt.Appendf(nil, originFormat, n.Identity().Recovery, recovery, index)
	return atomicfile.ReplaceFile(filepath.Join(n.cfg.Dir, originFile), text, atomicfile.Sync)
}

// RecoveryLacks reports whether this node was recovered from an older state than the given one, and so lacks some of
// its changes. A state is named by the id of its last recovery and by a log index. The result is false if the recovery
// was made in another directory.
func (n *Node) RecoveryLacks(recovery, index uint64) bool {
	own, lacks := OriginLacks(n.cfg.Dir, recovery, index)
	return lacks && own == n.Identity().Recovery
}

// OriginLacks reports whether the last recovery in dir has missed changes that another copy of the metadata has. That
// is the case if the other copy is newer than the origin, the copy from which the recovery started. Copies are ordered
// by their recovery id, and then by their log index.
//
// It also returns the id that the recovery in dir was given, or 0 if there was no recovery.
func OriginLacks(dir string, otherRecovery, otherIndex uint64) (recoveryInDir uint64, lacks bool) {
	var originRecovery, originIndex uint64
	text, _ := os.ReadFile(filepath.Join(dir, originFile)) // a missing file does not parse
	if _, err := fmt.Sscanf(string(text), originFormat, &recoveryInDir, &originRecovery, &originIndex); err != nil {
		return 0, false
	}
	if otherRecovery != originRecovery {
		return recoveryInDir, otherRecovery > originRecovery
	}
	return recoveryInDir, otherIndex > originIndex
}
