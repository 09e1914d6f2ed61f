package raftnode

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"

	"github.com/mini-ozone/mini-ozone/internal/failpoint"
	"github.com/mini-ozone/mini-ozone/om/table"
)

// sink is a snapshot that is being written. A snapshot from the leader arrives through Write. This node's own snapshot
// has no content, and is finished by setCheckpoint.
type sink struct {
	store *snapshots
	meta  raft.SnapshotMeta
	file  *os.File // of a received snapshot; nil before the first byte
}

// ID returns the id of the snapshot.
func (k *sink) ID() string { return k.meta.ID }

// Write appends the next bytes of the leader's snapshot to a file, which the first call creates.
func (k *sink) Write(b []byte) (int, error) {
	if k.file == nil {
		if err := k.beginReceiving(); err != nil {
			return 0, err
		}
	}
	n, err := k.file.Write(b)
	failpoint.Hit("om/snapshot-mid-receive")
	k.meta.Size += int64(n)
	return n, err
}

// beginReceiving creates the file for a snapshot from the leader, unless this node has all of its entries already.
//
// When raft installs a snapshot, it deletes the whole log. A node that is ahead of the snapshot would thereby lose
// entries that it has acknowledged. The transport filters out such snapshots, but the node may have caught up since.
func (k *sink) beginReceiving() error {
	if !k.store.needed(k.meta.Index, k.meta.Term) {
		return fmt.Errorf("raftnode: this node already has entry %d of the received snapshot", k.meta.Index)
	}
	file, err := os.Create(filepath.Join(k.store.dir, incomingFile))
	if err != nil {
		return err
	}
	k.file = file
	return nil
}

// Close completes a received snapshot, from which raft then restores the FSM. The file is not
// synced: after a crash the leader sends it again.
func (k *sink) Close() error {
	if k.file == nil { // a local checkpoint, which has no content
		return nil
	}
	path := k.file.Name()
	if err := k.file.Close(); err != nil {
		return err
	}
	k.store.mu.Lock()
	defer k.store.mu.Unlock()
	k.store.incoming = &snapshotFile{meta: k.meta, path: path}
	return nil
}

// Cancel deletes an incomplete received snapshot.
func (k *sink) Cancel() error {
	if k.file == nil {
		return nil
	}
	return errors.Join(k.file.Close(), os.Remove(k.file.Name()))
}

// Restore replaces the table with the content of a snapshot from the leader. It implements raft.FSM.
func (f *fsm) Restore(snapshot io.ReadCloser) error {
	// Build the new table next to the old one.
	newTableDir := f.dir + ".restore"
	if err := os.RemoveAll(newTableDir); err != nil {
		return err
	}
	index, term, err := table.Import(newTableDir, snapshot, f.opts)
	if err != nil {
		return fmt.Errorf("import snapshot: %w", err)
	}

	// The table must change together with the checkpoint file, which records the table's index. beginInstall leaves a
	// note on disk, so that the next start can update the checkpoint if the node crashes before finishInstall has.
	if err := f.snaps.beginInstall(index, term); err != nil {
		return err
	}
	failpoint.Hit("om/restore-before-swap")
	f.swap(newTableDir)
	failpoint.Hit("om/restore-after-swap")
	if err := f.snaps.finishInstall(index); err != nil {
		return err
	}
	failpoint.Hit("om/restore-after-checkpoint")

	// The leader's request came with the terms of its past entries, which serve to detect diverged histories. Keep that
	// list, provided that it matches this snapshot's index and term.
	f.snaps.adoptTerms(index, term)

	// Finally, refresh the values that the fsm keeps in memory, such as the applied index.
	err = f.loadFromTable()
	f.saveIdentity() // loadFromTable loads the cluster's identity even if it fails
	return err
}

// swap replaces the table. It panics on failure, because no table is left to continue with.
func (f *fsm) swap(next string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	err := f.db.Close()
	if err == nil {
		failpoint.Hit("om/restore-mid-swap")
		err = table.Replace(f.dir, next)
	}
	if err == nil {
		f.db, err = table.Open(f.dir, f.opts)
	}
	if err != nil {
		panic(fmt.Errorf("raftnode: replace table: %w", err))
	}
}

// needed reports whether a received snapshot contains entries that this node does not have. raft
// must not see any other snapshot, because it would delete the log after it, with acknowledged
// entries. Leaders send none, but a goroutine for a removed raft member may still send one to the
// node that replaced it.
func (s *snapshots) needed(index, term uint64) bool {
	if index <= s.fsm.applied.get() {
		return false
	}
	return !s.logs.hasEntry(index, term)
}

// beginInstall prepares for replacing this node's table with one that was built from a received snapshot. index and
// term identify the last entry in the new table, and must match the snapshot's metadata.
//
// The new table needs a new checkpoint, which is the record of where a restart begins to replay the log. beginInstall
// writes that checkpoint to a separate file, where it survives a crash until finishInstall puts it into effect.
func (s *snapshots) beginInstall(index, term uint64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.incoming == nil {
		return errors.New("raftnode: restore without a received snapshot")
	}
	meta := s.incoming.meta
	if meta.Index != index || meta.Term != term {
		return fmt.Errorf(
			"raftnode: the snapshot's metadata says entry %d of term %d, but its content is of entry %d of term %d",
			meta.Index, meta.Term, index, term)
	}

	meta.Size = 0 // the checkpoint keeps only the metadata, not the received bytes
	return writeCheckpoint(filepath.Join(s.dir, installingFile), &checkpoint{Meta: meta, TableIndex: index})
}

// finishInstall cleans up after the installation of a snapshot, which a crash may have interrupted. It does nothing if
// there is no installingFile. applied is the last raft index in the table.
//
// If the installation got as far as replacing the table, the snapshot becomes the checkpoint. Otherwise it is
// discarded.
func (s *snapshots) finishInstall(applied uint64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	path := filepath.Join(s.dir, installingFile)
	pending, err := readCheckpoint(path)
	if err != nil || pending == nil {
		return err
	}
	if applied >= pending.TableIndex { // the table was replaced
		if err := s.setCheckpoint(pending); err != nil {
			return err
		}
	}
	s.incoming = nil
	return errors.Join(os.Remove(path), os.RemoveAll(filepath.Join(s.dir, incomingFile)))
}
