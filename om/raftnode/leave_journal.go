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

// LeaveJournal is the opposite of MoveToJournal. It makes dir the directory of a node with a log of its own, which
// leads alone until others join. The node keeps its Identity, and continues where the journal ends.
//
// The table is moved out of cache, which is the directory of the stopped node with that journal, on the same file
// system. The journal stays complete. So after a crash, the caller can go on with the journal, and call LeaveJournal
// again.
func LeaveJournal(journal Journal, cache, dir string, budget memory.Budget) error {
	id, err := readID(cache)
	if err != nil {
		return err
	}
	n := &Node{cfg: offline(cache, id)}
	n.cfg.Journal = journal
	n.cfg.Memory = budget
	m, err := n.openStores() // brings the table to the end of the journal
	if err != nil {
		return errors.Join(err, n.closeStores())
	}
	n.loadIdentity()
	identity := n.Identity()
	if err := n.closeStores(); err != nil {
		return err
	}
	if found := NotedIdentity(dir); found.Cluster != "" && found != identity {
		return fmt.Errorf("%s has the metadata of cluster %v: move that folder away", dir, found)
	}
	if err := DiscardState(dir); err != nil {
		return err
	}
	if err := newCheckpoint(dir, id, m.applied, m.checkpoint, m.term); err != nil {
		return err
	}
	if err := os.Rename(filepath.Join(cache, "table"), filepath.Join(dir, "table")); err != nil {
		return err
	}
	return cmp.Or(atomicfile.Sync(cache), NoteIdentity(dir, identity))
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
