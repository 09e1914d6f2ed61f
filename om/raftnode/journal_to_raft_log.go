package raftnode

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/memory"
	"github.com/mini-ozone/mini-ozone/internal/system/atomicfile"
)

// MoveToRaftLog converts a stopped node with a Journal into a node with a raft log of its own. It is the opposite of
// MoveToJournal. The table moves from oldDir to newDir, which must be on the same file system. The new node keeps its
// Identity, continues where the journal ends, and leads alone until others join.
//
// The journal stays complete, and a missing table is rebuilt from it. So even after a crash that follows the move of
// the table, the caller can go on with the journal, and repeat the conversion.
func MoveToRaftLog(journal Journal, oldDir, newDir string, budget memory.Budget) error {
	id, err := readID(oldDir)
	if err != nil {
		return err
	}
	// Open the old node briefly, to learn its identity and where its log ends.
	n := &Node{cfg: offlineConfig(oldDir, id)}
	n.cfg.Journal = journal
	n.cfg.Memory = budget
	stored, err := n.openStores() // brings the table to the end of the journal
	if err != nil {
		return errors.Join(err, n.closeStores())
	}
	n.loadIdentity()
	identity := n.Identity()
	if err := n.closeStores(); err != nil {
		return err
	}
	// Clear what an interrupted attempt has left in newDir, but never the metadata of another cluster.
	if found := ReadIdentity(newDir); found.Cluster != "" && found != identity {
		return fmt.Errorf("%s has the metadata of cluster %v: move that folder away", newDir, found)
	}
	if err := DiscardState(newDir); err != nil {
		return err
	}
	// Assemble the new node from a new raft log, the old table and the old identity.
	if err := createRaftFiles(newDir, id, stored.applied, stored.checkpoint, stored.currentTerm); err != nil {
		return err
	}
	if err := os.Rename(filepath.Join(oldDir, "table"), filepath.Join(newDir, "table")); err != nil {
		return err
	}
	syncErr := atomicfile.Sync(oldDir)
	identityErr := WriteIdentity(newDir, identity) // also syncs newDir
	return cmp.Or(syncErr, identityErr)
}

// DiscardState deletes the state in the directory of a stopped node, and keeps other files, such as keys.
func DiscardState(dir string) (err error) {
	lock, err := lockDir(dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, lock.Release()) }()
	for _, part := range slices.Concat(stateParts, []string{idFile, identityFile}) {
		if err := os.RemoveAll(filepath.Join(dir, part)); err != nil {
			return err
		}
	}
	return atomicfile.Sync(dir)
}
