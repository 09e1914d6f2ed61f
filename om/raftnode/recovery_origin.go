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

// RecoveryLacks reports whether the last recovery has started from an older state than that at an index of an earlier
// recovery. It reports false if the recovery was made in another directory.
func (n *Node) RecoveryLacks(recovery, index uint64) bool {
	var own, from, last uint64
	text, _ := os.ReadFile(filepath.Join(n.cfg.Dir, originFile)) // a missing file does not parse
	if _, err := fmt.Sscanf(string(text), originFormat, &own, &from, &last); err != nil {
		return false
	}
	return own == n.Identity().Recovery && (recovery > from || (recovery == from && index > last))
}
